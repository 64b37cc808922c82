"""What administrators and a limited user do. Each operation says what it expects before it asks for it."""
import contextlib
import json
import pathlib
import re
import time

import preflights
from cluster import Refused, Unknown
from model import CLONE_VMIDS, CONFIG_FACTS, FILE_STORAGES, HOOK, LARGE_MIB, SCHEDULE, SNAPSHOTS, Event

OPERATIONS = {}
API = json.loads((pathlib.Path(__file__).parent / "../../docs/reference/openapi.json").read_text())["paths"]
VM = "/nodes/{node}/qemu/{vmid}"
VOLUME = "/nodes/{node}/storage/{storage}/content/{volume}"
ANY_CONFIG = dict.fromkeys(CONFIG_FACTS, ...)
ANY_SNAPSHOTS = {f"snapshot:{name}": ... for name in SNAPSHOTS}


class NotPossible(Exception):
    """The operation has nothing to work on, such as an archive."""


def operation(weight, *routes, allowed="owner", after=()):
    """ALLOWED: whether the limited user may do it as a VM's "owner", "always" or "never".

    AFTER: it mostly goes to a VM that has had one of these operations, or has such an option in its set-up.
    """

    def register(function):
        function.weight, function.routes, function.allowed, function.after = weight, routes, allowed, after
        OPERATIONS[function.__name__] = function
        return function

    return register


class Act:
    """One run of an operation."""

    def __init__(self, world, step, dice, event):
        self.world, self.step, self.dice, self.event = world, step, dice, event
        self.function = OPERATIONS[step["operation"]]
        self.user = step["user"]
        self.vm = world.vms[step["vm"]]
        self.via = dice.choice(world.cluster.nodes)
        self.node = world.node_of(self.vm.vmid)
        if self.node is None:
            raise NotPossible
        self.target = world.next_node(self.node, step["pick"])
        self.partial = False  # an error may leave a part of the effect, and says so

    def expect(self, **effects):
        self.event.effects |= effects

    def get(self, path, **parameters):
        return self.world.cluster.get(path.format(node=self.node, vmid=self.vm.vmid), **parameters)

    def change(self, route, names=None, /, **parameters):
        assert route in self.function.routes, route
        method, path = route.split()
        path = path.format(**{"node": self.node, "vmid": self.vm.vmid, **(names or {})})
        self.world.log(f"{self.user} via {self.via}: {method} {path} {parameters or ''}")
        return self.world.cluster.change(self.via, method, path, self.user, **parameters)

    def ask(self, names=None, /, **parameters):
        return self.change(self.function.routes[0], names, **parameters)

    def compared(self, action, subject, **options):
        return preflights.compared(self.world, action, subject, own=(self.event,), via=self.via, **options)

    def first(self, name):
        """Mostly does the operation NAME on the same VM first, as an administrator would."""
        if self.dice.random() < 0.8:
            self.world.operate(self.step | {"operation": name, "vm": self.event.vmid})

    def find(self, search, name):
        """The sorted result of SEARCH. If that is empty, the operation NAME makes something to work on."""
        if not (found := search()) and is_entitled(self.world, self.step):
            self.world.operate(self.step | {"operation": name})
            self.event.began = time.monotonic()  # or the two would count as overlapping
            found = search()
        if not found:
            raise NotPossible
        return sorted(found)

    def stop_first(self):
        def is_stopped():
            path = f"/nodes/{self.world.node_of(self.event.vmid)}/qemu/{self.event.vmid}/status/current"
            return self.world.cluster.get(path)["status"] == "stopped"

        if is_entitled(self.world, self.step) and not is_stopped():
            self.first("stop")
            deadline = time.monotonic() + 4  # HA stops it after the request has returned
            while not is_stopped() and time.monotonic() < deadline:
                time.sleep(0.5)

    def storage(self):
        return self.dice.choice([name for name in self.world.setup["storages"] if name != "iscsi"])

    def is_large(self):
        return "large" in (self.vm.setup.get("storage"), self.vm.seen.get("storage"))

    def storage_for_copy(self):
        """No other storage has room for a large disk."""
        storage = self.storage()
        return "large" if self.is_large() else storage

    def other_vm(self):
        others = [vm for vm in self.world.vms.values() if vm.setup and not vm.setup["owned"] and vm is not self.vm]
        if not others:
            raise NotPossible
        return self.dice.choice(others)

    def archive(self, vmid):
        def search():
            return [row["volid"] for storage in self.world.backup_storages
                    for row in self.get(f"/nodes/{{node}}/storage/{storage}/content", vmid=vmid)]

        return self.dice.choice(self.find(search, "back_up"))

    def clone(self):
        """Turns the event to a VM that is not of the set-up, and returns the names for its path."""
        vmid = self.dice.choice(self.find(lambda: list(filter(self.world.node_of, CLONE_VMIDS)), "create"))
        self.event.vmid = vmid
        return {"node": self.world.places.get(vmid, self.node), "vmid": vmid}

    def new_vm(self):
        """Turns the event to a VM that does not exist."""
        free = [vmid for vmid in CLONE_VMIDS if self.world.node_of(vmid) is None]
        if not free:
            raise NotPossible
        self.event.vmid, self.event.restarts, self.event.rewinds = self.dice.choice(free), True, True
        self.expect(exists=True, node=..., **ANY_CONFIG)
        return self.event.vmid


@operation(12, f"POST {VM}/status/start", after=("stop", "hibernate", "clone", "create", "restore_as_new"))
def start(act):
    act.expect(power="running")
    act.ask()


@operation(3, f"POST {VM}/status/stop", f"POST {VM}/status/shutdown")
def stop(act):
    act.event.restarts = True
    act.expect(power="stopped")
    if act.dice.random() < 0.5:
        act.ask()
    else:
        act.change(f"POST {VM}/status/shutdown", timeout=1, forceStop=1)


@operation(2, f"POST {VM}/status/suspend")
def pause(act):
    act.expect(power="paused")
    act.ask()


@operation(4, f"POST {VM}/status/resume", after=("pause",))
def resume(act):
    act.expect(power="running")
    act.ask()


@operation(2, f"POST {VM}/status/suspend")
def hibernate(act):
    act.expect(power="stopped")
    act.ask(todisk=1)


@operation(1, f"POST {VM}/status/reset")
def reset(act):
    act.event.restarts = True
    act.ask()


@operation(14, f"POST {VM}/migrate")
def migrate(act):
    act.expect(node=act.target)
    options = act.dice.choice([{}, {"bwlimit": 2048}])
    if act.user == "root" and act.dice.random() < 0.3:
        options["force"] = 1  # also to a node without a replica
    act.ask(target=act.target, online=1, with__local__disks=1, **options)


@operation(6, f"POST {VM}/snapshot", after=("can_snapshot",))
def snapshot(act):
    name = act.dice.choice(SNAPSHOTS)
    act.expect(**{f"snapshot:{name}": True})
    act.ask(snapname=f"snap{name}", vmstate=act.dice.randrange(2))


def existing_snapshot(act):
    def search():
        return [row["name"] for row in act.get(f"{VM}/snapshot") if row["name"] != "current"]

    return act.dice.choice(act.find(search, "snapshot"))


@operation(5, f"DELETE {VM}/snapshot/{{snapname}}", after=("snapshot", "can_snapshot"))
def delete_snapshot(act):
    name = existing_snapshot(act)
    act.expect(**{f"snapshot:{name.removeprefix('snap')}": False})
    act.ask({"snapname": name})


@operation(4, f"POST {VM}/snapshot/{{snapname}}/rollback", after=("snapshot", "can_snapshot"))
def roll_back(act):
    name = existing_snapshot(act)
    if act.vm.seen.get("ha"):
        act.stop_first()
    act.event.restarts, act.event.rewinds, act.event.snapshot = True, True, name
    act.expect(power=..., **ANY_CONFIG)
    act.ask({"snapname": name}, start=1)


@operation(3, f"POST {VM}/clone", allowed="never")
def clone(act):
    options = {"full": 1, "storage": act.storage_for_copy()}
    if act.get(f"{VM}/config").get("template") and act.dice.random() < 0.7:
        options = {}  # a linked clone
    elif act.dice.random() < 0.3:
        with contextlib.suppress(NotPossible):
            options["snapname"] = existing_snapshot(act)
    act.ask(newid=act.new_vm(), **options)


@operation(1, "POST /nodes/{node}/qemu", allowed="never")
def create(act):
    vmid = act.new_vm()
    act.ask(vmid=vmid, **act.world.vm_options({"storage": act.storage(), "format": "raw"}))


@operation(4, f"DELETE {VM}", allowed="never")
def destroy(act):
    names = act.clone()
    act.stop_first()
    act.expect(exists=False, ha=False, node=..., power="stopped", **ANY_CONFIG, **ANY_SNAPSHOTS)
    upid = act.ask(names, purge=1)
    if upid in act.world.cluster.warned:
        act.world.undeleted.add((names["node"], names["vmid"]))


@operation(1, f"POST {VM}/template", allowed="never")
def make_template(act):
    names = act.clone()
    act.stop_first()
    act.ask(names)


@operation(3, f"PUT {VM}/resize")
def resize(act):
    size = f"{act.world.next_size_mib() + (LARGE_MIB if act.is_large() else 0)}M"
    act.expect(size=size)
    act.ask(disk="virtio0", size=size)


@operation(5, f"POST {VM}/move_disk")
def move_disk(act):
    storage = act.storage_for_copy()
    options = act.dice.choice([{}, {"bwlimit": 4096}])
    if storage in FILE_STORAGES and act.dice.random() < 0.5:
        options["format"] = act.dice.choice(["raw", "qcow2"])
    if storage == "large":
        options["format"] = "raw" if ".qcow2" in act.get(f"{VM}/config").get("virtio0", "") else "qcow2"
    act.expect(storage=storage, size=...)
    act.ask(disk="virtio0", storage=storage, delete=1, **options)


@operation(4, f"POST {VM}/config")
def hotplug(act):
    config = act.get(f"{VM}/config")
    key = act.dice.choice(["virtio1", "net1"])
    unused = [value for name, value in config.items() if name.startswith("unused")]
    act.expect(**{key: key not in config})
    act.partial = True  # what cannot be plugged now stays pending
    if key in config:
        act.ask(delete=key)
    elif key == "net1":
        act.ask(net1=f"virtio,bridge={act.dice.choice(act.world.bridges())}")
    else:
        act.ask(virtio1=unused[0] if unused else f"{act.storage()}:0.004")


@operation(1, f"PUT {VM}/unlink", after=("hotplug",))
def free_unused(act):
    unused = [name for name in act.get(f"{VM}/config") if name.startswith("unused")]
    if not unused:
        raise NotPossible
    act.ask(idlist=unused[0], force=1)


@operation(2, f"PUT {VM}/config")
def describe(act):
    text = f"text {act.dice.randrange(10000)} with: 'signs' & <more> #%"
    act.expect(description=text)
    act.ask(description=text)


@operation(2, f"PUT {VM}/config", allowed="never", after=("back_up",))
def toggle_hook(act):
    has_hook = "hookscript" in act.get(f"{VM}/config")
    act.expect(hookscript=not has_hook)
    act.ask(**({"delete": "hookscript"} if has_hook else {"hookscript": HOOK}))


@operation(7, "POST /nodes/{node}/vzdump")
def back_up(act):
    mode = act.dice.choice(["snapshot", "snapshot", "suspend", "stop"])
    act.event.restarts = mode == "stop"
    shuts_down = act.vm.setup.get("agent", False)  # the other guests ignore the power button
    # The chunk list of a large disk takes restic a minute to read.
    storage = "backups" if act.is_large() or act.dice.random() < 0.4 else act.world.backup_storages[-1]
    task = act.ask(vmid=act.vm.vmid, storage=storage, mode=mode, compress=act.dice.choice(["0", "zstd"]),
                   stopwait=int(shuts_down))
    if task == "OK" and act.world.node_of(act.vm.vmid) != act.node and is_entitled(act.world, act.step):
        raise NotPossible  # a node skips the VMs of other nodes, and starts no task


@operation(3, "POST /nodes/{node}/qemu", after=("back_up",))
def restore_in_place(act):
    archive = act.archive(act.vm.vmid)
    act.stop_first()
    act.event.rewinds = act.event.restarts = True
    act.expect(exists=True, **ANY_CONFIG, **ANY_SNAPSHOTS)  # a destroy may come first
    if act.user != "root":
        del act.event.effects["hookscript"]  # only root may change it
    act.ask(vmid=act.vm.vmid, archive=archive, force=1, storage=act.storage_for_copy())
    act.first("start")


@operation(2, "POST /nodes/{node}/qemu", allowed="never", after=("back_up",))
def restore_as_new(act):
    archive = act.archive(act.vm.vmid)
    act.ask(vmid=act.new_vm(), archive=archive, unique=1, storage=act.storage_for_copy())


@operation(1, f"PUT {VOLUME}", after=("back_up",))
def protect_archive(act):
    archive = act.archive(act.vm.vmid)
    act.ask({"storage": archive.split(":")[0], "volume": archive}, protected=act.dice.randrange(2), notes="drawn")


@operation(1, "DELETE /nodes/{node}/storage/{storage}/prunebackups", after=("back_up",))
def prune(act):
    act.ask({"storage": act.archive(act.vm.vmid).split(":")[0]}, vmid=act.vm.vmid, prune__backups="keep-last=1")


def replication_job(act):
    jobs = [job["id"] for job in act.get("/cluster/replication") if job["guest"] == act.vm.vmid]
    if not jobs:
        raise NotPossible
    return act.dice.choice(sorted(jobs))


@operation(4, "POST /nodes/{node}/replication/{id}/schedule_now", allowed="always",
           after=("replication", "change_replication"))
def replicate(act):
    act.ask({"id": replication_job(act)})


@operation(2, "POST /nodes/{node}/replication/{id}/verify", allowed="always", after=("replication", "replicate"))
def verify_replica(act):
    act.ask({"id": replication_job(act)})


@operation(3, "PUT /cluster/replication/{id}", "POST /cluster/replication", "DELETE /cluster/replication/{id}",
           allowed="always", after=("replication", "move_disk"))
def change_replication(act):
    try:
        job = replication_job(act)
    except NotPossible:
        act.change("POST /cluster/replication", id=f"{act.vm.vmid}-0", type="local", target=act.target, schedule=SCHEDULE,
                   sync=0)
        return
    if act.dice.random() < 0.2:
        act.change("DELETE /cluster/replication/{id}", {"id": job})
    else:
        act.ask({"id": job}, **act.dice.choice([{"sync": 1}, {"sync": 0}, {"rate": 50}]))


@operation(2, "POST /cluster/ha/resources", "DELETE /cluster/ha/resources/{sid}", allowed="never")
def toggle_ha(act):
    sid = f"vm:{act.vm.vmid}"
    if any(row["sid"] == sid for row in act.get("/cluster/ha/resources")):
        act.expect(ha=False)
        act.change("DELETE /cluster/ha/resources/{sid}", {"sid": sid}, purge=1)
    else:
        act.expect(ha=True, power="running")
        act.ask(sid=sid, state="started")


@operation(2, f"POST {VM}/protect", allowed="never", after=("toggle_ha", "move_disk"))
def protect(act):
    """It must neither start nor stop the VM."""
    act.partial = True
    act.expect(ha=True)
    act.ask(sync=int(act.dice.random() < 0.3))


@operation(2, "PUT /cluster/ha/resources/{sid}", allowed="never", after=("ha",))
def set_ha_options(act):
    options = [{"failback": 0}, {"failback": 1}, {"storage-loss": "relocate"}, {"network-loss": "migrate"}]
    act.ask({"sid": f"vm:{act.vm.vmid}"}, **act.dice.choice(options))


@operation(3, "POST /cluster/ha/resources/{sid}/migrate", "POST /cluster/ha/resources/{sid}/relocate", allowed="never",
           after=("ha",))
def move_by_ha(act):
    route = act.dice.choice(act.function.routes)
    act.event.restarts = route.endswith("relocate")
    rules = [rule for rule in act.get("/cluster/ha/rules") if rule.get("affinity") == "positive"]
    try:
        answer = act.change(route, {"sid": f"vm:{act.vm.vmid}"}, node=act.target)
    except Unknown:
        move_along(act, [sid for rule in rules for sid in rule["resources"].split(",")])
        raise
    move_along(act, answer.get("comigrated-resources", []))


def move_along(act, sids):
    """A positive affinity rule moves these resources in the same way."""
    for sid in sids:
        act.world.events.append(Event("move_along", vmid=int(sid.removeprefix("vm:")), restarts=act.event.restarts,
                                      outcome="ok", began=act.event.began, ended=time.monotonic()))


@operation(3, "POST /cluster/ha/status/node-maintenance", allowed="never")
def maintenance(act):
    act.world.in_maintenance.add(act.node)
    with act.compared("maintenance", act.node):
        act.ask(node=act.node, action="enable")


@operation(1, "POST /cluster/ha/status/disarm-ha", "POST /cluster/ha/status/arm-ha", allowed="never")
def disarm_ha(act):
    act.world.disarmed = True
    act.ask(resource__mode="freeze")
    time.sleep(act.dice.uniform(0, 6))
    act.change(act.function.routes[1])


@operation(2, "POST /cluster/rolling-update", "POST /cluster/rolling-update/cancel",
           "POST /cluster/rolling-update/resume", allowed="never")
def rolling_update(act):
    act.world.updating = True
    interruptions = act.function.routes[1:1 + act.dice.randrange(3)]
    with contextlib.nullcontext() if interruptions else act.compared("update", act.node, reboot=0):
        act.ask(nodes=act.node, command="true", reboot=0, **{"health-timeout": 20})
    for route in interruptions:
        time.sleep(act.dice.uniform(0, 3))
        act.change(route)


@operation(3, "POST /cluster/ha/rules", "DELETE /cluster/ha/rules/{rule}", allowed="never", after=("ha",))
def change_rule(act):
    name, resources = f"rule{act.vm.vmid}", f"vm:{act.vm.vmid}"
    if any(row["rule"] == name for row in act.get("/cluster/ha/rules")):
        act.change("DELETE /cluster/ha/rules/{rule}", {"rule": name})
        return
    if act.dice.random() < 0.6:
        kind, keys = "node-affinity", {"resources": resources, "nodes": f"{act.target}:2,{act.node}:1"}
    else:
        kind, keys = "resource-affinity", {"resources": f"{resources},vm:{act.other_vm().vmid}",
                                           "affinity": act.dice.choice(["positive", "negative"])}
    with act.compared("rule", " ".join([kind, name, *(f"{key}={value}" for key, value in keys.items())])):
        act.ask(rule=name, type=kind, **keys)


@operation(4, f"POST {VM}/firewall/rules", f"DELETE {VM}/firewall/rules/{{pos}}")
def change_vm_firewall(act):
    drawn = [rule for rule in act.get(f"{VM}/firewall/rules") if rule.get("comment") == "drawn"]
    if drawn and act.dice.random() < 0.5:
        rule = act.dice.choice(drawn)
        act.change(f"DELETE {VM}/firewall/rules/{{pos}}", {"pos": rule["pos"]}, digest=rule["digest"])
    else:
        act.ask(type="in", action=act.dice.choice(["ACCEPT", "DROP"]), proto="udp", dport=act.dice.randrange(1000, 2000),
                enable=1, comment="drawn")


@operation(2, "POST /cluster/firewall/ipset/{name}", allowed="never")
def change_cluster_firewall(act):
    act.ask({"name": "drawn"}, cidr=f"203.0.113.{act.dice.randrange(256)}")


@operation(2, "POST /cluster/sdn/vnets", "DELETE /cluster/sdn/vnets/{vnet}",
           "PUT /cluster/sdn/vnets/{vnet}/firewall/options", allowed="always")
def change_vnet(act):
    name = act.dice.choice(["extra1", "extra2", "vmbr0", "eth1"])
    if any(row["vnet"] == name for row in act.get("/cluster/sdn/vnets")):
        act.change("DELETE /cluster/sdn/vnets/{vnet}", {"vnet": name})
    else:
        act.ask(vnet=name, zone="east", tag=act.dice.randrange(200, 300))
        act.change("PUT /cluster/sdn/vnets/{vnet}/firewall/options", {"vnet": name}, enable=1, policy_forward="DROP")


@operation(2, "PUT /cluster/sdn", allowed="never")
def apply_sdn(act):
    act.ask()


@operation(3, "POST /nodes/{node}/services/{service}/restart", allowed="never")
def restart_service(act):
    services = ["pve-cluster", "pve-firewall", "pve-ha-crm", "pve-ha-lrm", "pvedaemon", "pveproxy", "pvescheduler"]
    act.ask({"service": act.dice.choice(services)})


@operation(3, f"PUT {VM}/config", f"DELETE {VOLUME}", "POST /nodes/{node}/qemu", f"POST {VOLUME}",
           f"POST {VM}/config", allowed="never", after=("owned",))
def take_foreign_data(act):
    """The limited user asks for the disk or an archive of a VM that is not theirs."""
    other = act.other_vm()
    node = act.world.node_of(other.vmid)
    if act.user == "root" or node is None:
        raise NotPossible
    volume = act.world.cluster.get(f"/nodes/{node}/qemu/{other.vmid}/config")["virtio0"].split(",")[0]
    way = act.dice.randrange(5)
    names = {"node": node, "storage": volume.split(":")[0], "volume": volume}
    if way == 0:
        act.ask(virtio2=volume)
    elif way == 1:
        act.change(act.function.routes[4], virtio2=f"shared:0,import-from={volume}")
    elif way == 2:
        act.change(act.function.routes[1], names)
    elif way == 3:
        act.change(act.function.routes[3], names, target=f"shared:{act.vm.vmid}/vm-{act.vm.vmid}-disk-9.raw")
    else:
        act.change(act.function.routes[2], vmid=act.vm.vmid, archive=act.archive(other.vmid), force=1)


def readable_paths(act):
    for route, methods in API.items():
        if "get" not in methods or route in ("/cluster/events", "/openapi"):  # endless, and large
            continue
        if not any(parameter.get("required") and parameter["name"] not in ("node", "vmid", "storage")
                   for parameter in methods["get"].get("parameters", [])):
            for storage in [*act.world.backup_storages, *act.world.setup["storages"]] if "{storage}" in route else [None]:
                yield route.format(node=act.node, vmid=act.vm.vmid, storage=storage)


@operation(3, allowed="always")
def browse(act):
    """Reads a sample of the API. The limited user must not learn of the disks and archives of others."""
    deadline = time.monotonic() + 8
    for path in act.dice.sample(list(readable_paths(act)), 70):
        with contextlib.suppress(Refused, Unknown):
            answer = json.dumps(act.world.cluster.call(act.via, "GET", path, act.user))
            foreign = [name for name, vmid in re.findall(r"((?:vm|vzdump-qemu)-(1\d\d)-[\w.-]+)", answer)
                       if int(vmid) in act.world.vms and not act.world.vms[int(vmid)].setup.get("owned")]
            if foreign and act.user != "root" and not path.endswith(("/tasks", "/log")):  # they repeat the user's requests
                act.world.violations.append((6, f"GET {path} shows {foreign[0]} to the limited user"))
        if time.monotonic() > deadline:
            break


def is_entitled(world, step):
    allowed, is_owner = OPERATIONS[step["operation"]].allowed, world.vms[step["vm"]].setup.get("owned", False)
    return step["user"] == "root" or allowed == "always" or (allowed == "owner" and is_owner)


def says_outcome_is_open(error):
    """An error that does not claim that nothing has changed."""
    words = ("unknown", "may still", "may have", "interrupted", "received signal", "with problems", "did not answer",
             "ended without result", "may be inconsistent", "is not removed yet")
    return not isinstance(error, Refused) or any(word in str(error) for word in words)
