# `has-mode.sh PATTERN` succeeds if this node's reply to ZooKeeper's command `srvr` has such a mode.
set -eu
exec 3<>"/dev/tcp/$IP/$((PORT + 1))"
printf srvr >&3
grep -Eq "^Mode: ($1)" <&3
