# shellcheck shell=bash
# shellcheck disable=SC2016 # the hosts' shells expand these
# What the tests of change tracking share. Source it after lib.sh.
# shellcheck source=tests/lab/restic-lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/restic-lib.sh"

work=/mnt/shared/work

# add_vault ID [LOCATION]: by default in /mnt/shared/ID. The backups' hook script runs the file $work/PHASE, once.
add_vault() {
    n pvesm add restic "$1" --repository "${2:-/mnt/shared/$1}" --password "$password" &&
        n sh -c 'mkdir -p "$0" && printf "%s\n" "#!/bin/sh" "mv $0/\$1 $0/running 2> /dev/null || exit 0" "exec sh $0/running" > "$0/hook" &&
            chmod +x "$0/hook"' $work
}

node_of() { n sh -c 'ls /etc/pve/nodes/*/qemu-server/"$0".conf' "$1" | cut -d / -f 5; }
at() { on "$(node_of "$1")" "${@:2}"; } # VMID COMMAND...
image_of() { # VMID DRIVE
    local volume; volume=$(volume_of "$(node_of "$1")" "$@")
    if [[ $volume == /* ]]; then echo "$volume"; else at "$1" pvesm path "$volume"; fi
}
format_of() { [[ $1 == *.qcow2 ]] && echo qcow2 || echo raw; }

# io_script VMID DRIVE COMMAND...: a shell script in which the running VM issues these commands of qemu-io
io_script() {
    local command
    for command in "${@:3}" flush; do
        echo "said=\$(pvesh create /nodes/localhost/qemu/$1/monitor --command 'qemu-io -d $2 \"$command\"' --output-format json) &&"
        echo "[ \"\$said\" = '\"\"' ] || { echo \"# \$said\"; exit 1; }"
    done
}
io() { at "$1" sh -c "$(io_script "$@")"; }

# after_capture SCRIPT: the next backup of a running VM runs it before it reads anything
after_capture() { n sh -c 'printf "%s\n" "$1" > "$0/post-restart"' $work "$1"; }

# bitmaps VMID: the names of all dirty bitmaps in its QEMU
bitmaps() {
    at "$1" python3 -c 'import json, socket, sys
line = socket.socket(socket.AF_UNIX)
line.connect(f"/run/qemu-server/{sys.argv[1]}.qmp")
line.sendall(b"""{"execute": "qmp_capabilities"} {"execute": "query-named-block-nodes", "id": 1}""")
nodes = next(reply for reply in map(json.loads, line.makefile()) if "id" in reply)["return"]
print(*sorted(bitmap["name"] for node in nodes for bitmap in node.get("dirty-bitmaps", []) if "name" in bitmap), sep="\n")' "$1"
}

# back_up VMID STORAGE [OPTION...]: copies the VM's disks to $work/DRIVE.raw first. The output is in $log.
back_up() {
    local node key path
    node=$(node_of "$1")
    drives=$(on "$node" qm config "$1" | grep -v backup=0 | grep -oE '^(scsi[0-9]+|efidisk0|tpmstate0)\b')
    for key in $drives; do
        path=$(image_of "$1" "$key")
        on "$node" qemu-img convert -U -f "$(format_of "$path")" "$path" "$work/$key.raw"
    done
    log=$(run "$node" vzdump "$1" --storage "$2" --script $work/hook "${@:3}")
}

# is_intact VMID STORAGE: stock restic checks the repository, and dumps what back_up has copied
is_intact() {
    local repo key
    [[ $log == *'exit 0' ]] && repo=$(repository "/mnt/shared/$2" "$1") || return
    stock "$repo" check --no-lock > /dev/null || return
    n env RESTIC_PASSWORD="$password" bash -o pipefail -c 'rm -rf "$1/dump" && mkdir "$1/dump" &&
        restic --no-cache --no-lock -r "$0" dump latest / | tar -x -C "$1/dump" 2> /dev/null' "$repo" $work || return
    for key in $drives; do
        n cmp "$work/dump/$key/disk.raw" "$work/$key.raw" || return
    done
}

# backs_up VMID STORAGE PATTERN NAME [OPTION...]: two tests
backs_up() {
    back_up "$1" "$2" "${@:5}"
    is "$log" "*$3*exit 0" "$4"
    is_intact "$1" "$2"; ok "  and restic dumps the disks of the capture"
}

# migrate VMID NODE [OPTION...]: the output is in $log
migrate() { log=$(at "$1" qm migrate "$@" --with-local-disks 1 2>&1) && caught_up node1 "$2"; }
