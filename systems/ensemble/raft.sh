# Runs one member of lab 10's coordination service. Its two ports are for the other members and for clients.
set -eu
members=
number=0
for address in ${AT_m:?}; do
  number=$((number + 1))
  members+=",m$number=$address"
done

# At its first start, m1 waits longer than the others, so that it becomes a follower as it does in ZooKeeper.
election_ms=1000
if [ "$INDEX" = 1 ] && [ ! -e "$DATA/m1" ]; then
  election_ms=5000
fi
exec raft coordination "$NODE" --members "${members#,}" --data "$DATA" --tick 500 --election $election_ms
