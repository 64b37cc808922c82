#!/bin/bash
# The Debian packages of this build: lintian has no warning, and the lab's package works without the source tree.
. "$(dirname "$0")/lib.sh"
source=$(realpath "$(dirname "$0")/../..")
QUORATE_BUILD=$(realpath "$QUORATE_BUILD")
lab_needs lab
for program in dh lintian; do command -v $program > /dev/null || lab_skip "there is no $program: tools/deps package"; done
unpacked=$(mktemp -d)
chmod 755 "$unpacked"
trap 'rm -rf "$unpacked"; lab_end' EXIT

"$source/tools/package" "$QUORATE_BUILD" > /dev/null; ok "the packages are built" || exit
lintian --fail-on error,warning "$QUORATE_BUILD"/package/*.changes >&2; ok "lintian reports no error and no warning"
same "$(dpkg-deb -c "$QUORATE_BUILD"/package/quorate_*.deb | sed -n 's,.* \./usr/share/doc/quorate/guide/\(.\),\1,p' | sort)" \
    "$(find "$source/docs/guide" -type f -printf '%P\n' | sort)" "the package has each file of the guide, uncompressed"
dpkg-deb -x "$QUORATE_BUILD"/package/quorate-lab_*.deb "$unpacked"
same "$(grep -rlF "$source" "$unpacked")" ""    "no file of the lab's package names the source tree"
# shellcheck disable=SC2016 # for that shell
is "$(cd / && unshare -m sh -c 'mount -t tmpfs none "$1" && mount -t tmpfs none "$0" && "$2/usr/bin/quorate-lab" --lab "$3" demo' \
    "$source" "$QUORATE_BUILD" "$unpacked" "$LAB_NAME" 2>&1)" "*The demonstration succeeded." \
    "with the source tree hidden, it shows a failover"
