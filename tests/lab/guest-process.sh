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

# --- QEMU does not respond while the configuration changes
signal_101() { on node2 pkill "-$1" -F /run/qemu-server/101.pid; }
signal_101 STOP
on node2 qm set 101 --description stored > /dev/null; ok "a change that QEMU need not know of succeeds"
is "$(on node2 qm set 101 --net5 virtio,bridge=vmbr0 2>&1)" "*net5: hotplug problem*" "a change that it must know of fails"
signal_101 CONT
is "$(on node2 qm pending 101)" "*cur description: stored*new net5:*" "and is pending"

# --- QEMU ends, and a process that the hook script has started does not
on node1 pvesm set shared --content images,snippets
# shellcheck disable=SC2016 # for the hook script
on node1 sh -c 'mkdir -p "${0%/*}" && printf "#!/bin/sh\n%s\n" "$1" > "$0" && chmod +x "$0"' /mnt/shared/snippets/hook \
    'echo "$2" >> "/run/phases-$1"; [ "$2" != post-start ] || setsid -f sleep "3600$1" < /dev/null > /dev/null 2>&1'
helpers() { on node1 pgrep -f "^sleep 3600$1"; }
qemu_pid() { on node1 cat "/run/qemu-server/$1.pid" 2> /dev/null; }
has_no_helper() { ! helpers "$1" > /dev/null; }
runs_anew() { [ "$(qemu_pid 103)" != "$1" ] && guest_runs_on 103 node1 && ! on node1 kill -0 "$2" 2> /dev/null; } # QEMU HELPER
start_with_helper() { on node1 qm start 103 > /dev/null && within 10 helpers 103 > /dev/null; }
guest_create_idle node1 103 --hookscript shared:snippets/hook && start_with_helper; ok "a hook script starts a helper"
on node1 kill -KILL "$(qemu_pid 103)"
within 30 has_no_helper 103; ok "it is killed when QEMU has ended"
start_with_helper; ok "and the VM starts again"
qemu=$(qemu_pid 103) helper=$(helpers 103)
daemons stop lrmd node1
on node1 kill -KILL "$qemu" && within 10 on node1 test ! -e "/proc/$qemu" && on node1 qm start 103 > /dev/null
within 30 runs_anew "$qemu" "$helper"; ok "a start does not wait for lrmd to do that"
daemons start lrmd node1
on node1 ha-manager add vm:103 --state started && within 60 ha_has_started node1 103
qemu=$(qemu_pid 103) helper=$(helpers 103)
on node1 kill -KILL "$qemu"
within 60 runs_anew "$qemu" "$helper"; ok "HA restarts such a VM"
run="pre-start post-start"
soon 30 "$run post-stop $run post-stop $run post-stop $run" "post-stop has run once after each of these kills" \
    on node1 xargs -a /run/phases-103

guest_create node1 104 --hookscript shared:snippets/hook && on node1 qm start 104 > /dev/null && within 120 guest_beats 104 &&
    helpers 104 > /dev/null && on node1 pvesh create /nodes/node1/qemu/104/monitor --command system_powerdown > /dev/null &&
    within 60 has_no_helper 104 && guest_is_nowhere 104
ok "a helper is also killed when the guest powers itself off"

on node1 ha-manager add vm:100 --state started && within 120 ha_has_started node1 100
ok "HA starts a VM that needs more than 1024 files"
same "$(settings node1 100.pid)" "$expected" "with the same settings"

if command -v swtpm_setup > /dev/null; then
    guest_create_idle node1 102 --tpmstate0 local:1,version=v2.0,format=qcow2 && odd_shell qm start 102 > /dev/null
    ok "a VM with a TPM starts"
    same "$(settings node1 102.swtpm.pid | grep -v Umask)" "$(grep -v Umask <<< "$expected")" "swtpm has the same settings"
fi

# --- post-stop hooks hang after a node reset
# shellcheck disable=SC2016 # for the hook script
on node2 sh -c 'printf "#!/bin/sh\n%s\n" "$1" > "$0" && chmod +x "$0"' /mnt/shared/snippets/slow-hook \
    'echo "$2" >> "/run/phases-$1"; while [ "$2" = post-stop ] && [ -e /mnt/shared/hold ]; do sleep 1; done'
phases() { on node2 xargs -a "/run/phases-$1"; }
start_has_waited() { # longer than the 10 s that a task usually waits for the lock
    [ "$(on node2 sh -c 'ps -o etimes= -p "$(pgrep -of "qmstart:10[5]")"' 2> /dev/null || echo 0)" -gt 13 ]
}
guest_create_idle node2 105 --hookscript shared:snippets/slow-hook --onboot 1 --startup order=2 --start 1 > /dev/null &&
    guest_create_idle node2 106 --hookscript shared:snippets/slow-hook --start 1 > /dev/null &&
    guest_create_idle node2 107 --onboot 1 --startup order=1,up=3 > /dev/null && on node2 touch /mnt/shared/hold &&
    lab power reset node2 && within 60 node_has_booted node2
ok "a node with hook scripts is reset"
within 40 guest_runs_on 107 node2; ok "a VM starts at boot while the post-stop hooks of others hang"
soon 10 post-stop "one hook runs" phases 105
soon 10 post-stop "and the other at the same time" phases 106
within 30 start_has_waited; ok "a start at boot waits for the VM's own hook"
on node2 rm /mnt/shared/hold
soon 30 "post-stop $run" "and then succeeds" phases 105
same "$(phases 106)" post-stop "each hook has run once"

# Without quorum, lrmd cannot clear the run record before it is stopped.
on node2 qm start 106 > /dev/null && lab power off node1 && lab power reset node2 && within 60 node_has_booted node2 &&
    daemons stop lrmd node2 && lab power on node1 && within 90 on node2 qm start 106
ok "after a reset, a VM starts before the reconciliation"
same "$(phases 106)" "post-stop $run" "that start runs the post-stop hook first"
on node2 sh -c 'kill -TERM "$(cat /run/qemu-server/106.pid)"; qm wait 106' && within 30 on node2 qm destroy 106
same "$(phases 106)" "post-stop $run post-stop" "so does the removal of the VM"
