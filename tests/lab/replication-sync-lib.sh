# shellcheck shell=bash
# VM 100 with the synchronous job 100-0 and the guest of sync-records.c, for the tests replication-sync*.sh.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

sync_dir=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/guest/records-$LAB_NAME
records=/tmp/lab-$LAB_NAME.records

# records_create NODE [options of qm create, with virtio0 and virtio1]
records_create() {
    local node=$1 image; shift
    lab_needs guest
    image=$(lab guest-image) && mkdir -p "$sync_dir/root/bin" || return
    trap 'status=$?; rm -rf "$sync_dir" "$records"; (exit "$status"); lab_end' EXIT
    cc -O2 -static -o "$sync_dir/root/bin/beat" "$(dirname "${BASH_SOURCE[0]}")/sync-records.c" || return
    { cat "$image/initrd.img"; (cd "$sync_dir/root" && echo bin/beat | cpio -o -H newc --quiet | gzip -1); } > "$sync_dir/initrd.img"
    : > "$records"
    on "$node" qm create 100 --memory 128 --cpu Nehalem --serial0 socket "$@" \
        --args "$(guest_boot 100 | sed "s|$image/initrd.img|$sync_dir/initrd.img|") -chardev file,id=records,path=$records,append=on -device isa-debugcon,chardev=records" > /dev/null
}

records_newest() { tail -n 5 "$records" | awk '/^wrote .* \.$/ { n = $2 } END { print n + 0 }'; }
records_boots() { grep -c '^found' "$records"; }
records_have_booted() { [ "$(records_boots)" -gt "$1" ]; } # more often than that
records_flow() { local before; before=$(records_newest); sleep 0.3; [ "$(records_newest)" -gt "$before" ]; }
records_stand() { ! records_flow; }

# What the last boot found: "complete", "lost N", or "torn".
records_verdict() {
    awk '/^wrote .* \.$/ { wrote = $2 } /^error/ { error = 1 }
         /^found/ { verdict = $3 != "whole" ? "torn" : $2 < wrote ? "lost " wrote - $2 : "complete"; wrote = $2 }
         END { print error ? "write error" : verdict }' "$records"
}

# records_longest_ms NUMBER: of the writes after that record
records_longest_ms() { awk -v from="$1" '/^wrote .* \.$/ && $2 > from && $3 > most { most = $3 } END { print most + 0 }' "$records"; }

in_sync() { job_has "$1" 100-0 '."in-sync" == 1'; }
out_of_sync() { job_has "$1" 100-0 '."in-sync" == 0'; }
sync_record() { on "$1" cat /etc/pve/ha/sync/100; }
sync_session() { sync_record "$1" | jq -r 'select(."in-sync" == 1) | .session'; }
# in_new_session NODE SESSION
in_new_session() { local now; now=$(sync_session "$1") && [ -n "$now" ] && [ "$now" != "$2" ] && in_sync "$1"; }
ha_sees_sync() { on "$1" ha-manager explain vm:100 | grep -q 'that replica is in sync'; }
signal_receiver() { on "$1" pkill "-$2" -f 'stream /replication/100-0'; } # NODE SIGNAL
random_sleep() { sleep "$((RANDOM % ($1 + 1)))e-3"; }                     # at most so many milliseconds

# resyncs NODE NAME COMMAND…: the command works, and the job returns to sync in a new session.
resyncs() {
    local node=$1 name=$2 session output; shift 2
    session=$(sync_session "$node")
    output=$("$@" 2>&1) && within 60 in_new_session "$node" "$session" && within 60 records_flow
    ok "$name" || { echo "# ${output//$'\n'/$'\n# '}"; on "$node" pvesr status | sed 's/^/# /'; }
}
