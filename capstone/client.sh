# `client.sh publisher|subscriber|late COMMAND…` runs a publisher or a subscriber. It appends the program's input,
# output and exit status to the judge's file of events, and prints the `@` lines from which the tool measures latencies.
set -eu -o pipefail
((BASH_VERSINFO[0] >= 5)) || { echo "this needs bash 5, got $BASH_VERSION; next: brew install bash"; exit 2; }
LC_ALL=C
role=$1
shift
events=$NODE_OUT/../judge/events
exec 3>&1

add_event() { echo "$NODE $*" >>"$events"; }
report() { echo "@$* ${EPOCHREALTIME/./}" >&3; }

# `pause SECONDS` waits without starting a process, by reading from a pipe that stays empty.
mkfifo "$DATA/empty"
pause() { read -r -t "$1" <>"$DATA/empty" || true; }

# `repeats NUMBER` succeeds if that line of a publisher's input equals the line before it.
repeats() { (($1 % 10 == 6)); }

# `new_record NUMBER` sets `record` to a line with an ID, such as pub1-17, and a part that a subscriber cannot guess.
new_record() {
  local id=$NODE-$1
  case $(($1 % 10)) in
    2) record="  $id  two  spaces  $RANDOM  " ;;
    3) record="$id a,b;c:d|e=f"$'\t'"\"g\" 'h' \\n {[%s]} #$RANDOM\\" ;;
    4) printf -v record '%-94s%s' "$id 100 bytes $RANDOM" 'é🦀' ;;
    7) record=$id/$RANDOM ;;
    *) record="$id café $RANDOM" ;;
  esac
}

# Prints a publisher's input. The first record is not measured, because it waits for the programs to start and connect.
generate_records() {
  local number record
  new_record 1
  add_event read "$record"
  printf '%s\n' "$record"
  # A client that first collects its whole input or output would otherwise escape the faults.
  until (($(grep -ac " printed $NODE-1 " "$events") > ${subscribers:?})); do pause 0.05; done

  for ((number = 2; number <= ${records:?}; number++)); do
    pause "${interval:?}"
    repeats "$number" || new_record "$number"
    add_event read "$record"
    report start append "$NODE-$number"
    report publish delivery "$NODE-$number"
    printf '%s\n' "$record"
  done
}

# `read_output [KIND]` passes on the program's lines. With KIND, each publisher's next record completes an operation
# of that kind. Any other line is left to the judge.
read_output() {
  local line publisher next number_in_line
  local -A completed=()
  while IFS= read -r line; do
    if [[ $# == 1 && $line =~ (pub[0-9]+)-([0-9]+) ]]; then
      publisher=${BASH_REMATCH[1]}
      next=$((${completed[$publisher]:-1} + 1))
      number_in_line=$next
      if repeats "$next"; then
        number_in_line=$((next - 1))
      fi
      if [[ ${BASH_REMATCH[2]} == "$number_in_line" ]]; then
        completed[$publisher]=$next
        report ok "$1" "$publisher-$next"
      fi
    fi
    add_event printed "$line"
  done
}

if [[ $role == subscriber ]]; then
  report subscribe delivery
fi
# The judge creates the file at time 0.
until [[ -e $events ]]; do pause 0.02; done
SECONDS=0

status=0
case $role in
  publisher)
    "$@" < <(generate_records) | read_output append || status=$?
    ;;
  subscriber)
    "$@" </dev/null | read_output delivery || status=$?
    ;;
  late)
    until ((SECONDS >= ${late_start:?} && $(grep -ac '^pub[0-9]* exited' "$events") == ${publishers:?})); do
      pause 0.2
    done
    "$@" </dev/null | read_output || status=$?
    ;;
esac
add_event exited "$status"

# The tool would end the run if this node exited, before the judge has explained what is wrong.
while true; do sleep 60; done
