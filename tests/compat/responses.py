#!/usr/bin/env python3
"""Records which commands and requests succeed on a node of a lab, and the fields and types of their responses.

Usage: responses.py RELEASE-SOURCE PASSWORD change RECORD    runs populate.txt and commands.txt
       responses.py RELEASE-SOURCE PASSWORD read RECORD      adds every GET method, as far as its response is steady
       responses.py RELEASE-SOURCE PASSWORD compare RECORD EXPECTED
                                                             reads too, and prints what EXPECTED has and RECORD lacks

The requests and methods are those of the release. A record maps each to its facts: "succeeds" and "PLACE is TYPE".
"""
import json
import re
import subprocess
import sys
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "api"))
import check_responses  # noqa: E402
import intended  # noqa: E402

# Statistics and the state of other daemons arrive a little later, and later still on a busy machine.
SETTLE_SECONDS = 120
COMMAND_SECONDS = 300
# Their entries depend on the timing, so only the fields count that all entries of a longer list have.
EVENTS_MIN = 5
EVENT_LISTS = r"GET .*/(history|timeline|record|doctor|log|syslog|journal|rrddata|revisions|revisions/\{revision\})(\?.*)?"
HA_REQUEST_ID = r"\d+\.\d+-\d+"
GENERATED_IDS = [(r"UPID:[^/]+", "{upid}"), (r"(?<=/revisions/)\d+", "{revision}"), (r"vzdump-qemu-[^/]+", "{archive}"),
                 (r"(?<=proof=)\w+", "{proof}")]


def facts_of(place, value):
    kind = check_responses.type_of(value)
    if kind != "null":
        yield f"{place} is {'number' if kind == 'integer' else kind}"
    if kind == "array":
        for item in value:
            yield from facts_of(place + "[]", item)
    elif kind == "object":
        for name, member in value.items():
            yield from facts_of(f"{place}.{'{id}' if re.fullmatch(HA_REQUEST_ID, name) else name}", member)


def steady_facts(name, data):
    if name == "GET /openapi":  # parameters.py compares that document
        return set()
    facts = set(facts_of("data", data))
    if not re.fullmatch(EVENT_LISTS, name):
        return facts
    if isinstance(data, list) and len(data) >= EVENTS_MIN:
        return {"data is array"} | set.intersection(*(set(facts_of("data[]", item)) for item in data))
    return {fact for fact in facts if "[]" not in fact}


class RecordingApi(check_responses.Api):
    def __init__(self, is_changing):
        self.record, self.is_changing = {}, is_changing
        super().__init__()

    def call(self, verb, path, form=""):
        status, body = super().call(verb, path, form)
        name = f"{verb} {path}" + (f"?{form}" if form and path != "/access/ticket" else "")
        for pattern, placeholder in GENERATED_IDS:
            name = re.sub(pattern, placeholder, name)
        if status == 200 and not (verb == "GET" and self.is_changing):
            self.record.setdefault(name, set()).update({"succeeds"}, steady_facts(name, body["data"]))
        return status, body


def output_facts(mode, text):
    if mode == "labels":
        return {f"label {label}" for label in re.findall(r"^([A-Za-z][\w -]*):", text, re.MULTILINE)}
    if mode == "columns":
        return {f"column {n + 1} is {word}" for n, word in enumerate(text.partition("\n")[0].split())}
    return set(facts_of("output", json.loads(text))) if mode == "json" else set()


def change():
    """Returns the record, and the failures."""
    api = RecordingApi(is_changing=True)
    failures = list(check_responses.populate(api))
    for line in (HERE / "commands.txt").read_text().splitlines():
        if not line or line.startswith("#"):
            continue
        mode, command = re.fullmatch(r"(?:(labels|columns): )?(.*)", line).groups()
        result = subprocess.run(command, shell=True, capture_output=True, text=True, timeout=COMMAND_SECONDS, check=False)
        if result.returncode != 0:
            failures.append(f"{command}: {(result.stderr or result.stdout).strip()[-300:]}")
        else:
            api.record[command] = {"succeeds"} | output_facts("json" if command.endswith(" json") else mode, result.stdout)
    return api.record, failures


def read():
    api = RecordingApi(is_changing=False)
    check_responses.read_everything(api)
    return api.record


def load(path):
    return {name: set(facts) for name, facts in json.loads(Path(path).read_text()).items()}


def missing(record, expected):
    for name, facts in sorted(expected.items()):
        if name not in record:
            yield f"{name}: no longer succeeds"
        else:
            yield from (f"{name}: lacks '{fact}'" for fact in sorted(facts - record[name]))


def compare(record, expected):
    deadline = time.monotonic() + SETTLE_SECONDS
    while True:
        for name, facts in read().items():
            record.setdefault(name, set()).update(facts)
        problems = list(missing(record, expected))
        may_arrive = any(problem.startswith("GET ") and not intended.covers(problem) for problem in problems)
        if not may_arrive or time.monotonic() > deadline:
            return problems
        time.sleep(5)


def main():
    step, path = sys.argv[3:5]
    record, problems = change() if step == "change" else (load(path), [])
    if step == "read":
        first = read()
        time.sleep(3)
        record |= {name: facts & first[name] for name, facts in read().items() if name in first}
    elif step == "compare":
        problems = compare(record, load(sys.argv[5]))
    Path(path).write_text(json.dumps({name: sorted(facts) for name, facts in record.items()}, indent=1))
    print(f"# {step}: {len(record)} commands and requests, {sum(map(len, record.values()))} facts")
    for problem in problems:
        print(" ".join(problem.split()))
    return bool(problems)


if __name__ == "__main__":
    sys.exit(main())
