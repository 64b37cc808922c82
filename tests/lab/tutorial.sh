#!/bin/bash
# The commands of docs/guide/tutorial.md, taken from its text, on hosts with the network of Debian's installer. Then the power
# cut, and what follows for ZFS replication. tests/host/tutorial.sh does the same with packages and OpenZFS.
#
# What differs from the text: the hosts run the build instead of a package, ZFS is zfs-fuse, the disks are loop devices, and
# the disk image only counts its boots.
# shellcheck disable=SC2016 # the hosts expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/network-lib.sh
. "$(dirname "$0")/network-lib.sh"
# shellcheck source=tests/lab/tutorial-lib.sh
. "$(dirname "$0")/tutorial-lib.sh"
network_unpack
lab_up 3 --no-cluster --storage zfs

declare -A disks
tokens=()
detach_disks() {
    local status=$?
    [ ${#disks[@]} = 0 ] || losetup -d "${disks[@]}"
    (exit "$status")
    lab_end
}
trap detach_disks EXIT

# enter SECTION: runs its commands on a terminal, each on the host of its prompt. It accepts the second link, and confirms.
# `said` is the output of the last one.
enter() {
    local lines line node command
    mapfile -t lines < <(tutorial_commands "$1" "$1")
    [ ${#lines[@]} -gt 0 ]; ok "section $1 has commands" || exit
    for line in "${lines[@]}"; do
        node=${line%%#*} command=${line#*# }
        [[ $command != *TOKEN* ]] || { command=${command/TOKEN/"${tokens[0]}"}; tokens=("${tokens[@]:1}"); }
        command=${command/\/dev\/sdb/${disks[$node]}}
        said=$(set -o pipefail; printf '\nyes\n' | lab exec "$node" -- env -C /var/lib/vz script -qec "$command" /dev/null | tr -d '\r')
        ok "${line/\#/:}" || { echo "# ${said//$'\n'/$'\n# '}"; exit 1; }
        [[ $command != *--create* ]] || mapfile -t tokens < <(awk '/^pvecm setup --join/ { print $4 }' <<< "$said")
    done
}

# The boot sector reads the second sector, adds 1 to its first byte, writes it back and halts.
make_image() {
    lab exec node1 -- python3 - << 'PYTHON' && on node1 sh -c 'cd /var/lib/vz && qemu-img convert -f raw -O qcow2 boot.raw debian.qcow2'
code = bytes.fromhex(
    "31c0 8ed8 8ec0"      # xor ax, ax; mov ds, ax; mov es, ax
    "bb007e b90200 30f6"  # mov bx, 0x7e00; mov cx, 2; xor dh, dh
    "b80102 cd13"         # mov ax, 0x0201; int 0x13
    "fe07"                # inc byte [bx]
    "b80103 cd13"         # mov ax, 0x0301; int 0x13
    "fa f4 ebfd")         # cli; hlt; jmp back to hlt
with open("/var/lib/vz/boot.raw", "wb") as image:
    image.write((code.ljust(510, b"\0") + b"\x55\xaa").ljust(4 << 20, b"\0"))
PYTHON
}
boots_on() { on "$1" sh -c 'od -An -tu1 -j 512 -N 1 "$(pvesm path local-zfs:vm-100-disk-0)"' | tr -d ' '; }

for n in 1 2 3; do
    on node$n sh -c 'printf "127.0.0.1\tlocalhost\n127.0.1.1\t$0.lan\t$0\n" > /etc/hosts' node$n && network_install node$n ifupdown &&
        on node$n sh -ec 'printf "auto lo\niface lo inet loopback\n" > /etc/network/interfaces
            printf "allow-hotplug eth%s\niface eth%s inet static\n\taddress 10.77.%s.$0/24\n" 1 1 1 0 0 0 >> /etc/network/interfaces
            ip link delete vmbr0; ifup eth0' $n &&
        disks[node$n]=$(on node$n sh -c 'cd /var/lib/vz; truncate -s 2G disk && losetup --find --show disk')
    ok "node$n is as the installer leaves it, with an empty disk" || exit
done
make_image; ok "node1 has a bootable image" || exit

enter 2
is "$said" "*https://10.77.0.3:8006*" "the setup ends with the address of the console"
lab_set_tolerance node1 && within 120 lab_is_whole && caught_up node1 node2 node3; ok "three nodes are quorate"
for n in 1 2 3; do has_address node$n vmbr0 10.77.0.$n/24; ok "node$n has its address on the bridge"; done

enter 3
soon 120 1 "the VM boots from its ZFS disk" boots_on node1
enter 4
is "$said" "*VM 100 is protected*restarts on node2*" "the task names the node where it restarts"
same "$(boots_on node2)" 1 "which has the replica"
# Of a warning about the machine itself, the lab can change nothing.
without_command() {
    on node1 pvecm verdict --output-format json |
        jq -r '.findings[] | select(.command or (.kind | test("^no-kvm$|-space$")) | not).text'
}
soon 120 "" "each remaining warning has a command" without_command

lab power off node1
within 180 ha_has_started node2 100 && within 60 guest_runs_on 100 node2; ok "after a power cut the VM runs on node2" || exit
soon 120 2 "it has booted from the replica" boots_on node2
is "$(on node2 ha-manager status)" "*$(grep -o 'vm:100 (node[^)]*)' "$tutorial")*" "the status is the one in the text"
enter 5
is "$said" "*node1*" "the explanation names the lost node"

lab power on node1
since=$(now_s)
within 120 node_has_booted node1 && caught_up node1 && on node2 pvesr schedule-now 100-0 && within 180 job_copied_since node2 100-0 "$since"
ok "node1 rejoins, and the job runs in the other direction"
same "$(boots_on node1)" 2 "so node1 has the new data"
guest_runs_on 100 node2; ok "the VM stays on node2"

on node2 qm monitor 100 'qemu-io -d virtio0/virtio-backend "write -q -f -P 7 512 512"' > /dev/null && within 120 on node2 pvesr run 100-0
same "$(boots_on node1)" 7 "the next run sends a later write"
on node2 qm migrate 100 node1 --online > /dev/null && within 120 ha_has_started node1 100; ok "the VM migrates back onto its replica"
same "$(lab history --overlaps)" "" "it never ran twice"
