"""Draws a set-up and its rounds from a seed. A plan is JSON, and does not depend on what happens when it runs."""
import collections
import itertools
import random

from damage import DAMAGE, FAULTS
from event_list import EVENTS
from model import CLONE_VMIDS, FILE_STORAGES, FIRST_VMID, LOCAL_STORAGES
from operations import OPERATIONS
from slip_table import SLIPS

OPERATIONS_WITHIN_S = 10
CYCLE = ("operations", "event", "operations", "predicted", "event", "slips")  # of the rounds
SLIPS_IN_ROUND = 3
LIMITED_SHARE = {"take_foreign_data": 1, "browse": 0.7}
MAKES_VM = ("clone", "create", "restore_as_new")


def draw_vm(dice, number, setup):
    storage = dice.choice(["shared", *setup["storages"]])
    if storage == "iscsi" and number >= 3:  # the lab has three LUNs
        storage = "shared"
    if number == 1:  # each set-up has a replicated VM
        storage = dice.choice([name for name in setup["storages"] if name in LOCAL_STORAGES])
    is_local = storage in LOCAL_STORAGES
    jobs = ["sync" if number == 1 else None, "scheduled", "scheduled", "sync"]
    return {
        "vmid": FIRST_VMID + number,
        "node": f"node{dice.randrange(setup['nodes']) + 1}",
        "storage": storage,
        "format": dice.choice(["raw", "qcow2", "qcow2"]) if storage in FILE_STORAGES else "raw",
        "ha": dice.random() < 0.65,
        "replication": dice.choice(jobs) if is_local else None,
        "second_job": setup["nodes"] > 2 and dice.random() < 0.5,
        "tpm": dice.random() < 0.15 and storage in ("shared", "local", "btrfs"),
        "agent": number == 0 and dice.random() < 0.3,
        "firewall": dice.random() < 0.5,
        "bridge": dice.choice(["vmbr0", "vmbr0", "inner"]),
        "owned": dice.random() < 0.4,
        "hook": dice.random() < 0.25,
    }


def draw_options(dice, setup):
    """Of datacenter.cfg."""
    choices = {"fencing": ["hardware"] if setup["fencing"] == "--power-fencing" else [], "migration": ["insecure"],
               "crs": ["ha=static", "ha=dynamic,ha-rebalance-on-start=1"], "max_workers": [1], "ha": ["profile=steady"]}
    return {name: dice.choice(values) for name, values in choices.items() if values and dice.random() < 0.3}


def draw_large_disk(dice, setup):
    """One VM of the storage "local" gets a sparse disk of several TiB instead."""
    if vms := [vm for vm in setup["vms"] if vm["storage"] == "local" and not vm["agent"]]:
        dice.choice(vms)["storage"] = "large"


def draw_setup(dice):
    setup = {"nodes": dice.choice([2, 3, 3, 3, 4, 5]), "fencing": dice.choice(["--watchdog-only", "--power-fencing"])}
    network = dice.choice([[], ["nfs"], ["nfs"], ["iscsi"], ["rbd"]])
    setup["storages"] = ["shared", "local", *dice.choice([[], ["btrfs"], ["zfs"]]), *network]
    setup["vms"] = [draw_vm(dice, number, setup) for number in range(dice.randint(4, 6))]
    # Swarm testing: a seed that repeats a few operations and faults reaches combinations that an even mix misses.
    setup["emphasis"] = {name: dice.choice([0.5, 1, 1, 1, 4]) for name in sorted(OPERATIONS | FAULTS)}
    setup["options"] = draw_options(random.Random(str(setup)), setup)
    draw_large_disk(random.Random(str(setup)), setup)
    return setup


def draw_from(dice, setup, table):
    names = sorted(table)
    return dice.choices(names, [table[name].weight * setup["emphasis"][name] for name in names])[0]


def draw_operation(dice, setup, past, at):
    """PAST: the latest VMs of each operation, and the VMs that have each option of the set-up."""
    name = draw_from(dice, setup, OPERATIONS)
    vmids = [vm["vmid"] for vm in setup["vms"]] * 3 + list(CLONE_VMIDS)
    suitable = [vmid for key in OPERATIONS[name].after for vmid in past[key]]
    vmid = dice.choice(suitable if suitable and dice.random() < 0.85 else vmids)
    is_limited = dice.random() < LIMITED_SHARE.get(name, 0.4 if vmid in past["owned"] else 0.1)
    past[name] = [*past[name][-2:], dice.choice(CLONE_VMIDS) if name in MAKES_VM else vmid]
    return {"at": at, "operation": name, "vm": vmid, "user": "limited" if is_limited else "root",
            "pick": dice.randrange(10000)}


def draw_round(dice, setup, past):
    before = {name: past[name] for name in OPERATIONS}
    times = sorted(round(dice.uniform(0, OPERATIONS_WITHIN_S), 2) for _ in range(dice.randint(8, 14)))
    operations = [draw_operation(dice, setup, past, at) for at in times]
    faults = []
    for _ in range(dice.choice([0, 1, 1, 1, 1, 2, 2])):
        name = draw_from(dice, setup, FAULTS)
        near = dice.choices(operations, [OPERATIONS[step["operation"]].weight for step in operations])[0]
        delay_s = dice.expovariate(2.5) if dice.random() < 0.8 else dice.uniform(0, 5)
        seconds = dice.uniform(*FAULTS[name].seconds) * (3 if dice.random() < 0.08 else 1)
        faults.append({"at": round(near["at"] + delay_s, 2), "fault": name, "vm": near["vm"], "pick": near["pick"],
                       "where": dice.choice(["vm", "vm", "vm", "target", "master"]),
                       "seconds": round(seconds, 1)})
        if FAULTS[name].alone:
            past.update(before)
            return [faults[-1] | {"at": 0, "vm": dice.choice(past["replication"] or [near["vm"]])}]
    return sorted(operations + faults, key=lambda step: step["at"])


def draw_predicted_cut(dice, setup):
    kinds = [name for name in sorted(DAMAGE) if name != "no_witness" or setup["nodes"] == 2]
    damage = {name: dice.choice(["target", "target", "survivor", "survivors"])
              for name in dice.sample(kinds, dice.choice([0, 1, 1, 1, 2]))}
    vms = [vm for vm in setup["vms"] if vm["replication"] or "removed_replica" not in damage] or setup["vms"]
    return [{"at": 0, "fault": "predicted_power_cut", "vm": dice.choice(vms)["vmid"], "pick": dice.randrange(10000),
             "where": "vm", "seconds": 0, "damage": damage}]


def event_step(dice, name, variant):
    return {"at": 0, "event": name, "variant": variant or dice.choice(EVENTS[name].variants), "pick": dice.randrange(10000)}


def deal_events(dice, setup):
    """Yields rounds with each event that the set-up allows, before any comes again."""
    names = [name for name, event in sorted(EVENTS.items()) if event.storage in setup["storages"]]
    while True:
        for name in dice.sample(names, len(names)):
            yield [event_step(dice, name, None)]


def force_events(seed, wanted):
    """A plan with one round for each (event, variant or None) of WANTED, on the seed's set-up and what the events need."""
    dice = random.Random(seed)
    setup = draw_setup(dice)
    setup["storages"] += sorted({EVENTS[name].storage for name, _ in wanted} - set(setup["storages"]))
    return {"seed": seed, "setup": setup, "rounds": [[event_step(dice, *one)] for one in wanted]}


def slip_step(dice, name, variant):
    return {"at": 0, "slip": name, "variant": variant or dice.choice(SLIPS[name].drawn), "pick": dice.randrange(10000)}


def slip_rounds(dice, wanted):
    """Groups the (slip, variant or None) of WANTED. Those that can share a VM follow each other."""
    wanted = iter(wanted)
    while group := list(itertools.islice(wanted, SLIPS_IN_ROUND)):
        yield [slip_step(dice, *one) for one in sorted(group, key=lambda one: SLIPS[one[0]].shares_vm)]


def deal_slips(dice):
    """Yields each variant of each slip before any comes again."""
    deck = [(name, variant) for name, slip in SLIPS.items() for variant in slip.drawn]
    while True:
        yield from dice.sample(deck, len(deck))


def only_slips(seed, wanted, rounds):
    """A plan with the slips of WANTED, or else with ROUNDS of drawn ones. Slips create their VMs, so its set-up is small."""
    dice = random.Random(seed)
    setup = {"nodes": 3, "fencing": "--watchdog-only", "storages": ["shared", "local"], "options": {}, "clocks": False}
    setup["vms"] = [draw_vm(dice, 0, setup) | {"storage": "shared", "ha": True, "replication": None, "tpm": False,
                                               "agent": False}]
    drawn = slip_rounds(dice, wanted) if wanted else itertools.islice(slip_rounds(dice, deal_slips(dice)), rounds)
    return {"seed": seed, "setup": setup, "rounds": list(drawn)}


def draw(seed, rounds):
    dice = random.Random(seed)
    setup = draw_setup(dice)
    past = collections.defaultdict(list, {option: [vm["vmid"] for vm in setup["vms"] if vm[option]]
                                          for option in ("ha", "replication", "owned")})
    past["can_snapshot"] = [vm["vmid"] for vm in setup["vms"]
                            if vm["format"] == "qcow2" or vm["storage"] in ("btrfs", "zfs", "rbd")]
    events, slips = deal_events(dice, setup), slip_rounds(dice, deal_slips(dice))
    kinds = {"operations": lambda: draw_round(dice, setup, past), "predicted": lambda: draw_predicted_cut(dice, setup),
             "event": lambda: next(events), "slips": lambda: next(slips)}
    drawn = [kinds[CYCLE[number % len(CYCLE)]]() for number in range(rounds)]
    return {"seed": seed, "setup": setup, "rounds": drawn}


def shorten(plan, still_fails):
    """Removes rounds and then steps, in ever smaller groups, while STILL_FAILS holds of the rest."""

    def reduce(items, plan_of):
        size = max(len(items) // 2, 1)
        while size and items:
            at = 0
            while at < len(items):
                rest = items[:at] + items[at + size:]
                if rest and still_fails(plan_of(rest)):
                    items = rest
                else:
                    at += size
            size //= 2
        return items

    rounds = reduce(plan["rounds"], lambda rest: plan | {"rounds": rest})

    def with_steps(steps):
        grouped = [[step for number, step in steps if number == wanted] for wanted in range(len(rounds))]
        return plan | {"rounds": [group for group in grouped if group]}

    return with_steps(reduce([(number, step) for number, steps in enumerate(rounds) for step in steps], with_steps))
