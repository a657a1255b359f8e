# shellcheck shell=bash
# Runs a list of named steps. A failed step does not end the run: steps that do not need it go on. A table at the end shows the result
# and the time of each step. A script that sources this file describes its steps with `step` and then calls `run_steps`.

# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

# The output of each step, one file per step.
LOGS=${CARGO_TARGET_DIR:-$ROOT/target}/test

# The names in their order, then the parts of each step by its name.
STEPS=()
declare -A ABOUT=() EXPECTED=() NEEDS=() COMMAND=() CHOSEN=() RESULT=() TOOK=() NOTE=() IN_BACKGROUND=() ALONE=() JOB=()
INTERRUPTED=

# step NAME SECONDS 'NEEDS' ABOUT COMMAND: adds a step. NEEDS are the names of earlier steps that must succeed first. SECONDS is the
# expected duration on two cores. A shell of its own runs COMMAND, which ends at the first error.
step() {
  STEPS+=("$1")
  EXPECTED[$1]=$2 NEEDS[$1]=$3 ABOUT[$1]=$4 COMMAND[$1]=$5
}

# background_step NAME ...: adds a step that runs beside the following ones, with the CPU time that they leave. It suits a step that
# only compiles, beside tests that mostly wait. One such step runs at a time.
background_step() {
  step "$@"
  IN_BACKGROUND[$1]=yes
}

# exclusive_step NAME ...: adds a step that depends on short times. It begins when the steps in the background have ended.
exclusive_step() {
  step "$@"
  ALONE[$1]=yes
}

check_name() { [[ " ${STEPS[*]} " == *" $1 "* && -n $1 ]] || die "no step is called '$1'. The steps are: ${STEPS[*]}"; }

list_steps() {
  local name
  for name in "${STEPS[@]}"; do
    printf '%-14s %12s   %s\n' "$name" "$(duration "$(expected "$name" "${EXPECTED[$name]}")")" "${ABOUT[$name]}"
  done
}

# choose ['only' NAME,... | 'from' NAME]: chooses steps, and those that they need. Chooses all steps if there is no argument.
choose() {
  local name names=() place is_reached=
  IFS=, read -r -a names <<<"${2:-}"
  (($# == 0)) || ((${#names[@]} > 0)) || die "--$1 needs the name of a step. The steps are: ${STEPS[*]}"
  for name in "${names[@]}"; do check_name "$name"; done
  for name in "${STEPS[@]}"; do
    [[ " ${names[*]} " != *" $name "* ]] || is_reached=yes
    case ${1:-all} in
      only) [[ " ${names[*]} " != *" $name "* ]] || CHOSEN[$name]=yes ;;
      from) [[ -z $is_reached ]] || CHOSEN[$name]=yes ;;
      all) CHOSEN[$name]=yes ;;
    esac
  done
  # A step needs only earlier steps, so one pass from the last to the first finds all.
  for ((place = ${#STEPS[@]} - 1; place >= 0; place--)); do
    [[ -n ${CHOSEN[${STEPS[place]}]:-} ]] || continue
    for name in ${NEEDS[${STEPS[place]}]}; do CHOSEN[$name]=yes; done
  done
}

# obstacle NAME: prints the reason if the step cannot run.
obstacle() {
  local need
  if [[ -n $INTERRUPTED ]]; then
    say "interrupted"
    return
  fi
  for need in ${NEEDS[$1]}; do
    [[ ${RESULT[$need]} == passed ]] || { say "needs $need" && return; }
  done
}

run_step() {
  local name=$1 began status=0 need
  [[ -z ${ALONE[$name]:-} ]] || await_all
  for need in ${NEEDS[$name]}; do await "$need"; done
  NOTE[$name]=$(obstacle "$name")
  if [[ -n ${NOTE[$name]} ]]; then
    RESULT[$name]=skipped
    return
  fi
  printf '\n== %s: %s\n' "$name" "${ABOUT[$name]}${IN_BACKGROUND[$name]:+ (in the background)}"
  if [[ -n ${IN_BACKGROUND[$name]:-} ]]; then
    # Linux can share the CPU between sessions first, so the step needs a session of its own, with the lowest priority too.
    setsid flock "$LOGS/background.lock" nice -n 19 bash -euo pipefail -c "{ echo 19 >/proc/self/autogroup; } 2>/dev/null || true
      ${COMMAND[$name]}" </dev/null &>"$LOGS/$name.log" &
    JOB[$name]=$!
    return
  fi
  began=$SECONDS
  # After Ctrl-C, the log and the screen still get the last lines of the command.
  progress "$name" "${EXPECTED[$name]}" bash -euo pipefail -c "${COMMAND[$name]}" | tee --ignore-interrupts "$LOGS/$name.log" || status=$?
  TOOK[$name]=$(duration "$((SECONDS - began))")
  judge "$name" "$status"
}

# await NAME: waits for a step if it runs in the background. The table shows only this wait as its time.
await() {
  local began=$SECONDS status=0
  [[ -n ${JOB[$1]:-} ]] || return 0
  progress "waiting for $1" "${EXPECTED[$1]}" tail --pid "${JOB[$1]}" --sleep-interval 0.1 --follow /dev/null || true
  wait "${JOB[$1]}" || status=$?
  unset "JOB[$1]"
  TOOK[$1]=$(duration "$((SECONDS - began))")
  judge "$1" "$status"
}

await_all() {
  local name
  for name in "${STEPS[@]}"; do await "$name"; done
}

# end_jobs: ends the steps in the background, which Ctrl-C does not reach.
end_jobs() {
  local job
  for job in "${JOB[@]}"; do kill -- "-$job" 2>/dev/null || true; done
}

# judge NAME STATUS: records the result of a step whose command has ended with this exit code.
judge() {
  local name=$1 status=$2 log=$LOGS/$1.log
  if ((status != 0)); then
    RESULT[$name]=failed NOTE[$name]=${INTERRUPTED:+interrupted, }$log
    return
  fi
  # A command that lacks something on this machine says `skipped: REASON`.
  NOTE[$name]=$(sed --quiet '/^skipped:* /I { s///p; q }' "$log")
  if [[ -n ${NOTE[$name]} ]]; then RESULT[$name]=skipped; else RESULT[$name]=passed; fi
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
  local name
  local -A count=([passed]=0 [failed]=0 [skipped]=0)
  for name in "${STEPS[@]}"; do
    [[ ${RESULT[$name]:-} != failed || -n $INTERRUPTED ]] || excerpt "$name"
  done
  printf '\n%-14s %-8s %12s   %s\n' STEP RESULT TIME NOTE
  for name in "${STEPS[@]}"; do
    [[ -n ${CHOSEN[$name]:-} ]] || continue
    printf '%-14s %-8s %12s   %s\n' "$name" "${RESULT[$name]}" "${TOOK[$name]:-}" "${NOTE[$name]}" | sed 's/ *$//'
    count[${RESULT[$name]}]=$((count[${RESULT[$name]}] + 1))
  done
  printf '%d passed, %d failed, %d skipped\n' "${count[passed]}" "${count[failed]}" "${count[skipped]}"
  ((count[failed] == 0))
}

# run_steps [--list | --only NAME,... | --from NAME]: runs the chosen steps in their order. The exit code is 1 if one has failed, and 130
# after Ctrl-C.
run_steps() {
  local name status=0
  case ${1:-} in
    '') choose ;;
    --list) list_steps && return ;;
    --only | --from) choose "${1#--}" "${2:-}" ;;
    help | --help | -h) usage && return ;;
    *) die "$1 is not an option; see --help" ;;
  esac
  (($# <= 2)) || die "$3 is one argument too many; see --help"
  mkdir --parents "$LOGS"
  cd "$ROOT" || exit
  trap 'INTERRUPTED=yes; end_jobs' INT
  trap end_jobs EXIT
  for name in "${STEPS[@]}"; do
    [[ -z ${CHOSEN[$name]:-} ]] || run_step "$name"
  done
  await_all
  report || status=1
  [[ -z $INTERRUPTED ]] || status=130
  exit "$status"
}
