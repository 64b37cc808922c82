#!/usr/bin/env python3
"""cancel.py BUILD ROUNDS: a live migration is cancelled at several moments, as the API does it: by a signal to its task.

Measured from that signal: until the guest, which runs on, is unlocked, and until the target was last seen with a process,
a tap or a volume of it. Fails if a median of the last of these is over 100 ms. Shown beside it: when the task has tidied up
and ended. The hosts are watched from outside, through /proc: entering one takes as long as the whole.
"""
import glob
import json
import os
import re
import signal
import statistics
import subprocess
import sys
import time

from lab import Lab

SHARED, LOCAL = 100, 101
LIMIT_MS = 100
LOOK_S = 0.002
AFTER_S = 0.4  # of nothing on the target: what was on its way there may still appear
HOOK = '#!/bin/sh\n[ ! -e /run/slow ] || exec sleep 61\n'
PROCESSES = {"QEMU": b"guest=guest", "qemu-nbd": b"qemu-nbd\0", "hook": b"sleep\x0061"}
lab = Lab(sys.argv[1], "cancel")
on = lab.on


def read(path):
    try:
        with open(path, "rb") as file:
            return file.read()
    except OSError:
        return b""


def root_of(node):
    return os.path.join("/proc", str(hosts[node]), "root")


def on_target(vmid):
    """Returns: what node2 has of the guest"""
    root = root_of("node2")
    lines = [read(f"{root}/proc/{pid}/cmdline") for pid in os.listdir(f"{root}/proc") if pid.isdigit()]
    return ([name for name, mark in PROCESSES.items() if any(mark in line for line in lines)]
            + ["tap"] * os.path.exists(f"{root}/sys/class/net/tap{vmid}i0")
            + ["volume"] * bool(glob.glob(f"{root}/var/lib/vz/images/{vmid}/*")))


def find_task():
    """Returns: (its pid out here, the path of its log), or None"""
    for pid in sorted(filter(str.isdigit, os.listdir("/proc")), key=int, reverse=True):
        upid = re.search(rb"run (UPID:node1:.*:qmigrate:.*)\0", read(f"/proc/{pid}/cmdline"))
        if upid and os.path.samefile(f"/proc/{pid}/ns/net", f"/proc/{hosts['node1']}/ns/net"):
            return int(pid), glob.glob(f"{root_of('node1')}/var/log/pve/tasks/*/{upid[1].decode()}")[0]
    return None


def wait_for(what, probe):
    end = time.monotonic() + 60
    while not (value := probe()):
        if time.monotonic() > end:
            sys.exit(f"waited in vain: {what}")
        time.sleep(LOOK_S)
    return value


def cancel(vmid, comes, later_s):
    """Returns: {what: ms until it had ended}"""
    run = lab.start("node1", "qm", "migrate", str(vmid), "node2", "--online", "--bwlimit", "3000",
                    stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    task, log = wait_for("the task", find_task)
    wait_for(comes, lambda: comes.encode() in read(log) or comes in on_target(vmid))
    time.sleep(later_s)
    config = f"{root_of('node1')}/etc/pve/nodes/node1/qemu-server/{vmid}.conf"
    if not read(config):
        sys.exit(f"{config} cannot be read from here")
    ended, left = {}, ["lock", "task", *on_target(vmid)]
    began = busy = time.monotonic()
    os.killpg(task, signal.SIGTERM)
    while time.monotonic() < busy + AFTER_S:
        before = left
        left = on_target(vmid) + ["lock"] * (b"lock:" in read(config)) + ["task"] * (b"TASK ERROR" not in read(log))
        if before or left:  # ended is what a whole look has not found
            busy = time.monotonic()
            ended.update({what: (busy - began) * 1000 for what in before + left})
        if busy > began + 30:
            sys.exit(f"cancelled, and still there: {left}")
        time.sleep(LOOK_S)
    said = run.communicate()[0]
    if "received interrupt" not in said or on("node1", "qm", "status", str(vmid)) != "status: running\n" \
            or "lock:" in on("node1", "qm", "config", str(vmid)):
        sys.exit(f"guest {vmid} is not as it was:\n{said}")
    return ended


def measure(name, vmid, comes, later_s=0.0):
    """Returns: whether the limit is kept"""
    tries = [cancel(vmid, comes, later_s * (1 + i / 7)) for i in range(int(sys.argv[2]))]
    wholes = [max((ms for what, ms in one.items() if what != "task"), default=0) for one in tries]
    parts = ", ".join(f"{what} {statistics.median(one.get(what, 0) for one in tries):.0f}"
                      for what in sorted(set().union(*tries)))
    print(f"{name}: median {statistics.median(wholes):.0f} ms (limit {LIMIT_MS}), maximum {max(wholes):.0f} ms; {parts}", flush=True)
    return statistics.median(wholes) <= LIMIT_MS


def start(vmid, image, storage):
    on("node1", "qm", "create", str(vmid), "--name", f"guest{vmid}", "--memory", "128", "--cpu", "Nehalem", "--serial0", "socket",
       "--virtio0", f"{storage}:1,cache=none", "--net0", "virtio,bridge=vmbr0", "--hookscript", "shared:snippets/hook", "--args",
       f'-kernel {image}/vmlinuz -initrd {image}/initrd.img -append "console=ttyS0 quiet hb=/dev/vda ip=10.77.0.{100 + vmid}/24"')
    if storage == "local":
        on("node1", "dd", "if=/dev/urandom", f"of=/var/lib/vz/images/{vmid}/vm-{vmid}-disk-0.raw", "bs=1M", "count=4", "seek=512",
           "conv=notrunc")
    on("node1", "qm", "start", str(vmid))
    lab.within(120, f"guest {vmid} works", lambda: on(
        "node3", "timeout", "2", "bash", "-c", f"exec 3<> /dev/tcp/10.77.0.{100 + vmid}/7000 && head -n 1 <&3", check=False))


lab("down", check=False)
lab("up")
try:
    hosts = {row["node"]: row["pid"] for row in json.loads(lab("status", "--json"))["nodes"]}
    image = lab("guest-image").strip()
    on("node1", "sh", "-c", 'mkdir -p /mnt/shared/snippets; cd /mnt/shared/snippets; echo "$0" > hook; chmod +x hook', HOOK)
    start(SHARED, image, "shared")
    kept = [measure("at once", SHARED, "starting migration", 0.01),
            measure("while QEMU starts there", SHARED, "QEMU", 0.02),
            measure("while memory flows", SHARED, "live migration on", 0.5)]
    on("node2", "touch", "/run/slow")
    kept.append(measure("while its hook script runs there", SHARED, "hook"))
    on("node2", "rm", "/run/slow")
    on("node1", "qm", "stop", str(SHARED))
    start(LOCAL, image, "local")
    kept += [measure("while a disk is copied", LOCAL, "qemu-nbd", 0.3),
             measure("while memory flows after a disk", LOCAL, "live migration on", 0.5)]
finally:
    lab("down", check=False)
sys.exit(not all(kept))
