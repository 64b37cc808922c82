"""Findings that concern all of HA, and failures of daemons."""
from finding_catalogue import named_commands
from finding_proof import (NODES, RECEIVER, VERDICT, View, case, current, eventually, get, ha_vm, idle_vm, lab, on,
                           replicate, see, undo, undo_lab, whole, write)


def stopped(node, daemon):
    on(node, f"systemctl stop {daemon}")
    undo(node, f"systemctl start {daemon}")


def hang(node, daemon):
    lab("daemon", "stop", node, daemon)
    undo_lab("daemon", "start", node, daemon)


def label(*domains):
    for node, domain in zip(NODES, domains, strict=True):
        on("node1", f"pvesh set /nodes/{node}/config --failure-domain {domain}")
        undo("node1", f"pvesh set /nodes/{node}/config --delete failure-domain")


def restarted(*findings):
    """The remedy of a daemon that does not report."""
    node, daemon = findings[0]["node"], findings[0]["daemon"]
    findings[0].run_named("systemctl status", node)
    on(node, f"systemctl start {daemon}")
    for found in findings:
        found.ends()


@case("alone", "no-plan", "watchdog/without-ha")
def before_first_resource():
    stopped("node2", "quorate-crmd")
    restarted(see("no-plan"))
    on("node3", "mount --bind /dev/null /run/lab/watchdog")
    found = see("watchdog/without-ha", node="node3")
    on("node3", "umount /run/lab/watchdog")
    found.ends()


@case("alone", "service", "recovery", "domains-unknown")
def stopped_daemons():
    ha_vm("node1")
    stopped("node2", "quorate-netd")
    found = see("service", daemon="quorate-netd")
    found.run_named("systemctl status")
    found.fix()
    label("a", "b", "c")
    stopped("node2", "quorate-crmd")
    restarted(see("recovery"), see("domains-unknown"))


@case("alone", "stale-report/ha", "node-not-ready", "watchdog")
def unready_node():
    ha_vm("node1")
    hang("node3", "crmd")
    stale, unready = see("stale-report/ha", node="node3"), see("node-not-ready", node="node3")
    stale.run_named("systemctl status", "node3")
    lab("daemon", "start", "node3", "crmd")
    stale.ends()
    unready.ends()
    on("node3", "mount --bind /dev/null /run/lab/watchdog")
    found = see("watchdog", node="node3")
    on("node3", "umount /run/lab/watchdog")
    found.ends()


@case("alone", "stale-report/disks", "stale-report/checks", "conversion-pending")
def stopped_schedulers():
    for node in NODES:
        stopped(node, "quorate-schedd")
    on("node1", "touch /etc/pve/priv/conversion")
    disks = see("stale-report/disks", node="node3")
    pending, checks = see("conversion-pending"), see("stale-report/checks", node="node3")
    for node in ("node1", "node2"):
        on(node, "systemctl start quorate-schedd")
    restarted(disks, checks, pending)


@case("alone", "stale-report")
def hung_cfsd():
    """One that was started by hand, because the supervisor would kill it."""
    current.undo.callback(whole)
    stopped("node3", "quorate-cfsd")
    pid = on("node3", "setsid quorate-cfsd -f < /dev/null > /var/log/quorate/by-hand.log 2>&1 & echo $!").strip()
    undo("node3", f"kill -KILL {pid}")
    whole()
    on("node3", f"kill -STOP {pid}")
    found = see("stale-report", node="node3", daemon="quorate-cfsd")
    on("node3", f"{named_commands(found['remedy'])[0]}; kill -KILL {pid}; systemctl start quorate-cfsd")
    found.ends()


@case("alone", "config-file/unchecked", "no-evidence")
def interrupted_verdict():
    """quorate-cfsd stops while the verdict waits 3 s for a hung CRM, which comes before the files and the evidence."""
    vm = idle_vm("node1")
    current.undo.callback(whole)
    hang("node2", "crmd")
    interrupted = f"""interrupted() {{
            until test -e /etc/pve/.members; do sleep 0.5; done; sleep 3
            (sleep 1.5; systemctl stop quorate-cfsd > /dev/null) &
            {VERDICT} "$@" || true
            wait; systemctl start quorate-cfsd > /dev/null
        }}; interrupted"""
    files = see("config-file/unchecked", view=interrupted)
    evidence = see("no-evidence", view=interrupted, vmid=vm, cause="status")
    lab("daemon", "start", "node2", "crmd")
    whole()
    files.run_named("systemctl status")
    evidence.run_named("pvecm verdict", check=False)
    for found in (files, evidence):
        found.view = View.of("node2", VERDICT)
        found.ends()


@case("alone", "disarmed", "vm-stays-down/disarmed", "ha-held/command")
def disarmed():
    vm = ha_vm("node1")
    waiting = idle_vm("node1")
    on("node1", f"ha-manager add {waiting} --state stopped; ha-manager crm-command disarm-ha freeze")
    undo("node1", "ha-manager crm-command arm-ha")
    cluster, prediction = see("disarmed"), see("vm-stays-down/disarmed", view="ha-manager what-if --fail node1", vmid=vm)
    on("node1", f"ha-manager set {waiting} --state started")
    held = see("ha-held/command", vmid=waiting)
    cluster.fix()
    prediction.ends()
    held.ends()


@case("alone", "maintenance", "ha-waiting/maintenance")
def maintenance():
    vm = ha_vm("node1", disk="local:0.004")
    on("node1", "ha-manager crm-command node-maintenance enable node1")
    undo("node1", "ha-manager crm-command node-maintenance disable node1")
    staying = see("ha-waiting/maintenance", vmid=vm)
    staying.run_named("ha-manager explain")
    see("maintenance", node="node1").fix()
    staying.ends()


@case("alone", "ha-waiting/frozen")
def stopped_lrm():
    vm = ha_vm("node1")
    stopped("node1", "quorate-lrmd")
    see("ha-waiting/frozen", vmid=vm).fix()


@case("alone", "rolling-update")
def failed_update():
    undo("node1", "pvecm rolling-update-cancel; ha-manager crm-command node-maintenance disable node3")
    on("node1", "! pvecm rolling-update --nodes node3 --command 'test -e /run/repaired'")
    found = see("rolling-update", node="node3")
    on("node3", "touch /run/repaired")
    found.fix()


@case("alone", "overcommit", "domain-overcommit")
def large_vms():
    """A VM without a guest uses none of its memory."""
    label("a", "b", "c")
    memory_mib = get("node1", "/nodes/node1/status")["memory"]["total"] * 6 // 10 >> 20
    vms = [ha_vm(node, f"--memory {memory_mib}") for node in NODES]
    findings = see("overcommit"), see("domain-overcommit")
    for vm in vms[1:]:
        on("node1", f"ha-manager set {vm} --state stopped")
    for found in findings:
        found.ends()


@case("alone", "domain-votes", "domain-no-replica", "domain-no-replica/no-ha", "domain-storage-unknown", "domain-vm-down")
def rooms():
    label("a", "a", "b")
    protected, other = ha_vm("node1", disk="local:0.004"), idle_vm("node1", disk="local:0.004")
    for vm in (protected, other):
        replicate(vm)
    see("domain-no-replica", vmid=protected).fix()
    see("domain-no-replica/no-ha", vmid=other).fix()
    shared = ha_vm("node3")
    storage, votes = see("domain-storage-unknown", storage="shared"), see("domain-votes", domain="a")
    on("node1", "pvesh set /nodes/node2/config --failure-domain c")
    votes.ends()
    # The verdict leaves this one out, because the VM does not survive the loss of its node either.
    on("node1", f"ha-manager rules add node-affinity tie --resources vm:{shared} --nodes node3 --strict 1")
    found = see("domain-vm-down", view="pvesh get /cluster/failure-domains", vmid=shared)
    found.run_named("ha-manager what-if")
    on("node1", "ha-manager rules remove tie")
    found.ends()
    on("node3", f"qm disk move {shared} virtio0 local --delete 1; ha-manager protect {shared}")
    storage.ends()


@case("alone", "firewall", "firewall/optional", "foreign-firewall", "foreign-output")
def firewalls():
    ha_vm("node3", "--net0 virtio,bridge=vmbr0,firewall=1", "--probe tcp,address=10.77.0.200,port=80,grace=3600")
    undo("node1", "rm /etc/pve/firewall/cluster.fw")
    on("node1", """pvesh set /cluster/firewall/options --enable 1 --confirm 1
        pvesh create /cluster/firewall/rules --type out --action REJECT --dest 10.77.0.200 --enable 1 --confirm 1""")
    found = see("firewall")
    found.run_named("pvesh")
    found.ends()
    on("node1", f"""pvesm add iscsidirect san --portal {RECEIVER} --target iqn.2026-01.test.quorate:san \
            --nodes node3 --disable 1
        pvesm set san --disable 0
        pvesh create /cluster/firewall/rules --type out --action DROP --proto tcp --dport 3260 --enable 1 --confirm 1""")
    undo("node1", "pvesm remove san")
    found = see("firewall/optional")
    found.run_named("pvesh")
    found.ends()
    undo("node3", "iptables-nft -P FORWARD ACCEPT; nft delete table inet egress")
    on("node3", """iptables-nft -P FORWARD DROP
        nft 'add table inet egress; add chain inet egress out { type filter hook output priority 0; }
             add rule inet egress out ct state established,related accept
             add rule inet egress out meta l4proto { tcp, udp } accept
             add rule inet egress out oifname "vmbr0" drop'""")
    for found in (see("foreign-firewall", node="node3"), see("foreign-output", node="node3")):
        found.fix()


@case("alone", "keys/damaged", "keys/unfinished", "keys")
def key_rotations():
    write("node1", "/etc/pve/priv/key-rotation.json", "{")
    see("keys/damaged").fix()
    on("node1", """pvecm rotate-keys > /dev/null 2>&1 &
        timeout 60 sh -c 'until [ -e /etc/corosync/authkey.next ]; do sleep 0.01; done'
        pid=$(grep -o '^UPID:[^ ]*:rotatekeys:' /var/log/pve/tasks/active | sort -t : -k 5 | tail -n 1 | cut -d : -f 3)
        kill -KILL $((16#$pid))""")
    see("keys/unfinished").fix()
    # The rotation that follows a removal needs the API of each node.
    on("node1", "pvecm addnode node9 --link0 10.77.0.9 --link1 10.77.1.9")
    stopped("node3", "quorate-apid")
    on("node1", "pvecm delnode node9 || true")
    found = see("keys")
    on("node3", "systemctl start quorate-apid")
    eventually(found.run).ends()


@case("alone", "vm-not-running")
def failover():
    vm = ha_vm("node3")
    current.undo.callback(whole)
    lab("power", "off", "node3")
    found = see("vm-not-running", vmid=vm)
    found.run_named("ha-manager explain")
    found.ends()


@case("alone", "job-late")
def late_job():
    """The read of a pipe without data hangs like that of a failed disk."""
    writer = on("node3", """cd /var/lib/quorate; mkdir -p backup-tasks; mkfifo backup-tasks/1
        exec 3> backup-tasks/1; rm backup-tasks/1
        setsid sleep 600 < /dev/null > /dev/null 2>&1 & echo $!""")
    undo("node3", f"kill {writer}")
    see("job-late", node="node3").fix()
