#!/bin/bash
# Backups that do not happen are failures; hook scripts; the scratch image; logs of failed backups.
# shellcheck disable=SC2016 # the hosts' shells expand these
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/backup-lib.sh"
lab_up 3 --profile steady
n() { on node1 "$@"; }
dump=/var/lib/vz/dump work=/var/lib/vz/work
n mkdir -p $work
history() { n pvesh get /cluster/notifications/history --output-format json; }
failures() { history | jq '[.[] | select(.type == "vzdump" and .severity == "error")] | length'; }
result() { n pvesh get "/cluster/backup/$1" --output-format json | jq -r '."last-result"'; }
soon_after() { n date -d '+8 seconds' '+%F %T'; }

# --- a command that is refused or killed is notified ------------------------------------------------
n qm create 100 --name web --memory 32 "${guest_idle[@]}" --scsihw virtio-scsi-single --scsi0 local:0.04,iothread=1 \
    --virtio0 local:0.04,format=qcow2 --virtio1 local:0.0625 > /dev/null
disks=(scsi0:raw virtio0:qcow2 virtio1:raw)
for disk in "${disks[@]}"; do
    n sh -c 'head -c 40M /dev/urandom > "$0" && qemu-img convert -n -f raw -O "$1" "$0" "$2"' "$work/${disk%:*}" "${disk#*:}" \
        "$(path_of node1 100 "${disk%:*}")"
done
is "$(on node2 pvesh create /nodes/node2/vzdump --vmid 100 --output-format json)" '"OK"' \
    "a node that has none of the VMs starts no task"
is "$(run node1 vzdump 100 --storage gone)" "*exit [!0]*" "a backup to a missing storage is refused"
soon 60 1 "and notified" failures
n vzdump 100 --bwlimit 64 > /dev/null 2>&1 &
within 60 is_writing node1 $dump 100 && n kill -KILL "$(worker_pid node1)"
wait $!
soon 60 2 "so is a task that is killed" failures
within 60 is_unlocked node1 100 && n qm start 100 > /dev/null

# --- the scratch image ------------------------------------------------------------------------------
scratch_kib() {
    n sh -c 'find /proc/$(cat /run/qemu-server/100.pid)/fd -lname "*.scratch*" | xargs stat -L -c "%b %i"' | sort -uk 2 | awk '{ sum += $1 } END { print int(sum / 2) }'
}
overwrite() { monitor node1 100 "qemu-io -d $1 \"write -q -P 9 0 40M\""; }
n bash -o pipefail -c 'cd "$0"; vzdump 100 --stdout 2> log | {
    head -c 1K; touch begun; until [ -e first ]; do sleep 0.1; done
    head -c 90M; touch read; until [ -e second ]; do sleep 0.1; done; cat; } > archive' $work &
within 60 n test -e $work/begun && overwrite virtio0/virtio-backend
[ "$(scratch_kib)" -gt 30000 ]; ok "blocks that are not archived yet are saved"
n touch $work/first && within 60 n test -e $work/read && overwrite scsi0
kib=$(scratch_kib); [ "$kib" -lt 8000 ]; ok "archived blocks are freed, and not saved again ($kib KiB)"
n touch $work/second; wait $!; ok "the backup succeeds"
isnt "$(n cat $work/log)" "*128 KiB*" "with deep reads"
n sh -c '"$0" extract "$1/x" < "$1/archive"' "$vma" $work
for disk in "${disks[@]}"; do
    n cmp -n 40M "$work/${disk%:*}" "$work/x/drive-${disk%:*}.raw"; ok "${disk%:*} is as it was at the start"
done

# --- hook scripts -----------------------------------------------------------------------------------
hook=$work/hook
lab exec node1 -- sh -c 'cat > "$0" && chmod +x "$0"' $hook << 'END'
#!/bin/sh
echo "$*" >> "$0.calls"
echo "$1: $STOREID $DUMPDIR $VMTYPE $HOSTNAME" >&2
case $1 in backup-end) test -s "$TARGET" || exit 8 ;; log-end) test -s "$LOGFILE" || exit 9 ;; esac
test ! -e "$0.fail-$1"
END
calls() { n sh -c 'paste -sd, "$0.calls"; rm -f "$0".*' $hook; }
n qm create 101 --name small --memory 32 "${guest_idle[@]}" > /dev/null && n qm start 101 > /dev/null
is "$(run node1 vzdump 101 --script $hook)" "*INFO: backup-end: local $dump qemu small*finished successfully*exit 0" "a hook gets its variables"
same "$(calls)" "job-init,job-start,$(printf '%s snapshot 101,' backup-start pre-stop pre-restart post-restart backup-end log-end)job-end" "in each phase"
n touch $hook.fail-pre-restart
is "$(run node1 vzdump 101 --script $hook)" "*failed in phase pre-restart with status 1*exit 1" "a failing hook fails the backup"
is "$(calls)" "*pre-restart snapshot 101,backup-abort snapshot 101,log-end snapshot 101,job-end" "and is called for the abort"
is_released node1 101; ok "the VM is released"
n touch $hook.fail-job-start
is "$(run node1 vzdump 101 --script $hook) $(calls)" "*exit 1 job-init,job-start,job-abort" "a failure of job-start aborts the task"
n sh -c 'pveum user add ada@pve && pveum acl modify / --users ada@pve --roles Administrator'
token=$(n pveum user token add ada@pve ci --privsep 0 --output-format json | jq -r .value)
for request in nodes/node1/vzdump 'cluster/backup?schedule=2:30'; do
    is "$(n curl -sk -H "Authorization: PVEAPIToken=ada@pve!ci=$token" -w ' %{http_code}' -d vmid=101 -d script=$hook \
        "https://127.0.0.1:8006/api2/json/$request")" "*only root* 403" "only root gives a script to $request"
done

logs() { n sh -c 'ls "$0" | grep -c "^vzdump-qemu-101-.*log$"' $dump; }
same "$(logs)" 2 "the failed backup has left a log"
n vzdump 101 --quiet --prune-backups keep-last=5
same "$(logs) $(archives node1 local 101 | wc -l)" "2 2" "which pruning removes"

# --- jobs -------------------------------------------------------------------------------------------
n touch $hook.fail-job-end && n pvesh create /cluster/backup --id hooked --schedule "$(soon_after)" --vmid 101 --script $hook
n sh -c 'pveum pool add prod && pvesh create /cluster/backup --id pooled --schedule "$0" --pool prod && pveum pool delete prod' "$(soon_after)"
soon 60 "hook script*job-end*" "a job fails if its last hook does" result hooked
soon 60 "pool 'prod' does not exist" "and if its pool is gone" result pooled
soon 60 '*"job-id":"pooled"*' "which is notified" history

on node3 qm create 103 --memory 32 > /dev/null && on node3 qm create 104 --memory 32 > /dev/null && lab power off node3
within 60 n sh -c 'jq -e ".nodelist.node3.online == 0" /etc/pve/.members'
n pvesh create /cluster/backup --id strict --schedule "$(soon_after)" --vmid 103 --mode stop &&
    n pvesh create /cluster/backup --id patient --schedule "$(soon_after)" --vmid 104 --repeat-missed 1
soon 60 "1 of 1 backups failed; VM 103: its node was offline*" "a VM whose node is offline fails at once" result strict
soon 60 '*"job-id":"strict"*' "which is notified" history
within 60 lab_says '*"pending":1*' n pvesh get /cluster/backup/patient --output-format json && lab power on node3
soon 120 OK "with repeat-missed it is backed up when the node returns" result patient
same "$(archives node3 local 103)" "" "and without, it is not"

# --- a VM leaves the node between the request and the task, which setsid starts ---------------------
n qm create 105 --memory 32 > /dev/null
before=$(failures)
n sh -c 'cp /usr/bin/setsid "$0" && printf "#!/bin/sh\n%s\n" "$1" > "$0.late" && chmod +x "$0.late"' $work/setsid \
    "mv /etc/pve/nodes/node1/qemu-server/105.conf /etc/pve/nodes/node2/qemu-server/; exec $work/setsid \"\$@\""
is "$(run node1 unshare --mount sh -c 'mount --bind "$0.late" /usr/bin/setsid && vzdump 105' $work/setsid)" \
    "*the VM has just moved to another node*exit [!0]*" "a backup fails if its VM has just left"
soon 60 $((before + 1)) "which is notified" failures
