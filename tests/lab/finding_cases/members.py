"""Findings on the way from three single hosts to a cluster. Each case continues with the cluster of the one before."""
import re

from finding_proof import HERE, NODES, case, caught_up, eventually, idle_vm, lab, on, see, undo, undo_lab, until, whole

WITNESSD = "quorate-witnessd --state /var/lib/quorate/witness"


def token():
    return on("node1", "pvecm token").strip()


def interrupt(node, step, command):
    on(node, f"python3 {HERE}/kill-pvecm-at.py {step} {command}")


@case("members", "single-node", "interrupted-membership-change", "single-link")
def second_node():
    idle_vm("node1", disk="local:0.004", start=True)
    single = see("single-node", at="node1")
    on("node1", "pvecm create lab --link0 10.77.0.1; pvesh set /cluster/options --ha tolerance=20")
    interrupt("node2", "files", f"add --token {token()} --link0 10.77.0.2")
    see("interrupted-membership-change").fix()
    on("node2", f"pvecm add --token {token()} --link0 10.77.0.2")
    single.ends()
    see("single-link").fix(NETWORK="10.77.1.0/24")


@case("members", "keys/witness", "quorum-at-risk/together", "survivors-suspended", "domain-suspends")
def witness():
    address = on("node3", f"{WITNESSD} setup 10.77.0.3").strip()
    on("node3", f"setsid {WITNESSD} > /var/log/quorate/witness.log 2>&1 &")
    until("node3", "ss -Hltn 'sport = 5407' | grep LISTEN")
    until("node1", f"pvecm qdevice setup {address}")
    undo("node1", "pvecm qdevice remove")
    on("node3", "iptables-nft -A INPUT -p tcp --dport 5407 -j REJECT --reject-with tcp-reset")
    on("node1", "pvecm rotate-keys", check=False)
    found, vote = see("keys/witness"), see("quorum-at-risk/together")
    on("node3", "iptables-nft -F INPUT")
    found.fix()
    vote.ends()

    for node in ("node1", "node2"):
        on(node, f"pvesh set /nodes/{node}/config --failure-domain room-{node}")
        undo(node, f"pvesh set /nodes/{node}/config --delete failure-domain")
        on(node, f"ha-manager protect {idle_vm(node, disk='local:0.004', start=True)}")
    lab("delay", "node3", 400)
    undo_lab("delay", "node3", 0)
    for node in ("node1", "node2"):
        lab("disk", "slow", node, 300)
        undo_lab("disk", "slow", node, 0)
    on("node1", "for n in {1..8}; do echo $n > /etc/pve/probe; done; pvesh set /cluster/options --ha tolerance=4")
    findings = see("survivors-suspended"), see("domain-suspends")
    on("node1", "pvesh set /cluster/options --ha " + re.search(r"tolerance=\d+", findings[0]["reason"])[0])
    for found in findings:
        found.ends()
    on("node1", "pvesh set /cluster/options --ha tolerance=20")


@case("members", "replaced-host")
def replaced():
    on("node3", f"pvecm add --token {token()} --link0 10.77.0.3 --link1 10.77.1.3")
    caught_up(*NODES)
    on("node1", "cat /proc/sys/kernel/random/uuid >> /etc/pve/nodes/node3/priv/hosts")  # as a later host does
    found = see("replaced-host", at="node3")
    eventually(lambda: found.run_named("pvecm add", TOKEN=token(), LINKS="--link0 10.77.0.3 --link1 10.77.1.3"))
    found.ends()


@case("members", "interrupted-membership-change/leave")
def leaving():
    whole()
    eventually(lambda: interrupt("node3", "request", "leave"))
    see("interrupted-membership-change/leave", at="node3").fix()
