"""The tests of a build: which of them tools/check runs on a quiet machine, and which belong to a shard."""

import dataclasses
import json
import pathlib
import re
from typing import Any

SOURCE = pathlib.Path(__file__).resolve().parent.parent
DURATIONS = SOURCE / "tests" / "durations"
UNKNOWN_DURATION_S = 150
SHARDS_MAX = 64
IMBALANCE_MAX = 1.07  # of the longest recorded shard to the shortest
RECORDED_SHARDS = 8  # tests/durations has the shard of each test for this count


@dataclasses.dataclass(frozen=True)
class Test:
    name: str
    suites: frozenset[str]
    scripts: frozenset[str]  # the file names of the programs that it runs
    alone: bool  # no other test runs beside it
    quiet: bool  # only other tests about timing do
    priority: int = 0
    command: tuple[str, ...] = ()

    @property
    def id(self) -> str:
        """Two suites may use the same name."""
        return f"{min(self.suites) or 'other'}/{self.name}"

    @property
    def is_lab(self) -> bool:
        return bool(self.suites & {"lab", "lab-more"})

    @property
    def phase(self) -> int:
        """A selection runs in phases: tests without a lab, labs side by side, those about timing, those that run alone."""
        return 0 if not self.is_lab else 1 + self.quiet + self.alone

    @property
    def shared_scripts(self) -> tuple[str, ...]:
        """Of a row of shared_labs: each script's name, with its arguments."""
        names = [pathlib.Path(word).name for word in self.command]
        return self.command[names.index("shared-lab") + 3 :] if "shared-lab" in names else ()


@dataclasses.dataclass(frozen=True)
class Case:
    """What is recorded and selected: a test, or one script of a shared lab."""

    test: Test
    script: str = ""

    @property
    def id(self) -> str:
        return f"shared/{self.script.replace(' ', '-')}" if self.script else self.test.id


def read_list(path: pathlib.Path) -> list[list[str]]:
    """The words of each line that is not empty or a comment."""
    return [words for line in path.read_text().splitlines() if (words := line.partition("#")[0].split())]


def scripts_of(command: list[str]) -> frozenset[str]:
    """Meson puts the interpreter before a script that is not executable."""
    names = [pathlib.Path(word).name for word in command]
    if "shared-lab" in names:
        return frozenset(f"{test.split()[0]}.sh" for test in command[names.index("shared-lab") + 3 :])
    return frozenset(names[:2])


def introspect(build: pathlib.Path, what: str) -> Any:
    return json.loads((build / "meson-info" / f"intro-{what}.json").read_text())


def read_tests(build: pathlib.Path) -> list[Test]:
    timing = {name for words in read_list(SOURCE / "tests" / "lab" / "timing-tests") for name in words}
    tests = []
    for row in introspect(build, "tests"):
        suites = frozenset(suite.partition(":")[2] for suite in row["suite"])
        scripts, alone = scripts_of(row["cmd"]), not row["is_parallel"]
        quiet = alone or bool(scripts & timing)
        tests.append(Test(row["name"], suites, scripts, alone, quiet, row["priority"], tuple(row["cmd"])))
    return tests


def read_executables(build: pathlib.Path) -> dict[pathlib.Path, list[str]]:
    """The source files of each executable, without those of its libraries."""
    return {
        pathlib.Path(row["filename"][0]): [file for part in row["target_sources"] for file in part.get("sources", [])]
        for row in introspect(build, "targets")
        if row["type"] == "executable"
    }


def find_logged(tests: list[Test], logged_name: str) -> Test | None:
    """Meson's log calls a test `project:suite+suite / name`."""
    *prefix, name = re.split(r" / |[:+]", logged_name)
    named = [test for test in tests if test.name == name]
    return max(named, key=lambda test: len(test.suites & set(prefix))) if named else None


def cases_of(tests: list[Test]) -> list[Case]:
    """Those of `make check` and `make check-more`."""
    wanted = [test for test in tests if not test.suites & {"lint", "soak"}]
    return [Case(test, script) for test in wanted for script in test.shared_scripts or [""]]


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
    durations = read_durations() | measured
    parts = balance(split(tests, RECORDED_SHARDS, durations), durations)
    shards = read_shards() | {test.name: number for number, part in enumerate(parts, 1) for test in part}
    durations = dict.fromkeys(shards, UNKNOWN_DURATION_S) | durations
    comments = [line for line in DURATIONS.read_text().splitlines() if line.startswith("#")]
    rows = [f"{name} {seconds} {shards.get(name, '')}".rstrip() for name, seconds in sorted(durations.items())]
    DURATIONS.write_text("\n".join(comments + rows) + "\n")


def balance(shards: list[list[Test]], durations: dict[str, int]) -> list[list[Test]]:
    """Moves tests from the longest shard to the shortest, until these differ little."""
    while True:
        costs = [sum(cost_s(test, durations) for test in shard) for shard in shards]
        longest, shortest, gap_s = shards[costs.index(max(costs))], shards[costs.index(min(costs))], max(costs) - min(costs)
        movable = [test for test in longest if 0 < cost_s(test, durations) < gap_s - 1]
        if max(costs) <= IMBALANCE_MAX * min(costs) or not movable:
            return shards
        _, _, test = min((abs(gap_s / 2 - cost_s(test, durations)), test.name, test) for test in movable)
        longest.remove(test)
        shortest.append(test)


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
