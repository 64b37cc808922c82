#!/bin/bash
# Two clusters with one name back up their VM 100 to one place in the same second.
# shellcheck disable=SC2016 # the hosts' shells expand these
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/restic-lib.sh
. "$(dirname "$0")/restic-lib.sh"
lab_up 2 --no-cluster
nodes=(node1 node2)
listed() { on "$1" pvesh get "/nodes/$1/storage/$2/content" --output-format json; }
own() { listed "$@" | jq -r '.[] | select(.owner == "manual").volid'; }

# together STORAGE: both begin at the start of a second
together() {
    local node pids=() at=$((EPOCHSECONDS + 3))
    for node in "${nodes[@]}"; do
        on "$node" bash -c 'until [ $EPOCHSECONDS -ge "$1" ]; do sleep 0.01; done; vzdump 100 --storage "$0" --quiet' "$1" $at &
        pids+=($!)
    done
    wait "${pids[0]}" && wait "${pids[1]}"
}

# The VMs have the same creation time too, so they share a repository.
for i in 1 2; do
    {
        on node$i pvecm create home --link0 10.77.0.$i && caught_up node$i &&
            on node$i pvesm add restic vault --repository /mnt/shared/vault --password "$password" --prune-backups keep-last=1 &&
            on node$i pvesm add dir files --path /mnt/shared/files --content backup --prune-backups keep-last=1 &&
            on node$i qm create 100 --memory 32 --virtio0 local:0.01,format=raw &&
            on node$i sed -i 's/ctime=[0-9]*/ctime=1700000000/' /etc/pve/qemu-server/100.conf &&
            on node$i qemu-io -f raw -c "write -q -P $i 0 2M" "$(path_of node$i 100 virtio0)" &&
            on node$i vzdump 100 --storage vault
    } > /dev/null 2>&1
    ok "cluster $i has a VM 100" || exit
done

has_namesakes() { together vault && listed node1 vault | holds '.[0].ctime == .[1].ctime'; }
within 120 has_namesakes; ok "both clusters back up to one repository in the same second"
together files && together files; ok "and to one directory"
for storage in vault files; do
    for node in "${nodes[@]}"; do
        listed "$node" $storage | holds '(map(.owner[:7]) | sort) == ["cluster", "manual"] and .[0].volid != .[1].volid'
        ok "$storage: $node lists its newest backup and the other cluster's"
        on "$node" qmrestore "$(own "$node" $storage)" 101 --force 1 > /dev/null &&
            same_image "$node" "$(path_of "$node" 100 virtio0)" raw "$(path_of "$node" 101 virtio0)" raw
        ok "and restores its own"
    done
    theirs=$(own node2 $storage)
    n pvesm free "$(own node1 $storage)" > /dev/null
    same "$(own node1 $storage), $(own node2 $storage)" ", $theirs" "a deletion leaves the other cluster's backup"
done
