"""A file of a backup storage is lost or empty."""
from slips import SHARED_ROOT

FILES = {"archive": "dump/*.vma*", "pack": "*/data/*/*", "index": "*/index/*", "snapshot": "*/snapshots/*"}
# "lost" and "empty" are followed by a verification, and "unverified" is not. "reported" also requires a finding.
DAMAGES = (*(f"{damage}_{kind}" for kind in FILES for damage in ("lost", "empty")),
           "unverified_pack", "unverified_index", "reported_index")


def add_backup_storage(run, is_restic):
    if not is_restic:
        return run.directory(SHARED_ROOT, "backup", "--shared", 1)
    name = run.new_name()
    run.insist("adding a restic storage", lambda: run.add_storage(name, "restic", "--repository", f"{SHARED_ROOT}/{name}",
                                                                  "--password", "torture", "--password-saved", 1))
    return name


def damaged_repository(run):
    """The file belongs to the newest backup. The earlier one must survive, and the next one must not build on the loss."""
    damage, kind = run.variant.split("_")
    storage = add_backup_storage(run, kind != "archive")
    vm, directory = run.running_vm("shared"), run.outside(f"{SHARED_ROOT}/{storage}")
    run.must(run.node, "pvesh", "create", "/cluster/backup", "--id", storage, "--vmid", vm.vmid, "--storage", storage,
             "--schedule", "yearly")
    run.later(run.node, "pvesh", "delete", f"/cluster/backup/{storage}")
    if kind != "archive":  # the verdict is content with an older archive
        run.must_back_up(vm, storage)
    earlier_files = set(directory.glob(FILES[kind]))
    run.write(vm, 32)
    damaged = run.must_back_up(vm, storage)
    run.backups.remove(damaged)
    file = max(set(directory.glob(FILES[kind])) - earlier_files, key=lambda path: (path.stat().st_size, path))
    content, is_emptied = file.read_bytes(), damage == "empty"
    run.world.log(f"{'emptying' if is_emptied else 'deleting'} {file.relative_to(directory)}")
    if is_emptied:
        file.write_bytes(b"")
    else:
        file.unlink()
    if damage != "unverified":
        # A change of the storage makes the product check its archives now, instead of within minutes.
        check = ("set", storage, "--prune-backups", "keep-last=9") if kind == "archive" else ("verify", storage)
        run.attempt(run.node, "pvesm", *check)
        if (kind == "archive" or damage == "reported") and run.restore_problem(damaged):
            run.require_finding(f"the last backup of VM {vm.vmid} does not restore", vm.vmid, storage)
    run.write(vm)
    run.back_up(vm, storage, [damaged.volume])
    run.require_backups()
    if file.parent.exists():
        file.write_bytes(content)
    run.backups = [run.must_back_up(vm, storage, [damaged.volume])]
    run.require_backups()
