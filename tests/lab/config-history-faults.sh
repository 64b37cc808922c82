#!/bin/bash
# The configuration history after an absence, a damaged file, a power cut, and without quorum.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/config-history-lib.sh"
lab_up 3 --profile steady
log=/var/lib/pve-cluster/history.log
keyboard() { on "$1" pvesh set /cluster/options --keyboard "$2"; }
boot() {
    local node
    for node; do lab power on "$node"; done
    for node; do within 90 node_has_booted "$node" && caught_up "$node"; done
}

keyboard node1 de
within 30 histories_agree
ok "nodes that came later list the same"

on node1 sh -c 'echo note > /etc/pve/notes.txt'
caught_up node3
lab power off node3
caught_up node1 node2
keyboard node1 it && keyboard node2 es && on node2 rm /etc/pve/notes.txt && keyboard node1 pl
boot node3
within 30 histories_agree
ok "a node that was off fills its gap"
same "$(author notes.txt)" "root@pam node2 rm" "with the authors"

before=$(revisions node1)
sleep 2
written=$(on node1 stat -c '%s %y' $log)
sleep 3
same "$(on node1 stat -c '%s %y' $log) $(on node1 stat -c %a $log)" "$written 600" "an idle node does not write the file, which is private"
on node2 dd if=/dev/zero of=$log bs=1000 seek=3 count=3 conv=notrunc status=none
for node in node1 node2 node3; do lab power off $node; done
lab power on node3
within 90 node_has_booted node3
same "$(revisions node3)" "$before" "after a power cut, a node without quorum has it all"
is "$(on node3 pvecm revert --since 1m 2>&1)" "*no quorum*" "but cannot revert"
boot node1 node2
within 30 histories_agree
same "$(revisions node2)" "$before" "a damaged file is repaired from the other nodes"

on node1 pvesh set /cluster/options --history size=1
on node1 sh -c 'for i in $(seq 40); do seq $i 20000 > /etc/pve/busy.cfg; done'
within 60 histories_agree
ok "nodes agree after changes have expired"
is "$(revisions node1 busy.cfg | jq length)" "[5-9]" "a busy file loses its oldest changes"
is "$(revert "$(newest notes.txt)")" "reverted notes.txt" "and the others keep theirs"

on node3 sh -c "rm $log && mkdir $log.new"
lab power off node3 && boot node3
keyboard node3 sv
ok "a history that cannot be written does not stop a write"
is "$(on node3 pvecm history 2>&1)" "*may be incomplete*" "the node says so"
on node3 rmdir $log.new
within 30 histories_agree
ok "and catches up by itself"

on node1 pvesh set /cluster/options --delete history
on node1 sh -c 'for i in $(seq 1000 2099); do echo "name: vm$i" > /etc/pve/qemu-server/$i.conf; done'
since=$(mark)
on node1 sh -c 'rm /etc/pve/qemu-server/*'
within 60 histories_agree
revert --since "$since" | grep -v '^reverted' | sed 's/^/# /'
same "$(on node1 sh -c 'cat /etc/pve/qemu-server/* | wc -l')" 1100 "more files are restored than fit into one update"
