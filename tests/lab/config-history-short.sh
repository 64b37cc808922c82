#!/bin/bash
# pvecm history, diff and revert, for a command and for an editor. config-history.sh has the other cases.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/config-history-lib.sh
. "$(dirname "$0")/config-history-lib.sh"
lab_up 3

vm=qemu-server/100.conf
memory() { caught_up node1 && on node1 qm config 100 | sed -n 's/^memory: //p'; }

on node1 qm create 100 --memory 64 && on node1 qm set 100 --memory 128 > /dev/null && caught_up node3; ok "a VM is changed" || exit
change=$(newest $vm)
is "$(on node3 pvecm history $vm --since 1h)" "*$change*root@pam*" "another node lists the change and its author"
is "$(on node3 pvecm diff "$change")" "*"$'\n-memory: 64\n+memory: 128\n*' "and shows its diff"
on node1 qm set 100 --name later > /dev/null
is "$(revert "$change" --dry-run 1) $(memory)" "*would revert* 128" "a dry run changes nothing"
is "$(revert "$change") $(memory)" "reverted * 64" "a revert undoes the change"
is "$(on node1 qm config 100)" "*name: later*" "and keeps a later one"

before=$(on node1 cat /etc/pve/storage.cfg)
on node2 rm /etc/pve/storage.cfg && caught_up node1 && revert "$(newest storage.cfg)" > /dev/null && caught_up node3
same "$(on node3 cat /etc/pve/storage.cfg)" "$before" "a file that was deleted by hand returns"
