#!/bin/bash
# A VM's processes have the same limits, environment and priorities whoever starts the VM.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

ulimit -Sn 1024 # as systemd gives it to the daemons
lab_up 2 --profile steady
settings() { # NODE PIDFILE
    # shellcheck disable=SC2016 # for the node's shell
    on "$1" sh -c 'pid=$(cat "/var/run/qemu-server/$0") && cd "/proc/$pid" || exit
        tr "\0" "\n" < environ | grep -v ^QUORATE_START=
        cat limits oom_score_adj; grep -E "^(Umask|Cpus_allowed_list):" status; ps -o ni=,cls= -p "$pid"; ionice -p "$pid"' "$2"
}
odd_shell() { # shellcheck disable=SC2016
    on node1 bash -c 'ulimit -Sn 200 -Ss 4096 -Sf 4000000; umask 0; echo 500 > /proc/self/oom_score_adj; exec 7< /etc/passwd
        exec env TZ=Asia/Tokyo SECRET=x nice -n 7 ionice -c 3 taskset -c 0 chrt -b 0 "$@"' - "$@"
}
nets=(); for n in $(seq 1 16); do nets+=("--net$n" "virtio,bridge=vmbr0,queues=64"); done
guest_create_idle node1 100 "${nets[@]}" && guest_create_idle node1 101

on node1 pvesh create /nodes/node1/qemu/101/status/start > /dev/null && expected=$(settings node1 101.pid); ok "a VM starts"
is "$expected" "HOME=/root*Umask:*0022*" "with an environment of its own"
on node1 qm stop 101 && odd_shell qm start 101; ok "it starts from an unusual shell"
same "$(settings node1 101.pid)" "$expected" "and inherits nothing"
isnt "$(on node1 sh -c 'ls -l "/proc/$(cat /var/run/qemu-server/101.pid)/fd"')" "*/etc/passwd*" "not even a descriptor"
on node1 qm migrate 101 node2 --online > /dev/null; ok "it migrates"
same "$(settings node2 101.pid)" "$expected" "with the same settings on the target"

on node1 ha-manager add vm:100 --state started && within 120 ha_has_started node1 100
ok "HA starts a VM that needs more than 1024 files"
same "$(settings node1 100.pid)" "$expected" "with the same settings"

if command -v swtpm_setup > /dev/null; then
    guest_create_idle node1 102 --tpmstate0 local:1,version=v2.0,format=qcow2 && odd_shell qm start 102 > /dev/null
    ok "a VM with a TPM starts"
    same "$(settings node1 102.swtpm.pid | grep -v Umask)" "$(grep -v Umask <<< "$expected")" "swtpm has the same settings"
fi
