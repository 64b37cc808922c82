#!/bin/bash
# The main job with KVM, on hosts with two CPUs: a Linux guest with kvmclock, virtio and vhost-net migrates under load, is
# suspended during a total outage and fails over. Also hotplug, PCI passthrough, a failed start, and a node whose CPU
# lacks a feature. STEPS="hotplug passthrough" selects some.
# shellcheck disable=SC2016 # scripts for hosts and guests
. "$(dirname "$0")/lib.sh"
bed_up 3 --storage nfs4 --cpus 2 --iommu --cpu-flags node3=-aes

qemu_has() { on "$1" find "/proc/$(guest_pid "$2")/fd" -lname "$3" | grep -q .; } # NODE VMID DESCRIPTOR
has_cgroup() { on "$1" find /sys/fs/cgroup/quorate.slice -type d -name "$2" | grep -q .; } # NODE VMID

step_host() {
    is "$(on node1 sh -c 'chrt -p "$(pidof corosync)"')" "*SCHED_RR*" "Corosync runs at real-time priority"
    is "$(on node1 ls /dev/kvm)" /dev/kvm       "the host has KVM"
}

# QEMU has made its KVM machine and its vhost thread when it finds the bad device.
step_failed_start() {
    local output
    counter_create node1 110 nfs4 --net0 virtio,bridge=vmbr0 --args '-device no-such-device'
    output=$(on node1 qm start 110 2>&1)
    is "$?: $output" "[1-9]*no-such-device*"    "a start fails with QEMU's message"
    isnt "$output" "*SIGKILL*"                  "no process outlasts it"
    ! has_cgroup node1 110;                     ok "its cgroup is gone when the command returns"
    on node1 qm set 110 --delete args > /dev/null && on node1 qm start 110 &&
        counter_advances storage /srv/nfs4/images/110/vm-110-disk-0.raw 1
    ok "the next start succeeds"
    is "$(on node1 grep 'open files' "/proc/$(guest_pid 110)/limits")" "*524288*524288*" "with the file limit of every VM"
    on node1 qm stop 110 && on node1 qm destroy 110 > /dev/null
}

# VM 100 writes to its disk and its memory, and pings the server. It runs on node1 at first.
main_vm() {
    [ -z "${boot:-}" ] || return 0
    linux_create node1 100 nfs4 'wr=1 dirty=4,1' --cpu x86-64-v2-AES --net0 virtio,bridge=vmbr0 &&
        on node1 qm start 100 && linux_is_up 100
    ok "a Linux guest boots" || exit
    qemu_has node1 100 'anon_inode:kvm-vcpu*' && qemu_has node1 100 /dev/vhost-net; ok "with KVM and vhost-net"
    same "$(in_guest 100 'cat /sys/devices/system/clocksource/*/current_clocksource')" kvm-clock "its clock is kvmclock"
    in_guest 100 'ping -i 0.2 10.77.0.254 > /dev/null 2>&1 & echo' > /dev/null
    boot=$(guest_boot_id 100)
}

step_migration() {
    main_vm
    guest_write 100 "before the migration"
    linux_stream_start 100;                     ok "a TCP stream runs through the guest"
    is "$(on node1 qm migrate 100 node2 --online 2>&1)" "*finished successfully*" "it migrates under disk and network load" || exit
    linux_stream_end;                           ok "the connection survives, and every byte comes back"
    qemu_has node2 100 'anon_inode:kvm-vcpu*' && qemu_has node2 100 /dev/vhost-net; ok "the target uses KVM and vhost-net"
    linux_continues 100 "$boot";                ok "the guest writes on, in the same boot and without an I/O error"
    same "$(guest_read 100)" "before the migration" "its data is there"
}

under_ha() {
    main_vm
    home=$(guest_node 100)
    ha_has_started "$home" 100 ||
        { with_master node3 on node3 ha-manager add vm:100 --failback 0 && within 600 ha_has_started "$home" 100; }
    ok "VM 100 is an HA resource on $home" || exit
}

# A host can block its own traffic during the outage, so it records for itself: whether the VM is frozen, and how many
# frames its tap has got from the guest.
RECORD_FRAMES='while sleep 0.2; do
    read -r cgroup < "/proc/$0/cgroup"; cgroup=/sys/fs/cgroup${cgroup#0::}
    read -r frames < /sys/class/net/tap100i0/statistics/rx_packets
    read -r own < "$cgroup/cgroup.freeze"; read -r parent < "$cgroup/../cgroup.freeze"
    echo "$((own | parent)) $frames"
done > /run/frames'

step_outage() {
    local pid before after frames
    under_ha
    pid=$(guest_pid 100)
    on "$home" systemd-run --quiet --unit frames sh -c "${RECORD_FRAMES//\$/\$\$}" "$pid"
    before=$(linux_uptime_ms 100)
    lab partition node1 node2 node3 storage
    within 300 guest_is_suspended 100 "$home";  ok "a total outage suspends the VM"
    sleep "${CUT:-60}"
    lab heal
    within 300 lab_is_whole && within 600 guest_runs_on 100 "$home" && linux_continues 100 "$boot"
    ok "afterwards the guest continues, in the same boot and without an I/O error"
    same "$(guest_pid 100)" "$pid"              "as the same process"
    after=$(linux_uptime_ms 100)
    [ "$after" -gt "$before" ];                 ok "its clock has not gone back"
    on "$home" systemctl stop frames
    # The first and the last frozen sample can span the change.
    frames=$(on "$home" awk '$1 == 1 { print $2 }' /run/frames | sed '1d; $d')
    [ "$(wc -l <<< "$frames")" -ge 5 ] && [ "$(uniq <<< "$frames" | wc -l)" = 1 ]
    ok "it sent no frame while it was suspended" || on "$home" uniq -c /run/frames | sed 's/^/# /'
    on "$home" awk -v n="${frames##*$'\n'}" 'NR == 1 { first = $2 } END { exit !(first < n && n < $2) }' /run/frames
    ok "but did before and after"
    same "$(events 'node.' watchdog)" 0         "no node was reset"
}

step_failover() {
    under_ha
    soon 300 "*node 'node3' lacks the CPU feature aes*" "HA names the feature that node3 lacks" on node3 ha-manager explain vm:100
    soon 300 "*vm:100 *$home -> node[12] (*" "what-if predicts a recovery on the other node" on node3 ha-manager what-if --fail "$home"
    guest_write 100 "before the power cut";     ok "the guest acknowledges a write"
    lab power off "$home"
    within 600 eval '! guest_runs_on 100 "$home" && guest_runs_on 100 node1 node2' && linux_is_up 100
    ok "after a power cut it runs on the other node whose CPU has AES" || exit
    isnt "$(guest_boot_id 100)" "$boot"         "in a new boot"
    same "$(guest_read 100)" "before the power cut" "with that write"
    same "$(lab history --overlaps)" ""         "it never ran twice"
}

step_hotplug() {
    set_101() { on node1 qm set 101 "$@" > /dev/null; }
    count_in_guest() { in_guest 101 "ls -d $1 | wc -l"; } # GLOB
    linux_create node1 101 nfs4 memhp_default_state=online_movable --net0 virtio,bridge=vmbr0 --cores 2 --vcpus 1 \
        --memory 1024 --numa 1 --hotplug disk,network,cpu,memory && on node1 qm start 101 && linux_is_up 101
    ok "a guest with hotplug boots" || return

    set_101 --virtio1 nfs4:0.01 --net1 virtio,bridge=vmbr0
    soon 300 2 "it gets a disk" count_in_guest '/sys/block/vd*'
    soon 300 2 "and a NIC" count_in_guest '/sys/class/net/eth*'
    set_101 --vcpus 2
    soon 300 0-1 "and a CPU, which runs" in_guest 101 'cd /sys/devices/system/cpu; echo 1 > cpu1/online; cat online'
    set_101 --memory 1536
    soon 300 "1[45]??" "and memory" in_guest 101 'awk "/MemTotal/ { print int(\$2 / 1024) }" /proc/meminfo'

    set_101 --delete virtio1,net1 --vcpus 1
    soon 300 3 "the disk, the NIC and the CPU are removed" \
        count_in_guest '/sys/block/vd* /sys/class/net/eth* /sys/devices/system/cpu/cpu[0-9]*'
    isnt "$(on node1 qm pending 101)" $'*\n@(new|del) *' "no change is pending"
    on node1 qm shutdown 101 --timeout 120;     ok "the guest shuts down"
    on node1 qm destroy 101 > /dev/null
}

driver_of() { on node1 readlink "/sys/bus/pci/devices/0000:$1/driver" | sed 's|.*/||'; }

step_passthrough() {
    counter_create node1 103 nfs4 --hostpci0 00:10.0 --args '-device no-such-device'
    is "$(on node1 qm start 103 2>&1)" "*no-such-device*" "a start with a NIC of the host fails"
    same "$(driver_of 00:10.0)" virtio-pci      "the NIC has its driver back"

    on node1 pvesh create /cluster/mapping/pci --id nic \
        --map node=node1,path=0000:00:10.0,id=1af4:1041 --map node=node1,path=0000:00:11.0,id=1af4:1041 &&
        linux_create node1 102 nfs4 '' --hostpci0 mapping=nic && on node1 qm start 102
    ok "a VM starts with the first NIC of a mapping" || return
    same "$(driver_of 00:10.0)" vfio-pci        "the NIC is bound to vfio-pci"
    is "$(on node1 qm status 102 --verbose)" "*confinement: full*" "and the VM is confined"

    on node1 sh -ec 'qm set 103 --delete args --hostpci0 mapping=nic > /dev/null; ip link set eth5 up'
    is "$(on node1 qm start 103 2>&1)" "*IOMMU group*network interface*" "the second is refused while the host uses its IOMMU group"
    on node1 ip link set eth5 down && on node1 qm start 103; ok "and goes to the next VM otherwise"
    same "$(driver_of 00:11.0) $(driver_of 00:11.1)" "vfio-pci vfio-pci" "with its whole group"
    counter_create node1 104 nfs4 --hostpci0 mapping=nic
    is "$(on node1 qm start 104 2>&1)" "*in use by VM*" "a third VM finds none"

    linux_is_up 102;                            ok "the guest responds through its NIC"
    on node1 sh -ec 'for vmid in 102 103 104; do qm stop $vmid; qm destroy $vmid; done' > /dev/null; ok "the VMs are destroyed"
}

# A VM with `cpu: host` has the features of the node that it started on, wherever it migrates.
step_cpu() {
    cpu_option() { on "$1" cat "/proc/$(guest_pid 105)/cmdline" | tr '\0' '\n' | sed -n '/^-cpu$/{n;p}'; } # NODE
    is "$(on node1 pvecm cpu)" $'*best common model: x86-64-v2?(\n*)' "the best common model has no AES"
    main_vm
    is "$(on node1 qm migrate 100 node3 --online 2>&1)" "*node 'node3' lacks the CPU feature aes*" \
        "a VM with AES does not migrate to a node without it"
    counter_create node3 105 nfs4 --cpu x86-64-v2-AES
    is "$(on node3 qm start 105 2>&1)" "*node 'node3' lacks the CPU feature aes*" "nor does one start there"
    on node3 qm set 105 --cpu host > /dev/null && on node3 qm start 105; ok "a VM with the host's CPU starts there" || return
    is "$(on node3 qm migrate 105 node1 --online 2>&1)" "*finished successfully*" "it migrates to a node with AES" || return
    is "$(cpu_option node1)" "*,-aes*"          "and does not gain it"
    counter_advances storage /srv/nfs4/images/105/vm-105-disk-0.raw 1; ok "it writes on"
    on node1 qm stop 105 && on node1 qm set 105 --cpu kvm64,flags=+nested-virt > /dev/null && on node1 qm start 105
    is "$(cpu_option node1)" "*,+@(svm|vmx)*"   "a VM starts with nested virtualization"
    on node1 qm stop 105 && on node1 qm destroy 105 > /dev/null
}

# The failover comes last, because it leaves a node off.
for step in ${STEPS:-host failed_start passthrough hotplug cpu migration outage failover}; do "step_$step"; done
