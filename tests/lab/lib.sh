# The vocabulary of lab tests: an administrator's words on a lab of one's own, TAP out.
#
#   . "$(dirname "$0")/lib.sh"
#   lab_up 3                        a cluster; more words go to `quorate-lab up`
#   on node1 qm status 100          a command inside a host
#   lab power off node3             any word of quorate-lab
#   within 10 guest_runs_on 100 node1 node2
#   ok "what was just done"         the last command's status (`within`, `lab`, `on`, `[ … ]`) as a test
#   is "$(…)" "*pattern*" "what it should be"; same: to the letter; isnt: anything but
#   soon 30 "*pattern*" "what it comes to be" on node2 ha-manager status
#   caught_up node2                 before it is asked about what another node has written
#
# Tests run side by side on slow machines, and any step may come seconds late. What the product has done when its
# command returns is asserted at once; what a manager, a guest or another node does then is waited for. A limit is
# either a promise of the product, and then the test's name has it, or so generous that only a failure reaches it.
#
# A script of this directory gets a long HA tolerance, so that a stalled lab suspends no VM; a failover then takes about
# 26 s. Those in the file timing-tests, and scripts elsewhere, keep the times that they ask for.
#
# The build folder is the test's first word, or $QUORATE_BUILD, or ../../build. A skipped test says why and exits 77.
# The lab goes with the test, also when it is interrupted; KEEP=1 leaves it.

[ ! -x "${1:-}/quorate-lab" ] || QUORATE_BUILD=$1
QUORATE_BUILD=${QUORATE_BUILD:-$(cd "$(dirname "$0")/../.." && pwd)/build}
# With QUORATE_TESTBED=1 the hosts are VMs with a kernel of their own: docs/internals/testbed.md.
QUORATE_LAB=$QUORATE_BUILD/quorate-lab
lab_poll_min_ms=100 lab_poll_max_ms=500 lab_limit_min_s=0
if [ -n "${QUORATE_TESTBED:-}" ]; then
    lab_poll_min_ms=1000 lab_poll_max_ms=4000 # a command costs an emulated host a third of a second
    lab_limit_min_s=300 # 20 to 40 s on the hosts' slow clocks
    QUORATE_LAB=$(cd "$(dirname "${BASH_SOURCE[0]}")/../host" && pwd)/testbed
    export QUORATE_BUILD
fi
LAB_NAME=${LAB_NAME:-t$$}
lab_tests=0 lab_failed=0 lab_is_up= lab_size=0
lab_tolerance_s=0
if [ -z "${QUORATE_TESTBED:-}" ] && [ "$(dirname "$0")" -ef "$(dirname "${BASH_SOURCE[0]}")" ] &&
    ! grep -v '^#' "$(dirname "$0")/timing-tests" | tr ' ' '\n' | grep -Fx -- "${0##*/}" > /dev/null; then
    lab_tolerance_s=20
fi
# The sanitizer's search for leaks never ends in a process whose children get PIDs of their own: who boots a host.
export ASAN_OPTIONS=detect_leaks=0
# The daemons also check their expensive invariants, except in a benchmark.
[ "$(dirname "$0")" -ef "$(dirname "${BASH_SOURCE[0]}")/../../bench" ] || export QUORATE_CHECK_INVARIANTS=1

lab() { "$QUORATE_LAB" --lab "$LAB_NAME" "$@"; }
on() { local node=$1; shift; lab exec "$node" -- "$@" < /dev/null; }

# lab_skip WHY: the machine cannot do it.
lab_skip() { echo "1..0 # SKIP $1"; exit 77; }

# lab_needs NEED…: skips the test unless tools/probe finds that the machine allows these.
lab_probe=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../tools" && pwd)/probe
lab_needs() {
    local reason
    reason=$("$lab_probe" "$@") && return
    [ -n "$reason" ] || exit 2
    lab_skip "$reason"
}

# lab_use_two_releases: before lab_up. A node runs the programs of $OLD_BUILD until it has the file /var/lib/quorate/upgraded.
lab_use_two_releases() {
    local new old programs program name
    new=$(realpath "$QUORATE_BUILD") old=$(realpath "$OLD_BUILD") programs=$(realpath "$QUORATE_BUILD")/two-releases-${0##*/}
    rm -rf "$programs" && mkdir "$programs" && cp -a "$new"/{quorate-lab,lab-data,lab-clock.so} "$programs"
    for program in "$old"/*; do
        name=${program##*/}
        if [ -f "$program" ] && [ -x "$program" ] && [ ! -e "$programs/$name" ]; then
            printf '#!/bin/bash\n[ -e /var/lib/quorate/upgraded ] && exec %q "$@"\nexec %q "$@"\n' "$new/$name" "$program" > "$programs/$name"
            chmod +x "$programs/$name"
        fi
    done
    QUORATE_LAB=$programs/quorate-lab
    lab_tolerance_s=0 # an old release may lack the option
}

lab_result() { # STATUS NAME
    lab_tests=$((lab_tests + 1))
    if [ "$1" = 0 ]; then
        echo "ok $lab_tests - $2"
    else
        lab_failed=$((lab_failed + 1))
        [ "$lab_failed" != 1 ] || [ -z "$lab_is_up" ] || lab_state
        echo "not ok $lab_tests - $2"
    fi
    return "$1"
}

ok() { lab_result $? "$1"; }

# is GOT PATTERN NAME
is() {
    # shellcheck disable=SC2053 # a pattern
    [[ $1 == $2 ]]
    lab_result $? "$3" || { echo "#   got:      ${1//$'\n'/$'\n#             '}"; echo "#   expected: $2"; return 1; }
}

# same GOT TEXT NAME: to the letter
same() {
    [ "$1" = "$2" ]
    lab_result $? "$3" || { echo "#   got:      ${1//$'\n'/$'\n#             '}"; echo "#   expected: $2"; return 1; }
}

# isnt GOT PATTERN NAME
isnt() {
    # shellcheck disable=SC2053
    [[ $1 != $2 ]]
    lab_result $? "$3" || { echo "#   got: ${1//$'\n'/$'\n#        '}"; return 1; }
}

# holds CONDITION: of the JSON on standard input. Not `jq -e`, for which all holds of nothing.
holds() { [ "$(jq "$1")" = true ]; }

now_ms() { local t=${EPOCHREALTIME/[.,]/}; echo $((t / 1000)); }

# within SECONDS COMMAND…: until it succeeds. took_ms says how long that was.
within() {
    local limit=$(($1 > 0 && $1 < lab_limit_min_s ? lab_limit_min_s : $1)) start pause_ms; shift
    start=$(now_ms)
    while :; do
        if "$@" > /dev/null 2>&1; then
            took_ms=$(($(now_ms) - start))
            return 0
        fi
        took_ms=$(($(now_ms) - start))
        [ "$took_ms" -lt $((limit * 1000)) ] || { echo "# not within $limit s: $*"; return 1; }
        # The longer it waits, the rarer it asks: asking costs others their time.
        pause_ms=$((took_ms / 8))
        sleep "$((pause_ms < lab_poll_min_ms ? lab_poll_min_ms : pause_ms > lab_poll_max_ms ? lab_poll_max_ms : pause_ms))e-3"
    done
}

# lab_says PATTERN COMMAND…: its output, errors included, is like that.
lab_says() {
    lab_said=$("${@:2}" 2>&1)
    # shellcheck disable=SC2053 # a pattern
    [[ $lab_said == $1 ]]
}

# soon SECONDS PATTERN NAME COMMAND…: `is`, for what takes its time.
soon() {
    within "$1" lab_says "$2" "${@:4}"
    is "$lab_said" "$2" "$3"
}

# during SECONDS COMMAND…: succeeds all the time.
during() {
    local end=$(($(now_ms) + $1 * 1000)); shift
    while [ "$(now_ms)" -lt "$end" ]; do
        "$@" > /dev/null 2>&1 || { echo "# not all the time: $*"; return 1; }
        sleep "$((2 * lab_poll_min_ms))e-3"
    done
}

# --- the lab ------------------------------------------------------------------------------------

lab_up() { # NODES [options of up]
    local node
    lab_size=$1; shift
    lab_needs lab
    [ -x "$QUORATE_LAB" ] || { echo "Bail out! there is no $QUORATE_LAB: make"; exit 1; }
    trap lab_end EXIT
    trap 'exit 130' INT TERM HUP
    trap 'lab_needs guest' USR1
    if [ -n "${LAB_SHARED:-}" ]; then # see shared-lab
        local wanted="$lab_size $*"
        wanted=${wanted/--profile steady/} # the long tolerance overrides it
        same "$(xargs <<< "$wanted") $((lab_tolerance_s > 0))" "$LAB_SHARED 1" "the shared lab fits this test" || exit
        return
    fi
    lab_is_up=1
    # A test that is killed cannot take its lab down, and would leave guests that take others' time.
    [ -n "${KEEP:-}" ] || (setsid sh -c 'while kill -0 "$1"; do sleep 2; done; exec "$2" --lab "$3" down' \
        sh $$ "$QUORATE_LAB" "$LAB_NAME" < /dev/null > /dev/null 2>&1 &)
    # A test that forms its own cluster, or changes clocks, also creates its own keys.
    [[ -z ${QUORATE_TEST_KEYS:-} || " $* " =~ \ --(no-cluster|clocks)\  ]] || set -- "$@" --keys "$QUORATE_TEST_KEYS"
    if ! lab up --nodes "$lab_size" "$@" > "/tmp/lab-$LAB_NAME.up" 2>&1; then
        sed 's/^/# /' "/tmp/lab-$LAB_NAME.up"
        lab_result 1 "the lab is up"
        exit 1
    fi
    [[ " $* " != *" --installer "* ]] || return 0 # hosts of the test bed without Quorate
    [[ " $* " =~ \ --(no-cluster|profile\ classic)\  ]] || lab_set_tolerance node1 || { lab_result 1 "the tolerance is set"; exit 1; }
    for node in $(lab_nodes); do
        within 60 on "$node" test -e "/etc/pve/nodes/$node/pve-ssl.pem"
        [[ " $* " == *" --no-cluster "* ]] || caught_up "$node"
    done
}

# lab_set_tolerance NODE: the long one. A test that forms its own cluster calls it before it uses HA.
lab_set_tolerance() { [ "$lab_tolerance_s" = 0 ] || on "$1" pvesh set /cluster/options --ha "tolerance=$lab_tolerance_s" --delete ha.profile; }

# What `make check-asan` is for: a daemon that ends so begins anew, and the test might not notice.
lab_sanitized() {
    ! grep -rsE -m 3 'ERROR: (Address|Leak)Sanitizer|runtime error:' \
        "${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME" --include='*.log' --include='*.err' | sed 's/^/# /' | grep .
}

lab_end() {
    local status=$?
    rm -f "/tmp/lab-$LAB_NAME.up"
    if [ -n "$lab_is_up" ]; then
        lab_sanitized || lab_result 1 "no daemon broke a rule of C"
        if [ "$lab_failed" != 0 ] || { [ "$status" != 0 ] && [ "$status" != 77 ]; }; then
            lab_logs
        fi
        if [ -n "${KEEP:-}" ]; then
            echo "# the lab is left: quorate-lab --lab $LAB_NAME down"
        else
            lab down > "/tmp/lab-$LAB_NAME.down" 2>&1 || {
                # A test may have taken it down itself.
                grep -q 'there is no lab' "/tmp/lab-$LAB_NAME.down" ||
                    { lab_result 1 "nothing is left behind"; sed 's/^/# /' "/tmp/lab-$LAB_NAME.down"; }
            }
            rm -f "/tmp/lab-$LAB_NAME.down"
        fi
    fi
    [ "$status" = 77 ] && [ "$lab_failed" = 0 ] && exit 77
    [ "$status" != 77 ] || status=1
    echo "1..$lab_tests"
    # 1 is the status of a last test that failed, or of nothing at all.
    [ "$status" -le 1 ] || { echo "# the test itself ended with status $status"; exit "$status"; }
    [ "$lab_failed" = 0 ] && [ "$lab_tests" -gt 0 ]
    exit $? # without a number it would be the status from before the trap
}

# The nodes and the newest warnings at the first failure. It is short, so that the summary of `make check` has room for it.
lab_state() {
    local dir=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME
    {
        lab status --json | jq -r '[.nodes[] | "\(.node) \(.power) member=\(.member) quorate=\(.quorate)"] | join(", ")'
        grep -E 'expired|power device: o|still there' "$dir/hardware.log" | tail -n 1
        grep -HE ' (warning|error): ' "$dir"/nodes/*/disk/var-log/quorate/{quorate-*,supervisor}.log |
            grep -v 'running without' | sed -E 's|.*/nodes/([^/]*)/[^:]*:([^ ]* [^ ]*)|\2 \1|' | sort | tail -n 4
    } 2> /dev/null | sed 's/^/# /'
}

# The last lines of every log, for the one who must find out why.
lab_logs() {
    local dir=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME log
    # When its processors ran, not only when there was a process: what tells a double run from a move.
    lab history --json --overlaps 2> /dev/null | grep -v '^\[\]$' | sed 's/^/# overlap: /'
    for log in "$dir"/hardware.log "$dir"/nodes/*/disk/var-log/quorate/*.log; do
        [ -s "$log" ] || continue
        echo "# --- ${log#"$dir"/}"
        tail -n "${LAB_LOG_LINES:-15}" "$log" | sed 's/^/# /'
    done
}

lab_nodes() { seq -f node%g "$lab_size"; }
node_is_on() { [ "$(lab status --json | jq -r --arg n "$1" '.nodes[] | select(.node == $n) | .power')" = on ]; }
node_is_off() { ! node_is_on "$1"; }
node_is_quorate() { [ "$(lab status --json | jq -r --arg n "$1" '.nodes[] | select(.node == $n) | .quorate')" = true ]; }
node_has_booted() { on "$1" pgrep -x quorate-proxyd > /dev/null; } # the last of its daemons
lab_is_whole() { lab status --json | holds 'all(.nodes[]; .member and .quorate)'; }
lab_master() { lab status --json | jq -r '.nodes[] | select(.master) | .node'; }

# caught_up NODE…: they see all that was acknowledged anywhere before. A write waits for a majority, which need not
# include them; but one of their own comes after it in the order.
caught_up() {
    local node
    for node; do
        # shellcheck disable=SC2016 # for the host
        within 60 on "$node" sh -c 'test -e /etc/pve/.members && mkdir -p "$0" && rmdir "$0"' "/etc/pve/caught-up-$node" || return
    done
}

# daemons stop|start|kill NAME NODE…
daemons() { local node; for node in "${@:3}"; do lab daemon "$1" "$node" "$2"; done; }

# unit NODE start|stop UNIT: as systemctl does it; `lab daemon stop` only pauses the process.
unit() {
    [ -z "${QUORATE_TESTBED:-}" ] || { on "$1" systemctl "$2" "$3"; return; }
    on "$1" python3 -c 'import socket, sys
init = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
init.connect("/run/lab/init")
init.send(sys.argv[1].encode())
sys.exit(not init.recv(256).startswith(b"ok"))' "$2 $3"
}

# daemon_pid NODE NAME: as the host sees it; NAME as ps shows it, cut to 15 characters.
daemon_pid() { on "$1" pgrep -o -x "${2:0:15}"; }

# --- findings -----------------------------------------------------------------------------------

# findings NODE ROWS [FACT=VALUE]… [FACT]…: a line for each finding of that node's verdict that has these values. The line
# has the other FACTs, with - for an absent one and commas in a list, or else the name of the finding's row.
# ROWS is `any`, or names of tests/golden/findings.txt joined by |: KIND in all its cases, KIND/CASE, or KIND/ without a case.
# A failure prints a line too, so that it is not taken for the absence of findings.
findings() {
    local row verdict
    for row in ${2//|/ }; do
        [ "$row" = any ] || grep -qE "^${row%/}[:/]" "$lab_findings" || { echo "the catalogue has no row $row"; return 2; }
    done
    verdict=$(on "$1" pvecm verdict --all 1 --output-format json)
    holds 'has("findings")' <<< "$verdict" || { echo "$1 has no verdict"; return 1; }
    jq -r --arg rows "$2" '
        def fact($name): .[$name] // "-" | if type == "array" then map(tostring) | join(",") else tostring end;
        ($ARGS.positional | map(capture("^(?<name>[^=]*)=(?<value>.*)"))) as $wanted
        | ($ARGS.positional | map(select(contains("=") | not))) as $shown
        | .findings[] | . as $found
        | select(any($rows | split("|")[]; IN("any", $found.kind, "\($found.kind)/\($found.case // "")")))
        | select(all($wanted[]; . as $one | $found | fact($one.name) == $one.value))
        | if $shown == [] then [.kind, .case // empty] | join("/") else [fact($shown[])] | join(" ") end' \
        --args "${@:3}" <<< "$verdict"
}
lab_findings=$(dirname "$lab_probe")/../tests/golden/findings.txt

# --- high availability --------------------------------------------------------------------------

ha_says() { on "$1" ha-manager status | grep -q "$2"; } # NODE REGEX

# ha_has_started NODE VMID…: so the manager says. A process alone may still be on its way in, or out.
ha_has_started() {
    local node=$1 vmid status; shift
    status=$(on "$node" ha-manager status) || return
    for vmid; do [[ $status == *"vm:$vmid ($node, started)"* ]] || return; done
}

# with_master NODE COMMAND…: the command gives HA its first work, and not whoever is quickest takes it.
with_master() {
    local master=$1 others status; shift
    mapfile -t others < <(lab_nodes | grep -vx "$master")
    daemons stop crmd "${others[@]}"
    "$@" && within 60 ha_says "$master" "^master $master "
    status=$?
    daemons start crmd "${others[@]}"
    return $status
}

# --- replication --------------------------------------------------------------------------------

now_s() { echo "$EPOCHSECONDS"; }

# job_has NODE JOB CONDITION: of its status, in the words of jq
job_has() { on "$1" pvesh get "/nodes/$1/replication/$2/status" --output-format json | holds "$3"; }

# job_copied_since NODE JOB SECOND: a run that began after that second has ended well
job_copied_since() { job_has "$1" "$2" ".last_sync > $3"; }

# jobs_rest NODE: no run is under way, and none comes of a look that the scheduler has had before
jobs_rest() { during 2 on "$1" sh -c '! pgrep -f "[p]vesr run"'; }

# while_receiver_stands NODE PATH COMMAND…: runs it on NODE. A synchronous session would notice the mtime of PATH before it is restored.
while_receiver_stands() {
    local vmid=${2##*/vm-}
    on "$1" sh -c 'pkill -STOP -f "$0"; "$@"; status=$?; pkill -CONT -f "$0"; exit $status' "strea[m] /replication/${vmid%%-*}-" "${@:3}"
}

# image_decays NODE PATH BYTES STEP: as a failing device, changes every STEP-th of the first BYTES without a write() or a new mtime
image_decays() {
    while_receiver_stands "$1" "$2" python3 -c 'import mmap, os, sys
path, end, step = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
before = os.stat(path)
with open(path, "r+b") as file, mmap.mmap(file.fileno(), end) as data:
    for at in range(0, end, step):
        data[at] ^= 0xff
    data.flush()
os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))' "${@:2}"
}

# --- guests -------------------------------------------------------------------------------------

guest_address() { echo "10.77.0.$((100 + $1))"; } # guests 100 to 153: .200 to .253

# guest_boot [VMID] [more words of the kernel line]: the value of `args:`. What the kernel is told to leave out
# takes a quarter of its start without KVM.
# 8 KiB more than 128 MiB: without KVM, QEMU before 9.0 loses writes to memory that a migration must
# send again, and the guest hangs where it arrives. Memory of an uneven size goes by its slow, right way.
# One CPU, whatever the VM has: on two CPUs that QEMU 7.2 emulates, Linux may hang when it patches its own code.
guest_boot() {
    local vmid=${1:-100} folder; [ $# = 0 ] || shift
    # This runs in a subshell, so the signal makes the test itself skip the rest.
    "$lab_probe" guest > /dev/null || { kill -USR1 $$; return 1; }
    folder=$(lab guest-image) || return
    echo "-kernel $folder/vmlinuz -initrd $folder/initrd.img -append \"console=ttyS0 quiet cryptomgr.notests mitigations=off nokaslr noreplace-smp initcall_blacklist=trace_eval_init,tracer_init_tracefs,slab_sysfs_init maxcpus=1 hb=/dev/vda ip=$(guest_address "$vmid")/24${*:+ $*}\" -m 134225920B"
}

# guest_create NODE VMID [more options of qm create]: one that beats, on shared storage
guest_create() {
    local node=$1 vmid=$2; shift 2
    on "$node" qm create "$vmid" --name "guest$vmid" --memory 128 --cpu Nehalem --serial0 socket \
        --virtio0 shared:1,cache=none --net0 virtio,bridge=vmbr0 --args "$(guest_boot "$vmid")" "$@"
}

# Options of `qm create` for a guest without a system. Left to itself, its firmware would look for one again and
# again, with a fifth of a processor.
guest_idle=(--args '-boot reboot-timeout=-1 -global virtio-net-pci.romfile=')

# guest_create_idle NODE VMID [more options]: where a process is all that matters. It hears no power button.
guest_create_idle() {
    local node=$1 vmid=$2; shift 2
    on "$node" qm create "$vmid" --name "guest$vmid" --memory 32 --virtio0 shared:1,cache=none \
        --net0 virtio,bridge=vmbr0 --startup down=1 "${guest_idle[@]}" "$@"
}

# guest_processes VMID: "NODE PID" of each that lives and is not suspended. Asked for often: it enters no host, and starts no jq.
guest_processes() {
    local history node pid end state
    history=$(lab history "$1") || return
    while read -r _ node pid _ end _ state; do
        [ "$end" != - ] || [ "$state" = suspended ] || echo "$node $pid"
    done <<< "$history"
}
guest_node() { guest_processes "$1" | command cut -d ' ' -f 1; }
guest_pid() { guest_processes "$1" | command cut -d ' ' -f 2; }

# guest_runs_on VMID NODE…: its process is on one of these, and nowhere else
guest_runs_on() {
    local vmid=$1 where; shift
    where=$(guest_node "$vmid")
    [ -n "$where" ] && [[ " $* " == *" $where "* ]]
}
guest_is_suspended() { lab history "$1" | grep -q " $2 .* suspended$"; } # VMID NODE
guest_is_nowhere() { local all; all=$(guest_processes "$1") && [ -z "$all" ] && ! guest_is_suspended "$1" 'node[0-9]*'; }

# guest_ask VMID PORT [LINE [SECONDS]]: one line of the guest's answer, asked from any host that reaches it
guest_ask() {
    local vmid=$1 port=$2 node
    for node in $(lab_nodes); do
        on "$node" timeout "${4:-3}" bash -c \
            'exec 3<> "/dev/tcp/$0/$1" && { [ -z "$2" ] || echo "$2" >&3; } && IFS= read -r line <&3 && echo "$line"' \
            "$(guest_address "$vmid")" "$port" "${3:-}" 2> /dev/null && return
    done
    return 1
}

guest_beats() { guest_ask "$1" 7000 > /dev/null; }

# guest_beat VMID: the newest one on its disk. A guest that is slow to answer is waited for.
guest_beat() { within 60 lab_says "BEAT *" guest_ask "$1" 7000 >&2 && echo "$lab_said"; }
guest_seq() { guest_beat "$1" | sed -n 's/.*seq=\([0-9]*\).*/\1/p'; }
guest_boot_id() { guest_beat "$1" | sed -n 's/.*boot=\([^ ]*\).*/\1/p'; }

# guest_write VMID TEXT: acknowledged by the guest when it is on its disk; guest_read gives it back.
guest_write() {
    within 120 guest_beats "$1" >&2 || return
    [ "$(guest_ask "$1" 7001 "put $2" 30)" = ok ]
}
guest_read() {
    within 120 guest_beats "$1" >&2 || return
    guest_ask "$1" 7001 get 30
}
