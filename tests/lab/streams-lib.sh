# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # lib.sh sets guest_idle, and the tests read job_log
# What the tests and benchmarks of streams between nodes share.

# vm_create_filled NODE VMID MIB [options]: an idle VM with MIB of random data in its memory, from 16 MiB on. The firmware uses the top.
vm_create_filled() {
    local node=$1 vmid=$2 mib=$3 loaders='' at; shift 3
    for ((at = 0; at < mib; at += 1024)); do
        on "$node" sh -c '[ -e "$0" ] || head -c "$1"M /dev/urandom > "$0"' "/mnt/shared/memory-$vmid" $((mib < 1024 ? mib : 1024))
        loaders+=" -device loader,file=/mnt/shared/memory-$vmid,addr=$(((16 + at) << 20)),force-raw=on"
    done
    guest_create_idle "$node" "$vmid" --memory $((mib + 48)) --args "${guest_idle[1]}$loaders" "$@" > /dev/null
}

monitor() { lab exec "$1" -- qm monitor "$2" <<< "$3"; } # NODE VMID COMMAND

memory_sum() { # NODE VMID MIB
    monitor "$1" "$2" "pmemsave $((16 << 20)) $(($3 << 20)) \"/run/memory\"" > /dev/null && on "$1" sh -c 'cksum < /run/memory && rm /run/memory'
}

raw_path() { on "$1" pvesm path "local:$2/vm-$2-disk-0.raw"; }                     # NODE VMID
disk_sum() { on "$1" sh -c 'head -c 64M "$0" | cksum' "$(raw_path "$1" "$2")"; } # NODE VMID
disk_fill() { on "$1" dd if=/dev/urandom of="$(raw_path "$1" "$2")" bs=1M count="$3" conv=notrunc status=none; } # NODE VMID MIB

# run_job NODE JOB: its log is in $job_log
run_job() {
    within 60 on "$1" pvesr run "$2" > /dev/null 2>&1 && job_log=$(on "$1" pvesr log "$2")
}
