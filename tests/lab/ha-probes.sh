#!/bin/bash
# Each kind of probe leaves a guest alone that is well, and has one started anew that is not.
. "$(dirname "$0")/lib.sh"

keen=interval=1,timeout=3,failures=3
is_ready() { on node1 cat /etc/pve/nodes/node1/lrm_status | jq -e --arg sid "vm:$1" '.ready | index($sid)'; }
was_reset() { on node1 grep -q "vm:$1: .*${2:-}.*reset 1 within an hour" /var/log/quorate/quorate-lrmd.log; } # VMID [WHY]
lrmd_log() { on node1 cat /var/log/quorate/quorate-lrmd.log; }
is_left_alone() { ! was_reset "$1"; }
empty_guest() { on node1 qm create "$1" --memory 64 "${@:2}"; } # it has nothing to boot, and does nothing
leave() { on node1 ha-manager set "$1" --delete probe; on node1 ha-manager crm-command stop "vm:$1" 0; }

lab_up 3
[ -s "$(lab guest-image)/initrd-qga.img" ] || lab_skip "the guest has no agent: install qemu-guest-agent"

guest_create node1 100 --agent 1
on node1 qm set 100 --args "$(guest_boot 100 qga=1 | sed 's/initrd\.img/initrd-qga.img/')"
on node1 ha-manager add 100 --probe agent,interval=1,timeout=10,grace=600
within 180 is_ready 100; ok "agent: a guest whose agent answers is ready"
within 60 guest_beats 100
on node1 python3 -c '
import socket, time
client = socket.socket(socket.AF_UNIX)
client.connect("/run/qemu-server/100.qga")
time.sleep(40)' &
client=$!
on node1 ha-manager set 100 --probe agent,interval=1,timeout=2,failures=2,grace=0
during 30 is_left_alone 100; ok "agent: it is left alone while another program has the agent's socket"
is "$(lrmd_log)" "*VM 100: the health probe does not count*another program*" "and the log says why"
on node1 ha-manager set 100 --probe agent,interval=1,timeout=10,grace=600; wait $client
on node1 ha-manager set 100 --probe "tcp,address=$(guest_address 100),port=9,$keen,grace=0,quiet=1"
during 10 is_left_alone 100; ok "quiet: one that does not answer, and writes to its disk, is left alone"
leave 100

guest_create node1 109 --agent 1 --virtio1 local:32,format=raw,discard=on,iops_rd=1 &&
    on node1 qm set 109 --args "$(guest_boot 109 qga=1 | sed 's/initrd\.img/initrd-qga.img/')" > /dev/null &&
    on node1 mkfs.ext4 -q -O ^metadata_csum,^uninit_bg,^flex_bg,^has_journal -N 4096 "$(on node1 pvesm path "$(on node1 qm config 109 | sed -n 's/^virtio1: \([^,]*\).*/\1/p')")" &&
    on node1 ha-manager add 109 --probe agent,interval=1,timeout=10,grace=600 && within 180 is_ready 109 &&
    on node1 qm guest exec 109 -- /bin/busybox mount -t ext4 /dev/vdb /mnt > /dev/null
on node1 ha-manager set 109 --probe agent,interval=1,timeout=5,failures=2,grace=0 && sleep 5
! on node1 qm guest cmd 109 fstrim 2> /dev/null && during 45 is_left_alone 109; ok "agent: a guest is left alone while a trim outlasts its caller"
leave 109

guest_create node1 110 --agent 1 && on node1 qm set 110 --args "$(guest_boot 110 qga=1 | sed 's/initrd\.img/initrd-qga.img/')" > /dev/null &&
    on node1 ha-manager add 110 --probe agent,interval=1,timeout=10,grace=600 && within 180 is_ready 110 &&
    on node1 qm guest exec 110 --synchronous 0 -- /bin/busybox sh -c '/bin/busybox sleep 15; echo c > /proc/sysrq-trigger' > /dev/null
on node1 python3 -c '
import os, socket
while not os.path.exists("/run/enough"):
    with socket.socket(socket.AF_UNIX) as client:
        client.connect("/run/qemu-server/110.qga")
        open("/run/connected", "w")
        while client.recv(4096): pass' 2> /dev/null &
client=$!
within 30 on node1 test -e /run/connected && on node1 ha-manager set 110 --probe agent,interval=1,timeout=5,failures=2,grace=0
soon 240 "*VM 110: disconnecting a program*" "agent: a program that waits for a hung guest is disconnected" lrmd_log
within 90 was_reset 110 && kill -0 $client; ok "and the guest is reset, although the program reconnects"
on node1 touch /run/enough; leave 110; wait $client

empty_guest 101
on node1 ha-manager add 101 --probe "tcp,address=$(guest_address 101),port=9,$keen,grace=0,quiet=1"
within 60 was_reset 101 'tcp probe'; ok "quiet: one that does nothing either is reset"
leave 101

empty_guest 102 --agent 1
on node1 ha-manager add 102 --probe "agent,$keen,grace=0"
within 60 was_reset 102 agent; ok "agent: so is one whose agent is silent"
leave 102

empty_guest 106
is "$(on node1 ha-manager add 106 --probe "agent,$keen,grace=0" 2>&1)" "*no effect while VM 106 has no guest agent*" \
    "agent: a VM without the option is warned of"
guest_create node1 107 --agent 1 && on node1 qm start 107 && within 180 guest_beats 107 && on node1 ha-manager add 107 --probe "agent,$keen,grace=0"
soon 60 "*VM 106: the health probe does not count*option 'agent'*" "its probe does not count" lrmd_log
soon 60 "*VM 107: the health probe does not count*has not started an agent*" "nor does that of a guest that runs no agent" lrmd_log
guest_create node1 108 --agent 1,type=isa && on node1 qm start 108 && within 180 guest_beats 108 && on node1 ha-manager add 108 --probe "agent,$keen,grace=0"
soon 60 "*VM 108: the health probe does not count*has not started an agent*" "also on a serial port" lrmd_log
during 15 is_left_alone '10[678]'; ok "all are left alone"
soon 60 "*106*107*" "the verdict names them" findings node1 ha-probe vmid
is "$(on node1 qm set 107 --delete agent 2>&1)" "*WARN: HA will not notice if VM 107 hangs*" "removing the option warns"
leave 106; leave 107; leave 108

on node1 sh -c 'mkdir /run/www && echo well > /run/www/health && busybox httpd -p 127.0.0.1:8080 -h /run/www'
empty_guest 103
on node1 ha-manager add 103 --probe "http,address=127.0.0.1,port=8080,path=/health,$keen"
within 60 is_ready 103; ok "http: a page that is there makes it ready"
on node1 rm /run/www/health
within 60 was_reset 103 'status 404'; ok "http: an error has it reset"
on node1 python3 -c '
import socket
server = socket.create_server(("::1", 8081), family=socket.AF_INET6)
while True:
    with server.accept()[0] as link:
        link.sendall(b"HTTP/1.0 %d x\r\n\r\n" % (200 if b"\r\nHost: [::1]\r\n" in link.recv(4096) else 400))' 2> /dev/null &
leave 103

empty_guest 105
on node1 ha-manager add 105 --probe "http,address=::1,port=8081,$keen"
within 60 is_ready 105; ok "http: an address of IPv6 is named as servers want it"
leave 105

empty_guest 104
is "$(on node1 ha-manager add 104 --probe panic --state stopped 2>&1)" "*has no panic device*pvpanic*" "panic: a guest without the device is warned of"
on node1 qm set 104 --args '-device pvpanic'
on node1 ha-manager set 104 --state started
within 60 is_ready 104; ok "panic: it is ready as soon as it runs"
on node1 qm monitor 104 'o /b 0x505 1' # what its kernel would write to the device
ran_anew() { [ "$(lab history --json 104 | jq length)" -ge 2 ]; }
within 60 was_reset 104 panicked; ok "panic: it is reset when its kernel says so"
within 60 ran_anew; ok "and runs anew"
is "$(lab history --overlaps)" "" "nothing ever ran twice"
