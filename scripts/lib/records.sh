# shellcheck shell=bash
# Remembers with which files and which command each test step was last green on this machine. A record lists the content of the files and no
# commit, so it also holds for changes that are not committed, and in another clone.

# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

RECORDS=$CACHE/green

# list_files: prints a line `FACT  PATH` for the content of each file, one for each executable file, and one for the compiler. Prints
# nothing if the source does not determine the result of a step, or if git cannot tell which files belong to it.
list_files() (
  cd "$ROOT" || exit
  [[ -z ${QUORATE_BIN:-} && -e .git ]] && git rev-parse --git-dir &>/dev/null || exit 0
  present=()
  {
    while IFS= read -r -d '' file; do
      [[ ! -f $file ]] || present+=("$file")
      [[ ! -x $file ]] || say "executable  $file"
    done < <(git ls-files -z --cached --others --exclude-standard)
    printf '%s\0' "${present[@]}" | xargs --null sha256sum --
    say "$(rustc --version 2>&1 | tr ' ' _)  rustc"
  } | LC_ALL=C sort --unique
)

# The files at the beginning of this run.
FILES=$(list_files)

# has_record NAME
has_record() { [[ -n $FILES && -f $RECORDS/$1 ]]; }

# new_record COMMAND: prints the record of a step in this run. The place of the clone is no part of it.
new_record() {
  local command=${1//"$BUILD_DIR"/}
  printf '%s\n%s  its command\n' "$FILES" "$(sha256sum <<<"${command//"$ROOT"/}" | cut --delimiter=' ' --fields=1)" | LC_ALL=C sort
}

# changed_paths NAME COMMAND: prints the paths that differ from the record of the step.
changed_paths() { new_record "$2" | LC_ALL=C comm -3 "$RECORDS/$1" - | sed 's/^\t\?[^ ]*  //' | sort --unique; }

# record_step NAME COMMAND: notes that the step is green. If files have changed during the run, it is unknown which of them it has tested.
record_step() {
  [[ -n $FILES && $(list_files) == "$FILES" ]] || return 0
  mkdir --parents "$RECORDS"
  new_record "$2" >"$RECORDS/$1.$$"
  mv "$RECORDS/$1.$$" "$RECORDS/$1"
}

# forget_step NAME
forget_step() { rm --force "$RECORDS/$1"; }
