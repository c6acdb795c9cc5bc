# `report.sh REQUESTS` reports the operations of `zmq pirate client`, whose output it reads. The client prints each
# reply, and then sends the next request at once.
requests=$1
number=1

echo "@start request $number"
while read -r line; do
  if [[ $line != done:* ]]; then
    echo "$line"
    continue
  fi

  echo "@ok request $number"
  number=$((number + 1))
  if [ "$number" -le "$requests" ]; then
    echo "@start request $number"
  fi
done
