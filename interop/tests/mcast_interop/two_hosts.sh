#!/usr/bin/env bash
# Usage: two_hosts.sh LOSS COMMAND-OF-HOST-1 COMMAND-OF-HOST-2
#
# Runs the commands concurrently on two hosts, 10.77.0.1 and 10.77.0.2, and kills the first when the second
# exits. The link drops LOSS percent of the frames in each direction. Unless LOSS is 0 or ONLY_LOSS is set in
# the environment, it also duplicates 10% of them and reorders them. LOSS `none` uses a full-speed veth pair.
#
# Run it under `unshare -nmpf --kill-child --mount-proc`, so that the hosts are private and always cleaned up.
set -eu
loss=$1 first=$2 second=$3
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
if [ "$loss" = none ]; then
  ip link add tap1 type veth peer name tap2
else
  command -v wirefilter >/dev/null || { echo 'wirefilter was not found; next: sudo apt-get install vde-wirefilter' >&2; exit 1; }
  for end in 1 2; do ip tuntap add "tap$end" mode tap; done
  options=(-l "$loss")
  [ "$loss" = 0 ] || [ -n "${ONLY_LOSS:-}" ] || options+=(-d 5+4 -N -D 10)
  # The first plug's URL is passed in a file, because its colon would be parsed as the separator between the
  # plugs. wirefilter runs until its stdin is closed.
  echo tap://tap1 >"$scratch/end"
  sleep infinity | wirefilter "${options[@]}" -v "$scratch/end:tap://tap2" >"$scratch/wire" 2>&1 &
  # wirefilter opens the tap devices by name, so they stay in this namespace until it has opened both.
  for end in 1 2; do
    ip link set "tap$end" up
    until ip link show "tap$end" | grep -q LOWER_UP; do :; done
    ip link set "tap$end" down
  done
fi
hosts=()
for end in 1 2; do
  unshare -n sleep infinity &
  hosts+=("$!")
done
for end in 1 2; do
  host=${hosts[$((end - 1))]}
  # Wait until the process has entered its new network namespace.
  while [ "$(readlink "/proc/$host/ns/net")" = "$(readlink /proc/self/ns/net)" ]; do :; done
  until ip link set "tap$end" netns "$host"; do :; done
  # Use static ARP entries. NAKs are unicast to the source, so lost ARP requests would delay them for seconds.
  other=$((3 - end))
  nsenter -t "$host" -n sh -c "
    ip link set lo up && ip link set tap$end address 02:00:00:00:00:0$end && ip link set tap$end up &&
    ip addr add 10.77.0.$end/24 dev tap$end && ip route add 224.0.0.0/4 dev tap$end &&
    ip neigh add 10.77.0.$other lladdr 02:00:00:00:00:0$other nud permanent dev tap$end"
done
nsenter -t "${hosts[0]}" -n bash -c "$first" &
source=$!
status=0
nsenter -t "${hosts[1]}" -n bash -c "$second" || status=$?
# The publisher keeps sending repairs until it is killed.
kill "$source"
exit "$status"
