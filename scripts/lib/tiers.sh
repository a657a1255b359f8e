# shellcheck shell=bash
# Chooses the steps of a test run: by their tier, and by the files that have changed since they were last green. A script that sources
# this file describes its steps with `tier` and its areas with `area`, and then calls `run_tiers`.

# shellcheck source=scripts/lib/steps.sh
source "$(dirname "${BASH_SOURCE[0]}")/steps.sh"

# A step that has never run on this machine is expected to take this long, unless `takes` says otherwise.
USUAL_SECONDS=180

declare -A TIER=() ESTIMATE=()
# The names of the areas in their order, then the parts of each area by its name.
AREAS=()
declare -A AREA_STEPS=() AREA_PATHS=()

# tier TIER FUNCTION: calls a function that adds steps, and puts them into a tier: `core`, `changed` or `release`. A step of the tier
# `preparation` runs only if another one needs it.
tier() {
  local name first=${#STEPS[@]}
  "$2"
  for name in "${STEPS[@]:first}"; do TIER[$name]=$1; done
}

# takes MINUTES COMMAND...: runs a command that adds a step, and notes how long that step takes on two cores.
takes() {
  "${@:2}"
  ESTIMATE[${STEPS[-1]}]=$(($1 * 60))
}

# area NAME 'STEPS' 'PATHS': says that a change below one of the paths needs these steps beside the core. A path can have wildcards. One
# that begins with `*` stands for a kind of files in any folder, so it adds steps, but does not claim the files.
area() {
  local name paths
  for name in $2; do check_name "$name"; done
  AREAS+=("$1")
  read -r -d '' -a paths <<<"$3" || true
  AREA_STEPS[$1]=$2 AREA_PATHS[$1]=${paths[*]}
}

check_name() { [[ -n $1 && -n ${COMMAND[$1]:-} ]] || die "no step is called '$1'. The steps are: ${STEPS[*]}"; }

# selects PATH NAME: whether an area with this path has the step, or no area claims the path.
selects() {
  local area pattern patterns is_claimed=
  for area in "${AREAS[@]}"; do
    read -r -a patterns <<<"${AREA_PATHS[$area]}"
    for pattern in "${patterns[@]}"; do
      # shellcheck disable=SC2053  # the pattern has wildcards
      [[ $1 == $pattern || $1 == $pattern/* ]] || continue
      [[ " ${AREA_STEPS[$area]} " != *" $2 "* ]] || return 0
      [[ $pattern == \** ]] || is_claimed=yes
    done
  done
  [[ -z $is_claimed ]]
}

# reason RUN NAME: prints why the step belongs to a run of this tier. Fails if it does not.
reason() {
  local run=$1 name=$2 path
  [[ ${TIER[$name]} == "$run" || ($run == release && ${TIER[$name]} != preparation) ]] || return 1
  [[ $run != core ]] || { say "the core always runs" && return; }
  has_record "$name" || { say "not known to be green" && return; }
  while IFS= read -r path; do
    # A release trusts no area with the product, and the core reads all files.
    if [[ $run == release && ($path == src/* || ${TIER[$name]} == core) ]] || selects "$path" "$name"; then
      say "$path has changed"
      return
    fi
  done < <(changed_paths "$name" "${COMMAND[$name]}")
  return 1
}

# choose_named NAME,...
choose_named() {
  local name names
  IFS=, read -r -a names <<<"$1"
  for name in "${names[@]:-}"; do
    check_name "$name"
    CHOSEN[$name]="named by --only"
  done
}

# choose_due RUN
choose_due() {
  local name why
  for name in "${STEPS[@]}"; do
    if why=$(reason "$1" "$name"); then CHOSEN[$name]=$why; fi
  done
}

# expect_durations: the time of a preparation depends on what is built already, so its last time says nothing.
expect_durations() {
  local name
  for name in "${STEPS[@]}"; do
    [[ ${TIER[$name]} == preparation ]] || EXPECTED[$name]=$(expected "step $name" "${ESTIMATE[$name]:-$USUAL_SECONDS}")
  done
}

list_chosen() {
  local name
  for name in "${STEPS[@]}"; do
    [[ -z ${CHOSEN[$name]:-} ]] || printf '%-18s %12s   %s\n' "$name" "$(duration "${EXPECTED[$name]:-0}")" "${CHOSEN[$name]}"
  done
}

# as_code 'WORDS': prints the words as a list in Markdown.
# shellcheck disable=SC2016  # the backticks are Markdown
as_code() { sed 's/[^ ]\+/`&`/g; s/ /, /g' <<<"$1"; }

# print_tables: prints the steps and the areas for the manual.
print_tables() {
  local name steps
  printf '| Step | Tier | Tests |\n|---|---|---|\n'
  for name in "${STEPS[@]}"; do
    [[ ${TIER[$name]} == preparation ]] || say "| $(as_code "$name") | ${TIER[$name]} | ${ABOUT[$name]} |"
  done
  printf '\n| Area | Paths | Steps beside the core |\n|---|---|---|\n'
  for name in "${AREAS[@]}"; do
    steps=$(as_code "${AREA_STEPS[$name]}")
    say "| $name | $(as_code "${AREA_PATHS[$name]}") | ${steps:-none} |"
  done
}

# run_tiers [changed | release | --only NAME,...] [--for DURATION] [--list], or run_tiers --tables
run_tiers() {
  local run=core action=run_steps
  if [[ ${1:-} == @(changed|release) ]]; then
    run=$1
    shift
  fi
  while (($# > 0)); do
    case $1 in
      --only) choose_named "${2:-}" && shift ;;
      --for)
        LIMIT=$(seconds "${2:-}")
        shift
        ;;
      --list) action=list_chosen ;;
      --tables) print_tables && return ;;
      help | --help | -h) usage && return ;;
      *) die "$1 is not an option; see --help" ;;
    esac
    shift || true
  done
  ((${#CHOSEN[@]} > 0)) || choose_due "$run"
  ((${#CHOSEN[@]} > 0)) || { say "No step is due." && return; }
  expect_durations
  "$action"
}
