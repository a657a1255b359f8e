#!/usr/bin/env bash
# Checks scripts/package/kubernetes.yaml without a cluster: the fields against the schemas of Kubernetes, the settings in the
# environment of the nodes against the binary, their memory against its budget, and that no update stops a node while another one is down.
#
#   tests/install/kubernetes-check.sh
#
#   QUORATE_BIN  a built binary to use instead of building one
#
# The schemas come with the validator, which is installed once from PyPI.
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
help_if_asked "$@"

FILE=$ROOT/scripts/package/kubernetes.yaml

# settings: the environment of the first node, a line for each variable.
settings() {
  "$PYTHON_TOOLS/python" - "$FILE" <<'PYTHON'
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

# memory_mib requests|limits: that memory of a node.
memory_mib() {
  "$PYTHON_TOOLS/python" - "$FILE" "$1" <<'PYTHON'
import sys, yaml

(nodes,) = (resource for resource in yaml.safe_load_all(open(sys.argv[1])) if resource["kind"] == "StatefulSet")
memory = nodes["spec"]["template"]["spec"]["containers"][0]["resources"][sys.argv[2]]["memory"]
print(int(memory[:-2]) * {"Mi": 1, "Gi": 1024}[memory[-2:]])
PYTHON
}

build_binary
need_python_tools
"$PYTHON_TOOLS/kubernetes-validate" --strict --quiet "$FILE"
listed=$(settings) || die "$(basename "$FILE") is wrong"
mapfile -t environment <<<"$listed"
request=$(memory_mib requests)
limit=$(memory_mib limits)
shown=$(env --ignore-environment "${environment[@]}" "$(binary)" config show --memory-max "${limit}MiB") ||
  die "the nodes do not accept their settings"
# An unknown variable would have no effect.
for variable in "${environment[@]}"; do
  grep --quiet --word-regexp "${variable%%=*}" <<<"$shown" || die "${variable%%=*} is no setting"
done
budget=$(awk '/^memory:/ { print $3 }' <<<"$shown")
((budget > 0)) || die "the program prints no memory budget"
((request >= budget)) || die "a pod requests $request MiB, but its node may need $budget MiB"
((limit > budget)) || die "a pod is killed at $limit MiB, before the alert at $budget MiB can fire"
say "$(basename "$FILE") is valid, with ${#environment[@]} settings and $request MiB for a budget of $budget MiB"
