"""Findings about backups and notifications."""
import json
import os
import time
from pathlib import Path

from finding_proof import (add_webhook, case, dir_storage, eventually, expect, get, ha_vm, idle_vm, needs, new_vmid, on, see,
                           undo, until, write)

AUDIT_S = 80  # until a node has listed a new backup


def backup_job(vms, options):
    job = f"job{vms[0]}"
    on("node1", f"pvesh create /cluster/backup --id {job} --vmid {','.join(map(str, vms))} {options}")
    undo("node1", f"pvesh delete /cluster/backup/{job}")
    return job


def restic_storage(name, options=""):
    needs("restic")
    on("node1", f"pvesm add restic {name} --repository /mnt/shared/{name} --password secret-enough {options}")
    undo("node1", f"pvesm remove {name}")


@case("new", "no-config-backup", "config-not-backed-up", "no-backup-job", "no-backup")
def first_backups():
    see("no-config-backup").fix()
    see("config-not-backed-up").fix()
    vm = idle_vm("node1")
    see("no-backup-job", vmid=vm).fix()
    expect(get("node1", f"/cluster/verdict/vms/{vm}").get("backup"), "the advised job has made no backup")
    vm = idle_vm("node1")
    backup_job([vm], "--storage local --schedule yearly")
    see("no-backup", vmid=vm).fix()


@case("vms", "config-backup")
def failing_config_backup():
    on("node1", "pvesh create /cluster/backup --id settings --schedule '*:*:0/10' --config-dir /var/lib/vz/settings/missing")
    undo("node1", "pvesh delete /cluster/backup/settings")
    found = see("config-backup", job="settings")
    on("node1", "pvesh set /cluster/backup/settings --config-dir /mnt/shared")
    found.ends()


@case("vms", "backup-overdue", "no-backup/overdue")
def missed_run():
    """The command writes to the job's storage, and does not apply that storage's retention."""
    dir_storage("strict", "/var/lib/vz/strict", "--content backup --prune-backups keep-last=1")
    old, new = idle_vm("node1"), idle_vm("node1")
    on("node1", f"vzdump {old} --storage strict")
    once = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(time.time() + 15))
    backup_job([old, new], f"--storage strict --script /bin/false --schedule '{once}'")
    for found in (see("backup-overdue", vmid=old), see("no-backup/overdue", vmid=new)):
        found.run_named("pvesh get")
        found.fix()
    owners = sorted(backup["vmid"] for backup in get("node1", "/nodes/node1/storage/strict/content"))
    expect(owners == [old, old, new], f"the job's storage has backups of {owners}")
    see("no-backup-job", vmid=old, name=f"job{old}")  # its only time has passed


@case("vms", "alerts-undelivered/job")
def job_with_own_recipients():
    job = backup_job([idle_vm("node1")], "--storage local --schedule yearly --mailto ops@example.org")
    see("alerts-undelivered/job", job=job).fix()


@case("vms", "backup-on-same-storage")
def backup_beside_disk():
    dir_storage("all-in-one", "/mnt/shared/all-in-one", "--shared 1 --content images,backup")
    vm = idle_vm("node1", disk="all-in-one:0.004")
    expect(see("no-backup-job", vmid=vm)["storage"] != "all-in-one", "the advice is the storage of the VM's disk")
    job = backup_job([vm], "--storage all-in-one --schedule yearly")
    on("node1", f"pvesh create /cluster/backup/{job}/run")
    see("backup-on-same-storage", vmid=vm, cause="job")
    on("node1", f"pvesh set /cluster/backup/{job} --storage local")
    found = see("backup-on-same-storage", vmid=vm, cause=None)
    on("node1", f"pvesh create /cluster/backup/{job}/run")
    found.ends()


@case("alone", "no-backup/overdue")
def deleted_backups():
    """No change of storage.cfg causes a listing here, so the check of the known files has to notice."""
    dir_storage("archives", "/mnt/shared/archives", "--shared 1 --content backup")
    restic_storage("chunks")
    vms = {storage: idle_vm("node1") for storage in ("archives", "chunks")}
    for storage, vm in vms.items():
        on("node1", f"pvesh create /cluster/backup/{backup_job([vm], f'--storage {storage} --schedule yearly')}/run")
    time.sleep(AUDIT_S)
    on("node1", "rm /mnt/shared/archives/dump/* /mnt/shared/chunks/*-vm-*/snapshots/*")
    for found in [see("no-backup/overdue", vmid=vm, name=storage, storage=storage) for storage, vm in vms.items()]:
        found.fix()


@case("vms", "backup-on-same-node", "backup-without-disks", "backup-storage-disabled")
def weak_backups():
    dir_storage("offsite", "/mnt/shared/offsite", "--shared 1 --content backup")
    vm = idle_vm("node1", disk="local:0.004,format=raw")
    job = backup_job([vm], "--storage local --schedule yearly")
    on("node1", f"vzdump {vm} --storage local")
    found = see("backup-on-same-node", vmid=vm)
    on("node1", f"pvesh set /cluster/backup/{job} --storage offsite; vzdump {vm} --storage offsite")
    found.ends()
    disk = f"qm set {vm} --virtio0 local:{vm}/vm-{vm}-disk-0.raw"
    on("node1", f"{disk},backup=0")
    found = see("backup-without-disks", vmid=vm)
    on("node1", f"{disk},backup=1; vzdump {vm} --storage offsite")
    found.ends()
    on("node1", "pvesm set offsite --disable 1")
    see("backup-storage-disabled", vmid=vm).fix()


def vm_with_damaged_backup(storage):
    vm = idle_vm("node1", disk="shared:0.004,format=raw")
    on("node1", f"""dd if=/dev/urandom of=/mnt/shared/images/{vm}/vm-{vm}-disk-0.raw bs=1M count=2 conv=notrunc
        vzdump {vm} --storage {storage}
        pack=$(ls -S /mnt/shared/{storage}/*-vm-{vm}-*/data/*/* | head -n 1)
        echo damage | dd of=$pack bs=1 seek=4096 conv=notrunc
        ! pvesm verify {storage} --full 1""")
    return vm


@case("vms", "backup-damaged/protected")
def damaged_on_server():
    restic_storage("server", "--append-only 1")
    vm = vm_with_damaged_backup("server")
    found = see("backup-damaged/protected", vmid=vm)
    on("node1", f"""export RESTIC_PASSWORD=secret-enough RESTIC_REPOSITORY=/mnt/shared/server/{found['name']}
        damaged=$(ls $RESTIC_REPOSITORY/snapshots)
        vzdump {vm} --storage server
        restic --no-cache forget --prune $damaged""")
    found.run_named("pvesm verify")
    found.ends()


@case("vms", "backup-password", "backup-damaged", "backup-unverified")
def damaged_repository():
    restic_storage("vault")
    see("backup-password", storage="vault").fix()
    see("backup-damaged", vmid=vm_with_damaged_backup("vault")).fix()
    path = "/etc/pve/priv/restic/vault.json"
    write("node1", path, json.dumps(json.loads(on("node1", f"cat {path}")) | {"verified": int(time.time()) - 4 * 86400}))
    see("backup-unverified", storage="vault").fix()


@case("vms", "vm-locked/live-restore")
def interrupted_live_restore():
    restic_storage("origin")
    original = idle_vm("node1", disk="shared:0.004,format=raw")
    on("node1", f"""dd if=/dev/urandom of=/mnt/shared/images/{original}/vm-{original}-disk-0.raw bs=1M count=3 conv=notrunc
        vzdump {original} --storage origin""")
    vm = new_vmid()
    on("node1", f"qmrestore $(pvesm list origin | grep -o '^origin:[^ ]*') {vm} "
                "--live-restore 1 --bwlimit 64 > /dev/null 2>&1 &")
    until("node1", f"qm monitor {vm} 'info block-jobs' | grep mirror")
    on("node1", f"kill -KILL $(cat /run/qemu-server/{vm}.pid)")
    eventually(see("vm-locked/live-restore", vmid=vm).run().ends)


@case("alone", "backup-program")
def restic_is_missing():
    restic_storage("vault")
    on("node2", "mount --bind /dev/null $(type -p restic)")
    found = see("backup-program", storage="vault")
    on("node2", "umount /usr/bin/restic")
    found.ends(without_command="the hosts have no package mirror")


@case("new", "no-notification", "notification", "notification/changed", "no-fence-notification", "alerts-undelivered")
def targets():
    test = "pvesh create /cluster/notifications/targets/broken/test"
    found = see("no-notification")
    add_webhook("broken")
    undo("node1", "pvesh delete /cluster/notifications/endpoints/webhook/broken")
    on("node1", test)
    found.ends(without_command="the hosts have no mail server")
    undo("node1", "pvesh delete /cluster/notifications/matchers/faults-to-broken")
    see("alerts-undelivered").fix()
    on("node1", "pvesh delete /cluster/notifications/matchers/faults-to-broken")
    ha_vm("node1")
    see("no-fence-notification").fix()
    on("node1", "pvesh set /cluster/notifications/endpoints/webhook/broken --secret name=key,value=YQ==")
    changed = see("notification/changed", name="broken")
    see("alerts-undelivered")
    changed.fix()
    outage = Path(os.environ["RECEIVED"]).with_name("broken")
    outage.touch()
    on("node1", f"! {test}")
    found = see("notification", name="broken")
    outage.unlink()
    found.fix()
