"""Findings about nodes that fail, their links and their hosts."""
import json
import os
import re
import time
from pathlib import Path

from finding_catalogue import named_commands
from finding_proof import (IDLE, NODES, VERDICT, case, current, eventually, expect, get, ha_vm, idle_vm, lab,
                           notifications, on, see, undo, undo_lab, until, whole)

CONF = "/etc/pve/corosync.conf"
LOCAL_CONF = "/etc/corosync/corosync.conf"


def next_conf(sed_script):
    """Writes /run/next.conf on node1."""
    on("node1", f"""version=$(sed -n 's/.*config_version: //p' {CONF})
        sed "s/config_version: .*/config_version: $((version + 1))/; {sed_script}" {CONF} > /run/next.conf""")


def restart_corosync(command="systemctl restart corosync"):
    for node in NODES:
        on(node, command)
        time.sleep(2)
        whole()


@case("nodes", "node-down", "ha-held", "quorum-at-risk", "domain-quorum", "replication/unusable",
      "keys/missed", "keys/missed-here")
def power_loss():
    current.undo.callback(whole)
    for node in NODES:
        on("node1", f"pvesh set /nodes/{node}/config --failure-domain room-{node}")
        undo("node1", f"pvesh set /nodes/{node}/config --delete failure-domain")
    tied, replicated = ha_vm("node3"), ha_vm("node3", disk="local:0.004")
    on("node3", f"""ha-manager rules add node-affinity tie --resources vm:{tied} --nodes node3 --strict 1
        ha-manager protect {replicated} --target node1""")
    undo("node1", "ha-manager rules remove tie")
    current.undo.callback(whole)
    lab("power", "off", "node3")
    findings = [see("node-down", node="node3"), see("ha-held", vmid=tied), see("quorum-at-risk"),
                see("domain-quorum"), see("replication/unusable", vmid=replicated)]
    findings.pop(1).fix()
    findings[3].run_named("pvesr copies")
    on("node1", "pvecm rotate-keys")
    missed = see("keys/missed", at="node1", node="node3")
    lab("power", "on", "node3")
    here = see("keys/missed-here", at="node3")
    expect(here["command"] == missed["command"], "the nodes print different commands")
    here.run(typed=f"yes\n{lab('password')}").ends()
    for found in (missed, *findings):
        found.ends()


@case("nodes", "quorum", "node-down/no-quorum", "vm-suspended")
def partition():
    vm = ha_vm("node2")
    current.undo.callback(whole)
    undo_lab("heal")
    lab("partition", *NODES)
    findings = see("quorum"), see("node-down/no-quorum", node="node1", alert=False), see("vm-suspended", vmid=vm)
    findings[0].run_named("pvecm status", check=False)
    lab("heal")
    for found in findings:
        found.ends()


@case("nodes", "link-down", "link")
def cables():
    undo_lab("heal")
    for row, node, fault in (("link-down", "node3", "link down node3 1"), ("link", "node2", "mtu node2 1300 1")):
        lab(*fault.split())
        found = see(row, node=node)
        found.run_named("pvesh get")
        lab("heal")
        found.ends()


@case("nodes", "uplink")
def lost_uplink():
    """That of the node that sends the notifications, which then cannot reach the receiver."""
    count = len(notifications())
    on("node1", f"vzdump {idle_vm('node1')} --storage local")
    eventually(lambda: expect(notifications()[count:], "the backup is not notified"))
    node = "node" + notifications()[-1]["peer"].split(".")[-1]
    idle_vm(node, "--net0 virtio,bridge=vmbr0", start=True)
    lab("uplink", "down", node)
    undo_lab("uplink", "up", node)
    found = see("uplink", at="node2" if node == "node1" else "node1", node=node)
    lab("uplink", "up", node)
    found.ends()


@case("nodes", "failover-unknown")
def all_links_faulty():
    undo_lab("heal")
    lab("mtu", "node3", 1300)
    found = see("failover-unknown")
    lab("heal")
    found.ends()


@case("nodes", "watchdog-untested", "fence-device")
def tests_that_reset():
    current.undo.callback(whole)
    vm = idle_vm("node3", start=True)
    see("watchdog-untested", node="node3").fix()
    expect("running" in on("node2", f"pvesh get /cluster/resources --type vm | grep {vm}"),
           "the test has stopped the node's VM")
    whole()
    on("node1", "sed -i '/^connect power3/s/$/ delay=0/' /etc/pve/ha/fence.cfg")
    see("fence-device", node="node3").fix()


@case("nodes", "shutdown", "shutdown/vm")
def cluster_shutdown():
    current.undo.callback(whole)
    vm = idle_vm("node1", start=True)
    on("node1", f"qm set {vm} --args -no-such-option; pvecm shutdown", check=False)
    eventually(lambda: expect(all(node["power"] == "off" for node in json.loads(lab("status", "--json"))["nodes"]),
                              "a node is on"))
    for node in ("node1", "node2"):
        lab("power", "on", node)
    startup = see("shutdown")
    startup.run_named("pvecm shutdown-status")
    whole()
    startup.ends(becomes="shutdown/vm")
    found = see("shutdown/vm", vmid=vm)
    found.run_named("pvecm shutdown-status")
    on("node1", f"qm set {vm} {IDLE}")
    found.fix()


@case("hosts", "clock")
def wrong_clock():
    lab("clock", "node3", 7200)
    undo_lab("clock", "node3", 0)
    found = see("clock", node="node3")
    lab("clock", "node3", 0)
    found.ends()


@case("hosts", "stale-report/storages")
def first_storage():
    """A node without storages has none to report. It gets one while its daemon hangs, whose other reports last for 35 s."""
    for storage in get("node3", "/nodes/node3/storage"):
        on("node3", f"pvesm set {storage['storage']} --disable 1")
        undo("node3", f"pvesm set {storage['storage']} --disable 0")
    time.sleep(5)
    eventually(lambda: expect("stale-report" not in on("node2", f"{VERDICT} --output-format json", check=False),
                              "a node without storages counts as stale"))
    lab("daemon", "stop", "node3", "schedd")
    undo_lab("daemon", "start", "node3", "schedd")
    on("node3", "pvesm set local --disable 0")
    found = see("stale-report/storages", node="node3")
    found.run_named("systemctl status", "node3")
    lab("daemon", "start", "node3", "schedd")
    found.ends()


@case("hosts", "stale-report/links")
def full_shared_memory():
    """A new connection to Corosync needs files in /dev/shm."""
    enlarge = "mount -o remount,size=512m /dev/shm"
    undo("node3", enlarge)
    on("node3", """systemctl stop quorate-schedd
        mount -o remount,size=$(df --output=used /dev/shm | tail -n 1 | xargs)k /dev/shm; systemctl start quorate-schedd""")
    found = see("stale-report/links", node="node3")
    on("node3", "grep -E 'No space|mmap' /var/log/quorate/corosync.log")  # in the place of journalctl
    on("node3", enlarge)
    found.ends()


@case("hosts", "zfs-degraded")
def failed_mirror():
    on("node3", "cd /run; truncate -s 70M one two three; zpool create -m none pair mirror /run/one /run/two")
    undo("node3", "zpool destroy pair")
    on("node3", "zpool offline pair /run/two")
    found = see("zfs-degraded", subject="pair")
    expect("/run/two" in on("node3", "zpool status pair"), "the status lacks the disk")
    on("node3", "zpool replace pair /run/two /run/three")
    found.ends()


@case("hosts", "cannot-write", "root-space")
def full_disk():
    undo_lab("disk", "heal", "node3")
    lab("disk", "full", "node3")
    findings = see("cannot-write", node="node3"), see("root-space", node="node3", subject="/var/lib/pve-cluster")
    lab("disk", "heal", "node3")
    for found in findings:
        found.ends()


@case("hosts", "corosync-edited", "corosync-edited/loaded")
def local_edit():
    raise_version = f"sed -i 's/config_version: .*/config_version: 800/' {LOCAL_CONF}"
    on("node2", raise_version)
    found = see("corosync-edited", node="node2")
    found.run_named("cp -b")
    found.ends()
    on("node2", f"{raise_version}; corosync-cfgtool -R")
    found = see("corosync-edited/loaded", at="node1", node="node2")
    found.run_named("cp -b", "node2")
    found.run_named("corosync-cfgtool", "node2")
    found.ends()


@case("hosts", "link-mode", "link-mode/pending")
def passive_links():
    next_conf("s/link_mode: .*/link_mode: passive/")
    on("node1", f"cp /run/next.conf {CONF}")
    for node in NODES:
        until(node, "corosync-cmapctl -g totem.link_mode | grep passive")
    restart_corosync()
    found = see("link-mode")
    next_conf("s/link_mode: .*/link_mode: active/")
    on("node1", f"cp /run/next.conf {CONF}")
    found.ends(becomes="link-mode/pending")
    found = see("link-mode/pending")
    restart_corosync(next(command for command in named_commands(found["remedy"]) if command.startswith("systemctl")))
    found.ends()


@case("hosts", "corosync-fallback")
def conf_that_does_not_start():
    """Corosync finds this mistake only when it starts."""
    until("node2", "test -e /var/lib/quorate/corosync.conf.started")
    next_conf(r"s/^quorum {/&\n  last_man_standing: 1\n  device {\n    model: net\n    votes: 1\n  }/")
    on("node1", f"cp /run/next.conf {CONF}")
    for node in NODES:
        until(node, f"grep last_man_standing {LOCAL_CONF}")
    for node in NODES:
        lab("power", "off", node)
    whole()
    found = see("corosync-fallback")
    next_conf("/last_man_standing/d; /device {/,/}/d")
    on("node1", f"cp /run/next.conf {CONF}")
    found.ends()


@case("hosts", "version")
def other_build():
    """node3 runs a copy of quorate-cfsd that has another commit ID."""
    program = Path(os.environ["QUORATE_LAB"]).resolve().with_name("quorate-cfsd")
    commit = re.search(r"\b[0-9a-f]{7,}\b", on("node3", "pvecm nodes"))[0]
    on("node3", f"""sed s/{commit}/{'0' * len(commit)}/g {program} > /run/lab/other-cfsd; chmod +x /run/lab/other-cfsd
        mount --bind /run/lab/other-cfsd {program}; systemctl restart quorate-cfsd; umount -l {program}""")
    found = see("version", node="node3")
    found.run_named("pvecm nodes")
    on("node3", "systemctl restart quorate-cfsd")
    found.ends()


@case("hosts", "cannot-write/stall")
def hung_disk():
    undo_lab("disk", "heal", "node3")
    lab("disk", "hang", "node3")
    on("node1", "date > /etc/pve/note")
    found = see("cannot-write/stall", node="node3")
    lab("disk", "heal", "node3")
    found.ends()


@case("nodes", "ha-held/power", "vm-unfinished/offline")
def unconfirmed_power_off():
    held, moving = ha_vm("node3"), idle_vm("node3", disk="shared:0.02,format=raw", start=True)
    on("node3", f"""dd if=/dev/urandom of=/mnt/shared/images/{moving}/vm-{moving}-disk-0.raw bs=1M count=16 conv=notrunc
        qm disk move {moving} virtio0 local --format raw --bwlimit 64 > /dev/null 2>&1 &""")
    until("node3", f"test -e /var/lib/vz/images/{moving}/vm-{moving}-disk-0.raw")
    on("node1", "pvesh set /cluster/options --fencing hardware")
    on("node1", "cp /etc/pve/ha/fence.cfg /run/fence.cfg; sed -i /power3/d /etc/pve/ha/fence.cfg")
    undo("node1", "cp /run/fence.cfg /etc/pve/ha/fence.cfg; pvesh set /cluster/options --delete fencing")
    current.undo.callback(whole)
    lab("power", "off", "node3")
    left = see("vm-unfinished/offline", vmid=moving)
    see("ha-held/power", vmid=held, cause="power-off").fix()
    whole()
    left.ends()


@case("nodes", "node-down")
def reinstalled_node():
    """pvecm setup refuses the new installation, with an advice that has to work."""
    current.undo.callback(whole)
    old_key = on("node1", "cksum /etc/corosync/authkey")
    lab("power", "off", "node3")
    found = see("node-down", node="node3", alert=False)
    lab("reinstall", "node3")
    lab("power", "on", "node3")
    until("node3", "test -e /etc/pve/nodes/node3/pve-ssl.pem")
    setup = f"pvecm setup --join {on('node1', 'pvecm token').strip()} --yes 1"
    advice = re.search(r"use (--.* 1)", on("node3", f"! {setup} 2>&1"))
    expect(advice, "setup gives no advice")
    until("node3", f"{setup} {advice[1]} --dry-run 1")
    on("node3", f"{setup} {advice[1]}")
    found.ends()
    eventually(lambda: expect(on("node1", "cksum /etc/corosync/authkey") != old_key, "the old host's key is still valid"))
