#!/bin/bash
# An administrator's day with one guest: snapshots, changes while it runs, moves of its disk, a copy.
. "$(dirname "$0")/lib.sh"

refused() { ! said=$("$@" 2>&1); }
agent_answers() { on node1 qm agent 100 ping; }
boot_with_agent() { guest_boot 100 qga=1 | sed 's/initrd\.img/initrd-qga.img/'; }
waits() { on node1 qm pending 100 | grep -v ^cur; }
events_during() { # VMID COMMAND…: what its QEMU has told meanwhile
    on node1 python3 -c 'import json, socket, subprocess, sys
qmp = socket.socket(socket.AF_UNIX)
qmp.connect(f"/run/qemu-server/{sys.argv[1]}.qmp")
messages = map(json.loads, qmp.makefile())
def ask(command):
    qmp.sendall(json.dumps({"execute": command}).encode())
    while "return" not in (message := next(messages)):
        print(message.get("event", ""))
ask("qmp_capabilities")
subprocess.run(sys.argv[2:], check=True)
ask("query-status")' "$@"
}

lab_up 1
[ -s "$(lab guest-image)/initrd-qga.img" ] || lab_skip "the guest has no agent: install qemu-guest-agent"

# --- morning: a guest with an agent ---------------------------------------------------------------
on node1 qm create 100 --name web --memory 128 --cpu Nehalem --serial0 socket --agent 1 --cores 1 --ostype l26 \
    --scsihw virtio-scsi-pci --virtio0 local:1,format=qcow2 --net0 virtio,bridge=vmbr0 --args "$(boot_with_agent)"
on node1 qm start 100
within 180 agent_answers;                           ok "the agent in the guest answers"
is "$(on node1 qm guest cmd 100 network-get-interfaces)" "*$(guest_address 100)*" "and knows its address"
guest_write 100 "before";                           ok "the guest keeps a text"

# --- asleep -------------------------------------------------------------------------------------
sleeps() { [ "$(on node1 qm status 100)" = "status: suspended" ]; }
on node1 qm agent 100 suspend-ram
within 30 sleeps;                                   ok "the guest sleeps"
on node1 qm resume 100;                             ok "resume wakes it"
within 90 guest_beats 100;                          ok "and it works"

# --- a snapshot with memory, a mistake, and back --------------------------------------------------
on node1 pvesm alloc local 100 vm-100-state-morning.raw 1M > /dev/null # as a killed command leaves it
on node1 qm snapshot 100 morning --vmstate 1 --description "all is well"; ok "snapshot with memory"
boot=$(guest_boot_id 100)
guest_write 100 "a mistake"
on node1 qm set 100 --onboot 1
on node1 qm rollback 100 morning;                   ok "rollback"
is "$(guest_read 100)" "before"                     "what was written since is gone"
same "$(guest_boot_id 100)" "$boot"                 "it went on where it was, without a boot"
is "$(on node1 qm config 100)" "*parent: morning*"  "the configuration is that of the snapshot"
isnt "$(on node1 qm config 100)" "*onboot*"         "and only that"
on node1 qm suspend 100 && on node1 qm snapshot 100 paused --vmstate 1 && on node1 qm delsnapshot 100 paused
ok "a paused VM gets a snapshot with memory, which is deleted"
is "$(on node1 qm status 100 --verbose)" "*qmpstatus: paused*" "it is still paused"
on node1 qm reset 100
is "$(on node1 qm status 100 --verbose)" "*qmpstatus: paused*" "also after a reset"
on node1 qm resume 100 && within 120 guest_beats 100; ok "and can be resumed"
isnt "$(guest_boot_id 100)" "$boot"                 "it has booted again"
boot=$(guest_boot_id 100)

# --- a command that dies in the middle ------------------------------------------------------------
has_no_lock() { ! on node1 qm config 100 | grep -q ^lock; }
# cut_off LOCK COMMAND…: its task is killed as soon as it has locked the guest
cut_off() {
    # shellcheck disable=SC2016 # for the host
    on node1 timeout 60 bash -c '"${@:2}" > /dev/null 2>&1 &
        until task=$(pgrep -o -f "task [r]un"); do sleep 0.01; done
        until [[ $(< /etc/pve/qemu-server/100.conf) == *"lock: $1"* ]]; do sleep 0.01; done
        kill -KILL $task $!' bash "$@" 2> /dev/null
}
cut_off snapshot qm snapshot 100 cut --vmstate 1 &&
    within 60 has_no_lock;                          ok "a snapshot that was cut off is removed by itself"
isnt "$(on node1 qm listsnapshot 100)" "*cut*"      "whole"
within 60 guest_beats 100;                          ok "and the guest works"

on node1 qm clone 100 103 --snapname morning;       ok "a copy of what the running guest was in the morning"
on node1 qm destroy 103

# Balloons move while the day goes on.
has_mib() { [ $(($(on node1 qm status 100 --verbose | sed -n 's/^balloon: //p') >> 20)) = "$1" ]; }
on node1 pvesh set /nodes/node1/config --ballooning-target 0
on node1 qm set 100 --balloon 124

# --- changes while it runs ------------------------------------------------------------------------
on node1 qm disk resize 100 virtio0 +1G;            ok "the disk grows"
is "$(on node1 qm config 100)" "*virtio0:*size=2G*" "to 2 GiB"
on node1 qm set 100 --scsi1 local:1 --net1 virtio,bridge=vmbr0; ok "a disk and a card are plugged in"
same "$(waits)" ""                                  "and nothing waits"
on node1 qm disk move 100 scsi1 shared --delete 1;  ok "the disk moves to another storage"
for mac in 02:00:00:00:00:01 02:00:00:00:00:02; do on node1 qm set 100 --net1 "virtio=$mac,bridge=vmbr0,firewall=1"; done
same "$(on node1 cat /sys/class/net/fwbr100i1/ifalias)" 02:00:00:00:00:02 "the filter of a NIC follows its new MAC address"
card=$(on node1 qm config 100 | sed -n 's/^net1: \(virtio=[^,]*\).*/\1/p')
on node1 qm set 100 --net1 "$card,link_down=1"
is "$(on node1 qm monitor 100 'info network')" "*net1: index=0,type=nic*net1: index=0,type=user*" "the card moves to another kind of network"
refused on node1 qm set 100 --net1 ne2k_isa,bridge=vmbr0
is "$(on node1 qm monitor 100 'info network')" "*net1: index=0,type=nic,model=virtio*" "a card comes back whose successor cannot be plugged in"
on node1 qm set 100 --revert net1
on node1 qm set 100 --delete net1;                  ok "a card without its cable is taken out"
refused on node1 qm set 100 --usb0 9-9
is "$said" "*no USB device '9-9'*"                  "a USB device that the node lacks is named"
on node1 sh -c 'mount -t tmpfs tmpfs /sys/bus && mkdir -p /sys/bus/usb/devices/9-9' # QEMU waits for one to come
on node1 qm set 100 --usb0 9-9
on node1 umount /sys/bus
same "$(waits)" ""                                  "a USB device is plugged in, with its controller"
on node1 qm set 100 --delete usb0;                  ok "and out again"
# As a removal leaves it that the guest has held up.
qmp() { # COMMAND ARGUMENTS
    on node1 python3 -c 'import json, socket, sys
qmp = socket.socket(socket.AF_UNIX)
qmp.connect("/run/qemu-server/100.qmp")
answers = (message for message in map(json.loads, qmp.makefile()) if "event" not in message)
next(answers)
for command, arguments in ("qmp_capabilities", {}), (sys.argv[1], json.loads(sys.argv[2])):
    qmp.sendall(json.dumps({"execute": command, "arguments": arguments}).encode())
    if "error" in next(answers):
        sys.exit(1)' "$@"
}
qmp device_del '{"id": "scsi1"}' && within 30 qmp blockdev-del '{"node-name": "drive-scsi1"}'
ok "half of a disk is taken out by hand"
on node1 qm set 100 --delete scsi1;                 ok "a disk is taken out that was half out"
is "$(on node1 qm config 100)" "*unused0: shared:100/*" "a disk taken out is kept"
isnt "$(on node1 qm monitor 100 'info block -n')" "*format-scsi1*" "and closed"
on node1 qm set 100 --cores 2
is "$(waits)" "new cores: 2"                        "what QEMU cannot take waits for the next start"
on node1 qm set 100 --agent 1,fstrim_cloned_disks=1
same "$(waits)" "new cores: 2"                      "only what QEMU takes has to wait"
is "$(on node1 qm disk move 100 virtio0 shared)" "*has trimmed its file systems*" "its disk moves to another storage, and is trimmed there"
is "$(on node1 qm config 100)" "*virtio0: shared:100/*" "and is there"
is "$(guest_read 100)" "before"                     "with what was on it"
same "$(guest_boot_id 100)" "$boot"                 "and the guest never stopped"

within 60 has_mib 124;                              ok "a node without memory to spare leaves it its lower bound"
on node1 pvesh set /nodes/node1/config --ballooning-target 100

# --- a copy of it ---------------------------------------------------------------------------------
on node1 sh -c 'setsid qm clone 100 108 --bwlimit 1 > /run/clone.log 2>&1 &'
within 30 on node1 grep -q 'create full clone' /run/clone.log
within 30 on node1 timeout 4 qm agent 100 ping;     ok "its agent is heard while a copy has QEMU's ear"
on node1 pkill -f 'task [r]un.*qmclone'
within 60 on node1 grep -q interrupt /run/clone.log
on node1 qm clone 100 101 --name copy;              ok "a full clone of the running guest"
isnt "$(on node1 qm config 101)" "*$(on node1 qm config 100 | sed -n 's/^net0: virtio=\([^,]*\).*/\1/p')*" "has an address of its own"
on node1 qm create 106 --memory 64 --bios ovmf --efidisk0 local:1,efitype=4m
on node1 qm start 106
said=$(events_during 106 qm clone 106 107);         ok "one with UEFI firmware is copied while it runs, too"
is "$said" "*STOP*BLOCK_JOB_COMPLETED*RESUME*"      "without an agent it stands still while the copies end"
on node1 qm disk move 106 efidisk0 shared --format qcow2 --delete 1; ok "its firmware's variables move while it runs"
on node1 qm snapshot 106 moved
is "$(on node1 sh -c 'qemu-img snapshot -U -l /mnt/shared/images/106/*')" "*moved*" "and are used there"
on node1 qm stop 106; on node1 qm destroy 106; on node1 qm destroy 107
image=$(on node1 pvesm path "$(on node1 qm config 101 | sed -n 's/^virtio0: \([^,]*\).*/\1/p')")
on node1 qemu-img snapshot -c mine "$image"
refused on node1 qm snapshot 101 mine
is "$said" "*choose another name*"                  "a snapshot made by hand is nobody else's"
is "$(on node1 qemu-img snapshot -l "$image")" "*mine*" "and stays"
on node1 qemu-img snapshot -d mine "$image"
on node1 qm template 101;                           ok "it becomes a template"
refused on node1 qm start 101
is "$said" "*template*"                             "which does not start"
on node1 qm clone 101 102 --name quick;             ok "a linked clone of it"
refused on node1 qm destroy 101
is "$said" "*still in use by linked clone*"         "what it stands on is not destroyed"
on node1 qm destroy 102
on node1 qm destroy 101;                            ok "until it is gone"

# --- memory that guests share ---------------------------------------------------------------------
shared_memory() { on node1 ls /dev/shm | grep ^pve; }
for id in 104 105; do on node1 qm create $id --memory 32 --ivshmem size=1,name=both "${guest_idle[@]}"; on node1 qm start $id; done
same "$(shared_memory)" "pve-shm-both"              "two guests share memory"
on node1 qm stop 104
same "$(shared_memory)" "pve-shm-both"              "which stays for the second"
on node1 qm stop 105
same "$(shared_memory)" ""                          "and goes with it"
on node1 qm destroy 104; on node1 qm destroy 105

within 60 has_mib 128;                              ok "with memory to spare, the first guest has got all of its own back"

# --- evening: saved to disk, and on in the morning ------------------------------------------------
cut_off suspending qm suspend 100 --todisk 1 &&
    within 60 has_no_lock;                          ok "a suspend that was cut off is given up"
within 60 guest_beats 100;                          ok "and the guest works on"
on node1 qm suspend 100 --todisk 1;                 ok "suspend to disk"
is "$(on node1 qm status 100)" "status: stopped"    "it does not run"
is "$(on node1 qm config 100)" "*running-nets-host-mtu: net0=0*" "that its card was told no MTU is on record"
on node1 ip link set vmbr0 mtu 1400
on node1 qm resume 100;                             ok "resume"
is "$(on node1 qm monitor 100 'qom-get net0 host_mtu')" "0*" "with the card that it had, though the bridge has changed"
same "$(guest_boot_id 100)" "$boot"                 "it goes on where it was"
on node1 qm delsnapshot 100 morning;                ok "the snapshot is deleted"
on node1 qm stop 100
on node1 qm destroy 100
is "$(on node1 pvesm list local)" "Volid*VMID"      "nothing is left of it"
is "$(on node1 pvesm list shared)" "Volid*VMID"     "nowhere"
