#!/bin/bash
# Neither QEMU's monitor nor a storage of his own gives an administrator the files of the host.
. "$(dirname "$0")/lib.sh"
lab_up 1 --profile steady
n() { on node1 "$@" 2>&1; }

on node1 bash -ec '
    mkdir -p /mnt/shared/{his,roots}/{snippets,images/700}; cd /mnt/shared
    head -c 1M /dev/zero > /var/lib/quorate/private
    ln -s /var/lib/quorate/private his/images/700/link.raw; cp -P his/images/700/link.raw roots/images/700
    qemu-img create -q -f qcow2 his/images/700/backed.qcow2 1M
    for owner in his roots; do
        printf "#!/bin/sh\necho $owner \$2 >> /run/hook.log\n" > $owner/snippets/hook.sh; chmod +x $owner/snippets/hook.sh
    done
    pvesm add dir hooks --path /mnt/shared/roots --content snippets,images
    pveum user add sam@pve; pveum acl modify / --users sam@pve --roles Administrator
' > /dev/null && guest_create_idle node1 700 --hookscript hooks:snippets/hook.sh > /dev/null
ok "root has set a hook script, and sam is an administrator"
secret=$(on node1 pveum user token add sam@pve tok --privsep 0 --output-format json | jq -r .value)

# sam VERB PATH KEY=VALUE...: prints the response and its status
sam() {
    local verb=$1 path=$2 words=() word
    shift 2
    for word; do words+=(--data-urlencode "$word"); done
    n curl -sk --noproxy '*' -m 60 -X "$verb" -H "Authorization: PVEAPIToken=sam@pve!tok=$secret" -w ' %{http_code}' \
        "${words[@]}" "https://127.0.0.1:8006/api2/json$path"
}
trust_of() { n pvesh get "/storage/$1" --output-format json | jq '.trusted // 1'; }
vm=/nodes/node1/qemu/700

# --- who is trusted
is "$(sam POST /storage storage=his type=dir path=/mnt/shared/his content=images)" "* 200" "sam defines a storage"
same "$(trust_of his) $(trust_of hooks)" "0 1" "it is untrusted, unlike root's"
is "$(sam PUT /storage/his trusted=1)" "*only root* 403" "he cannot trust it"
is "$(sam PUT /storage/his delete=trusted)" "*only root* 403" "nor delete the option"
is "$(sam PUT /storage/hooks content=snippets,images,iso) $(trust_of hooks)" "* 200 1" "root's storage stays trusted after an ordinary change"
is "$(sam POST /storage storage=over type=nfs server=127.0.0.1 export=/a path=/mnt/shared/roots/snippets disable=1)" \
    "*only root*storage 'hooks'* 403" "he cannot mount a share over it"

# --- disks
is "$(sam PUT $vm/config scsi0=his:700/link.raw)" "*leads outside* 400" "a link is not a disk"
n qm set 700 --scsi0 his:700/backed.qcow2 > /dev/null
n qemu-img rebase -u -F raw -b /var/lib/quorate/private /mnt/shared/his/images/700/backed.qcow2
is "$(n qm start 700)" "*backing file that is outside*" "an image that has come to name a file of the host is not opened"
n qm set 700 --scsi0 hooks:700/link.raw > /dev/null; ok "root's storage keeps its link"
is "$(findings node1 storage-links/ storage=hooks name)" "*/mnt/shared/roots/images/700/link.raw*" "and the verdict lists it"
is "$(sam PUT $vm/config scsi1=his:0.01,format=qcow2 ide2=his:cloudinit)" "* 200" "ordinary disks can be created on his storage"

# --- the monitor
n sh -c 'echo "# edited" >> /mnt/shared/roots/snippets/hook.sh'
n qm start 700 > /dev/null; ok "the VM starts, though root has edited his script"
is "$(sam POST $vm/monitor 'command=pmemsave 0 16 "/run/dump"')" "*only root* 403" "the monitor writes no file for sam"
is "$(sam POST $vm/monitor command=c)" "* 200" "a listed command runs"
n pvesh create $vm/monitor --command 'pmemsave 0 16 "/run/dump"' > /dev/null && n test -s /run/dump; ok "root is not limited"
n qm stop 700 > /dev/null
n qm set 700 --delete scsi0 > /dev/null

# --- hook scripts
sam DELETE /storage/hooks > /dev/null
sam POST /storage storage=hooks type=dir path=/mnt/shared/his content=snippets > /dev/null
is "$(n qm start 700)" "*not the script that root has set*" "his script does not replace root's"
isnt "$(n cat /run/hook.log)" "*his*" "and has not run"
n qm set 700 --hookscript hooks:snippets/hook.sh > /dev/null && n qm start 700 > /dev/null
is "$(n cat /run/hook.log)" "*his pre-start*" "it runs once root has set it"
n sh -c 'echo "echo changed >> /run/hook.log" >> /mnt/shared/his/snippets/hook.sh'
n qm stop 700 > /dev/null; ok "the VM stops with a changed script"
isnt "$(n cat /run/hook.log)" "*changed*" "which does not run"
n pvesm set hooks --trusted 1
is "$(sam PUT /storage/hooks content-dirs=snippets=other) $(trust_of hooks)" "* 200 0" "a storage that sam redirects loses root's trust"

# --- only the lab chooses the clients in user space
as_real_host() { n unshare -m sh -c 'mount --bind /dev/null /etc/quorate/quorate.conf && exec "$@"' - "$@"; }
n sh -c 'pvesm add nfs far --server 127.0.0.1 --export /a --disable 1 &&
    pvesm add iscsi san --portal 127.0.0.1 --target iqn.2026-01.test:a --disable 1 && pvesm set far --disable 0 && pvesm set san --disable 0'
same "$(n pvesm path far:100/a.raw) $(as_real_host pvesm path far:100/a.raw)" "nfs://127.0.0.1/a/images/100/a.raw /mnt/pve/far/images/100/a.raw" \
    "a host mounts NFS, unless the lab has chosen libnfs"
is "$(as_real_host pvesm path san:0.0.1.scsi-360000000000000000e00000000010001)" "/dev/*" "and uses the kernel's iSCSI initiator"
if ! command -v iscsiadm > /dev/null; then
    is "$(as_real_host pvesm add iscsi other --portal 127.0.0.1 --target iqn.2026-01.test:b)" "*apt install open-iscsi*" "which needs its package"
fi
n sh -c 'pvesm remove far && pvesm remove san'

n sh -c 'qm destroy 700 && pvesm remove his && pvesm remove hooks && pveum user delete sam@pve' > /dev/null; ok "all is removed"
