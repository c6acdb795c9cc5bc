# `writer.sh SECONDS SENTINEL…` adds numbers to a set, and then counts the acknowledged ones that the set lacks.
set -eu -o pipefail
seconds=$1
sentinels=("${@:2}")

# `redis HOST:PORT WORD…` sends one command.
redis() {
  timeout --foreground 2 redis-cli -h "${1%:*}" -p "${1#*:}" "${@:2}"
}

# `master SENTINEL` prints the address of the master, as that sentinel knows it.
master() {
  redis "$1" sentinel get-master-addr-by-name main | paste -sd : -
}

touch "$NODE_OUT/acknowledged"
for ((number = 1; SECONDS < seconds; number++)); do
  echo "@start add $number ${EPOCHREALTIME/[.,]}"
  if [ "$(redis "$(master "${sentinels[0]}")" sadd numbers $number)" = 1 ]; then
    echo "@ok add $number ${EPOCHREALTIME/[.,]}"
    echo $number >>"$NODE_OUT/acknowledged"
  else
    echo "@fail add $number ${EPOCHREALTIME/[.,]}"
  fi
  sleep 0.05
done

# The second sentinel is on the side of the majority, so it knows which master remains.
redis "$(master "${sentinels[1]}")" smembers numbers | sort >"$NODE_OUT/stored"
sort "$NODE_OUT/acknowledged" | comm -23 - "$NODE_OUT/stored" | sort -n >"$NODE_OUT/lost"
echo "@value acknowledged $(wc -l <"$NODE_OUT/acknowledged")"
echo "@value lost $(wc -l <"$NODE_OUT/lost")"
