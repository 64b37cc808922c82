#!/bin/bash
# What an administrator asks of HA beside failover: options, groups, rules, maintenance, disarm, health,
# start order, load.
. "$(dirname "$0")/lib.sh"

refused() { ! on node1 "$@" 2>&1; }
log_has() { # NODE DAEMON PATTERN
    local dir=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$LAB_NAME
    grep -q "$3" "$dir"/nodes/"$1"/disk/var-log/quorate/*"$2"*.log
}
any_log_has() { log_has node1 "$1" "$2" || log_has node2 "$1" "$2" || log_has node3 "$1" "$2"; }

lab_up 3

# --- options of the cluster
on node1 pvesh set /cluster/options --crs ha=static --max_workers 3; ok "options are set"
caught_up node2
is "$(on node2 cat /etc/pve/datacenter.cfg)" "*crs: ha=static*max_workers: 3*" "and stand in datacenter.cfg"
is "$(on node2 pvesh get /cluster/options --output-format json)" '*"crs":{"ha":"static"}*' "and are read back, taken apart"
refused pvesh set /cluster/options --crs ha=clever > /dev/null; ok "a mode that does not exist is refused"

# --- groups of the old kind
on node1 ha-manager groupadd old --nodes node1:2,node2 --comment "from before"; ok "a group is made"
is "$(on node1 ha-manager groupconfig)" "*group: old*nodes node1:2,node2*" "and shown"
refused ha-manager groupadd other --nodes node7 > /dev/null; ok "a node that is not there is refused"
on node1 ha-manager groupset old --restricted 1 --delete comment; ok "and changed"
guest_create_idle node1 100 --startup order=0,down=1
guest_create_idle node2 101 --startup order=1,down=1
daemons stop crmd node1 node2 node3 # a manager would make a rule of the group within seconds
on node1 ha-manager add vm:100 --group old
is "$(refused ha-manager groupremove old)" "*used by service 'vm:100'*" "a group in use is kept"
daemons start crmd node1 node2 node3
within 60 guest_runs_on 100 node1; ok "its service runs"
within 60 on node1 test ! -e /etc/pve/ha/groups.cfg; ok "the manager has made a rule of it"
is "$(on node1 ha-manager rules config)" "*ha-group-old*" "which is there"
on node1 ha-manager rules remove ha-group-old; ok "and can be removed"

# --- status
within 60 ha_has_started node1 100
caught_up node3
is "$(on node3 ha-manager status --verbose)" "*full cluster state*lrm_status*manager_status*" "status --verbose shows the files"
on node1 sh -c 'echo "{" > /etc/pve/ha/manager_status'
is "$(refused ha-manager status)" "*until '/etc/pve/ha/manager_status' is removed*" "a damaged file of the manager's is named, with the way out"
on node1 rm /etc/pve/ha/manager_status
within 60 ha_has_started node1 100; ok "which helps"

# --- the task of a stop is killed. The guest ignores the shutdown, so the task waits for its timeout.
on node1 ha-manager crm-command stop vm:100 4
within 30 on node1 pkill -KILL -f '^quorate task run UPID.*:qms[a-z]*:100:'; ok "the task of a stop is killed"
within 60 ha_says node1 'vm:100 (node1, stopped)'; ok "the stop is repeated"
on node1 ha-manager set vm:100 --state started && within 60 ha_has_started node1 100

# --- what depends on what, and health
on node1 ha-manager add vm:101 --probe tcp,address=127.0.0.1,port=9,interval=1,timeout=1,failures=2,grace=600 --depends vm:100
ok "a service with a probe that depends on another one"
is "$(refused ha-manager set vm:100 --depends vm:101)" "*would wait for itself*" "a loop is refused"
refused ha-manager set vm:100 --probe tcp > /dev/null; ok "a probe without an address is refused"
within 60 ha_has_started node2 101; ok "it runs"
during 5 guest_runs_on 101 node2; ok "failed looks in its grace do not count"
on node2 qm suspend 101
on node1 ha-manager set vm:101 --probe tcp,address=127.0.0.1,port=9,interval=1,timeout=1,failures=2,grace=1
sleep 8
any_log_has lrmd 'vm:101: .*reset 1 within an hour'; [ $? != 0 ]; ok "a guest that somebody has paused is left alone"
on node2 qm resume 101
within 60 any_log_has lrmd 'vm:101: tcp probe of 127.0.0.1 port 9: .*reset 1 within an hour'; ok "then it is reset"
within 90 any_log_has lrmd 'vm:101: .*another node is tried'; ok "and given up here after three times"
on node1 ha-manager set vm:101 --delete probe,depends --state stopped; ok "it is left in peace"

# --- containers. VM 102 of the next case fails meanwhile: both take a minute to reach the state error.
on node1 qm create 102 --memory 32 --args -nonsense
on node1 ha-manager add vm:102 --max_restart 0 --max_relocate 0
on node1 mkdir -p /etc/pve/nodes/node1/lxc
on node1 sh -c 'echo "hostname: c" > /etc/pve/nodes/node1/lxc/200.conf'
on node1 ha-manager add ct:200; ok "a container is accepted in the configuration"
within 60 any_log_has lrmd 'ct:200: containers cannot be run'; ok "and its start says why it cannot be"
within 150 ha_says node1 'ct:200 (node1, error)'; ok "it is given up"
is "$(refused ha-manager set ct:200 --comment later)" "*must be disabled and fixed first*" "and has to be disabled before anything else"
on node1 ha-manager set ct:200 --state disabled
on node1 rm /etc/pve/nodes/node1/lxc/200.conf
caught_up node2
is "$(on node2 ha-manager status)" "*ct:200 (node1, not found)*" "whose configuration somebody removes is shown so"
is "$(on node2 ha-manager explain ct:200)" "ct:200: not found on node1*is on no node*restore it*" "so does explain, with what to do"
is "$(refused ha-manager migrate ct:200 node2)" "*restore its configuration file*" "nobody asks the master to move it"
on node1 ha-manager remove ct:200; ok "and taken out again"

# --- one that QEMU refuses
within 60 ha_says node1 'vm:102 (node1, error)'; ok "a guest that does not start is given up"
is "$(on node1 ha-manager explain 102)" "*what failed last on node1 (qmstart): *invalid option*" "and explain tells what QEMU said"
on node1 ha-manager remove vm:102
on node1 qm destroy 102

# --- maintenance, disarm
on node1 ha-manager crm-command node-maintenance enable node1
within 60 guest_runs_on 100 node2 node3; ok "maintenance moves the guest away"
within 60 ha_says node2 'node1 (maintenance'; ok "and the node says so"
on node1 ha-manager crm-command node-maintenance disable node1
within 90 ha_has_started node1 100 && guest_runs_on 100 node1; ok "and it comes home afterwards"
on node1 ha-manager crm-command disarm-ha freeze
within 60 ha_says node1 'master .*disarmed: freeze, static load'; ok "disarmed, and the master's line says so"
on node1 ha-manager crm-command arm-ha
within 60 ha_has_started node1 100; ok "armed again, the guest runs on"

# --- a hibernated VM is started like a stopped one
guest_create_idle node3 102 --virtio0 shared:0.01 --startup down=1
on node3 qm start 102 && on node3 qm suspend 102 --todisk 1 > /dev/null && on node3 ha-manager add vm:102
within 60 ha_has_started node3 102; ok "HA resumes a hibernated VM"
isnt "$(on node3 qm config 102)" "*lock:*" "and its lock is gone"
on node3 ha-manager remove vm:102
within 30 on node3 qm stop 102 && within 30 guest_is_nowhere 102

# --- load: all that follows is placed by it
on node1 pvesh set /cluster/options --crs ha=dynamic
within 60 any_log_has crmd "placement by 'dynamic' load"; ok "placement by measured load"

# --- power is lost everywhere: what runs counts, not what the managers' status said
on node1 ha-manager set vm:101 --state started
within 60 ha_says node1 'vm:101 (node., started)' && guest_runs_on 101 node1 node2 node3; ok "both services run"
on node1 ha-manager set vm:100 --probe tcp,address=127.0.0.1,port=9,grace=600; ok "the first in the start order is up when it answers"
for node in node1 node2 node3; do lab power off $node; done
for node in node1 node2 node3; do lab power on $node; done
within 90 guest_runs_on 100 node1 node2 node3; ok "it is back, and does not answer"
within 60 lab_is_whole
soon 60 "*vm:101 (node?, starting)*" "the second one waits, and status says so" on node1 ha-manager status
soon 60 "*waits for vm:100 to be up*" "explain says for whom" on node1 ha-manager explain 101
guest_is_nowhere 101; ok "it does not run"
on node1 ha-manager set vm:100 --delete probe
within 60 guest_runs_on 101 node1 node2 node3; ok "then it starts"
is "$(lab history --overlaps)" "" "nothing ever ran twice"

on node1 pvesh set /cluster/options --delete crs,max_workers; ok "options go back to their defaults"
caught_up node2
on node2 pvesh get /cluster/options > /dev/null && on node2 sh -c '! grep -E "crs|max_workers" /etc/pve/datacenter.cfg'
ok "and are gone from datacenter.cfg"
