#!/bin/bash
# pvecm history, diff, revert and erase-history, for a command and for an editor. config-history.sh has the other cases.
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

# --- objects, secrets, the doctor's advice and erasing
on node1 pvesh create /cluster/firewall/ipset --name banned && change=$(newest) &&
    on node1 pvesh create /cluster/firewall/ipset/banned --cidr 203.0.113.7
is "$(revert "$change")" "*'203.0.113.7' would be left without IP set 'banned'*" "an entry does not lose its IP set"
on node1 rm /etc/pve/firewall/cluster.fw

secrets() { on node1 grep -hs eve /etc/pve/{user,priv/shadow}.cfg; }
on node1 pveum user add eve@pve --password first-secret && before=$(secrets) && revert "$(newest)" > /dev/null
same "$(secrets)" "" "a revert removes a user with its password"
revert "$(revisions node1 user.cfg | jq '.[0].revision')" user.cfg > /dev/null
same "$(secrets)" "$before" "and undoing it brings back both"
on node1 pveum user delete eve@pve

on node1 sed -i -e '1i #hunter2' -e '1i name: first' /etc/pve/$vm && change=$(newest)
is "$(findings node1 config-file "file=nodes/node1/$vm" command)" "*pvecm revert $change nodes/node1/$vm*" "the verdict names the change that made a file faulty"
on node1 qm set 100 --delete description > /dev/null
holders() { for node in node1 node2 node3; do on $node grep -rq hunter2 /var/lib/pve-cluster && echo $node; done | xargs; }
same "$(holders)" "node1 node2 node3" "the history has a removed note"
is "$(on node2 pvecm erase-history $vm)|$(holders)" "erased * on node1 node2 node3|" "until root erases it on all nodes"
on node1 qm set 100 --memory 96 > /dev/null
same "$(memory)" 96 "the rewritten databases take writes"
