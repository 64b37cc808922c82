"""Builds the cluster that a plan describes."""
import os
import pathlib
import subprocess
import time

from cluster import Refused, Unknown
from model import FAR_DATA, HOOK, LARGE_MIB, LINUX_ADDRESS, SCHEDULE, has_large_disk

SYSTEM_DISK_MIB = 512
LUN_NAME = "iscsi:0.0.{0}.lun{0}"
HOOK_SCRIPT = """#!/bin/sh
[ "$2" != post-start ] || setsid -f sleep 600 < /dev/null > /dev/null 2>&1
"""


def until_done(function, *arguments, **parameters):
    """A node that has just come up may not have seen the newest configuration."""
    for _ in range(60):
        try:
            return function(*arguments, **parameters)
        except (Refused, Unknown) as error:
            last = error
            time.sleep(1)
    raise last


def build_boot_sector(path):
    source = pathlib.Path(__file__).parent / "records.s"
    subprocess.run(["as", "--32", "-o", f"{path}.o", source], check=True)
    subprocess.run(["ld", "-m", "elf_i386", "-Ttext", "0x7c00", "-e", "0x7c00", "--oformat", "binary", "-o", path,
                    f"{path}.o"], check=True)
    with path.open("r+b") as file:
        file.truncate(8 << 20)


def memory_args(mib):
    """An unaligned size avoids QEMU's loss of memory writes: "VMs without KVM" in docs/reference/migration.md."""
    return f"-m {(mib << 20) + 8192}B"


def vm_options(vm):
    disk = f"{vm['storage']}:0,import-from=/mnt/shared/records.raw,format={vm['format']}"
    options = {"memory": 32, "args": memory_args(32), "vga": "none", "tablet": 0, "startup": "down=1", "serial0": "socket",
               "boot": "order=virtio0", "virtio0": f"{disk},cache=none",
               "net0": f"virtio,bridge={vm.get('bridge', 'vmbr0')},firewall={int(vm.get('firewall', False))}"}
    if vm.get("tpm"):
        options["tpmstate0"] = f"{vm['storage']}:1,version=v2.0"
    if vm.get("hook"):
        options["hookscript"] = HOOK
    return options


def linux_options(cluster, address=LINUX_ADDRESS, args=""):
    image = cluster.lab("guest-image", timeout=900).strip()
    line = "console=ttyS0 quiet cryptomgr.notests mitigations=off nokaslr hb=/dev/vda period=250 qga=1"
    line += f" ip={address}/24 sh=1"
    return {"memory": 128, "cpu": "Nehalem", "agent": 1,
            "args": f'-kernel {image}/vmlinuz -initrd {image}/initrd-qga.img -append "{line}" {memory_args(128)}{args}'}


def witness_command(cluster, *words):
    return cluster.in_switch(cluster.build / "quorate-witnessd", "--state", cluster.directory / "witness", *words)


def start_witness(cluster):
    with (cluster.directory / "witness.log").open("a") as log:
        return subprocess.Popen(witness_command(cluster), stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def create_vm(world, vm):
    cluster, root, vmid, node = world.cluster, world.as_root, vm["vmid"], vm["node"]
    options = vm_options(vm) | (linux_options(cluster) if vm["agent"] else {}) | vm.get("options", {})
    if world.confines:  # release 0.5.0 needs the 1 beside args
        options["confine"] = int(vmid % 4 != 3)
    if vm["storage"] == "iscsi":
        number = world.setup["vms"].index(vm) + 1
        with (cluster.directory / f"servers/iscsi/lun{number}.raw").open("r+b") as lun:
            lun.write((cluster.directory / "shared/records.raw").read_bytes())
        options["virtio0"] = f"{LUN_NAME.format(number)},cache=none"
    root("POST", f"/nodes/{node}/qemu", vmid=vmid, **options)
    if vm["storage"] == "large":
        root("PUT", f"/nodes/{node}/qemu/{vmid}/resize", disk="virtio0", size=f"{LARGE_MIB}M")
        volume = cluster.get(f"/nodes/{node}/qemu/{vmid}/config")["virtio0"].split(",")[0]
        path = cluster.on(node, "pvesm", "path", volume).strip()
        cluster.on(node, "qemu-io", "-f", vm["format"], "-c", f"write {FAR_DATA}", path)
    if vm.get("data_mib"):
        volume = cluster.get(f"/nodes/{node}/qemu/{vmid}/config")["virtio0"].split(",")[0]
        root("PUT", f"/nodes/{node}/qemu/{vmid}/resize", disk="virtio0", size=f"+{vm['data_mib']}M")
        path = cluster.on(node, "pvesm", "path", volume).strip()
        cluster.on(node, "dd", "if=/dev/urandom", f"of={path}", "bs=1M", "seek=8", f"count={vm['data_mib']}",
                   "conv=notrunc,fsync")
    if vm["firewall"]:
        root("POST", f"/nodes/{node}/qemu/{vmid}/firewall/rules", type="in", action="DROP", proto="udp", dport=9, enable=1)
        root("PUT", f"/nodes/{node}/qemu/{vmid}/firewall/options", enable=1, policy_in="ACCEPT")
    if vm["owned"]:
        root("PUT", "/access/acl", path=f"/vms/{vmid}", users="limited@pve", roles="PVEVMAdmin")
    if vm["replication"]:
        job = {"id": f"{vmid}-0", "type": "local", "target": world.next_node(node, vmid), "schedule": SCHEDULE}
        root("POST", "/cluster/replication", **job)
        if vm.get("second_job"):
            root("POST", "/cluster/replication", **job | {"id": f"{vmid}-1", "target": world.next_node(node, vmid + 1)})
        if vm["replication"] == "sync":
            try:
                cluster.change(node, "PUT", f"/cluster/replication/{vmid}-0", sync=1)
            except Refused as error:
                if "not defined in schema" not in str(error):  # what an older release says
                    raise
                world.log(f"VM {vmid} has scheduled replication only: {error}")
    root("POST", f"/nodes/{node}/qemu/{vmid}/status/start")
    if vm["ha"]:
        root("POST", "/cluster/ha/resources", sid=f"vm:{vmid}", state="started", **vm.get("ha_options", {}))


def has_confinement(world):
    """Releases before 0.5.0 lack the option confine."""
    return "--confine" in world.cluster.on("node1", "qm", "help", "set", "--verbose")


def add_vault(world):
    """Returns the storages for backups. A release without the option confine has no type restic either."""
    if not world.confines:
        return ("backups",)
    world.as_root("POST", "/storage", storage="vault", type="restic", repository="/mnt/shared/vault", password="torture",
                  password__saved=1, prune__backups="keep-last=2")
    return "backups", "vault"


def test_fence_devices(cluster):
    """The lab leaves those of two nodes untested, because the test needs the witness's vote."""
    for node, other in (("node1", "node2"), ("node2", "node1")):
        until_done(cluster.on, other, "ha-manager", "fence-test", node)
        until_done(cluster.on, node, "mkdir", "-p", "/etc/pve/torture")  # it is quorate again
    until_done(cluster.log_in)


def clock_options(setup):
    """A lab whose clocks stay right can use stored keys, as in tests/lab/lib.sh."""
    if setup.get("clocks", True):
        return ["--clocks"]
    return ["--keys", keys] if (keys := os.environ.get("QUORATE_TEST_KEYS")) else []


def build(world):
    cluster, setup = world.cluster, world.setup
    servers = [name for name in setup["storages"] if name not in ("shared", "local")]
    servers += ["large"] if has_large_disk(setup) else []
    cluster.lab("up", "--nodes", setup["nodes"], setup["fencing"], "--system-disk", SYSTEM_DISK_MIB, *clock_options(setup),
                "--boot-delay", 2, *(["--storage", ",".join(servers)] if servers else []), timeout=600)
    until_done(cluster.log_in)
    root = world.as_root
    if setup["nodes"] == 2:
        token = subprocess.check_output(witness_command(cluster, "setup", "10.77.0.254"), text=True,
                                        stderr=subprocess.DEVNULL).strip()
        world.witness = start_witness(cluster)
        until_done(cluster.on, "node1", "pvecm", "qdevice", "setup", token)
        if setup.get("options", {}).get("fencing") == "hardware":
            test_fence_devices(cluster)
    build_boot_sector(cluster.directory / "shared/records.raw")
    cluster.on("node1", "mkdir", "-p", "/etc/pve/torture", "/mnt/shared/backups", "/mnt/shared/snippets")
    (cluster.directory / "shared/snippets/hook").write_text(HOOK_SCRIPT)
    (cluster.directory / "shared/snippets/hook").chmod(0o755)
    root("POST", "/storage", storage="backups", type="dir", path="/mnt/shared/backups", shared=1, content="backup",
         prune__backups="keep-last=2")
    peers = ",".join(f"10.77.0.{number + 1}" for number in range(setup["nodes"]))
    root("POST", "/cluster/sdn/zones", zone="east", type="vxlan", peers=peers)
    root("POST", "/cluster/sdn/vnets", vnet="inner", zone="east", tag=100)
    root("PUT", "/cluster/sdn")
    if setup.get("options"):
        root("PUT", "/cluster/options", **setup["options"])
    world.confines = has_confinement(world)
    world.backup_storages = add_vault(world)
    root("POST", "/cluster/firewall/ipset", name="drawn")
    root("PUT", "/cluster/firewall/options", enable=1, policy_in="ACCEPT")

    root("POST", "/access/users", userid="limited@pve")
    for path, role in (("/storage", "PVEDatastoreUser"), ("/sdn/zones", "PVESDNUser"), ("/sdn/zones/east", "PVESDNAdmin")):
        root("PUT", "/access/acl", path=path, users="limited@pve", roles=role)
    token = root("POST", "/access/users/limited@pve/token/torture", privsep=0)
    cluster.credentials["limited"] = {"Authorization": f"PVEAPIToken={token['full-tokenid']}={token['value']}"}

    for vm in setup["vms"]:
        create_vm(world, vm)
    root("POST", "/cluster/backup", id="hourly", schedule="hourly", vmid=setup["vms"][-1]["vmid"], storage="backups")
