"""Cases that wait for minutes. This file is the first by name, so they begin first."""
import time

from finding_catalogue import named_commands
from finding_proof import (ROWS, WAIT_S, case, current, eventually, expect, ha_vm, lab, notifications, on, see, undo_lab,
                           until)

STABLE_S = 600  # a link counts as flapping until it has been stable for so long


@case("vms", "redundancy")
def no_redundancy():
    """It is only a notification, which comes after five minutes."""
    def notified(state):
        expect(any((request["fields"].get("type"), request["fields"].get("state")) == ("redundancy", state)
                   for request in notifications()[current.received:]),
               f"the webhook has not received the {state} of redundancy")

    vm = ha_vm("node1", disk="local:0.004")
    eventually(lambda: notified("begin"), int(ROWS["redundancy"]["delay"]) + WAIT_S)
    expect(f"vm:{vm}" in on("node2", named_commands(ROWS["redundancy"]["remedy"])[0]), "the details lack the VM")
    see("vm-stays-down/protect", vmid=vm).run()
    eventually(lambda: notified("end"))
    current.proven["redundancy"] = "it is notified, and so is its end"


@case("vms", "link-down/flapping")
def loose_cable():
    undo_lab("link", "up", "node3", 1)
    for verb, connected in [("up", 1), *[("down", 0), ("up", 1)] * 4]:  # the first loss may precede the first sample
        lab("link", verb, "node3", 1)
        until("node3", f"test $(corosync-cmapctl -m stats | grep -c 'node[12].link1.connected (u8) = {connected}') = 2")
    repaired = time.monotonic()
    found = see("link-down/flapping", node="node3", subject="1")
    found.run_named("pvesh get")
    time.sleep(max(repaired + STABLE_S - time.monotonic(), 0))
    found.ends()
