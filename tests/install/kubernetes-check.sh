#!/usr/bin/env bash
# Checks scripts/package/kubernetes.yaml without a cluster: the fields against the schemas of Kubernetes, the settings in the
# environment of the nodes against the binary, and that no update stops a node while another one is down.
#
#   tests/install/kubernetes-check.sh
#
#   QUORATE_BIN       a built binary to use instead of building one
#   CARGO_TARGET_DIR  the folder to use instead of target/
#
# The schemas come with the validator, which is installed once from PyPI.
set -euo pipefail
# shellcheck source=scripts/lib/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/lib.sh"
help_if_asked "$@"

VALIDATOR_VERSION=1.37.0
FILE=$ROOT/scripts/package/kubernetes.yaml
TOOLS=${CARGO_TARGET_DIR:-$ROOT/target}/kubernetes-validate-$VALIDATOR_VERSION

install_validator() {
  rm --recursive --force "$TOOLS"
  python3 -m venv "$TOOLS"
  "$TOOLS/bin/pip" install --quiet --disable-pip-version-check "kubernetes-validate==$VALIDATOR_VERSION" ||
    { rm --recursive --force "$TOOLS" && return 1; }
}

# settings: the environment of the first node, a line for each variable.
settings() {
  "$TOOLS/bin/python" - "$FILE" <<'PYTHON'
import sys, yaml

for resource in yaml.safe_load_all(open(sys.argv[1])):
    if resource["kind"] == "StatefulSet":
        # With pods that start in parallel, an automatic update ignores the state of the pods before the updated one.
        if resource["spec"].get("updateStrategy") != {"type": "OnDelete"}:
            sys.exit("an update would restart nodes while others are down")
        for variable in resource["spec"]["template"]["spec"]["containers"][0]["env"]:
            if "value" in variable:
                print(variable["name"] + "=" + variable["value"].replace("$(POD_NAME)", "quorate-0"))
PYTHON
}

build_binary
[[ -x $TOOLS/bin/kubernetes-validate ]] || progress "installing kubernetes-validate $VALIDATOR_VERSION" 15 install_validator
"$TOOLS/bin/kubernetes-validate" --strict --quiet "$FILE"
listed=$(settings) || die "$(basename "$FILE") is wrong"
mapfile -t environment <<<"$listed"
shown=$(env --ignore-environment "${environment[@]}" "$(binary)" config show) || die "the nodes do not accept their settings"
# An unknown variable would have no effect.
for variable in "${environment[@]}"; do
  grep --quiet --word-regexp "${variable%%=*}" <<<"$shown" || die "${variable%%=*} is no setting"
done
say "$(basename "$FILE") is valid, with ${#environment[@]} settings"
