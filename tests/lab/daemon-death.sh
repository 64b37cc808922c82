#!/bin/bash
# kill -9 of each daemon in turn, then each stopped for a while, while every node writes files and a
# guest under HA beats: nothing acknowledged is lost, the guest's process stays, service is back.
. "$(dirname "$0")/lib.sh"
lab_needs guest
lab_up 3
folder=$(mktemp -d)
trap 'rm -rf "$folder"; lab_end' EXIT

pid1() { lab status --json | jq -r --arg n "$1" '.nodes[] | select(.node == $n) | .pid'; }

# write_loop NODE: overwrites files in turn, and journals what was acknowledged. Every fifth file is written once: the
# loss of the others is covered up by the next write to them. It ends between two files: one that is opened and never
# written would be empty.
write_loop() {
    exec python3 - "$1" "$(pid1 "$1")" "$folder/$1" << 'PYTHON'
import os, signal, sys, time
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
node, pid, journal = sys.argv[1:]
where, number, last = os.path.join(f"/proc/{pid}/root", "etc/pve/load"), 0, time.monotonic()
with open(journal, "w", buffering=1) as done:
    while os.path.exists(f"/proc/{pid}") and not signal.sigpending():
        number += 1
        name = f"{node}-{number % 20}" if number % 5 else f"{node}-once-{number}"
        try:
            handle = os.open(f"{where}/{name}", os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
            try:
                os.write(handle, b"%d\n" % number * 40)
            finally:
                os.close(handle)
            now = time.monotonic()
            done.write(f"{name} {number} {now - last:.3f}\n")
            last = now
        except OSError:
            time.sleep(0.02)
        time.sleep(0.01)
PYTHON
}
# Longest time without an acknowledged write since the journals had @lines, in ms; 99999 if none came.
gap() {
    local node worst=0 one
    for node in node1 node2 node3; do
        one=$(tail -n "+$((${lines[$node]} + 1))" "$folder/$node" | awk '{ if ($3 > m) m = $3 } END { print NR ? int(m * 1000) : 99999 }')
        [ "$one" -gt "$worst" ] && worst=$one
    done
    echo "$worst"
}
declare -A lines
mark() { for node in node1 node2 node3; do lines[$node]=$(wc -l < "$folder/$node"); done; }
all_write() { # each node has had a write acknowledged since mark
    for node in node1 node2 node3; do [ "$(wc -l < "$folder/$node")" -gt "${lines[$node]}" ] || return 1; done
}
lost() { # acknowledged, but not there
    local node
    for node in node1 node2 node3; do
        cat "$folder"/node? | awk '{ if ($2 > m[$1]) m[$1] = $2 } END { for (f in m) print f, m[f] }' |
            on_stdin "$node" sh -c 'cd /etc/pve/load && while read -r name number; do
                found=; read -r found < "$name"; [ "${found:-0}" -ge "$number" ] || echo "$(hostname): $name: $number, found $found"; done'
    done
}
on_stdin() { local node=$1; shift; lab exec "$node" -- "$@"; }

guest_create node1 100
on node1 ha-manager add vm:100
within 60 guest_runs_on 100 node1; ok "a guest under HA runs"
within 120 guest_beats 100; ok "it beats"
on node1 mkdir /etc/pve/load
for node in node1 node2 node3; do write_loop $node & writers+=($!); done
writing() { [ "$(cat "$folder"/node? 2> /dev/null | cut -d- -f1 | sort -u | wc -l)" = 3 ]; }
within 30 writing; ok "every node writes"
pid=$(guest_pid 100)

# back DAEMON OLD-PID: milliseconds until node1 has the daemon's service again; 99999: not in 20 s.
back() {
    on node1 bash -c '
        now() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }
        new() { local pid; pid=$(pgrep -o -x "$1") && [ "$pid" != "$old" ]; }
        start=$(now) old=$2
        until case $1 in
            corosync) new corosync && pvecm status | grep -q "Quorate: *Yes" ;;
            cfsd) new quorate-cfsd && mountpoint -q /etc/pve && echo x > /etc/pve/load/served ;;
            apid | proxyd) new "quorate-$1" && curl -ks -m 2 https://127.0.0.1:8006/api2/json/access/domains | grep -q pam ;;
            crmd | lrmd) new "quorate-$1" && ha-manager status | grep -q "vm:100 (node1, started)" ;;
            watchdogd) new quorate-watchdo && test -S /run/quorate/watchdog.sock ;;
        esac 2> /dev/null; do
            [ $(($(now) - start)) -lt 20000 ] || { echo 99999; exit; }
            sleep 0.02
        done
        echo $(($(now) - start))' bash "$1" "$2"
}
for name in cfsd apid proxyd crmd lrmd watchdogd corosync; do
    process=quorate-$name; [ $name = corosync ] && process=corosync
    old=$(daemon_pid node1 "$process")
    mark
    lab daemon kill node1 $name
    took=$(back $name "$old")
    # A corosync that dies costs the ring a change of its membership: token and consensus, twice.
    limit=3000; [ $name = corosync ] && limit=6000
    [ "$took" -le $limit ]; ok "$name killed: serves again within $((limit / 1000)) s ($took ms)"
    sleep 1
    within 10 all_write; ok "$name killed: every node writes on"
    pause=$(gap)
    [ "$pause" -le $limit ]; ok "$name killed: no pause of writers beyond $((limit / 1000)) s ($pause ms)"
    is "$(guest_pid 100)" "$pid" "$name killed: the guest's process is the same"
    within 30 lab_is_whole; ok "$name killed: the cluster is whole"
done

# Stopped for less than its harm begins (safety.md, after S37): nothing happens at all.
for stop in "crmd 5" "apid 5" "proxyd 5" "cfsd 1" "corosync 0.6" "lrmd 1.5" "watchdogd 1.5"; do
    read -r name seconds <<< "$stop"
    mark
    lab daemon stop node1 "$name"; sleep "$seconds"; lab daemon start node1 "$name"
    within 10 all_write; ok "$name stopped for $seconds s: every node writes on"
    is "$(guest_pid 100)" "$pid" "$name stopped for $seconds s: the guest's process is the same"
done
# cfsd silent for longer is killed by its supervisor, in time for the guest.
old=$(daemon_pid node1 quorate-cfsd)
lab daemon stop node1 cfsd
took=$(back cfsd "$old")
[ "$took" -le 4000 ]; ok "cfsd stopped for good: replaced within 4 s ($took ms)"
is "$(guest_pid 100)" "$pid" "the guest's process is the same"

kill "${writers[@]}" 2> /dev/null; wait "${writers[@]}" 2> /dev/null
caught_up node1 node2 node3
is "$(lost)" "" "no acknowledged write of $(cat "$folder"/node? | wc -l) is lost"
tree() { on "$1" sh -c 'cd /etc/pve/load && sha256sum * | sha256sum'; }
is "$(tree node2) $(tree node3)" "$(tree node1) $(tree node1)" "all nodes hold the same"
is "$(lab history --overlaps 100)" "" "the guest never ran twice"
