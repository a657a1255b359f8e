# shellcheck shell=bash
# Runs named steps side by side. A failed step does not end the run: steps that do not need it go on. A table at the end shows the result
# and the times of each step. A script that sources this file describes its steps with `step` and `computing_step`, adds some of them to
# CHOSEN, and then calls `run_steps`.
#
#   QUORATE_TEST_LANES  how many clusters may run at once (default: two for each core)
#   CI                  if it is set, a skipped step makes the run fail

# shellcheck source=scripts/lib/records.sh
source "$(dirname "${BASH_SOURCE[0]}")/records.sh"

# The output of each step, one file per step.
LOGS=$BUILD_DIR/test

# The steps of a queue begin in their order, as soon as it has room. A cluster mostly waits, so there are more lanes than cores. A
# computation uses all cores for most of its time, and a second one fills its gaps.
declare -A ROOM=([waiting]=${QUORATE_TEST_LANES:-$((2 * $(nproc)))} [computing]=2)
[[ ${ROOM[waiting]} =~ ^[1-9][0-9]*$ ]] || die "QUORATE_TEST_LANES must be a number from 1 on"

# Clients under test use all CPU time that they get, and end after a fixed time. At the lowest priority, builds would wait for them.
COMPUTING_NICENESS=10

# The names in their order, then the parts of each step by its name.
STEPS=()
declare -A ABOUT=() QUEUE=() WIDTH=() NEEDS=() COMMAND=()
# A chosen step is pending, then has a job, and then a result. It has succeeded if its command has, although it may have skipped a part.
declare -A CHOSEN=() PENDING=() JOB=() BEGAN=() RESULT=() SUCCEEDED=() WALL=() CPU=() NOTE=()
# The seconds that the run may take, if there is a limit, and those that a step is expected to take.
LIMIT=
declare -A EXPECTED=()
# Why the run ends early: `interrupted` or `out of time`. The steps without a result then stay due.
STOPPED=

# step NAME LANES 'NEEDS' ABOUT COMMAND: adds a step that keeps about as many clusters busy as LANES says; `all` for one that shares
# something with other steps. NEEDS are the names of earlier steps that must succeed first. A shell of its own runs COMMAND, which ends at
# the first error. A command that cannot run a test prints the line `skipped: REASON`.
step() {
  local lanes=${2/all/${ROOM[waiting]}}
  STEPS+=("$1")
  QUEUE[$1]=waiting WIDTH[$1]=$((lanes < ROOM[waiting] ? lanes : ROOM[waiting])) NEEDS[$1]=$3 ABOUT[$1]=$4 COMMAND[$1]=$5
}

# computing_step NAME 'NEEDS' ABOUT COMMAND: adds a step without timers, such as a build. It has a lower priority.
computing_step() {
  step "$1" 1 "${@:2}"
  QUEUE[$1]=computing
}

# choose_needed: a step needs only earlier steps, so one pass from the last to the first finds all.
choose_needed() {
  local place name
  for ((place = ${#STEPS[@]} - 1; place >= 0; place--)); do
    [[ -n ${CHOSEN[${STEPS[place]}]:-} && -z ${RESULT[${STEPS[place]}]:-} ]] || continue
    for name in ${NEEDS[${STEPS[place]}]}; do
      [[ " ${STEPS[*]:0:place} " == *" $name "* ]] || die "${STEPS[place]} needs $name, which is no earlier step"
      CHOSEN[$name]=yes
    done
  done
}

# begin NAME: starts the command in a session of its own, so that one signal ends all of it. Linux can share the CPU between sessions
# first, so the session needs the priority too.
begin() {
  local name=$1 niceness=0
  [[ ${QUEUE[$name]} == waiting ]] || niceness=$COMPUTING_NICENESS
  rm --force "$LOGS/$name.cpu"
  # However the step ends, only a pass makes it green again.
  forget_step "$name"
  # shellcheck disable=SC2016
  PROGRESS=yes setsid nice -n "$niceness" bash -c '
    trap : TERM
    { echo "$0" >/proc/self/autogroup; } 2>/dev/null
    TIMEFORMAT="%0U + %0S"
    { time bash -euo pipefail -c "$1" &>"$2.log"; } 2>"$2.cpu"' "$niceness" "${COMMAND[$name]}" "$LOGS/$name" </dev/null &
  JOB[$name]=$! BEGAN[$name]=$SECONDS
  ROOM[${QUEUE[$name]}]=$((ROOM[${QUEUE[$name]}] - WIDTH[$name]))
  unset "PENDING[$name]"
  say "== $name: ${ABOUT[$name]}"
}

# skip_step NAME REASON
skip_step() {
  RESULT[$1]=skipped NOTE[$1]=$2
  unset "PENDING[$1]"
}

# put_off NAME REASON: leaves a step to a later run.
put_off() {
  RESULT[$1]=due NOTE[$1]=$2
  unset "PENDING[$1]"
}

# fits NAME: whether the step is expected to end within the limit, if it begins now.
fits() { [[ -z $LIMIT ]] || ((SECONDS + ${EXPECTED[$1]:-0} <= LIMIT)); }

# begin_ready: begins the steps whose needs have succeeded, and skips those that can no longer run.
begin_ready() {
  local name need is_ready
  local -A is_blocked=()
  for name in "${STEPS[@]}"; do
    [[ -n ${PENDING[$name]:-} ]] || continue
    if [[ -n $STOPPED ]] || ! fits "$name"; then
      put_off "$name" "${STOPPED:-takes $(duration "${EXPECTED[$name]:-0}")}"
      continue
    fi
    is_ready=yes
    for need in ${NEEDS[$name]}; do
      [[ -z ${SUCCEEDED[$need]:-} ]] || continue
      is_ready=
      case ${RESULT[$need]:-} in
        due) put_off "$name" "needs $need" ;;
        ?*) skip_step "$name" "needs $need" ;;
      esac
    done
    [[ -n $is_ready && -z ${is_blocked[${QUEUE[$name]}]:-} ]] || continue
    # Later steps wait too, or a wide step would never find room.
    if ((WIDTH[$name] <= ROOM[${QUEUE[$name]}])); then begin "$name"; else is_blocked[${QUEUE[$name]}]=yes; fi
  done
}

# finish NAME: records the result of a step whose command has ended.
finish() {
  local name=$1 log=$LOGS/$1.log status=0 cpu seconds=$((SECONDS - BEGAN[$1]))
  wait "${JOB[$name]}" || status=$?
  unset "JOB[$name]"
  ROOM[${QUEUE[$name]}]=$((ROOM[${QUEUE[$name]}] + WIDTH[$name]))
  cpu=$(grep --no-messages --line-regexp '[0-9]* + [0-9]*' "$LOGS/$name.cpu" || say 0)
  WALL[$name]=$(duration "$seconds") CPU[$name]=$(duration "$((cpu))")
  if [[ -n $STOPPED ]]; then
    # A script that is ended can still exit with 0.
    put_off "$name" "$STOPPED"
    # The next run must not expect it to fit into the same time.
    ((seconds <= ${EXPECTED[$name]:-0})) || keep_duration "step $name" "$seconds"
  elif ((status != 0)); then
    RESULT[$name]=failed NOTE[$name]=$log
  else
    SUCCEEDED[$name]=yes
    # Test programs print a dot for each test without ending the line.
    NOTE[$name]=$(sed --quiet 's/^\.*skipped: //p' "$log" | awk '!seen[$0]++ { printf "%s%s", count++ ? "; " : "", $0 }')
    if [[ -n ${NOTE[$name]} ]]; then
      RESULT[$name]=skipped
    else
      RESULT[$name]=passed
      record_step "$name" "${COMMAND[$name]}"
      keep_duration "step $name" "$seconds"
    fi
  fi
  say "== $name: ${RESULT[$name]} after ${WALL[$name]}${NOTE[$name]:+: ${NOTE[$name]}}"
}

# end_jobs: ends the running steps, which Ctrl-C does not reach.
end_jobs() {
  local job
  for job in "${JOB[@]}"; do kill -- "-$job" 2>/dev/null || true; done
}

# stop REASON: ends the run early.
stop() {
  STOPPED=$1
  end_jobs
}

# run_chosen: returns when every chosen step has a result.
run_chosen() {
  local name reported=$SECONDS
  for name in "${!CHOSEN[@]}"; do [[ -n ${RESULT[$name]:-} ]] || PENDING[$name]=yes; done
  begin_ready
  while ((${#JOB[@]} > 0)); do
    # Ctrl-C also ends the pause.
    sleep 0.2 || true
    for name in "${!JOB[@]}"; do
      ! kill -0 "${JOB[$name]}" 2>/dev/null || continue
      finish "$name"
      begin_ready
    done
    [[ -z $LIMIT || -n $STOPPED ]] || ((SECONDS <= LIMIT)) || stop 'out of time'
    if ((SECONDS - reported >= 30)); then
      reported=$SECONDS
      say "   $(duration "$SECONDS"): ${#RESULT[@]} of ${#CHOSEN[@]} steps have ended; running: ${!JOB[*]}"
    fi
  done
}

# excerpt NAME: prints the lines of a failed step that report a failure, or else its last lines. A service that runs the tests may keep
# only the end of their output.
excerpt() {
  local log=$LOGS/$1.log
  printf '\n== %s has failed:\n' "$1"
  {
    grep --text --max-count 8 --after-context 3 --extended-regexp '^(RED|FAILURE|error|## )|panicked at|FAILED' "$log" ||
      tail --lines 20 "$log"
  } | cut --bytes 1-300
}

# report: prints the failures and the table. Fails if a step has failed.
report() {
  local name row='%-18s %-8s %12s %12s   %s\n'
  local -A count=([passed]=0 [failed]=0 [skipped]=0 [due]=0)
  for name in "${STEPS[@]}"; do
    [[ ${RESULT[$name]:-} != failed ]] || excerpt "$name"
  done
  # shellcheck disable=SC2059
  {
    printf "\n$row" STEP RESULT TIME CPU NOTE
    for name in "${STEPS[@]}"; do
      [[ -z ${CHOSEN[$name]:-} ]] || printf "$row" "$name" "${RESULT[$name]}" "${WALL[$name]:-}" "${CPU[$name]:-}" "${NOTE[$name]}"
    done
    printf "$row" total '' "$(duration "$SECONDS")" '' ''
  } | sed 's/ *$//'
  for name in "${!RESULT[@]}"; do count[${RESULT[$name]}]=$((count[${RESULT[$name]}] + 1)); done
  ((count[due] == 0)) || say "The run is not complete. Steps that are still due: ${count[due]}."
  [[ -z ${CI:-} ]] || ((count[skipped] == 0)) || say "CI is set, so a skipped step makes the run fail."
  printf '%d passed, %d failed, %d skipped\n' "${count[passed]}" "${count[failed]}" "${count[skipped]}"
  ((count[failed] == 0)) && [[ -z ${CI:-} || ${count[skipped]} == 0 ]]
}

# run_steps: runs the chosen steps and those that they need, and ends the script. The exit code is 1 if a step has failed, 130 after
# Ctrl-C, and else 2 if the time has not sufficed for all steps.
run_steps() {
  local name status=0
  # A step that cannot fit must not cause a build.
  for name in "${!CHOSEN[@]}"; do fits "$name" || put_off "$name" "takes $(duration "${EXPECTED[$name]}")"; done
  choose_needed
  mkdir --parents "$LOGS"
  cd "$ROOT" || exit
  say "The output of each step is in $LOGS."
  trap 'stop interrupted' INT
  trap end_jobs EXIT
  run_chosen
  [[ " ${RESULT[*]} " != *' due '* ]] || status=2
  report || status=1
  [[ $STOPPED != interrupted ]] || status=130
  exit "$status"
}
