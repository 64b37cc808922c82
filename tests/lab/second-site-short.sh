#!/bin/bash
# A backup is copied to another storage, and its VM is recovered from there. second-site.sh has two clusters.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/restic-lib.sh
. "$(dirname "$0")/restic-lib.sh"
lab_up 1

n pvesm add restic here --repository /mnt/shared/here --password "$password" &&
    n pvesm add restic there --repository /mnt/shared/there --password other --append-only 1 &&
    guest_create_idle node1 100 --virtio0 shared:0.01,format=raw > /dev/null && disk=$(path_of node1 100 virtio0) &&
    fill node1 "$disk" raw && n cp "$disk" /var/lib/vz/original.raw && n qm start 100 > /dev/null &&
    n vzdump 100 --storage here --notes-template nightly --protected 1 --quiet
ok "a VM is backed up" || exit
allowed_s=$((SECONDS + 61))

is "$(run node1 pvesm sync here there)" "*copied 1 backup to storage 'there'*exit 0" "the backup is copied"
same "$(backups node1 there)" "$(backups node1 here)" "with its name, notes and protection"
is "$(run node1 pvesm sync here there)" "*nothing to copy*exit 0" "once"

cluster=$(repository /mnt/shared/there 100 | sed 's|.*/||; s|-vm-.*||')
n qm stop 100 > /dev/null && n qm destroy 100 > /dev/null
is "$(run node1 pvesm recover there)" "*--site-is-off*'$cluster'*exit [!0]*" "a recovery needs the name of the lost cluster"
sleep $((allowed_s > SECONDS ? allowed_s - SECONDS : 0)) # until no backup has arrived for a minute
is "$(run node1 pvesm recover there --site-is-off "$cluster" --target-storage shared:local)" "*VM 100 runs*recovered 1 VM*exit 0" \
    "and then starts the VM"
is "$(volume_of node1 100 virtio0)" "local:*" "on the other storage"
guest_runs_on 100 node1 && same_image node1 /var/lib/vz/original.raw raw "$(path_of node1 100 virtio0)" raw; ok "with its data"
is "$(run node1 pvesm recover there --site-is-off "$cluster")" "*already recovered*exit 0" "a repeated recovery skips it"
