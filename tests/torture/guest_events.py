"""Events of one VM: what its guest does, what its start waits for, and a QEMU that cannot be killed."""
import contextlib
import fcntl
import os
import pathlib
import time

import availability
import settle
from availability import holds_within
from events import event
from faults import lab
from model import EVENT_ADDRESS
from node_events import power_all

PROBES = {"tcp": f"tcp,address={EVENT_ADDRESS},port=7000", "agent": "agent"}
PROBE_INTERVAL_S = 2
FIRMWARE_PAUSE = " -boot splash-time=10000"  # longer than three failed probes take
UNKILLABLE_S = 150  # 30 s until the storage counts as lost, a kill that does not end, and the evacuation of the node
FIFREEZE, FITHAW = 0xC0045877, 0xC0045878
LATE_HOOK = "#!/bin/sh\n[ \"$2\" != pre-start ] || [ -e /run/hook-is-ready ]\n"
# What a VM needs: its properties, and the scripts that provide it on a node and remove it. A boot removes it too.
NEEDS = {
    "bridge": ({"options": {"net1": "virtio,bridge=late"}}, "ip link add late up type bridge", "ip link delete late"),
    "storage": ({"storage": "late"}, "mkdir -p /mnt/shared/late /run/late; mount --bind /mnt/shared/late /run/late",
                "umount -l /run/late"),
    "hook": ({"options": {"hookscript": "shared:snippets/late"}}, "touch /run/hook-is-ready", "rm /run/hook-is-ready"),
}


def create_guest(run, args="", **properties):
    """With the variant's probe, if it names one. The probe has then seen the guest respond."""
    if run.variant in PROBES:
        properties |= run.linux(args) | {"ha_options": {"probe": f"{PROBES[run.variant]},interval={PROBE_INTERVAL_S}"}}
    vmid, = run.create_vms(properties)
    time.sleep(2 * PROBE_INTERVAL_S if run.variant in PROBES else 0)
    return vmid


def in_linux(run, command):
    script = 'exec 3<> "/dev/tcp/$0/7002"; echo "$1" >&3; sleep 1'
    run.world.log(f"in the guest: {command}")
    run.cluster.on(run.node, "bash", "-ec", script, EVENT_ADDRESS, f"/bin/busybox {command}")


def await_next_boot(run, vmid, command):
    """COMMAND: reboot or poweroff."""
    reports = run.world.observers.reports[vmid]
    boot = reports[-1].boot
    if run.variant in PROBES:
        in_linux(run, f"{command} -f")
    else:
        run.world.observers.send(vmid, command[:1].encode())
    if not holds_within(settle.BOOT_S if run.variant in PROBES else settle.SETTLE_S, lambda: reports[-1].boot != boot):
        run.world.violations.append((9, f"VM {vmid} has not booted again after its guest's {command}"))


@event("no_probe", *PROBES)
def guest_reboot(run):
    vmid = create_guest(run, FIRMWARE_PAUSE)
    with run.fault("guest_reboot", vmid=vmid, planned=True):
        await_next_boot(run, vmid, "reboot")


@event("no_probe", *PROBES, "stays_off")
def guest_poweroff(run):
    stays_off = run.variant == "stays_off"
    vmid = create_guest(run, ha_options={"on-poweroff": "stop"} if stays_off else {})
    with run.fault("guest_poweroff", vmid=vmid, restarts=True, planned=True):
        if not stays_off:
            await_next_boot(run, vmid, "poweroff")
            return
        run.world.observers.send(vmid, b"p")
        run.world.vms[vmid].apply({"power": "stopped"}, True)
        run.await_that(f"VM {vmid} is off", lambda: not run.world.observers.alive(vmid), 30)


@event("no_probe", *PROBES)
def full_storage(run):
    vmid = create_guest(run, storage="local")
    with run.fault("full_disk", nodes=(run.node,), storages=("local",)):
        lab(run.world, "disk", "full", run.node)
        try:
            if run.variant in PROBES:
                in_linux(run, "dd if=/dev/urandom of=/dev/vda bs=64k seek=16 count=100 conv=fsync")
            run.await_that(f"VM {vmid} is paused", lambda: not settle.executes(run.world, vmid), 60)
            time.sleep(run.dice.uniform(18, 25))  # longer than three probes and their timeouts
        finally:
            lab(run.world, "disk", "heal", run.node)


@event(*(f"{need}_after_{cause}" for need in NEEDS for cause in ("crash", "blackout")))
def late(run):
    """When the VM has to start, something that it needs is missing on all nodes for some seconds."""
    need, _, cause = run.variant.partition("_after_")
    properties, provide, remove = NEEDS[need]
    run.shell(run.nodes, provide)
    run.world.clean_up.callback(run.shell, run.nodes, f"{remove} || true")
    if need == "storage":
        run.change("POST", "/storage", storage="late", type="dir", path="/run/late", shared=1, is_mountpoint="yes",
                   content="images")
        run.afterwards("DELETE", "/storage/late")
    if need == "hook":
        hook = run.cluster.directory / "shared/snippets/late"
        hook.write_text(LATE_HOOK)
        hook.chmod(0o755)
    vmid, = run.create_vms(properties)
    if cause == "crash":
        with run.fault("crash", vmid=vmid, restarts=True):
            run.shell(run.nodes, remove)
            lab(run.world, "exec", run.node, "--", "pkill", "-KILL", "-F", f"/run/qemu-server/{vmid}.pid")
    else:
        with run.fault("blackout", nodes=tuple(run.nodes), restarts=True):
            power_all(run, "off", run.nodes)
            power_all(run, "on", run.nodes)
            run.await_that("the cluster has quorum", lambda: all(row["quorate"] for row in run.cluster.status()["nodes"]))
            time.sleep(10)  # until the old leases have expired
    time.sleep(run.dice.uniform(8, 20))
    run.shell(run.nodes, provide)


def freeze_pool(run, host):
    """Writes to the node's Btrfs pool block, and cannot be interrupted, until world.frozen is closed."""
    pool = os.open(host / "root/mnt/btrfs", os.O_RDONLY | os.O_DIRECTORY)
    run.world.frozen.callback(os.close, pool)
    if os.fstat(pool).st_dev in (os.stat(path).st_dev for path in (host / "root/mnt", run.cluster.directory, "/")):
        raise RuntimeError(f"the pool of {run.node} is not mounted")
    fcntl.ioctl(pool, FIFREEZE)
    run.world.frozen.callback(fcntl.ioctl, pool, FITHAW)


def is_blocked(pid):
    with contextlib.suppress(OSError):  # a thread has exited
        return any(") D " in path.read_text() for path in pathlib.Path(f"/proc/{pid}").glob("task/*/stat"))
    return False


@event("dead_pool", storage="btrfs")
def unkillable_qemu(run):
    """The pool's only disk dies, as when ZFS suspends a pool. The VM must start from its replica."""
    world, host = run.world, availability.host_of(run.world, run.node)
    disk = "btrfs:0,import-from=/mnt/shared/records.raw,format=raw,aio=threads"
    vmid, = run.create_vms({"storage": "btrfs", "replication": "sync", "ha_options": {"storage-loss": "relocate"},
                            "options": {"virtio0": disk}})
    pid = world.observers.alive(vmid)[0]["pid"]

    def has_recovered():
        if not (host / "ns/mnt").exists():  # a reset, which on real hardware would end the blocked process too
            world.frozen.close()
        return settle.executes(world, vmid) not in (None, run.node)

    with run.fault("dead_pool", nodes=(run.node,), storages=("btrfs",), restarts=True), world.frozen:
        freeze_pool(run, host)
        run.await_that("QEMU is blocked", lambda: is_blocked(pid), 20)
        run.shell([run.node], "umount -l /mnt/btrfs")
        if not holds_within(UNKILLABLE_S, has_recovered, 0.1):
            availability.require_running(world, [vmid], f"counted from {UNKILLABLE_S} s after its pool died",
                                         -availability.FAILOVER_S)
        needs_reset = (host / "ns/mnt").exists()
        world.frozen.close()
        if needs_reset:
            lab(world, "power", "reset", run.node)  # with a new disk
