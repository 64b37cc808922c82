#!/bin/bash
# A node with 1,000 VMs and 2,000 replication jobs: every node sees a failure, one more job is refused, and the statistics of a
# destroyed VM are deleted.
# shellcheck disable=SC2016 # the host's shell expands these
. "$(dirname "$0")/lib.sh"
lab_up 3 --profile steady
statistics=/var/lib/quorate/rrd/pve-vm-9.0

on node1 qm create 100 --memory 32 --virtio0 local:0.01,format=raw > /dev/null && on node1 qm create 101 --memory 32 &&
    on node1 pvesr create-local-job 100-0 node2 --schedule yearly && within 60 job_copied_since node1 100-0 0
ok "a VM is replicated"
on node3 sh -c 'mkdir -p "$0" && touch "$0/100" "$0/101"' $statistics
on node1 bash -ec 'for id in $(seq 1001 1999); do echo "memory: 32" > /etc/pve/qemu-server/$id.conf; done
    jobs=$(for id in $(seq 1001 1999); do printf "\nlocal: $id-%s\n\ttarget node%s\n\tsource node1\n\tdisable 1\n" 0 2 1 3; done)
    echo "$jobs" >> /etc/pve/replication.cfg' && on node1 pvesr create-local-job 100-1 node3 --disable 1
ok "node1 has 2,000 jobs"
is "$(on node1 pvesr create-local-job 101-0 node2 2>&1)" "*limit of 2000 replication jobs*" "one more is refused"

on node1 mv /var/lib/vz/images/100/vm-100-disk-0.raw /var/lib/vz/away && ! on node1 pvesr run 100-0 > /dev/null 2>&1
ok "a job fails"
is_reported() { lab_says replication findings node3 replication job=100-0; }
within 60 is_reported; ok "another node reports it"
lab daemon restart node3 cfsd && within 60 node_is_quorate node3 && within 60 is_reported
ok "also after a restart of its quorate-cfsd"

on node1 qm destroy 101 && within 150 on node3 test ! -e $statistics/101 && on node3 test -e $statistics/100
ok "only the statistics of the destroyed VM are deleted"
for node in $(lab_nodes); do lab power off "$node" > /dev/null; done # saves writing the statistics of 1,000 VMs
