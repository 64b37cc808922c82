#!/usr/bin/env bash
# One VM writes to a zvol with a synchronous job, and to a zvol under the kernel's DRBD with protocol C. On the test bed,
# with Debian 12. DRBD's peer has sync=always, so both make a write durable on the target. There is no limit.
# Repeat: bench/replication-drbd.sh BUILD [ROUNDS]     (default 3; the best round counts)
# shellcheck disable=SC2016 # scripts for the hosts
. "$(dirname "$0")/../tests/host/lib.sh"
rounds=${2:-3}
command -v debootstrap > /dev/null || lab_skip "the test bed needs: tools/deps hosts"
bed_up 2 --storage zfs

download=$(mktemp -d)
(cd "$download" && apt-get -qq download drbd-utils 2> /dev/null)
for node in $(lab_nodes); do
    dpkg-deb --fsys-tarfile "$download"/drbd-utils_*.deb | lab exec "$node" -- tar -x --keep-directory-symlink -C / &&
        on "$node" sh -ec 'zfs create -V 128M -o volblocksize=16k tank/drbd; udevadm settle; modprobe drbd
            echo "global { usage-count no; } resource bench { net { protocol C; } device minor 0; disk /dev/zvol/tank/drbd; meta-disk internal;
                on node1 { address 10.77.1.1:7789; } on node2 { address 10.77.1.2:7789; } }" > /etc/drbd.conf
            drbdadm create-md bench; drbdadm up bench' > /dev/null 2>&1
    ok "$node runs DRBD" || exit
done
rm -r "$download"
on node2 zfs set sync=always tank/drbd && within 300 on node1 grep -q cs:Connected /proc/drbd &&
    on node1 sh -ec 'drbdadm new-current-uuid --clear-bitmap bench/0; drbdadm primary bench' &&
    within 300 on node1 grep -q UpToDate/UpToDate /proc/drbd
ok "it is in sync" || exit

on node1 pvesh set /cluster/options --replication secure,network=10.77.1.0/24
linux_create node1 100 zfs "" --net0 virtio,bridge=vmbr0 --virtio1 /dev/drbd0,cache=none,replicate=0 && on node1 qm start 100 &&
    on node1 pvesr create-local-job 100-0 node2 --sync 1 --sync-timeout 60 && linux_is_up 100 &&
    within 900 job_has node1 100-0 '."in-sync" == 1' && in_guest 100 'head -c 8388608 /dev/urandom > /random; echo' > /dev/null
ok "the VM runs, and its job is in sync" || exit

write_us() { # DISK KIB COUNT: for each request, by the guest's clock
    local now="\$(cut -d' ' -f1 /proc/uptime)" round
    for ((round = 0; round < rounds; round++)); do
        guest_ask 100 7002 "a=$now; dd if=/random of=/dev/$1 bs=$2k count=$3 oflag=direct 2> /dev/null && echo \$a $now" 300 |
            awk -v n="$3" '{ printf "%d\n", ($2 - $1) * 1e6 / n }'
    done | sort -n | head -n 1
}
compare() { # NAME KIB COUNT
    local ours drbd
    ours=$(write_us vda "$2" "$3") drbd=$(write_us vdb "$2" "$3")
    [ "${ours:-0}" -gt 0 ] && [ "${drbd:-0}" -gt 0 ] && job_has node1 100-0 '."in-sync" == 1'
    lab_result $? "$1 takes $ours us, and $drbd us with DRBD: $(awk -v a="$ours" -v b="$drbd" 'BEGIN { printf "%.2f", a / b }') times"
}
compare "a write of 4 KiB" 4 300
compare "a sequential write of 1 MiB" 1024 8
