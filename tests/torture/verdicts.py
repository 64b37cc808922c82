"""Check 21: the verdict and its evidence agree with the test's own account of processes, images and archives."""
import dataclasses

from copies import census

# What the lab and the drawn configuration always have. An administrator would accept these, so they make no verdict unsafe.
STANDING = {"no-kvm", "no-config-backup", "no-backup-job", "no-backup", "no-notification", "watchdog-untested",
            "fence-device", "replica-durability", "replica-unverified", "backup-never-verified", "backup-on-same-node",
            "vm-unprotected", "confinement"}


@dataclasses.dataclass
class Account:
    runs_on: dict  # VM ID: the online node of its QEMU, or None
    down: set  # VM IDs that should run, and do not
    images: set  # (VM ID, node) for each local copy that is not diverged
    replicas: set  # (VM ID, node) that an active job should have
    backups: set  # (VM ID, storage, time)


def should_run(vm, events):
    """It was asked to run, or it ran before this round, in which nothing was asked of it or of a node."""
    return vm.facts.get("power") == {"running"} or (vm.seen.get("power") == "running" and all(
        event.vmid != vm.vmid and not event.planned and (event.vmid or event.outcome == "fault") for event in events))


def take_account(world):
    online, get = world.online(), world.cluster.get
    runs_on = {vmid: next((process["node"] for process in world.observers.alive(vmid) if process["node"] in online), None)
               for vmid in world.vms}
    images = {(image.vmid, image.node) for image in census(world.cluster, online) if not image.is_diverged}
    return Account(
        runs_on, {vmid for vmid, vm in world.vms.items() if should_run(vm, world.events) and not runs_on[vmid]}, images,
        {(job["guest"], job["target"]) for job in get("/cluster/replication", online[0])
         if not job.get("disable") and "remove_job" not in job and (job["guest"], runs_on.get(job["guest"])) in images},
        {(backup.get("vmid"), storage, backup["ctime"]) for storage in world.backup_storages
         for backup in get(f"/nodes/{online[0]}/storage/{storage}/content", online[0], content="backup")})


def objections(verdict, account):
    evidence = {vm["vmid"]: vm for vm in verdict["vms"]}
    named = {finding.get("vmid") for finding in verdict["findings"] if finding["kind"] not in STANDING}
    for vmid, node in account.runs_on.items():
        vm = evidence.get(vmid, {})
        if (vm.get("node") if vm.get("status") in ("running", "paused") else None) != node:
            yield f"VM {vmid} runs on {node}, but its evidence is: {vm.get('status')} on {vm.get('node')}"
        if vmid in account.down and vmid not in named:
            yield f"VM {vmid} is down, and no finding names it"
        backup = vm.get("backup", {})
        if "storage" in backup and (vmid, backup["storage"], backup["time"]) not in account.backups:
            yield f"the last backup of VM {vmid} is not on the storage: {backup}"
    for vmid, node in sorted(account.replicas - account.images):
        if vmid not in named:
            yield f"VM {vmid} has no replica on {node}, and no finding names it"
        if any(replica["node"] == node and replica["usable"] for replica in evidence.get(vmid, {}).get("replicas", [])):
            yield f"VM {vmid} has no replica on {node}, but its evidence has one"


def compare(world):
    account = take_account(world)
    verdict = world.cluster.get("/cluster/verdict", world.online()[0], all=1, evidence=1)
    return account, list(objections(verdict, account))
