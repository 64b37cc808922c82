#!/bin/bash
# Runs in a host of a lab, and says what is there that nothing refers to. It reads files and the list of
# processes, changes nothing, and asks no daemon but the cluster's filesystem. A line each:
#
#   left VMID WHAT     it is left behind, unless some host is at work on that guest
#   maybe VMID WHAT    likewise, but a host that cannot be asked may still have a word to say about it
#   volume VMID WHAT   as maybe, but for those that are somebody's own
#   busy VMID          a command is at work on the guest, or has left a note of what it began
#   own VMID           somebody has made volumes for it by hand: they need no configuration
#   end                all is said. Missing: this host cannot know, or cannot clean up
shopt -s nullglob extglob
state=/var/lib/quorate
declare -A qemu=() config=() node_of=()

is_able() {
    local daemon
    [[ $(< /etc/pve/.members) == *'"quorate": 1'* ]] || return
    for daemon in lrmd schedd; do
        [[ $'\n'$processes$'\n' =~ $'\n'[RSD][^\ ]*\ +[^\ ]*quorate-$daemon[\ $'\n'] ]] || return
    done
}

read_cluster() {
    local file vmid
    for file in /etc/pve/nodes/*/qemu-server/+([0-9]).conf; do
        vmid=${file##*/} vmid=${vmid%.conf}
        IFS=/ read -r _ _ _ _ "node_of[$vmid]" _ <<< "$file"
        IFS= read -r -d '' "config[$vmid]" < "$file"
    done
    IFS= read -r -d '' jobs < /etc/pve/replication.cfg
    IFS= read -r -d '' storages < /etc/pve/storage.cfg
}

is_here() { [ "${node_of[$1]}" = "$HOSTNAME" ]; }
is_copied() { [[ $jobs == *": $1-"* ]] || compgen -G "$state/replica/$1/*.json" > /dev/null; }

say_who_works() {
    local line note
    while read -r _ line; do
        [[ $line =~ task\ run\ UPID:([^:]*:){5}([0-9]+) || $line =~ (pvesr\ run\ |--id\ |/replication/)([0-9]+)- ]] &&
            echo "busy ${BASH_REMATCH[2]}"
    done <<< "$processes"
    for note in "$state"/making/+([0-9]) "$state"/left/+([0-9]).json; do
        note=${note##*/}
        echo "busy ${note%.json}"
    done
    grep -hE '"path":"(/nodes/[^/]*/storage/[^/]*/content|pvesm_import)"' /var/log/quorate/audit.log* |
        sed -nE '/"ok":1/s/.*(vmid=[\\"]*|volume=[^ ]*vm-)([0-9]+).*/own \2/p'
}

look_at_processes() {
    local line vmid pid
    while read -r _ line; do
        [[ $line =~ ^[^\ ]*qemu-system.*-pidfile\ [^\ ]*/qemu-server/([0-9]+)\.pid ]] || continue
        vmid=${BASH_REMATCH[1]}
        qemu[$vmid]=1
        if [ -z "${node_of[$vmid]}" ]; then
            echo "left $vmid a QEMU of guest $vmid on $HOSTNAME, which has no configuration"
        elif ! is_here "$vmid"; then
            echo "maybe $vmid a QEMU of guest $vmid on $HOSTNAME, which is on ${node_of[$vmid]}"
        fi
    done <<< "$processes"
    [[ $processes == *swtpm* || $processes == *virtiofsd* ]] || return
    while read -r pid line; do # they are in their guest's gate
        vmid=$(sed -n 's,^0::.*/quorate.slice/.*/,,p' "/proc/$pid/cgroup")
        without_qemu "${vmid:=0}" "process $line of guest $vmid"
    done < <(pgrep -l -x -r R,S,D,T 'swtpm|virtiofsd')
}

without_qemu() { [ -n "${qemu[$1]}" ] || echo "left $1 $2 on $HOSTNAME"; } # VMID WHAT

look_at_sockets_and_taps() {
    local path name
    for path in /run/qemu-server/+([0-9])[._]*; do
        name=${path##*/}
        [ ! -S "$path" ] || without_qemu "${name%%[._]*}" "socket $path"
    done
    for path in /sys/class/net/tap+([0-9])i+([0-9]); do
        name=${path##*/tap}
        without_qemu "${name%i*}" "tap tap$name"
    done
    for path in /sys/class/net/fw@(br|ln|pr|b|l|p)+([0-9])[ip]+([0-9]); do
        name=${path##*/}
        path=${name##+([a-z])}
        without_qemu "${path%[ip]*}" "firewall device $name"
    done
}

look_at_locks() {
    local vmid main
    for vmid in "${!config[@]}"; do
        is_here "$vmid" || continue
        main=$'\n'${config[$vmid]%%$'\n['*}
        if [[ $main =~ $'\n'lock:\ *([a-z-]+) && ${BASH_REMATCH[1]} != suspended ]]; then
            echo "maybe $vmid lock '${BASH_REMATCH[1]}' of guest $vmid"
        fi
        [[ ${config[$vmid]} != *$'\nsnapstate:'* ]] || echo "left $vmid a half-made snapshot of guest $vmid"
    done
}

# The judges get the guest, the name of the thing, and how to tell of it. $shared: all hosts see this storage.
judge_volume() {
    local named=
    [[ ${config[$1]}$'\n' != *[:/]"$2"[,$'\n']* ]] || named=1
    if [ -n "$named" ] && { is_here "$1" || [ -n "$shared" ] || [[ $2 == *-cloudinit* ]]; }; then
        return
    fi
    # A failover does not take unused local disks along, and the configuration still names them.
    ! grep -q "^unused[0-9]*: .*[:/]$2\$" <<< "${config[$1]}" || return
    # What a lost node alone had is kept on purpose.
    [[ $2 == *-diverged-* ]] || is_copied "$1" || echo "volume $1 volume $3"
}

judge_snapshot() {
    case $2 in
    __base__) ;;
    __replicate_*)
        local job=${2#__replicate_}; job=${job%%_*}
        [[ $jobs == *": $job"$'\n'* || -e $state/replica/$1/$job.json || $3 == *-diverged-* ]] ||
            echo "maybe $1 snapshot $3"
        ;;
    __deleted_* | __fork_*) # hidden, and needed as long as they have a clone
        zfs list -H -o origin < /dev/null | grep -qF "@$2" || echo "maybe $1 snapshot $3"
        ;;
    __*) echo "left $1 snapshot $3" ;;
    *) ! is_here "$1" || [[ ${config[$1]} == *"[$2]"* || $3 == *-diverged-* ]] || echo "left $1 snapshot $3" ;;
    esac
}

# What a copy is received into stays until its next run if its record says so.
judge_temporary() {
    grep -qsE '"state" ?: ?"(receive|apply)"' "$state/replica/$1"/*.json /dev/null || echo "maybe $1 temporary volume $3"
}

look_at_folder() { # FOLDER WHERE
    local path name vmid tag
    for path in "$1"/images/+([0-9])/{.[!.]*,*}; do
        name=${path##*/} vmid=${path%/*} vmid=${vmid##*/}
        case $name in
        .*.@(in|scratch|new|recv|next|spent)) judge_temporary "$vmid" "$name" "$path$2" ;;
        *@*) judge_snapshot "$vmid" "${name#*@}" "$path$2" ;;
        @(vm|base)-*.*) judge_volume "$vmid" "$name" "$path$2" ;;
        @(vm|base)-*) judge_volume "$vmid" "$name.raw" "$path$2" ;; # a subvolume of btrfs
        esac
        [[ $name == vm-*.qcow2 && ${config[$vmid]} == *"/$name"* ]] && is_here "$vmid" || continue
        while read -r _ tag _; do
            judge_snapshot "$vmid" "$tag" "$path@$tag$2"
        done < <(qemu-img snapshot -U -l "$path" | tail -n +3)
    done
}

look_at_names() { # WHERE; on standard input [POOL/]NAME[@SNAPSHOT], a line each
    local path name
    while read -r path; do
        name=${path##*/}
        [[ $name =~ (vm|base)-([0-9]+)- ]] || continue
        case $name in
        next-* | spent-*) [[ $name == *@* ]] || judge_temporary "${BASH_REMATCH[2]}" "$name" "$path$1" ;;
        *@*) judge_snapshot "${BASH_REMATCH[2]}" "${name#*@}" "$path$1" ;;
        *) judge_volume "${BASH_REMATCH[2]}" "$name" "$path$1" ;;
        esac
    done
}

# A folder that is no storage's own may be on a server that hangs, and is left alone.
look_at_storages() {
    local here=" on $HOSTNAME" shared=
    look_at_folder /var/lib/vz "$here"
    look_at_folder /mnt/btrfs "$here"
    [ ! -S /run/zfs/zfs_socket ] || zfs list -H -t all -o name | look_at_names "$here"
    shared=1
    look_at_folder /mnt/shared ""
    look_at_folder "$1/servers/nfs/export" ""
    [[ $storages != *"rbd: rbd"* ]] || timeout 3 pvesm list rbd | sed 's/ .*//; s/^rbd:/rbd\//' | look_at_names ""
}

processes=$(ps -e -ww -o stat=,args=)
is_able || exit 0
read_cluster
say_who_works
look_at_processes
look_at_sockets_and_taps
look_at_locks
look_at_storages "$1"
echo end
