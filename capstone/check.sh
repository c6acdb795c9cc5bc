# Builds `minilog`, and prints a verdict for each experiment that does not need Mininet. Run it in the workspace's
# top directory, as `bash capstone/check.sh`. It has no sandbox. The status is 1 if one fails, and 2 if the build does.
set -u
cargo build -p minilog -p lab-coordination || exit 2

status=0
for experiment in 1-order 2-restart 4-kill 4-pause 4-standby-kill 4-standby-pause 4-stale; do
  system='one-broker'
  if [[ $experiment == 4-* ]]; then
    system='two-brokers'
  fi
  if cargo course run "capstone/$system.toml" --experiment "capstone/experiments/$experiment.toml"; then
    echo "verdict: $experiment passed"
  else
    echo "verdict: $experiment failed"
    status=1
  fi
done
echo "checked in $SECONDS s"
exit "$status"
