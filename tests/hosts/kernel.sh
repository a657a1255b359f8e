#!/usr/bin/env bash
# Cuts the power of a virtual machine with Debian's kernel, in which a node of the package runs on ext4. Its disk loses a part of what it has
# taken since its last flush. No acknowledged transfer may be lost. With a disk that ignores flushes, the same test must fail. It needs root,
# and installs its tools. qemu emulates the processor, so the machine needs no support for virtualization.
#
#   tests/hosts/kernel.sh [ROUNDS]   so many cuts (default: 3)
#
#   QUORATE_BIN      a built binary to package instead of building one. One without the optimizer is very slow here
#   QUORATE_PACKAGE  the Debian package of that binary, to install instead of building one
set -euo pipefail
# shellcheck source=tests/hosts/rig.sh
source "$(dirname "${BASH_SOURCE[0]}")/rig.sh"
count_rounds "$@"

[[ $(uname --machine) == x86_64 ]] || skip "the virtual machine needs a package for x86-64"
need e2fsprogs qemu-system-x86
need_root GUEST_ROOT guest_root
need_package
with_hosts "$ROOT/tests/hosts/kernel.py"
