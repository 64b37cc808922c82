#!/bin/bash
# pvecm setup arms and disarms real watchdog devices, and chooses among them. A NIC's pinned name survives a reboot.
# shellcheck disable=SC2016 # the hosts' shells expand these
. "$(dirname "$0")/lib.sh"
bed_up 1 --storage '' --watchdog i6300esb

setup() { on node1 pvecm setup --bridge 0 --yes 1 "$@" 2>&1; }
chosen() { on node1 sh -c 'cat "/sys/class/watchdog/$(basename "$(readlink /dev/quorate-watchdog)")/identity"'; }
reboot_node() { on node1 sync && lab power reset node1 && rejoin node1; }

# softdog takes /dev/watchdog, and without its kernel settings HA refuses it.
on node1 sh -ec 'rmmod i6300esb; modprobe softdog; modprobe i6300esb; echo softdog > /etc/modules-load.d/first.conf'
is "$(setup)" "*watchdog1 (i6300ESB timer) was armed with 4 s and disarmed*use the watchdog 'i6300ESB timer'*" "setup passes over the first device"
same "$(chosen) $(on node1 sh -c 'cat /sys/class/watchdog/*/state' | xargs)" "i6300ESB timer inactive inactive" "and leaves both stopped"
isnt "$(setup)" "*use the watchdog*" "a second run keeps the choice"
reboot_node; same "$(chosen)" "i6300ESB timer" "the choice survives a reboot"

on node1 sh -ec 'rmmod i6300esb; modprobe i6300esb nowayout=1'
is "$(setup --dry-run 1)" "*enable the software watchdog*cannot be disarmed*" "a dry run sees a device that cannot be disarmed"
setup > /dev/null; on node1 sh -ec 'rmmod i6300esb; modprobe i6300esb'
is "$(setup)" "*'i6300ESB timer' is better than the software watchdog*maintenance*" "after its repair, setup tells how to use it"
on node1 ha-manager crm-command node-maintenance enable node1 > /dev/null
soon 600 "*use the watchdog 'i6300ESB timer'*" "and does so in maintenance" setup
on node1 ha-manager crm-command node-maintenance disable node1 > /dev/null

counter_create node1 100 local && on node1 ha-manager add vm:100 && within 600 ha_has_started node1 100; ok "an HA VM runs"
isnt "$(setup)" "*was armed*" "setup leaves a device alone that HA has armed"

on node1 sh -ec 'ip link set eth1 down; ip link set eth1 name lan1; ip link set lan1 up'
is "$(setup --pin-nics 1)" "*==> pin the names of *lan1*" "setup pins a name"
reboot_node; on node1 test -e /sys/class/net/lan1; ok "which the NIC has after a reboot"
same "$(events node1 watchdog)" 0 "no watchdog has fired"
