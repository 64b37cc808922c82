#!/bin/bash
# This build starts from the disk that each release has left after a power cut. record-stored has written the archives.
# shellcheck source=tests/compat/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 1

disk=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME/nodes/node1/disk
image=/var/lib/vz/data/images/100/vm-100-disk-0.qcow2
api() { on node1 curl -ksf --noproxy '*' -m 60 "https://127.0.0.1:8006/api2/json$1" "${@:2}"; }
has_byte() { on node1 qemu-io -r -U -c "read -q -P $2 0 4k" "$1"; } # IMAGE NUMBER

while read -r release _; do
    lab power off node1 > /dev/null &&
        find "$disk"/var-lib-{pve-cluster,quorate,vz} "$disk/var-log/pve" -mindepth 1 -delete &&
        tar -C "$disk" -xf "$here/stored/$release.tar.xz" && lab power on node1 > /dev/null &&
        within 120 node_has_booted node1 && caught_up node1
    ok "$release: the node starts with its data" || continue
    on node1 sh -c 'cd /etc/pve && sha256sum --quiet -c /var/lib/vz/files.sha256'; ok "$release: the configuration is unchanged"
    within 180 guest_runs_on 100 node1 && has_byte $image 2; ok "$release: HA starts the VM with its disk"
    is "$(on node1 pvesh get /nodes/node1/tasks --source all --output-format json)" "*qmclone*" "$release: its tasks are listed"
    within 120 api /access/ticket -d username=ada@pve -d password=long-enough; ok "$release: a password works"
    token=$(on node1 cat /var/lib/vz/token.json | jq -r '"\(."full-tokenid")=\(.value)"')
    is "$(api /nodes/node1/qemu/100/config -H "Authorization: PVEAPIToken=$token")" '*"name":"db"*' "$release: so do a token and its permissions"
    if [ "$release" != 0.1.0 ]; then # which made no backups
        on node1 sh -c 'qmrestore /var/lib/vz/data/dump/*.vma 110 --storage data' > /dev/null &&
            has_byte "$(on node1 sh -c 'ls /var/lib/vz/data/images/110/*')" 2
        ok "$release: a backup is restored"
    fi
    if dpkg --compare-versions "$release" ge 0.5.0; then
        on node1 sh -c 'qmrestore "$(pvesm list vault | grep -o "^vault:[^ ]*")" 112 --storage data' > /dev/null &&
            has_byte "$(on node1 sh -c 'ls /var/lib/vz/data/images/112/*')" 2
        ok "$release: so is an incremental backup"
    fi
    on node1 sh -ec 'ha-manager remove vm:100; qm clone 100 111 --snapname first --full 1; qm destroy 102' > /dev/null &&
        has_byte /var/lib/vz/data/images/111/vm-111-disk-0.qcow2 1
    ok "$release: a snapshot is cloned, and a linked clone destroyed"
    on node1 pvecm history > /dev/null && on node1 pvecm doctor --upgrade-from "$release" --output-format json | holds '.faults == 0'
    ok "$release: the history opens, and the doctor knows the release"
done < <(grep -v '^#' "$here/releases")
