#!/bin/bash
# A4: a probe spares a guest that reboots or is paused, and on-poweroff decides whether one that powers off comes back.
# The VMs have no system: the test writes to their chipset what a kernel would, and serves the page that their probes request.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

log=/var/log/quorate/quorate-lrmd.log
probe=http,address=127.0.0.1,port=8080,path=/health,interval=1,timeout=20
reboots() { on node1 qm monitor "$1" 'o /b 0xcf9 6' > /dev/null; }
sleeps() { on node1 qm monitor "$1" 'o /h 0x604 0x2400' > /dev/null; }
powers_off() { on node1 qm monitor "$1" 'o /h 0x604 0x2000' > /dev/null 2>&1 || true; } # QEMU may exit before it responds
has_booted() { on node1 qm monitor "$1" 'info mtree' | grep -q '0604-0*0605 .*acpi-cnt'; }
are_ready() { on node1 cat /etc/pve/nodes/node1/lrm_status | holds "(.ready | length) == $1"; }
logged() { on node1 grep -q "$1" $log; }
runs_is() { [ "$(lab history --json "$1" | jq length)" = "$2" ] && guest_runs_on "$1" node1; } # VMID COUNT
is_up() { within 60 runs_is "$1" "$2" && within 60 ha_has_started node1 "$1" && within 60 has_booted "$1"; }
request_is() { on node1 pvesh get "/cluster/ha/resources/vm:$1" --output-format json | holds ".state == \"$2\""; }
qemu_is() { on node1 pvesh get "/nodes/node1/qemu/$1/status/current" --output-format json | holds ".qmpstatus == \"$2\""; }
stays_off() { within 60 request_is 100 stopped && within 60 guest_is_nowhere 100 && during 2 guest_is_nowhere 100; }
create() { on node1 qm create "$1" --memory 32 --args "-boot reboot-timeout=-1 -global PIIX4_PM.disable_s3=0 ${2:-}"; }

lab_up 1 --profile steady
on node1 pvesh set /cluster/options --ha tolerance=20
on node1 sh -c 'mkdir /run/www && echo well > /run/www/health && busybox httpd -p 127.0.0.1:8080 -h /run/www'
for vmid in 100 101 102 103 104; do
    create $vmid && on node1 ha-manager add $vmid --probe "$probe,failures=10,grace=600"
done
create 105 '-device virtio-blk-pci,drive=full,bootindex=1,rerror=stop,addr=0x1b -drive id=full,if=none,driver=raw,file.driver=blkdebug,file.image.driver=null-co,file.inject-error.0.event=read_aio,file.inject-error.0.errno=28'
on node1 ha-manager add 105
create 107 && on node1 qm set 107 --net0 virtio,bridge=vmbr0,link_down=1 &&
    on node1 ha-manager add 107 --probe tcp,address=127.0.0.1,port=9,interval=1,failures=1,grace=0
on node1 ip route add unreachable 10.77.0.250/32 && create 106 &&
    on node1 ha-manager add 106 --probe tcp,address=10.77.0.250,port=9,interval=1,failures=1,grace=0
within 120 are_ready 5 && within 60 has_booted 103 && within 60 qemu_is 105 io-error; ok "five VMs respond, and an I/O error pauses the sixth" || exit

on node1 ha-manager set 105 --probe tcp,address=127.0.0.1,port=9,interval=1,failures=3,grace=0
on node1 qm suspend 102 && sleeps 103 && within 30 qemu_is 103 suspended && on node1 rm /run/www/health &&
    reboots 100 && on node1 qm reset 101 && on node1 qm resume 102 &&
    within 90 runs_is 104 2 && logged 'vm:104: .*status 404'; ok "a guest that stops responding is restarted"
during 2 runs_is 100 1; ok "one that reboots is not"
runs_is 101 1; ok "nor one after qm reset"
runs_is 102 1; ok "nor one that has just resumed"
runs_is 103 1; ok "nor one that sleeps"
runs_is 105 1; ok "nor one that an I/O error has paused"
within 60 logged 'VM 106: this node has no route' && during 2 runs_is 106 1; ok "nor one to which its node has no route"
runs_is 107 1; ok "nor one whose NIC is disconnected"

on node1 ha-manager set 100 --delete probe --on-poweroff stop
is "$(on node1 ha-manager explain vm:100)" "*stays off if its guest powers off*" "explain shows on-poweroff"
is_up 101 1 && powers_off 101 && is_up 101 2; ok "by default, a guest that powers off is started again"
logged 'vm:101: the guest has powered off' && ! logged 'vm:101: stopped unexpectedly'; ok "which the log does not call unexpected"
is_up 100 1 && powers_off 100 && stays_off; ok "with on-poweroff stop it stays off"
within 60 on node1 sh -c '! find /sys/fs/cgroup/quorate.slice -name 100 | grep .'; ok "and its cgroup is removed"
on node1 qm start 100 > /dev/null && is_up 100 2; ok "until qm start"
on node1 sh -c 'kill -KILL "$(cat /run/qemu-server/100.pid)"' && is_up 100 3; ok "a killed QEMU is still restarted"
on node1 qm reboot 100 --timeout 120 > /dev/null &
within 60 on node1 sh -c 'readlink /run/quorate/poweroff/100.request' && powers_off 100 && wait $! && is_up 100 4
ok "and so is a guest that obeys qm reboot"

lab daemon stop node1 lrmd && powers_off 100 && lab daemon start node1 lrmd && stays_off; ok "a power-off without an LRM counts too"
within 60 ha_has_started node1 102 && runs_is 102 1 && runs_is 103 1 && runs_is 105 1; ok "and the new LRM spares the other guests"
