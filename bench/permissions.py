#!/usr/bin/env python3
"""The measurement of permissions.sh; runs as root inside a lab host."""

import subprocess
import sys
import time
from pathlib import Path

LIMIT = 12
CALLS = 10
FIRST_VMID = 1000
PATHS = ["/nodes/node1/qemu", "/cluster/resources", "/pools", "/access/permissions", "/access/users", "/access/acl"]
APID = int(subprocess.check_output(["pgrep", "-o", "-x", "quorate-apid"]))


def populate(users: int) -> None:
    """Each user has a group, a pool of three VMs and the storage, and ACLs on the pool and on /nodes."""
    lines = []
    for n in range(users):
        vmids = [FIRST_VMID + 3 * n + i for i in range(3)]
        for vmid in vmids:
            config = Path(f"/etc/pve/qemu-server/{vmid}.conf")
            if not config.exists():
                config.write_text("memory: 32\n")
        lines += [
            f"user:u{n}@pve:1:0::::::",
            f"group:g{n}:u{n}@pve::",
            f"pool:p{n}::{','.join(map(str, vmids))}:local:",
            f"acl:1:/pool/p{n}:@g{n}:PVEVMUser,PVEPoolUser,PVEDatastoreUser:",
            f"acl:1:/nodes:u{n}@pve:PVEAuditor:",
        ]
    Path("/etc/pve/user.cfg").write_text("\n".join(lines) + "\n")
    time.sleep(5)  # until apid has read all of it


def cpu_ms() -> float:
    """The CPU-time clock of another process, numbered as clock_getcpuclockid(3) does on Linux."""
    return time.clock_gettime(~APID << 3 | 2) * 1000


def cost_ms(path: str) -> float:
    """Every request is another user's, so that no response comes from a cache."""
    before = cpu_ms()
    for n in range(CALLS):
        options = ["-sSf", "--unix-socket", "/run/quorate/apid.sock", "-H", f"Quorate-User: u{n}@pve"]
        subprocess.run(["curl", *options, f"http://node1/api2/json{path}"], check=True, stdout=subprocess.DEVNULL)
    return (cpu_ms() - before) / CALLS


def measure(users: int) -> list[float]:
    populate(users)
    return [cost_ms(path) for path in PATHS]


small, large = measure(100), measure(1000)
for name, few, many in [*zip(PATHS, small, large, strict=True), ("all", sum(small), sum(large))]:
    print(f"{name:22} {few:8.1f} ms {many:8.1f} ms  x {many / few:.1f}")
if sum(large) > LIMIT * sum(small):
    sys.exit(f"more than {LIMIT} times")
