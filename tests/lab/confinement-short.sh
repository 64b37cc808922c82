#!/bin/bash
# A VM is confined by a migration, and then opens nothing of its own accord. confinement.sh has the other cases, and
# operations.sh runs every operation on confined VMs.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/confinement-lib.sh
. "$(dirname "$0")/confinement-lib.sh"
lab_up 2

unconfined() { findings "$1" confinement vmid | xargs; }
cpu=$(grep -oP '^Cpus_allowed_list:\s*\K\d+' /proc/self/status)
needs_root='-netdev tap,id=own,script=/bin/true'
guest_create_idle node1 100 --virtio0 shared:0.01,format=qcow2 --scsihw virtio-scsi-pci --scsi0 shared:0.01 --confine 0 \
    --affinity "$cpu" > /dev/null && on node1 qm start 100 > /dev/null
ok "an exempt VM starts" || exit
is "$(confinement node1 100)" "none *confine: 0*" "it is not confined"
soon 20 100 "which is a finding" unconfined node2
on node1 qm set 100 --delete confine > /dev/null
soon 30 100 "that stays while its QEMU is root" unconfined node2
is "$(on node1 qm set 100 --args "$needs_root" 2>&1)" "*-netdev*confine: 0*" "args that need root are refused"
is "$(on node1 qm create 101 --args "$needs_root" 2>&1)" "*-netdev*confine: 0*" "also for a new VM"

on node1 qm migrate 100 node2 --online 1 --bwlimit 100000 > /dev/null
ok "the VM migrates, over one connection" || exit
soon 20 "" "the finding ends" unconfined node1
level=$(confinement node2 100)
[[ $level == full || $level == "partial the kernel has no Landlock"* ]]; ok "and is confined: $level"
same "$(privileges node2 "$(qemu_pid node2 100)")" "1900000100 0000000000000000 1 2" "QEMU has its own user, no capabilities, and a filter"
is "$(on node2 taskset -cp "$(qemu_pid node2 100)")" "*: $cpu" "it runs on the CPU of its affinity"
same "$(on node2 find /mnt/shared/images/100 -type f -printf '%U ')" "0 0 " "its images keep their owner"
on node2 sh -c 'cd /mnt/shared && truncate -s 1M public.raw && chmod 666 public.raw'
for file in /etc/pve/priv/authkey.key $([ "$level" != full ] || echo /mnt/shared/public.raw); do
    is "$(on node2 qm monitor 100 "drive_add 0 file=$file,if=none,format=raw,readonly=on" 2>&1)" "*Permission denied*" "it cannot open $file"
done
on node2 sh -c 'truncate -s 1M /run/qemu/module && chmod 644 /run/qemu/module'
is "$(on node2 qm monitor 100 'drive_add 0 id=module,file=/run/qemu/module,if=none,format=raw,readonly=on' 2>&1)" "OK*" "but what an update of QEMU has saved"
on node2 sh -c 'qm monitor 100 "drive_del module"; rm /run/qemu/module'

on node2 sh -ec 'qm monitor 100 "screendump /run/screen.ppm"; grep -qa ^P6 /run/screen.ppm; rm /run/screen.ppm'; ok "root gets its screen as a file"

on node2 sh -ec 'qm set 100 --scsi1 shared:0.01,format=raw --net1 virtio,bridge=vmbr0,queues=2
    qm disk move 100 virtio0 local --format qcow2 --delete 1; qm disk unlink 100 --idlist scsi1 --force 1' > /dev/null
ok "devices are plugged, and a disk moves"
same "$(open_images node2 100)" "$(on node2 qm config 100 | grep -o 'vm-100-[^,]*' | sort | xargs)" "QEMU has only its present disks open"

on node2 sh -ec 'pveum user add confined@pve; pveum acl modify /vms/100 --users confined@pve --roles PVEVMAdmin'
token=$(on node2 pveum user token add confined@pve test --privsep 0 --output-format json | jq -r '.["full-tokenid"] + "=" + .value')
same "$(user_qemu node2 PUT 100/config confine=0)" 403 "the VM's administrator cannot turn it off"
same "$(user_qemu node2 POST 100/migrate 'target=node1&online=1&postcopy=1')" 403 "nor reduce it by post-copy"
on node2 sh -ec 'qm create 101 --memory 32 --args "$0" --confine 0; qm snapshot 101 exempt' "$needs_root" > /dev/null
is "$(on node2 qm set 101 --delete confine 2>&1)" "*-netdev*confine: 0*" "a VM keeps the option while its args need it"
on node2 qm set 101 --delete args,confine > /dev/null
is "$(on node2 qm rollback 101 exempt 2>&1)|$(on node2 qm clone 101 102 --snapname exempt 2>&1)" "*confine: 0*|*confine: 0*" \
    "a snapshot does not bring those args back"
on node2 sh -ec 'qm set 101 --args "$0" --scsi0 shared:0.01,format=qcow2; qm start 101' \
    '-S -object memory-backend-ram,id=peer,size=1M -device ivshmem-plain,memdev=peer' > /dev/null &&
    ! on node2 qm snapshot 101 refused --vmstate 1 > /dev/null 2>&1
ok "QEMU refuses to save the memory of a VM with ivshmem"
same "$(on node2 ls /mnt/shared/images/101)" vm-101-disk-0.qcow2 "which leaves no volume"
on node2 sh -c 'qm stop 101; qm destroy 101' > /dev/null

backed=local:101/vm-101-backed.qcow2 refusal="*private.raw*confine: 0*"
on node2 sh -ec 'cd /var/lib/vz; mkdir -p images/101; truncate -s 1M private.raw; chmod 600 private.raw
    qemu-img create -q -f qcow2 -F raw -b "$PWD/private.raw" images/101/vm-101-backed.qcow2'
is "$(on node2 qm create 101 --scsi0 $backed 2>&1)" "$refusal" "a new VM cannot have a backing file that needs root"
is "$(on node2 qm set 100 --scsi2 $backed 2>&1)" "$refusal" "nor can another VM get it"
is "$(on node2 qm set 100 --args "-drive file=$(on node2 pvesm path $backed),format=qcow2" 2>&1)" "$refusal" "nor through its args"
on node2 qm create 101 --memory 32 --scsi0 $backed --confine 0 > /dev/null; ok "an exempt VM can"
is "$(on node2 qm set 101 --delete confine 2>&1)" "$refusal" "and then keeps the option"
is "$(on node2 qm disk move 101 scsi0 --target-vmid 100 --target-disk scsi2 2>&1)" "$refusal" "its disk is not reassigned to a confined VM"
on node2 sh -ec 'qm destroy 101; rm /var/lib/vz/private.raw' > /dev/null

open_files() { on node2 find "/proc/$(qemu_pid node2 100)/fd" -printf '%l\n' | grep -cE 'deleted|/var/lib/|/mnt/'; }
on node2 pvesr create-local-job 100-0 node1 --schedule yearly > /dev/null && within 60 job_copied_since node2 100-0 0 && within 30 on node2 pvesr run 100-0
before=$(open_files)
on node2 sh -ec 'qm suspend 100; pvesr run 100-0; pvesr run 100-0' > /dev/null; ok "the paused VM is replicated"
same "$(open_files)" "$before" "which leaves no file open in QEMU"
on node2 sh -ec 'qm resume 100; pvesr delete 100-0' > /dev/null 2>&1 && within 60 on node2 sh -c '! grep -q 100-0 /etc/pve/replication.cfg'

on node2 qm set 100 --confine 0 > /dev/null
same "$(user_qemu node2 PUT 100/config confine=1)" 200 "but on"
on node2 rm /mnt/shared/public.raw
