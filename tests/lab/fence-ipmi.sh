#!/bin/bash
# A real BMC protocol and its real agent: node3 hangs on an IPMI controller (ipmi_sim), which Debian's
# fence_ipmilan drives. `tools/deps fence` installs both.
. "$(dirname "$0")/lib.sh"

command -v ipmi_sim fence_ipmilan ipmitool > /dev/null || lab_skip "no ipmi_sim or fence_ipmilan: tools/deps fence"

any_log_says() { on node1 grep -q "$1" /var/log/quorate/quorate-crmd.log || on node2 grep -q "$1" /var/log/quorate/quorate-crmd.log; }

lab_up 3 --power-fencing

# The controller stands on node1 and switches what the lab's own device switches.
device=$(on node1 sed -n 's/^device power3 fence_quorate_lab //p' /etc/pve/ha/fence.cfg)
on node1 sh -ec '
mkdir -p /run/bmc/state; cd /run/bmc
printf "%s\n" $1 plug=node3 > device
cat > lan.conf <<END
name "bmc3"
set_working_mc 0x20
  startlan 1
    addr 10.77.0.1 9003
    priv_limit admin
    allowed_auths_admin none md2 md5 straight
    guid a123456789abcdefa123456789abcdef
  endlan
  chassis_control "/run/bmc/chassis 0x20"
  user 2 true "fence" "secret" admin 10 none md2 md5 straight
END
cat > sim.emu <<END
mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02 persist_sdr
mc_enable 0x20
END
cat > chassis <<\END
#!/bin/sh
# chassis 0x20 get power | set power 0|1 | check power
switch() { { cat /run/bmc/device; echo "action=$1"; } | fence_quorate_lab > /dev/null; }
case "$2 $4" in
get*) switch status && echo power:1 || echo power:0 ;;
"set 0") switch off ;;
"set 1") switch on ;;
esac
END
chmod 755 chassis' sh "$device"
on node1 sh -c 'cd /run/bmc && exec ipmi_sim -n -c lan.conf -f sim.emu -s state' > /dev/null 2>&1 &
ipmi() { on node2 ipmitool -I lanplus -C 3 -H 10.77.0.1 -p 9003 -U fence -P secret power status; }
within 20 ipmi; ok "the controller answers in the lab's network"
is "$(ipmi)" "*is on*" "and says that node3 is on"

on node1 sh -ec 'cd /etc/pve/ha; grep -v "power3" fence.cfg > /run/fence.cfg
cat >> /run/fence.cfg <<END
device ipmi3 fence_ipmilan ip=10.77.0.1 ipport=9003 username=fence password=secret lanplus=1 cipher=3
connect ipmi3 node=node3
END
cat /run/fence.cfg > fence.cfg'
ha_says node1 'ipmi3 NOT TESTED'; ok "an untested device is not used"
on node1 ha-manager fence-test node3; ok "the test passes: off, the node is gone; on, it is back"
within 90 lab_is_whole; ok "the cluster is whole again"
ha_says node1 'fencing node3: ipmi3 tested'; ok "the device counts"

guest_create node3 100
on node3 ha-manager add vm:100
within 90 guest_runs_on 100 node3; ok "a guest under HA runs on node3"
within 30 ha_says node1 'vm:100 (node3, started)'; ok "and its manager knows"
lab power off node3
within 30 guest_runs_on 100 node1 node2; ok "power loss: it runs elsewhere ($took_ms ms)"
any_log_says 'node3: its fence device confirms that the power is off'; ok "for fence_ipmilan had said that the node is off"
is "$(lab history --overlaps 100)" "" "it never ran twice"
