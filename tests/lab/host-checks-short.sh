#!/bin/bash
# What a node would find at its next boot: a kernel without ZFS, a renamed NIC, and no login. The kernel is a file in /boot;
# tests/host/build-zfs has Debian's packages, and tests/host/second-kernel.sh boots them.
# shellcheck disable=SC2016 # the hosts expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 3 --profile steady

boot_of() { on "$1" stat -c %Y /proc/1; }
is_in_service() { ! on node1 ha-manager status | grep -q maintenance; }

# --- a renamed NIC, and a kernel without ZFS --------------------------------------------------------
on node2 sh -ec 'mount -t tmpfs boot /boot; mount -t tmpfs src /usr/src; mkdir /usr/src/zfs-2; touch /usr/src/zfs-2/dkms.conf /boot/vmlinuz-99.1-amd64'
[ -d /proc/spl ] || same "$(findings node2 zfs-module)" "" "a node without a ZFS storage needs no module"
on node2 sh -ec 'printf "\nzfspool: tank\n\tpool no-such-pool\n\tnodes node2\n" >> /etc/pve/storage.cfg
    cp /etc/network/interfaces /run/interfaces; ip tuntap add enp4s0 mode tap; ip link set enp4s0 address 02:00:00:00:00:07
    printf "auto vmbr7\niface vmbr7 inet manual\n\thwaddress 02:00:00:00:00:07\n\tbridge-ports enp3s0\n" >> /etc/network/interfaces'
is "$(findings node2 zfs-module node=node2 severity reason remedy)" "fault *kernel 99.1-amd64, which boots next, has no ZFS module*pvecm setup*" \
    "the verdict checks the kernel that boots next"
soon 90 "fault enp3s0 vmbr7 enp4s0" "another node's verdict names the vanished port" \
    findings node1 bridge-port node=node2 severity name bridge subject
soon 90 "*node-condition*has no NIC*enp3s0*" "and it is notified" on node1 pvesh get /cluster/notifications/history --output-format json
on node2 sh -ec 'cat /run/interfaces > /etc/network/interfaces; ip link delete enp4s0'

boot=$(boot_of node2)
is "$(on node1 pvecm rolling-update --nodes node2 --command true 2>&1)" "*node2 was not rebooted, because kernel 99.1-amd64*has no ZFS module*" \
    "an update does not reboot into it"
same "$(boot_of node2)" "$boot" "and the node stays up"
on node1 pvecm rolling-update-cancel > /dev/null && on node1 ha-manager crm-command node-maintenance disable node2 > /dev/null &&
    on node1 pvesm remove tank
ok "the update is given up"
on node2 sh -ec 'cd /boot; mkdir grub; touch "vmlinuz-$(uname -r)"
    printf "menuentry old {\n\tlinux /boot/vmlinuz-%s\n}\n" "$(uname -r)" > grub/grub.cfg'
within 120 is_in_service && on node1 pvecm rolling-update --nodes node2 --command true > /dev/null && [ "$(boot_of node2)" = "$boot" ]
ok "a node whose boot menu keeps the running kernel is not rebooted"
on node2 umount /boot /usr/src

# --- root without a password ------------------------------------------------------------------------
screen=$(mktemp)
type_answers() { # PROMPT ANSWER…
    while [ $# -gt 0 ] && within 120 grep -q "$1" "$screen"; do echo "$2"; shift 2; done
    within 120 grep -q '8006\|dry run' "$screen"
}
on_terminal() { lab exec node1 -- script -qefc "pvecm setup --bridge 0 $*" /dev/null > "$screen"; }

is "$(on node1 pvecm doctor | tail -n 1)" "*/usr/share/doc/quorate/guide*" "the doctor names the guide"

on node1 sh -ec 'cp /etc/shadow /run/shadow; sed "s/^\(root:[^:]*\):[^:]*:/\1:0:/" /run/shadow > /etc/shadow'
is "$(on node1 pvecm setup --bridge 0 --dry-run 1 2>&1)" "*root has no password*" "a password that must be changed allows no login"
on node1 sh -ec 'sed "s/^root:[^:]*:/root:!:/" /run/shadow > /etc/shadow'
on_terminal --dry-run 1 < /dev/null
is "$(< "$screen")" "*root has no password*dry run*" "a dry run reports that root is locked"
isnt "$(< "$screen")" "*]: *" "and asks no questions"
is "$(on node1 pvecm setup --bridge 0 --yes 1 2>&1)" "*was armed with 4 s and disarmed*passwd root*pveum user add*" \
    "a setup tries the watchdog, and prints how to get a login"
: > "$screen"
type_answers Disks none 'Create an admin' yes 'Name of' ada@pam 'one word' ada 'Password,' a-long-secret Retype a-long-secret | on_terminal
is "$(< "$screen")" "*:8006 (user ada, realm pve)*" "on a terminal it creates an administrator"
lab exec node1 -- pveum ticket ada@pve <<< a-long-secret > /dev/null; ok "who can log in"
on node1 sh -c 'cat /run/shadow > /etc/shadow'
rm "$screen"
within 120 is_in_service; ok "no node is left in maintenance"
