#!/usr/bin/env python3
"""metrics.py SCRAPES: creates 3,000 VM configurations and times /metrics; run inside a host, by metrics.sh."""
import gzip
import http.client
import json
import os
import pathlib
import ssl
import statistics
import subprocess
import sys
import time

VMS = 3000
LIMIT_MS = 100


def create_vms() -> None:
    for vmid in range(1000, 1000 + VMS):
        pathlib.Path(f"/etc/pve/qemu-server/{vmid}.conf").write_text(
            f"name: vm{vmid}\nmemory: 2048\ncores: 2\ntags: bench;web\n"
            f"scsi0: local:{vmid}/vm-{vmid}-disk-0.qcow2,size=32G\nboot: order=scsi0\n")


def create_history() -> None:
    """A full history of notifications, as a cluster has after some months."""
    events = [{"id": f"{number:032x}", "time-ms": 1000 * number, "severity": "info",
               "title": "vzdump backup status (node1.example.org): backup successful",
               "fields": {"type": "vzdump", "hostname": "node1", "job-id": "daily"},
               "targets": [{"name": "mail-to-root", "state": "sent", "attempts": 1, "time": number}]}
              for number in range(1, 501)]
    pathlib.Path("/etc/pve/priv/notify-ledger").write_text(json.dumps({"events": events}))


def create_token() -> str:
    command = ["pveum", "user", "token", "add", "root@pam", "bench", "--privsep", "0", "--output-format", "json"]
    token = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    return f"{token['full-tokenid']}={token['value']}"


def daemons_cpu_ms() -> float:
    """CPU time of the daemons that serve a request. Unlike the latency, it does not depend on other load."""
    pids = subprocess.run(["pgrep", "-x", "quorate-(apid|proxyd|cfsd)"], check=True, stdout=subprocess.PIPE, text=True)
    fields = [pathlib.Path(f"/proc/{pid}/stat").read_text().split() for pid in pids.stdout.split()]
    return sum(int(one[13]) + int(one[14]) for one in fields) * 1000 / os.sysconf("SC_CLK_TCK")


def measure(link: http.client.HTTPSConnection, token: str, path: str, encoding: str) -> tuple[float, bytes]:
    """Prints the result, and returns the median in ms and the last body."""
    took_ms, body, cpu_ms = [], b"", daemons_cpu_ms()
    for _ in range(int(sys.argv[1])):
        start = time.monotonic()
        link.request("GET", path, headers={"Authorization": f"Bearer {token}", "Accept-Encoding": encoding})
        response = link.getresponse()
        body = response.read()
        took_ms.append((time.monotonic() - start) * 1000)
        assert response.status == 200, response.status
    median_ms = statistics.median(took_ms)
    print(json.dumps({"path": path, "encoding": encoding, "bytes": len(body), "min_ms": round(min(took_ms), 1),
                      "p50_ms": round(median_ms, 1), "max_ms": round(max(took_ms), 1),
                      "cpu_ms": round((daemons_cpu_ms() - cpu_ms) / len(took_ms), 1)}))
    return median_ms, gzip.decompress(body) if encoding == "gzip" else body


def main() -> None:
    create_vms()
    create_history()
    token = create_token()
    context = ssl.create_default_context(cafile="/etc/pve/pve-root-ca.pem")
    link = http.client.HTTPSConnection("127.0.0.1", 8006, context=context, timeout=60)
    measure(link, token, "/api2/json/cluster/resources", "gzip")
    results = [measure(link, token, "/metrics", encoding) for encoding in ("gzip", "identity")]
    for median_ms, body in results:
        assert body.count(b"\npve_guest_info{") == VMS
        if median_ms > LIMIT_MS:
            sys.exit(f"more than {LIMIT_MS} ms")


main()
