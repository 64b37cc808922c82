#!/bin/bash
# Corosync's link mode: a new cluster uses all links at once and survives a bouncing link; the verdict leads an older one there.
# shellcheck disable=SC2317 # functions for `within`
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/lab/link-lib.sh
. "$(dirname "$0")/link-lib.sh"
lab_up 3 --no-cluster

token_losses() { for n in 1 2 3; do on "node$n" corosync-cmapctl -m stats -g stats.srp.operational_token_lost; done; }
has_link() { link_is node1 2 "$1" 1 && link_is node1 3 "$1" 1 && link_is node3 1 "$1" 1 && link_is node3 2 "$1" 1; }

on node1 pvecm create lab --link0 10.77.0.1 > /dev/null
for n in 2 3; do
    on "node$n" pvecm add 10.77.0.1 --token "$(on node1 pvecm token)" --link0 "10.77.0.$n" > /dev/null
done
isnt "$(on node1 pvecm addlink 10.77.1.0/24 2>&1)" "*restart*" "a new cluster gets its second link without a restart"
within 30 link_carries 1 && link_carries 0
ok "both links carry its messages"
same "$(findings node1 link-mode)" "" "the verdict is content"

# After an outage, knet takes longer than the token timeout to give a link up again.
before=$(token_losses)
for link in 0 1; do
    lab link down node3 "$link" && within 30 link_is node1 3 "$link" 0 && lab link up node3 "$link" && within 30 has_link "$link" &&
        lab link down node3 "$link" && within 30 link_is node1 3 "$link" 0 && on node3 touch /etc/pve/bounced &&
        lab link up node3 "$link" && within 30 has_link "$link"
    ok "link $link bounces"
done
on node3 ip link set eth1 down && on node3 touch /etc/pve/bounced && within 30 link_is node1 3 1 0 &&
    on node3 ip link set eth1 up && within 30 has_link 1
ok "an interface is taken down, so that sending fails"
same "$(token_losses)" "$before" "no token was lost"

link_mode_write passive && corosync_restart_all && link_carries 0 && ! link_carries 1
ok "in passive mode, one link carries the messages"
same "$(findings node1 link-mode/ name)" passive "the verdict advises against it"

# The procedure of the guide.
on node2 qm create 100 --memory 32 --startup down=1 "${guest_idle[@]}" && on node2 ha-manager add vm:100 &&
    within 90 ha_has_started node2 100 && within 60 guest_runs_on 100 node2
ok "an HA VM runs"
history=$(lab history 100)
on node1 touch /etc/pve/priv/conversion && within 60 lab_says "*= active" on node1 corosync-cmapctl -g totem.link_mode
ok "the conversion after an upgrade sets the mode"
on node1 ha-manager crm-command disarm-ha freeze > /dev/null && within 60 ha_says node1 disarmed && ! link_carries 1
ok "a reload does not change it"
soon 60 "node1?node2?node3" "and the verdict knows it" findings node1 link-mode/pending node
corosync_restart_all && on node1 ha-manager crm-command arm-ha > /dev/null && within 30 link_carries 1
ok "a restart of Corosync does"
soon 60 "" "which ends the advice" findings node1 link-mode
same "$(lab history 100)" "$history" "the HA VM was not interrupted"

on node1 ha-manager crm-command disarm-ha freeze > /dev/null && within 60 ha_says node1 disarmed
for n in 1 2 3; do on "node$n" ip address add "10.77.2.$n/24" dev eth1; done
is "$(on node1 pvecm addlink 10.77.2.0/24 --priority 9 2>&1)" "*link_mode is now 'passive'*restart corosync*link 2 is up" \
    "a priority needs passive mode"
corosync_restart_all && within 30 link_carries 2 && ! link_carries 0
ok "and then decides which link is used"
