# shellcheck shell=bash
# Rows of sizes.sh for migration and for the streams between nodes.
# shellcheck disable=SC2016 # the host's shell expands these
# shellcheck disable=SC2154 # sizes.sh and the lab's libraries set these

median() { sort -n | awk '{ value[NR] = $1 } END { print value[int((NR + 1) / 2)] }'; }
other_node() { [ "$1" = node1 ] && echo node2 || echo node1; }

# Lines of "PAUSE_MS DURATION_MS KIB". The VM writes to three places of its disk before each migration.
migrate_sparse() { # VMID GIB FORMAT
    local node=node1 round piece began sent log
    must guest_create_sparse node1 "$@"
    must on node1 qm start "$1"
    for round in 1 2 3 4 5 6 7; do
        for piece in 0 1 2; do guest_io "$node" "$1" "write -P $round $(($2 * 1024 * piece / 3 + 8))M 64k"; done
        began=$(now_ms) sent=$(node_sent "$node" bytes)
        log=$(on "$node" qm migrate "$1" "$(other_node "$node")" --online 2>&1) || { echo "# $2 GiB: ${log##*$'\n'}" >&2; return 1; }
        echo "$(sed -n 's/.*- downtime \([0-9]*\) ms.*/\1/p' <<< "$log") $(($(now_ms) - began)) $((($(node_sent "$node" bytes) - sent) / 1024))"
        node=$(other_node "$node")
    done
    on "$node" qm stop "$1" > /dev/null && has_sparse_data "$node" "$(disk_path "$node" "$1")" "$2"
}
median_of() { cut -d ' ' -f "$1" <<< "$2" | median; } # COLUMN LINES

row_migration-pause() {
    lab_up 2 --profile steady
    must add_large_storage node1 node2
    local format small large vmid=100
    for format in raw qcow2; do
        small=$(migrate_sparse $vmid 1 $format) && large=$(migrate_sparse $((vmid + 1)) 16000 $format) # the storage itself has 16 TiB
        ok "$format: disks of 1 and 16,000 GiB migrate, and stay thin" || return
        ratio "$(median_of 1 "$large")" "$(median_of 1 "$small")" 150 "$format: ms of pause, 16,000 against 1 GiB"
        echo "# $format: $(median_of 2 "$large") ms and $(median_of 3 "$large") KiB in all, against $(median_of 2 "$small") ms and $(median_of 3 "$small") KiB"
        vmid=$((vmid + 2))
    done
}

add_psk() {
    local node
    for node in node1 node2; do must on "$node" sh -c 'mkdir /run/psk; echo qemu:00112233445566778899aabbccddeeff > /run/psk/keys.psk'; done
}

nbdcopy_cpu_ms() { # PATH
    local before
    on node2 truncate -s 1G /var/lib/vz/copy.raw
    before=$(both_cpu_ms)
    on node2 sh -c 'qemu-nbd --fork -f raw --object tls-creds-psk,id=tls,dir=/run/psk,endpoint=server --tls-creds tls /var/lib/vz/copy.raw > /dev/null 2>&1'
    on node1 nbdcopy --flush "$1" 'nbds://qemu@10.77.0.2/?tls-psk-file=/run/psk/keys.psk' && echo $(($(both_cpu_ms) - before))
    on node2 rm /var/lib/vz/copy.raw
}

# The cgroup of a node counts all its processes, also those that have exited, unless one has left it.
all_are_counted() { on "$1" sh -c '! grep -qs "^0::/\.\." /proc/[0-9]*/cgroup'; } # NODE

full_sync_cpu_ms() {
    local before sent
    sent=$(node_sent node1 bytes)
    on node1 rm -f /var/log/pve/replicate/100-0
    before=$(both_cpu_ms)
    on node1 pvesr create-local-job 100-0 node2 --schedule yearly &&
        on node1 timeout 300 sh -c 'until grep -qs "end replication job$" /var/log/pve/replicate/100-0; do sleep 0.5; done' &&
        before=$(($(both_cpu_ms) - before)) && [ $(($(node_sent node1 bytes) - sent)) -ge $((1 << 30)) ] &&
        all_are_counted node1 && all_are_counted node2 && echo "$before"
    on node1 pvesr delete 100-0 > /dev/null && within 120 on node1 sh -c '! grep -qs 100-0 /etc/pve/replication.cfg' >&2
}

row_replication-cpu() {
    command -v nbdcopy > /dev/null || lab_skip "no nbdcopy: tools/deps bench installs it"
    lab_up 2 --profile steady
    add_psk
    must guest_create_idle node1 100 --virtio0 local:1,format=raw,cache=writeback
    local path state round ours theirs
    path=$(disk_path node1 100)
    must on node1 dd if=/dev/urandom of="$path" bs=1M count=1024 conv=notrunc,fsync status=none
    for state in stopped running; do
        [ $state = stopped ] || must on node1 qm start 100
        ours='' theirs=''
        for round in 1 2 3; do theirs+="$(nbdcopy_cpu_ms "$path") " ours+="$(full_sync_cpu_ms) "; done
        [ "$(wc -w <<< "$ours $theirs")" = 6 ] || { echo "Bail out! a copy has failed"; exit 2; }
        ratio "$(xargs -n 1 <<< "$ours" | least)" "$(xargs -n 1 <<< "$theirs" | least)" 130 \
            "ms of CPU for a full sync of 1 GiB of a $state VM, against nbdcopy over TLS"
    done
}

# Four migrations by a function that takes FROM and TO. Prints the least "CPU_MS DURATION_MS".
time_migrations() {
    local node=node1 round cpu began lines=''
    for round in 1 2 3 4; do
        cpu=$(both_cpu_ms) began=$(now_ms)
        "$1" "$node" "$(other_node "$node")" > /dev/null || return
        lines+="$(($(now_ms) - began)) $(($(both_cpu_ms) - cpu))"$'\n'
        node=$(other_node "$node")
    done
    echo "$(printf %s "$lines" | cut -d ' ' -f 2 | least) $(printf %s "$lines" | cut -d ' ' -f 1 | least)"
}

# The targets must not load the data from the file.
refill_memory_file() { must on node1 sh -c 'head -c 1G /dev/urandom > /mnt/shared/memory-100'; }
empty_memory_file() { must on node1 truncate -s 4k /mnt/shared/memory-100; }
loaders() { printf 'loader,file=/mnt/shared/memory-100,addr=%s,force-raw=on\n' $((16 << 20)) $((1040 << 20)); }

migrate_ours() { on "$1" qm migrate 100 "$2" --online; }

start_plain() { # NODE [options]
    on "$1" sh -c 'exec "$@" > /dev/null 2>&1' sh qemu-system-x86_64 -m 2096 -display none -daemonize -boot reboot-timeout=-1 -nic none \
        -monitor unix:/run/plain.sock,server=on,wait=off -object tls-creds-psk,id=client,dir=/run/psk,endpoint=client \
        -object tls-creds-psk,id=server,dir=/run/psk,endpoint=server "${@:2}"
}
tell_plain() { # NODE COMMAND…: waits for each. Prints the responses
    on "$1" python3 -S -c 'import socket, sys
monitor = socket.socket(socket.AF_UNIX)
monitor.connect("/run/plain.sock")
for command in ["", *sys.argv[1:]]:
    monitor.sendall(command.encode() + b"\n" if command else b"")
    response = b""
    while not response.endswith(b"(qemu) ") and (more := monitor.recv(4096)):
        response += more
    print(response.decode())' "${@:2}"
}
migrate_plain() {
    start_plain "$2" -incoming defer && tell_plain "$2" 'migrate_set_parameter tls-creds server' 'migrate_incoming tcp:0.0.0.0:4444' &&
        tell_plain "$1" 'migrate_set_parameter tls-creds client' 'migrate_set_parameter max-bandwidth 10G' \
            "migrate tcp:10.77.0.${2#node}:4444" 'info migrate' quit | grep -q 'status: completed'
}

migrate_libvirt() {
    on "$1" virsh -q -c qemu:///system migrate --live --tls --parallel --parallel-connections 2 theirs "qemu+tcp://$2/system" "tcp://$2"
}
start_libvirt() {
    local node arguments
    for node in node1 node2; do
        on "$node" sh -c 'setsid "$0" > /dev/null 2>&1 &' "$here/libvirtd"
        must within 60 on "$node" virsh -c qemu:///system list 2> /dev/null
    done
    arguments=$(loaders | sed "s|.*|<q:arg value='-device'/><q:arg value='&'/>|")
    must on node1 sh -c 'echo "$0" > /run/theirs.xml && virsh -q -c qemu:///system create /run/theirs.xml' \
        "<domain type='qemu' xmlns:q='http://libvirt.org/schemas/domain/qemu/1.0'><name>theirs</name><memory unit='MiB'>2096</memory>
        <os><type arch='x86_64' machine='pc'>hvm</type><bios rebootTimeout='-1'/></os><q:commandline>$arguments</q:commandline></domain>"
}

row_migration-cpu() {
    . "$here/../tests/lab/streams-lib.sh"
    lab_up 2 --profile steady
    add_psk
    local ours plain libvirt devices
    must vm_create_filled node1 100 2048
    must on node1 qm start 100
    empty_memory_file
    ours=$(time_migrations migrate_ours); ok "a VM with 2 GiB of random memory migrates" || return
    must on node1 qm stop 100

    refill_memory_file
    mapfile -t devices < <(loaders | sed 's/^/-device\n/')
    must start_plain node1 "${devices[@]}"
    plain=$(time_migrations migrate_plain); ok "so does plain QEMU" || return
    must tell_plain node1 quit
    ratio "${ours% *}" "${plain% *}" 110 "ms of CPU, against plain QEMU with TLS"

    command -v libvirtd > /dev/null || { echo "# no libvirt: tools/deps bench installs it"; return; }
    start_libvirt
    empty_memory_file
    libvirt=$(time_migrations migrate_libvirt); ok "so does libvirt" || return
    ratio "${ours#* }" "${libvirt#* }" 100 "ms in all, against libvirt with TLS and parallel connections"
}
