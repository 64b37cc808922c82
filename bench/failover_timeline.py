"""The steps of one failover, from the logs of the surviving nodes."""

import re
from datetime import datetime

LINE = re.compile(r"(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{3}) \S+ \w+: (.*)")
STEPS = {
    "Corosync has a new membership": r"membership changed",
    "a new epoch is open": r"epoch \d+ is open",
    "the manager lease has expired": r"lease ha_manager_lock has expired",
    "another CRM is the master": r"got the manager lease",
    "the node's lease has expired": r"lease ha_agent_{node}_lock has expired",
    "the fence and the recovery are committed": r"service vm:{vmid} recovered from",
    "the LRM starts the VM": r"service vm:{vmid}: starting",
}


def steps(logs: dict[str, str], cut_s: float, node: str, vmid: int) -> list[tuple[float, str]]:
    """Seconds after the cut at which each step was first logged."""
    lines = sorted(
        (datetime.fromisoformat(match[1]).timestamp() - cut_s, host, match[2])
        for host, text in logs.items()
        for match in LINE.finditer(text)
    )
    found = []
    for step, pattern in STEPS.items():
        for at_s, host, text in lines:
            if at_s >= 0 and re.search(pattern.format(node=node, vmid=vmid), text):
                found.append((at_s, f"{step} ({host})"))
                break
    return found


def text_of(timeline: list[tuple[float, str]]) -> str:
    rows, previous_s = [], 0.0
    for at_s, step in sorted(timeline):
        rows.append(f"    {at_s:6.2f} s  +{at_s - previous_s:5.2f}  {step}")
        previous_s = at_s
    return "\n".join(rows)
