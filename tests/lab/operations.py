#!/usr/bin/env python3
"""Cases generated from the table of operations. operations.sh runs this in a lab host, and numbers its TAP lines.

operations.py TABLE LIBRARY interrupt|pairs|single [--sample N] [--seed N] [--only REGEX] [--jobs N]
operations.py TABLE LIBRARY hold|recovered FILE ...      before and after a power cut
"""
import argparse
import itertools
import json
import random
import re
import shutil
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from operations_single import CASES
from operations_vm import DRIVERS, NODE, Run, Vm, Wrong, call, eventually, expect, must

ENTRIES_MAX = 60
KEEP_BITMAPS = {"backup", "pause", "reset", "configure", "disk-attach", "disk-import", "replicate", "verify"}
vmids = itertools.count(998, 2)


def read_table(path):
    """Returns name -> (description, lock word, recovery, the names that can run beside it)."""
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in Path(path).read_text().splitlines()
            if line.startswith("| ")]
    table = {row[0]: (row[1], row[2], row[6], set(row[7].split(", "))) for row in rows[1:]}
    expect(set(table) == set(DRIVERS),
            f"rows without a driver, or drivers without a row: {set(table) ^ set(DRIVERS)}")
    return table


def make_vm(names, state, storage=None):
    vm = Vm(next(vmids), storage or ("btrfs" if any(DRIVERS[name].storage == "btrfs" for name in names) else "local"))
    vm.create()
    for name in sorted(names, key=lambda name: (name == "clone-target", name == "efi-keys", name != "restore-diverged")):
        DRIVERS[name].prepare(vm)
    if vm.is_tracked:
        eventually(lambda: must(*vm.backup_words()))
    if state != "stopped":
        must("qm", "start", vm.id)
        vm.write()
    if state == "paused":
        must("qm", "suspend", vm.id)
    if vm.has_job:
        eventually(lambda: must("pvesr", "run", f"{vm.id}-0"))
    return vm


def remove_vm(vm):
    for vmid in (vm.other, vm.id):
        path = vm.config_path(vmid)
        if path:
            place = f"/nodes/{path.parts[4]}/qemu/{vmid}"
            call("pvesh", "create", f"{place}/status/stop", "--skiplock", 1)
            call("pvesh", "delete", place, "--purge", 1, "--skiplock", 1)
    for path in Path("/var/tmp").glob(f"vzdump-qemu-{vm.id}-*"):
        path.unlink()
    shutil.rmtree(f"/var/tmp/{vm.id}", ignore_errors=True)


def stays_stopped_under_ha(vm):
    """There, `qm start` only makes a request."""
    if f"vm:{vm.id} " not in must("ha-manager", "status"):
        return False
    time.sleep(10)
    is_stopped = not vm.pid()
    for state in ("disabled", "stopped"):  # out of the state `error`
        eventually(lambda state=state: must("ha-manager", "set", f"vm:{vm.id}", "--state", state))
    return is_stopped


def complete_held(vm, names):
    """What the table says is held stays until the administrator repeats it."""
    lock = vm.config().get("lock")
    if lock == "rollback":
        expect(call("qm", "start", vm.id)[0] != 0 or stays_stopped_under_ha(vm), "the VM starts during a rollback")
        repeats = [DRIVERS[name].command(vm) for name in names if name in ("rollback", "restore-diverged")]
        eventually(lambda: expect(any(call(*words)[0] == 0 for words in repeats), f"it cannot be repeated: {repeats}"))
    if lock == "live-restore":
        expect(lock in names, f"locked: {lock}")
        if not vm.pid():
            must("qm", "start", vm.id)
        eventually(lambda: expect(vm.config().get("lock") != lock, "the node does not complete the live restore"))
    if lock == "destroyed":
        must("qm", "destroy", vm.id, "--purge", 1)
    expect(lock not in ("rollback", "destroyed") or {"rollback", "restore-diverged", "destroy"} & set(names),
           f"locked: {lock}")


def check(vm, names, before, pid):
    """`before`: the VM's state and `pid` its process, before the operations `names`."""
    eventually(vm.check_journals)
    complete_held(vm, names)
    if "migrate" in names:
        eventually(lambda: expect(vm.config().get("lock") != "migrate", "still migrating"))
    if vm.config_path() and vm.config_path().parts[4] != NODE:
        expect("migrate" in names, "the VM has moved")
        eventually(lambda: must("pvesh", "create", f"/nodes/node2/qemu/{vm.id}/migrate", "--target", NODE,
                "--online", 1, "--with-local-disks", 1))
        eventually(lambda: expect(vm.config_path().parts[4] == NODE, "the VM does not return"))
        pid = None
    if vm.has_job and "sync" in names:
        call("pvesr", "update", f"{vm.id}-0", "--sync", 0)
    states = {before}.union(*(DRIVERS[name].ends for name in names))
    eventually(lambda: expect(vm.state() in states, f"the VM is {vm.state()}, not one of {states}"), 30)
    expect(vm.pid() in (None, pid) or pid is None or len(names) > 1 and {"start", "live-restore"} & set(names),
           "QEMU was restarted")
    expect(vm.config_path() or "destroy" in names, "the VM is gone")
    if vm.config().get("lock") == "suspended":
        expect(not vm.pid(), "the hibernated VM runs")
        must("qm", "resume", vm.id)
    for vmid in (vm.id, vm.other):
        eventually(lambda vmid=vmid: vm.check_volumes(vmid))
    if vm.pid():
        eventually(vm.check_graph)
    # A rollback or a restore takes all disks back, or none.
    goes_back = {"rollback", "restore", "live-restore", "restore-diverged"} & set(names)
    vm.check_content(vm.id, set(range(1, vm.value + 1)) if goes_back else vm.values)
    if "create" not in names:
        vm.check_content(vm.other, set(range(1, vm.value + 1)))
    if vm.pid():
        vm.write()  # QEMU is on the volumes that the configuration names
        vm.check_content(vm.id, vm.values)
    if vm.is_tracked and vm.config_path():
        vm.check_bitmaps(pid is not None and set(names) <= KEEP_BITMAPS)
    eventually(vm.check_journals)


def write_if_running(vm):
    """The stopped worker may hold a mirror's relay, and with it the guest's writes."""
    if vm.state() == "running" and not vm.has_job and vm.config().get("lock") in (None, "backup") and len(vm.disks()) == 2:
        try:
            vm.qmp("human-monitor-command", **{"command-line": "info block"})
            vm.write()
        except Wrong:
            vm.values = {vm.value - 1, vm.value}


def interrupt(options, name, state, action, entry):
    """Returns the entry's text, or None if the operation has fewer."""
    vm = make_vm([name], state)
    try:
        pid = vm.pid()
        run = Run(vm, name, entry, "fail" if action == "fail" else "stop", options.library)
        if run.worker and action == "kill":
            if name in ("disk-move", "clone-running", "backup"):
                write_if_running(vm)
            run.send(signal.SIGKILL)
        succeeded = run.finish()
        expect(run.worker or succeeded or name == "reboot", f"it fails without a fault: {run.output()}")
        try:
            check(vm, [name], state, pid)
        except Wrong as wrong:
            raise Wrong(f"{wrong}\nat {run.line}\n{run.output()}") from wrong
        return run.line if run.worker else None
    finally:
        remove_vm(vm)


def pair(options, first, second, state, entry):
    vm = make_vm([first, second], state)
    try:
        pid = vm.pid()
        held = Run(vm, first, entry, "hold", options.library)
        try:
            other = Run(vm, second, 0, "stop", options.library, first) if (first, second) != ("sync", "sync") else held
            said = other.output()
        finally:  # a stopped worker may hold a lock that other cases need
            if held.worker:
                held.send(signal.SIGCONT)
        held.finish()
        try:
            if "sync" not in (first, second) and not other.finish():
                waited = re.search(r"is busy with|\.conf' - got timeout", said)
                expect(not waited or re.search(r"\((task UPID:|process \d)", said),
                        "the refusal does not name the other operation")
            other.finish()
            if f"qm delsnapshot {vm.id} old" in held.output() + other.output():  # restored data that predates it
                call("qm", "delsnapshot", vm.id, "old", "--force", 1)
            if second == "snapshot-force":  # it goes on while the held worker occupies QEMU's monitor
                drives = re.findall(r"(\w+): the snapshot stays in the image: .*QEMU does not respond", said)
                vm.left_snapshots = {vm.disks()[drive]: ["old"] for drive in drives}
            check(vm, [first, second], state, pid)
        except Wrong as wrong:
            raise Wrong(f"{wrong}\nheld at {held.line}\n{held.output()}\nthen:\n{other.output()}") from wrong
    finally:
        remove_vm(vm)


def report(title, work):
    try:
        result = work()
    except (Wrong, OSError, ValueError, subprocess.SubprocessError) as wrong:
        print(f"not ok - {title}\n" + "".join(f"#   {line}\n" for line in str(wrong).splitlines()), end="", flush=True)
        return ""
    print(f"ok - {title}\n", end="", flush=True)  # one write: other threads print too
    return result


def interrupt_at(options, name, state, action, entries):
    failures = 0
    for entry in entries:
        line = report(f"{name}, {state}: {action} at entry {entry}",
                      lambda entry=entry: interrupt(options, name, state, action, entry))
        failures = failures + 1 if line == "" else 0
        if line is None or failures == 3:
            break


def single(options, case):
    vm = Vm(next(vmids), "shared")
    try:
        case(vm, options.library)
    finally:
        remove_vm(vm)


def cases(options, draw):
    if options.kind == "single":
        return [(case.__doc__, report, (case.__doc__, lambda case=case: single(options, case))) for case in CASES]
    if options.kind == "interrupt":
        return [(f"{name}, {state}: {action}", interrupt_at,
                 (options, name, state, action, [draw.randint(1, 8)] if options.sample else range(options.entry,
                         ENTRIES_MAX)))
                for name, driver in DRIVERS.items() for state in driver.states for action in ("fail", "kill")]
    found = []
    for first, second in itertools.product(DRIVERS, repeat=2):
        # A template does not start.
        usable = ("stopped",) if "clone-target" in (first, second) else DRIVERS[first].states
        states = [state for state in DRIVERS[first].states if state in usable]
        both = [state for state in states if state in DRIVERS[second].states]
        if states:
            state, entry = (both or states)[0], draw.randint(1, 5)
            title = f"{first} is held at entry {entry} during {second}, {state}"
            found.append((title, report, (title, lambda a=first, b=second, state=state, entry=entry: pair(options, a,
                    b, state, entry))))
    return found


def hold(options, chosen):
    """Leaves operations on HA VMs with shared disks stopped at an entry, and describes them in a file."""
    def one(case):
        name, state, entry = case
        vm = make_vm([name], state, "shared")
        must("ha-manager", "add", f"vm:{vm.id}", "--state", "stopped" if state == "stopped" else "started")
        eventually(lambda: expect(f"vm:{vm.id} ({NODE}, {'stopped' if state == 'stopped' else 'started'})"
                in must("ha-manager", "status"), "not in HA"))
        run = Run(vm, name, entry, "hold", options.library)
        return {"name": name, "state": state, "entry": entry, "vmid": vm.id, "value": vm.value, "held": run.line}

    with ThreadPoolExecutor(options.jobs) as pool:
        Path(options.file).write_text(json.dumps(list(pool.map(one, chosen))))


def recovered(case):
    vm = Vm(case["vmid"], "shared")
    vm.value, vm.values = case["value"], {case["value"]}
    if case["state"] == "stopped":  # no lease covers a task on a stopped VM
        eventually(lambda: expect("node1 (old timestamp" in must("ha-manager", "status")
                or vm.config_path().parts[4] == NODE, "node1 is online"))
        call("qm", "recover", vm.id, "--node-is-off", "node1")
    eventually(lambda: expect(vm.config_path().parts[4] == NODE, "the VM was not recovered"), 200)
    if case["state"] != "stopped":
        eventually(lambda: expect(vm.state() == "running", "the VM does not run"))
    if case["name"].startswith("clone"):  # the clone itself waits for its node
        vm.other = 999
    try:
        check(vm, [case["name"]], vm.state(), None)
    except Wrong as wrong:
        raise Wrong(f"{wrong}\nat {case['held']}") from wrong
    finally:
        remove_vm(vm)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("table")
    parser.add_argument("library")
    parser.add_argument("kind", choices=["interrupt", "pairs", "single", "hold", "recovered"])
    parser.add_argument("file", nargs="?")
    for name, default in (("sample", 0), ("seed", 1), ("jobs", 6), ("entry", 1), ("first", 1000)):
        parser.add_argument(f"--{name}", type=int, default=default)
    parser.add_argument("--only", default="")
    options = parser.parse_args()
    next(vmid for vmid in vmids if vmid >= options.first - 2)
    draw = random.Random(options.seed)
    read_table(options.table)
    if options.kind == "hold":
        # HA keeps a rollback from stopping a VM that it runs.
        chosen = [(name, state, draw.randint(2, 8) if options.sample else options.entry) for name, driver in DRIVERS.items()
                  for state in driver.states if driver.volumes and state != "paused" and (name,
                          state) != ("rollback", "running")
                  and re.search(options.only, name)]
        return hold(options, draw.sample(chosen, options.sample) if options.sample else chosen)
    if options.kind == "recovered":
        chosen = [(title := f"{case['name']}, {case['state']}: failover at entry {case['entry']}", report, (title,
                lambda case=case: recovered(case)))
                  for case in json.loads(Path(options.file).read_text())]
    else:
        chosen = [case for case in cases(options, draw) if re.search(options.only, case[0])]
        chosen = draw.sample(chosen, min(options.sample or len(chosen), len(chosen)))
    with ThreadPoolExecutor(options.jobs) as pool:
        list(pool.map(lambda case: case[1](*case[2]), chosen))
    return None


if __name__ == "__main__":
    sys.exit(main())
