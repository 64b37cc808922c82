"""Check 7: the notifications of a round."""
import time

from setup import until_done

NOTIFIED_WITHIN_S = 45


class Notifications:
    def __init__(self, cluster):
        self.cluster = cluster
        self.earlier = set()  # IDs

    def new(self):
        history = until_done(self.cluster.get, "/cluster/notifications/history")
        return [row for row in history if row["id"] not in self.earlier]

    def take_new(self):
        new = self.new()
        self.earlier |= {row["id"] for row in new}
        return new

    def require(self, expected):
        """EXPECTED: (type, VM ID or None) of each."""
        deadline = time.monotonic() + NOTIFIED_WITHIN_S
        while expected:
            new = self.new()
            expected = [(kind, vmid) for kind, vmid in expected if not any(
                row["type"] == kind and row["severity"] in ("warning", "error")
                and str((row.get("fields") or {}).get("vmid", vmid)) in (str(vmid), "None") for row in new)]
            if not expected or time.monotonic() > deadline:
                break
            time.sleep(2)
        for kind, vmid in expected:
            yield 7, f"there is no notification of type {kind}" + (f" for VM {vmid}" if vmid else "")
