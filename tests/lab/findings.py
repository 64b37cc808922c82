#!/usr/bin/env python3
"""Runs the cases of finding_cases. findings.sh starts the lab, and numbers the TAP lines.

findings.py part|options|run WORD...      a WORD is a part, a scene, a kind, a row or a case, or "short"
"""
import contextlib
import importlib
import sys
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

import finding_proof as proof
from finding_catalogue import kind_of

PARALLEL_MAX = 12
# These need nothing but a plain lab, and end within seconds.
SHORT = {"config_lost", "confinement", "unencrypted", "start_waits_for_lock"}


def load_cases():
    for path in sorted((proof.HERE / "finding_cases").glob("*.py")):
        importlib.import_module(f"finding_cases.{path.stem}")
    return proof.CASES


def names_of(case):
    name = case.run.__name__
    return {name, case.scene, proof.SCENES[case.scene].part, *case.rows, *map(kind_of, case.rows),
            "short" if name in SHORT else name}


def run_case(case):
    current, lines, began = proof.current, [], time.monotonic()
    current.commands, current.proven, current.received = set(), {}, len(proof.notifications())
    try:
        with contextlib.ExitStack() as current.undo:
            case.run()
        proof.expect(set(current.proven) == set(case.rows), f"it has proven other rows than its own: {set(current.proven)}")
    except proof.Skipped as why:
        lines += [f"ok - {row} # SKIP {why}" for row in case.rows]
    except Exception as error:  # noqa: BLE001 (the other cases continue)
        while error:  # an undo step may have failed too
            places = [f"{frame.name}:{frame.lineno}" for frame in traceback.extract_tb(error.__traceback__)
                      if "finding_cases" in frame.filename]
            lines[:0] = [f"# {line}" for line in f"{' '.join(places)}: {error}".splitlines()]
            error = error.__context__
        failed = [row for row in case.rows if row not in current.proven] or [case.run.__name__]
        lines += [f"not ok - {name}" for name in failed]
    lines += [f"ok - {row}: {how}" for row, how in current.proven.items()]
    print("\n".join([*lines, f"# {case.run.__name__} took {time.monotonic() - began:.0f} s", ""]), end="", flush=True)


def send_to_receiver():
    if "hook" not in proof.on("node1", "pvesh get /cluster/notifications/targets"):
        proof.add_webhook("hook")
    proof.on("node1", "pvesh set /cluster/notifications/matchers/default-matcher --target hook")
    proof.receiver.set()


def main(verb, *words):
    cases = [case for case in load_cases() if names_of(case) & set(words)]
    unknown = set(words).difference(*map(names_of, cases))
    parts = {proof.SCENES[case.scene].part for case in cases}
    if unknown or len(parts) != 1:
        sys.exit(f"no case has {' '.join(unknown)}" if unknown else f"select one part of: {' '.join(parts or proof.PARTS)}")
    if verb != "run":
        part = parts.pop()
        print(part if verb == "part" else "" if words == ("short",) else proof.PARTS[part])
        return
    for name, scene in proof.SCENES.items():
        chosen = [case for case in cases if case.scene == name]
        if chosen and name not in ("new", "members", "releases") and not proof.receiver.is_set():
            send_to_receiver()
        with ThreadPoolExecutor(PARALLEL_MAX if scene.is_parallel else 1) as pool:
            list(pool.map(run_case, chosen))


if __name__ == "__main__":
    main(*sys.argv[1:])
