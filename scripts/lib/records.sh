# shellcheck shell=bash
# Remembers with which files each test step was last green on this machine. A record lists the content of the files and no commit, so it
# also holds for changes that are not committed, and in another clone.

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

# changed_paths NAME: prints the paths that differ from the record of the step.
changed_paths() { LC_ALL=C comm -3 "$RECORDS/$1" - <<<"$FILES" | sed 's/^\t\?[^ ]*  //' | sort --unique; }

# record_step NAME: notes that the step is green. If files have changed during the run, it is unknown which of them the step has tested.
record_step() {
  [[ -n $FILES && $(list_files) == "$FILES" ]] || return 0
  mkdir --parents "$RECORDS"
  say "$FILES" >"$RECORDS/$1.$$"
  mv "$RECORDS/$1.$$" "$RECORDS/$1"
}

# forget_step NAME
forget_step() { rm --force "$RECORDS/$1"; }
