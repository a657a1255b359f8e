#!/usr/bin/env bash
# Runs the API server, the controller manager and the scheduler of Kubernetes on three nodes, with
# the certificates that kubeadm creates. No kubelet runs.
#
#   tests/compat/kubernetes.sh checks [CHECK...]   objects, lists, watches, controllers, a killed
#                                                  leader and a restart, with default settings (4 min)
#   tests/compat/kubernetes.sh control [CHECK...]  the same checks on three members of a real etcd
#   tests/compat/kubernetes.sh lists               a consistent list after a write to another type
#                                                  may take twice as long as with etcd, and less
#                                                  than a second, also as a stream (1 min)
#   tests/compat/kubernetes.sh soak [MINUTES]      steady changes, truncations of the journal, and a
#                                                  killed leader for every 3 minutes (default 60).
#                                                  Watches must miss no event. Memory and disk must
#                                                  stay level, which only a run of 30 minutes can show
#   tests/compat/kubernetes.sh move                a cluster moves from etcd to Quorate and back (2 min)
#   tests/compat/kubernetes.sh kubeadm             the phases of `kubeadm init` that need no kubelet, with
#                                                  Quorate as an external etcd (1 min)
#   tests/compat/kubernetes.sh scale quorate|etcd [OBJECTS]
#                                                  two API servers with encryption at rest create the
#                                                  objects (default 50000), see each other's writes
#                                                  through a killed leader, and restart. Prints the
#                                                  CPU time and the memory of the store (5 min)
#
#   KUBE_BIN     the folder with kubeadm and the three programs, of version 1.34 (default: micromamba
#                installs them from conda-forge)
#   ETCD         the program of etcd (default: etcd; Debian's etcd-server is installed if it is missing)
#   QUORATE_BIN  a built binary to run instead of building one
#
# Each run has a network namespace of its own, so several can run at once. The test is skipped if it
# gets no such namespace or no Kubernetes. A failed run keeps its logs.
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"
case ${1:-} in
  checks | control | lists | soak | move | kubeadm) ;;
  scale) [[ ${2:-} == @(quorate|etcd) ]] || die "scale needs the store, quorate or etcd; see --help" ;;
  help | --help | -h) usage && exit ;;
  *) die "a command is missing; see --help" ;;
esac

ISOLATED=(unshare --map-root-user --net)

need iproute2
"${ISOLATED[@]}" ip link set lo up || skip "this user cannot create a network namespace"
[[ -n ${KUBE_BIN:-} ]] || KUBE_BIN=$(kubernetes_folder) || skip "KUBE_BIN is not set, and micromamba cannot install Kubernetes"
for program in kubeadm kube-{apiserver,controller-manager,scheduler}; do
  [[ -x $KUBE_BIN/$program ]] || die "KUBE_BIN=$KUBE_BIN has no $program"
done
if [[ $1 == @(control|lists|move) || "$1 ${2:-}" == "scale etcd" ]]; then
  [[ -n ${ETCD:-} ]] || need etcd-server
  has "${ETCD:=etcd}" || die "ETCD=$ETCD is not a program"
  ETCD=$(realpath "$(command -v "$ETCD")")
fi
[[ $1 != move ]] || need etcd-client
[[ $1 == control || "$1 ${2:-}" == "scale etcd" ]] || build_binary

QUORATE_BIN=$(realpath --canonicalize-missing "$(binary)")
KUBE_BIN=$(realpath "$KUBE_BIN")
export QUORATE_BIN KUBE_BIN ETCD
exec "${ISOLATED[@]}" bash -c 'ip link set lo up && exec "$@"' - python3 -B -u "$ROOT/tests/compat/kubernetes/main.py" "$@"
