"""Decides which tests tools/check runs on a quiet machine, and which belong to a shard."""

import dataclasses
import json
import pathlib
import re
import subprocess

SOURCE = pathlib.Path(__file__).resolve().parent.parent
DURATIONS = SOURCE / "tests" / "durations"
UNKNOWN_DURATION_S = 150
SHARDS_MAX = 64
RECORDED_SHARDS = 8  # tests/durations has the shard of each test for this count


@dataclasses.dataclass(frozen=True)
class Test:
    name: str
    suites: frozenset[str]
    scripts: frozenset[str]  # the file names of the programs that it runs
    alone: bool  # no other test runs beside it
    quiet: bool  # only other tests about timing do
    priority: int = 0


def read_list(path: pathlib.Path) -> list[list[str]]:
    """The words of each line that is not empty or a comment."""
    return [words for line in path.read_text().splitlines() if (words := line.partition("#")[0].split())]


def scripts_of(command: list[str]) -> frozenset[str]:
    """Meson puts the interpreter before a script that is not executable."""
    names = [pathlib.Path(word).name for word in command]
    if "shared-lab" in names:
        return frozenset(f"{test.split()[0]}.sh" for test in command[names.index("shared-lab") + 3 :])
    return frozenset(names[:2])


def read_tests(build: pathlib.Path) -> list[Test]:
    timing = {name for words in read_list(SOURCE / "tests" / "lab" / "timing-tests") for name in words}
    text = subprocess.run(["meson", "introspect", "--tests", build], capture_output=True, text=True, check=True).stdout
    tests = []
    for row in json.loads(text):
        suites = frozenset(suite.partition(":")[2] for suite in row["suite"])
        scripts, alone = scripts_of(row["cmd"]), not row["is_parallel"]
        tests.append(Test(row["name"], suites, scripts, alone, alone or bool(scripts & timing), row["priority"]))
    return tests


def of_make_check(tests: list[Test]) -> list[Test]:
    return [test for test in tests if not test.suites & {"lint", "lab-more", "soak"}]


def names_in_order(tests: list[Test]) -> list[str]:
    """Meson starts tests in the order of their names on its command line, and waits for all before one that runs alone."""
    durations = read_durations()
    ordered = sorted(tests, key=lambda test: (test.alone, -test.priority, -durations.get(test.name, 0), test.name))
    return list(dict.fromkeys(test.name for test in ordered))


def read_durations() -> dict[str, int]:
    return {row[0]: int(row[1]) for row in read_list(DURATIONS)}


def read_shards() -> dict[str, int]:
    return {row[0]: int(row[2]) for row in read_list(DURATIONS) if len(row) > 2}


def record_durations(tests: list[Test], measured: dict[str, int]) -> None:
    """Also records the shard of each of these tests, which are all of `make check-more`."""
    durations = read_durations()
    parts = split(tests, RECORDED_SHARDS, durations)
    shards = read_shards() | {test.name: number for number, part in enumerate(parts, 1) for test in part}
    durations = dict.fromkeys(shards, UNKNOWN_DURATION_S) | durations | measured
    comments = [line for line in DURATIONS.read_text().splitlines() if line.startswith("#")]
    rows = [f"{name} {seconds} {shards.get(name, '')}".rstrip() for name, seconds in sorted(durations.items())]
    DURATIONS.write_text("\n".join(comments + rows) + "\n")


def parse_shard(text: str) -> tuple[int, int]:
    match = re.fullmatch(r"([0-9]+)/([0-9]+)", text)
    if not match or not 1 <= int(match[1]) <= int(match[2]) <= SHARDS_MAX:
        raise ValueError(f"invalid shard '{text}': expected K/N with 1 <= K <= N <= {SHARDS_MAX}, such as 3/8")
    return int(match[1]), int(match[2])


def cost_s(test: Test, durations: dict[str, int]) -> float:
    """What the test adds to a run of `make check-more` on two CPUs."""
    side_by_side = 1 if test.alone else 2 if test.quiet else 3
    return durations.get(test.name, UNKNOWN_DURATION_S) / side_by_side


def split(tests: list[Test], count: int, durations: dict[str, int]) -> list[list[Test]]:
    """A test keeps its recorded shard. Each other one, the most costly first, goes to the shard that is shortest so far."""
    recorded = read_shards() if count == RECORDED_SHARDS else {}
    shards = [[test for test in tests if recorded.get(test.name) == number] for number in range(1, count + 1)]
    others = [test for test in tests if test.name not in recorded]
    for test in sorted(others, key=lambda test: (-cost_s(test, durations), test.name)):
        min(shards, key=lambda shard: sum(cost_s(other, durations) for other in shard)).append(test)
    return shards
