"""Rows that are only a notification."""
from finding_catalogue import named_commands
from finding_proof import ROWS, WAIT_S, case, current, eventually, expect, ha_vm, notifications, on, see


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
