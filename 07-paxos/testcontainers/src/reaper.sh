#!/bin/sh
# Creates the Docker network $1, and prints `ready` or the error. Once standard input closes, removes the network,
# and the containers and volumes whose names start with `$1-`. namespace.rs runs this script.
network=${1:?usage: reaper.sh NETWORK}

# The test may be killed before it reads the reply.
trap '' PIPE

if docker version 2>&1 | grep -qi podman; then
  echo "this practical needs Docker, but the engine is Podman"
  exit 1
fi
if ! error=$(docker network create "$network" 2>&1); then
  echo "$error" | head -n 1
  exit 1
fi
echo ready

cat >/dev/null

# Docker may still be creating or removing a container for a test that was killed, so repeat until nothing is left.
for _ in 1 2 3 4 5 6 7 8 9 10; do
  containers=$(docker ps --all --quiet --filter "name=$network-")
  volumes=$(docker volume ls --quiet --filter "name=$network-")
  networks=$(docker network ls --quiet --filter "name=$network")
  [ -n "$containers$volumes$networks" ] || exit 0

  # shellcheck disable=SC2086 # Each list is split into its names.
  {
    [ -z "$containers" ] || docker rm --force $containers
    [ -z "$volumes" ] || docker volume rm $volumes
    [ -z "$networks" ] || docker network rm $networks
  } >/dev/null 2>&1
done
echo "could not remove all containers, volumes and networks whose names start with $network" >&2
exit 1
