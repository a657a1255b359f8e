#!/usr/bin/env bash
# Builds the image, and runs the containers of the manual with podman and runc. It needs root, and installs its tools. No registry is asked:
# a Debian of debootstrap stands for the base image.
#
#   tests/hosts/container.sh           all tests
#   tests/hosts/container.sh TEST...   only these tests of tests/hosts/container.py, such as `-k compose`
#
#   QUORATE_BIN      a built binary to package instead of building one
#   QUORATE_PACKAGE  the Debian package of that binary, to install instead of building one
set -euo pipefail
# shellcheck source=tests/hosts/rig.sh
source "$(dirname "${BASH_SOURCE[0]}")/rig.sh"

need podman runc iptables curl
COMPOSE=$(compose_program) || skip "Docker Compose cannot be installed from conda-forge"
need_root BASE_ROOT debian_root
need_package
# podman refuses a long path here.
STATE=$(mktemp --directory /run/quorate.XXXXXX)
trap 'rm --recursive --force "$STATE"; remove_rig' EXIT

# The commands of the manual call `docker`. This one keeps images, containers and networks apart from those of the machine. podman's default
# limits are above those that a restricted machine can grant, and crun refuses a machine with both versions of control groups.
mkdir "$WORK"/{bin,networks}
ln --symbolic "$QUORATE_BIN" "$WORK/bin/quorate"
install --mode=755 /dev/stdin "$WORK/bin/docker" <<TEXT
#!/bin/bash
[[ \$1 != run ]] || set -- run --pull never --cgroup-parent /$CGROUP --ulimit nofile=20000:20000 --ulimit nproc=4096:4096 "\${@:2}"
# Otherwise the systemd of this machine would get a timer for each health check.
export DISABLE_HC_SYSTEMD=true
exec podman --root "$WORK/images" --runroot "$STATE" --tmpdir "$STATE/podman" --network-config-dir "$WORK/networks" \
  --cgroup-manager cgroupfs --events-backend none --runtime runc "\$@"
TEXT
export COMPOSE PATH=$WORK/bin:$PATH

# apt needs the network of this machine for the build. The mounts of podman end with their namespace.
mkdir "$WORK/context"
cp "$PACKAGE" "$WORK/context"
IMAGE=$(sed --quiet 's/^docker build --tag \([^ ]*\) .*/\1/p' "$ROOT/docs/reference/deployment.md")
tar --create --directory "$BASE_ROOT" . | unshare --mount docker import --quiet - "debian:$(debian_release)-slim" >/dev/null
unshare --mount docker build --quiet --format docker --pull-never --network host --isolation chroot --build-arg "DEBIAN=$(debian_release)" \
  --tag "$IMAGE" --file "$ROOT/scripts/package/Containerfile" "$WORK/context" >/dev/null
IMAGE=$IMAGE with_hosts "$ROOT/tests/hosts/container.py" "$@"
