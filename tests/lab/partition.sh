#!/bin/bash
# A node cut off from the others: it reads on, refuses every write as soon as it knows, shows so in the
# modes, and has suspended its HA VMs before the others start them; afterwards all hold the same. Then
# cuts that are no clean halves: one-way loss, and two nodes that only a third one sees.
. "$(dirname "$0")/lib.sh"
lab_up 3

try() { on "$1" timeout 20 sh -c "echo $2 > /etc/pve/data/$2" 2>&1; } # NODE NAME
bits() { on "$1" stat -L -c %A /etc/pve/"$2"; }
sees_no_quorum() { [[ $(on "$1" sh -c 'stat -c %A /etc/pve/local') != lrwx* ]]; }
sees_quorum() { [[ $(on "$1" sh -c 'stat -c %A /etc/pve/local') == lrwx* ]]; }
writes() { on "$1" sh -c 'echo x > /etc/pve/data/writes-$(hostname)'; }
# Of every stored file, content and name; what a node writes about itself changes all the time.
tree() { on "$1" sh -c 'cd /etc/pve && find . -type f ! -name ".*" ! -name lrm_status ! -name manager_status -exec sha256sum {} + | sort | sha256sum'; }
same_everywhere() {
    local a b c
    a=$(tree node1) b=$(tree node2) c=$(tree node3)
    [ "$a" = "$b" ] && [ "$b" = "$c" ]
}
cut() { lab partition "$@" > /dev/null; }

on node1 mkdir /etc/pve/data
for vmid in 100 101; do guest_create_idle node3 $vmid && on node3 ha-manager add vm:$vmid; done
within 60 ha_has_started node3 100 101; ok "guests under HA run on node3"
caught_up node1
on node1 ha-manager remove vm:101
within 60 grep -q /u/101 "/proc/$(guest_pid 101)/cgroup"; ok "one is taken out, and no longer guarded"
on node3 sh -c 'echo before > /etc/pve/data/before'

# --- a node alone --------------------------------------------------------------------------------
# Writes one after the other on node3, until SIGTERM; each line: when it began and ended, and what came of it. The
# last one: when the node knew that it is alone.
journal=$(mktemp)
trap 'rm -f "$journal"*; lab_end' EXIT
pid=$(lab status --json | jq -r '.nodes[] | select(.node == "node3") | .pid')
python3 - "$pid" > "$journal" << 'PYTHON' &
import os, signal, sys, threading, time, errno
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
root, number = os.path.join(f"/proc/{sys.argv[1]}/root", "etc/pve"), 0
known = []
def goes_on(): return os.path.exists(root) and not signal.sigpending()
def watch():
    while goes_on() and os.lstat(f"{root}/local").st_mode & 0o200:
        time.sleep(0.01)
    known.append(time.monotonic())
watcher = threading.Thread(target=watch)
watcher.start()
while goes_on():
    number += 1
    began, code = time.monotonic(), "ok"
    try:
        handle = os.open(f"{root}/data/alone-{number}", os.O_WRONLY | os.O_CREAT | os.O_EXCL)
        try:
            os.write(handle, b"x")
        finally:
            os.close(handle)
    except OSError as error:
        code = errno.errorcode[error.errno]
    print(f"{began:.3f} {time.monotonic():.3f} {code}", flush=True)
    time.sleep(0.05)
watcher.join()
print(f"{known[0]:.3f} {known[0]:.3f} known")
PYTHON
writer=$!
within 60 awk '$3 == "ok" { n++ } END { exit n < 10 }' "$journal"
cut node3 node1,node2
cut_at=$(python3 -c 'import time; print(time.monotonic())')
within 10 sees_no_quorum node3; ok "node3 knows that it is alone ($took_ms ms)"
is "$(try node3 alone)" "*Permission denied*" "it refuses a write"
is "$(on node3 cat /etc/pve/data/before)" before "it reads on"
is "$(bits node3 data/before) $(bits node3 data)" "-r--r----- dr-xr-xr-x" "no write bit is left"
within 30 writes node1; ok "the others write on"
within 60 guest_runs_on 100 node1 node2; ok "the guest runs on a node that has quorum ($took_ms ms)"
guest_runs_on 101 node3; ok "one that was taken out of HA runs on where it is"
kill $writer; wait $writer
ended=$(lab history --json 100 | jq -r '.[] | select(.node == "node3") | .suspended[0][0]')
began=$(lab history --json 100 | jq -r '.[] | select(.node != "node3") | .start_ms')
[ "$ended" -lt "$began" ]; ok "it was suspended on node3 $((began - ended)) ms before"
is "$(lab history --overlaps 100)" "" "it never ran twice"
known=$(awk '$3 == "known" { print $1 }' "$journal")
sed -i '$d' "$journal"
is "$(awk '$3 != "ok" && $3 != "EACCES" && $3 != "EIO"' "$journal")" "" "a write is done, refused, or of unknown outcome"
is "$(awk -v s="$cut_at" '$1 > s && $3 == "ok"' "$journal")" "" "none is acknowledged after the cut"
is "$(awk -v k="$known" '$2 > ($1 > k ? $1 : k) + 1' "$journal")" "" "each is refused within 1 s after it knows, also the one that waited"
echo "# the one that waited: $(awk -v k="$known" '$1 <= k && $2 > k { printf "%d ms after it was known, %s", ($2 - k) * 1000, $3 }' "$journal")"
is "$(awk '$3 == "EACCES"' "$journal" | wc -l)" "[1-9]*" "and some were"
on node3 pvecm updatecerts > "$journal.certs" & updater=$!
soon 30 "*waiting for quorum...*" "who has to wait for quorum is told" cat "$journal.certs"
on node3 pkill -f '[p]vecm updatecerts'; wait $updater
lab heal > /dev/null
within 60 lab_is_whole; ok "healed: the cluster is whole ($took_ms ms)"
within 60 same_everywhere; ok "all hold the same"
is "$(on node1 sh -c 'ls /etc/pve/data/alone' 2>&1)" "*No such file*" "what was refused did not happen"
on node3 qm stop 101
missing=$(awk '$3 == "ok" { print "alone-" NR }' "$journal" | grep -vxFf <(on node1 ls /etc/pve/data))
is "$missing" "" "what was acknowledged did"

# --- waiting calls can be interrupted ------------------------------------------------------------
# Until a cut is known, a write waits. waiter SIGNAL: a child writes file after file; when one write has
# taken 0.3 s it gets the signal. Prints its wait status, and whether it came within 0.5 s.
waiter() {
    on node3 python3 -c '
import mmap, os, signal, struct, sys, time
busy = mmap.mmap(-1, 8)
def interrupted(*ignored): raise InterruptedError
child = os.fork()
if child == 0:
    signal.signal(signal.SIGUSR1, interrupted)
    number = 0
    while True:
        number += 1
        busy[:] = struct.pack("d", time.monotonic())
        try:
            os.close(os.open(f"/etc/pve/data/wait-{number}", os.O_WRONLY | os.O_CREAT))
        except InterruptedError:
            os._exit(4)
        except OSError as error:
            os._exit(100 + error.errno)
        busy[:] = struct.pack("d", 0)
        time.sleep(0.01)
open("/tmp/lab-waiter-%s" % sys.argv[2], "w").close()
end = time.monotonic() + 20
while time.monotonic() < end:
    since = struct.unpack("d", busy[:])[0]
    if since and time.monotonic() - since > 0.3:
        break
    time.sleep(0.01)
began = time.monotonic()
os.kill(child, getattr(signal, sys.argv[1]))
pid, status = os.waitpid(child, 0)
print(status, time.monotonic() - began < 0.5)' "$1" "$LAB_NAME"
}
interrupted() { # SIGNAL
    local ready=/tmp/lab-waiter-$LAB_NAME
    within 30 writes node3
    rm -f "$ready"
    waiter "$1" > "$journal" &
    within 20 test -e "$ready"
    rm -f "$ready"
    sleep 0.5
    cut node3 node1,node2
    wait $!
    lab heal > /dev/null
    within 60 lab_is_whole
}
interrupted SIGKILL
is "$(cat "$journal")" "9 True" "a process that waits in a write can be killed"
interrupted SIGUSR1
is "$(cat "$journal")" "1024 True" "a signal ends the wait with EINTR"

# --- one-way loss --------------------------------------------------------------------------------
on node1 ha-manager remove vm:100
cut --one-way node3 node1,node2
sleep 5
within 30 writes node1; ok "node3 is not heard: the others write"
outcome=$(try node3 deaf)
[ -z "$outcome" ] || [[ $outcome == *"Permission denied"* || $outcome == *"Input/output error"* ]]
ok "node3 writes or is refused, within its time"
lab heal > /dev/null
within 60 lab_is_whole; ok "healed"
within 60 same_everywhere; ok "all hold the same"

# --- A and B do not see each other, C sees both --------------------------------------------------
# Corosync alone forms no lasting ring of this: the node that is left out has to leave the others alone, for 30 s.
# Whatever was acknowledged meanwhile stays.
write_many() { # NODE SECONDS: names of what was acknowledged
    on "$1" python3 -c '
import os, socket, sys, time
end, number = time.monotonic() + float(sys.argv[1]), 0
while time.monotonic() < end:
    number += 1
    name = f"data/between-{socket.gethostname()}-{number}"
    try:
        os.close(os.open("/etc/pve/" + name, os.O_WRONLY | os.O_CREAT | os.O_EXCL))
        print(name)
        time.sleep(0.01)
    except OSError:
        time.sleep(0.05)' "$2"
}
rings() { on node3 grep -c 'Sync members' /var/log/quorate/corosync.log; }
rests() { local before; before=$(rings); sleep 5; [ "$(rings)" = "$before" ]; }
for node in node1 node2 node3; do write_many $node 12 > "$journal.$node" & done
sleep 2
cut node1 node2
within 25 rests;           ok "node1 and node2 cut, node3 sees both: it comes to rest with one of them ($took_ms ms)"
wait
within 15 writes node3;    ok "and they decide"
lab heal > /dev/null
within 90 lab_is_whole; ok "healed ($took_ms ms)"
within 60 same_everywhere; ok "all hold the same"
sort "$journal".node? > "$journal"
rm -f "$journal".node?
on node1 sh -c 'cd /etc/pve && find data -name "between-*"' | sort > "$journal.there"
is "$(comm -23 "$journal" "$journal.there")" "" "all of the $(wc -l < "$journal") acknowledged files are there"
rm -f "$journal.there"

# --- one link of two ------------------------------------------------------------------------------
lab link down node2 0 > /dev/null
on node1 timeout 30 pvesh get /nodes/node2/version > /dev/null;  ok "a node whose first link is down answers by its second"
lab link up node2 > /dev/null
