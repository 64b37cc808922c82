"""Chooses the tests of `make check-changed`: what has changed, which tests reach it, and which of those fit."""

import collections
import dataclasses
import fnmatch
import functools
import math
import os
import pathlib
import re
import subprocess
import textwrap
from collections.abc import Iterable, Iterator

import c_source
import check_plan
from c_source import Function, Kind, Sources
from check_plan import Case
from reach_record import Entry, Record

# Files that tests use without naming them, and the ids of those tests. Every change also selects the house tests.
LABS = "lab/* lab-more/* shared/*"
RULES = {
    "meson.build": "*",
    "meson_options.txt": "*",
    "src/lab/*_preload.c": LABS,
    "src/lab/*.sh": LABS,
    "tools/guest/*": LABS,
    "tests/lab/shared-lab": "shared/*",
    "tests/ui/*.test.ts": "ui/*",
    "ui/*": "ui/* lab/ui-* lab-more/ui-*",
    "docs/guide/*": "ui/ui-units lab-more/manual-samples",
    "packaging/*": "*/update-package* lab-more/setup",
}
OWNERS_MAX = 4  # a script or source file of more tests counts as a library
UNRECORDED_LAB = Entry(0, check_plan.UNKNOWN_DURATION_S, check_plan.UNKNOWN_DURATION_S / 3)
UNRECORDED_SCRIPT = Entry(0, 25, 10)
UNRECORDED_OTHER = Entry(0, 2, 2)
LISTED_MAX = 40  # names in a list of the report, except in a dry run


@dataclasses.dataclass
class Change:
    label: str
    weights: dict[str, float]  # the tests that reach it -> how much they are about it, above 0 and at most 1
    required: set[str] = dataclasses.field(default_factory=set)  # tests that it changes


def git(root: pathlib.Path, *words: str) -> str:
    """Raises ValueError if the command fails."""
    run = subprocess.run(["git", "-C", root, *words], capture_output=True, text=True, errors="replace", check=False)
    if run.returncode != 0:
        raise ValueError(run.stderr.strip() or f"git {' '.join(words)} failed")
    return run.stdout


def find_base(root: pathlib.Path, wanted: str | None) -> str:
    """The newest commit that HEAD shares with this one, by default with its upstream branch or else with main."""
    reason = None
    for name in [wanted] if wanted else ["@{upstream}", "main", "HEAD"]:
        try:
            return git(root, "merge-base", "--end-of-options", name, "HEAD").strip()
        except ValueError as error:
            reason = error
    raise ValueError(f"cannot compare with '{wanted or 'HEAD'}': {reason}")


def words_of(path: str) -> set[str]:
    """The first five letters of each word, so that `replica` matches `replication`."""
    return {word[:5] for word in re.findall(r"[a-z]{2,}", path.partition("/")[2].partition(".")[0])} - {"core", "short"}


class TestFiles:
    """Which tests use a file, according to their commands and the names in their code."""

    def __init__(self, root: pathlib.Path, build: pathlib.Path, cases: list[Case]) -> None:
        self.root = root
        self.files = set(git(root, "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")[:-1])
        self.name_counts = collections.Counter(file.rpartition("/")[2] for file in self.files)
        self.owners: dict[str, set[str]] = {}
        executables = check_plan.read_executables(build)
        for case in cases:
            for word in [f"{case.script.split()[0]}.sh"] if case.script else case.test.command:
                beside = pathlib.Path(case.test.command[0]).parent / word
                for path in executables.get(build / word, [str(beside)]):
                    if (file := os.path.relpath(path, root)) in self.files:
                        self.owners.setdefault(file, set()).add(case.id)

    @functools.cached_property
    def code(self) -> dict[str, str]:
        """The code of tests and tools, without lines of comments."""
        code = {}
        for file in self.files:
            if file.startswith(("tests/", "tools/")) and (self.root / file).is_file():
                text = (self.root / file).read_text(errors="replace")
                if file.endswith((".sh", ".py", ".ts", ".mjs", ".c", ".h")) or text.startswith("#!"):
                    code[file] = re.sub(r"(?m)^\s*(#(?!include)|//|/?\* ).*", "", text)
        return code

    def find_users(self, file: str) -> set[str]:
        """The files that name it. A name that several files have needs its directory, unless the user is in there too."""
        path = pathlib.PurePath(file)
        near = [rf"(?<![\w.-]){re.escape(path.name)}" if path.suffix else rf"/{re.escape(path.name)}"]
        if path.suffix in (".py", ".ts"):
            near.append(rf"(?:import |from |from ['\"]\./){re.escape(path.stem)}")
        far = near if self.name_counts[path.name] <= 1 else [re.escape("/".join(path.parts[-2:]))]
        inside, outside = (re.compile(rf"(?:{'|'.join(patterns)})(?![\w-])") for patterns in (near, far))
        return {
            user
            for user, code in self.code.items()
            if path.stem in code and (inside if os.path.dirname(user) == str(path.parent) else outside).search(code)
        }

    def find_data_users(self, file: str) -> set[str]:
        """Tests read a directory of data as a whole. They name it, or lie in or above it."""
        parts = file.split("/")
        if parts[0] != "tests" or len(parts) < 3 or parts[-1] in ("meson.build", "README.md") or file in self.code:
            return set()
        named = {user for user, code in self.code.items() if len(parts) > 3 and "/".join(parts[1:3]) in code}
        for directory in pathlib.PurePath(file).parents[:-2]:
            if parts[1] != "lab" and (beside := {own for own in self.owners if os.path.dirname(own) == str(directory)}):
                return named | beside
        return named

    def find_tests(self, file: str) -> set[str]:
        found = {file} | self.find_data_users(file)
        pending = list(found)
        while pending:
            new = self.find_users(pending.pop()) - found
            found |= new
            pending += new
        return {test for user in found for test in self.owners.get(user, ())}


class Reach:
    """Which tests reach a part of src/, according to the record and the current sources."""

    def __init__(self, record: Record, sources: Sources) -> None:
        self.record = record
        self.sources = sources
        self.shares: dict[str, dict[str, float]] = {}

    def share_of(self, file: str) -> dict[str, float]:
        """For each test, how much of the file it reaches, at most 1. A function counts more if few tests reach it."""
        if file not in self.shares:
            sums: dict[str, float] = collections.defaultdict(float)
            for function in self.record.by_file.get(file, []):
                tests = self.record.tests_of([function])
                for test in tests:
                    sums[test] += 1 / len(tests)
            most = max(sums.values(), default=1)
            self.shares[file] = {test: value / most for test, value in sums.items()}
        return self.shares[file]

    def tests_of_file(self, file: str, seen: set[Function]) -> set[str]:
        """A file without recorded functions has the tests of the code that uses it."""
        if file in self.record.by_file:
            return self.record.tests_of(self.record.by_file[file])
        names = {found.name for found in self.sources.definitions(file) if found.name and not found.is_static}
        return {test for name in names for test in self.tests_of_name(Function(file, name), seen)}

    def tests_of_name(self, function: Function, seen: set[Function]) -> set[str]:
        """For a function or variable. A test that was recorded before it existed counts if it reaches a user of it."""
        if function in seen:
            return set()
        seen.add(function)
        known = [function]
        if function not in self.record.numbers:  # it may have moved
            known = [old for old in self.record.by_name.get(function.name, []) if not self.sources.defines(old)]
        since_s = min((self.record.known_since_s[old] for old in known), default=math.inf)
        older = {test for test, entry in self.record.entries.items() if entry.recorded_at_s < since_s}
        tests = self.record.tests_of(known)
        for file, user in self.sources.users(*function) if older else []:
            if user.kind is Kind.FUNCTION or (user.name and file not in self.record.by_file):
                tests |= older & self.tests_of_name(Function(file, user.name), seen)
            else:
                tests |= older & self.tests_of_file(file, seen)
        return tests

    def find_readers(self, variables: set[Function]) -> set[Function]:
        """The functions that name these variables, or a table that leads to them."""
        readers = set()
        seen, pending = set(variables), list(variables)
        while pending:
            for file, user in self.sources.users(*pending.pop()):
                found = Function(file, user.name)
                if user.kind is Kind.FUNCTION:
                    readers.add(found)
                elif user.name and found not in seen:
                    seen.add(found)
                    pending.append(found)
        return readers

    def tests_of_data(self, file: str, data: list[c_source.Definition]) -> set[str]:
        """Code in other files can read a table without calling a function of this one, as it does the API's methods.

        Every lab reads those tables, so labs count only if the file has no functions or exports the changed table.
        """
        tables = (found for found in self.sources.definitions(file) if found.kind is Kind.DATA and found.name)
        readers = self.record.tests_of(self.find_readers({Function(file, table.name) for table in tables}))
        if all(found.is_static for found in data if found.name) and file in self.record.by_file:
            readers = {test for test in readers if not any(fnmatch.fnmatchcase(test, labs) for labs in LABS.split())}
        return readers | self.tests_of_file(file, set())

    def weigh(self, tests: Iterable[str], file: str) -> dict[str, float]:
        share = self.share_of(file)
        return {test: 0.1 + 0.9 * share.get(test, 0) for test in tests}

    def find_changes(self, file: str, old_text: str) -> Iterator[Change]:
        old, new = (collections.Counter(side) for side in (c_source.parse(old_text), self.sources.definitions(file)))
        changed = [found for found in (old - new) + (new - old) if found.kind is not Kind.DECLARATION]
        if file.endswith(".h"):
            if changed:
                functions = (f for user in self.sources.includers(file) for f in self.record.by_file.get(user, []))
                yield Change(file, self.weigh(self.record.tests_of(functions), f"{file[:-2]}.c"))
            return
        for name in sorted({found.name for found in changed if found.kind is Kind.FUNCTION}):
            function = Function(file, name)
            if self.sources.defines(function):
                yield Change(str(function), self.weigh(self.tests_of_name(function, set()), file))
            elif tests := self.record.tests_of([function]):
                yield Change(f"{function} (removed)", self.weigh(tests, file))
        data = [found for found in changed if found.kind is Kind.DATA]
        if data and ((tests := self.tests_of_data(file, data)) or file in self.sources.texts):
            yield Change(file, self.weigh(tests, file))


def find_changes(root: pathlib.Path, build: pathlib.Path, base: str, cases: list[Case], record: Record) -> list[Change]:
    """Compares the working tree with the commit, so uncommitted and untracked files count."""
    listed = git(root, "diff", "-z", "--name-only", "--no-renames", base, "--")
    files = sorted(set((listed + git(root, "ls-files", "-z", "--others", "--exclude-standard")).split("\0")[:-1]))
    old_files = set(git(root, "ls-tree", "-rz", "--name-only", base, "src").split("\0"))
    reach, test_files, ids = Reach(record, Sources(root)), TestFiles(root, build, cases), {case.id for case in cases}
    changes = []
    for file in files:
        patterns = [word for glob, words in RULES.items() if fnmatch.fnmatchcase(file, glob) for word in words.split()]
        if not patterns and file.startswith("src/") and file.endswith((".c", ".h")):
            found = list(reach.find_changes(file, git(root, "show", f"{base}:{file}") if file in old_files else ""))
        else:
            tests = test_files.find_tests(file) | {test for pattern in patterns for test in fnmatch.filter(ids, pattern)}
            owners = test_files.owners.get(file, set())
            found = [Change(file, dict.fromkeys(tests, 0.5), owners if len(owners) <= OWNERS_MAX else set())]
            if not tests and (file.endswith((".md", "meson.build", "tests/reached.xz")) or not (root / file).exists()):
                continue
        # A test that is named after the subject of the file checks its results more closely than one that passes through.
        subject = words_of(file)
        for change in found:
            change.weights = {t: w * (1 if words_of(t) & subject else 0.5) for t, w in change.weights.items() if t in ids}
        changes += found
    if files:
        changes.append(Change("", {test: 1 for test in ids if test.startswith(("house/", "other/"))}))
    return changes


class Schedule:
    """Predicts how long tools/check takes for some cases."""

    def __init__(self, record: Record, cpus: int) -> None:
        self.record = record
        self.cpus = cpus

    def entry_of(self, case: Case) -> Entry:
        default = UNRECORDED_SCRIPT if case.test.shared_scripts else UNRECORDED_LAB if case.test.is_lab else UNRECORDED_OTHER
        return self.record.entries.get(case.id, default)

    def cost_s(self, case: Case) -> float:
        """What the case adds to a run that keeps the machine busy."""
        entry, test = self.entry_of(case), case.test
        if not test.is_lab:  # its duration was measured at the lowest priority
            return entry.cpu_s / self.cpus + 0.05
        return max(entry.cpu_s / self.cpus, entry.wall_s / (1 if test.alone else self.cpus + (not test.quiet)))

    def duration_s(self, cases: list[Case]) -> float:
        """A phase takes as long as its work or its longest test. A shared lab starts once for its scripts."""
        starts = {case.test.name: Case(case.test) for case in cases if case.script}
        work_s: dict[int, float] = collections.defaultdict(float)
        longest_s: dict[int, float] = collections.defaultdict(float)
        test_s: dict[str, float] = collections.defaultdict(float)
        for case in [*cases, *starts.values()]:
            entry, phase = self.entry_of(case), case.test.phase
            work_s[phase] += self.cost_s(case)
            test_s[case.test.id] += entry.wall_s if case.test.is_lab else entry.cpu_s
            longest_s[phase] = max(longest_s[phase], test_s[case.test.id])
        return sum(max(work_s[phase], longest_s[phase]) for phase in work_s)


def rank(changes: list[Change], cases: list[Case], schedule: Schedule, limit_s: float) -> tuple[list[Case], list[Case]]:
    """Returns the chosen cases and those that do not fit, each with the most useful first.

    A change is worth more to a test if few tests reach it, and less with each chosen test that reaches it too.
    Lab tests and the others are counted apart, because many cheap unit tests do not replace one run of the daemons.
    """
    by_id = {case.id: case for case in cases}
    gains: dict[str, list[tuple[tuple[int, bool], float]]] = {}
    for number, change in enumerate(changes):
        counts = collections.Counter(by_id[test].test.is_lab for test in change.weights)
        for test, weight in change.weights.items():
            is_lab = by_id[test].test.is_lab
            gains.setdefault(test, []).append(((number, is_lab), weight / math.sqrt(counts[is_lab])))
    required = {test for change in changes for test in change.required}
    costs = {test: math.sqrt(schedule.cost_s(by_id[test]) + 0.1) for test in gains}
    covered: collections.Counter[tuple[int, bool]] = collections.Counter()
    chosen: list[Case] = []
    left_out: list[Case] = []

    def worth(test: str) -> tuple[bool, float, str]:
        return test in required, sum(gain / (1 + covered[key]) for key, gain in gains[test]) / costs[test], test

    while gains:
        best = max(gains, key=worth)
        if best in required or schedule.duration_s([*chosen, by_id[best]]) <= limit_s:
            chosen.append(by_id[best])
            covered.update(key for key, _ in gains[best])
        else:
            left_out.append(by_id[best])
        del gains[best]
    return chosen, left_out


@dataclasses.dataclass
class Selection:
    base: str
    changes: list[Change]
    chosen: list[Case]  # the cheapest first
    left_out: list[Case]  # the most useful first
    unrecorded: list[Case]
    schedule: Schedule

    @property
    def required(self) -> set[str]:
        return {test for change in self.changes for test in change.required}

    def print_plan(self, in_full: bool) -> None:
        if not self.changes:
            print(f"nothing has changed since {self.base[:8]}; BASE=COMMIT compares with an older commit", flush=True)
            return
        for case in self.chosen if in_full else []:
            reasons = [change.label for change in self.changes if change.label and case.id in change.weights]
            more = f" and {len(reasons) - 1} more" if len(reasons) > 1 else ""
            reason = "it has changed" if case.id in self.required else reasons[0] + more if reasons else "any change"
            print(f"{self.schedule.cost_s(case):6.1f} s  {case.id}: {reason}")
        minutes = self.schedule.duration_s(self.chosen) / 60
        count = len(self.changes) - 1
        print(f"{count} changes since {self.base[:8]}: {len(self.chosen)} tests, about {minutes:.1f} minutes", flush=True)

    def print_gaps(self, in_full: bool) -> None:
        ran = {case.id for case in self.chosen}
        changes = [change for change in self.changes if change.label]
        lists = {
            "left out for lack of time, the most useful first": [case.id for case in self.left_out],
            "not selected because they have no record (make record)": sorted(case.id for case in self.unrecorded),
            "changed, but only tests that were left out reach it": [
                change.label for change in changes if change.weights and not ran & change.weights.keys()
            ],
            "changed, but no test is known to reach it": [change.label for change in changes if not change.weights],
        }
        for title, names in lists.items():
            if names:
                shown = names if in_full or len(names) <= LISTED_MAX else [*names[:LISTED_MAX], "... (DRY=1 lists all)"]
                print(f"{title} ({len(names)}):")
                print(textwrap.indent(textwrap.fill(", ".join(shown), 116, break_on_hyphens=False), "    "))


def select(root: pathlib.Path, build: pathlib.Path, record: Record, base: str | None, limit_s: float) -> Selection:
    """Raises ValueError if the commit does not exist."""
    base, cases = find_base(root, base), check_plan.cases_of(check_plan.read_tests(build))
    changes = find_changes(root, build.resolve(), base, cases, record)
    schedule = Schedule(record, len(os.sched_getaffinity(0)))
    chosen, left_out = rank(changes, cases, schedule, limit_s)
    considered = {case.id for case in chosen + left_out}
    in_src = any("src/" in change.label for change in changes)
    unrecorded = [case for case in cases if in_src and case.id not in record.entries and case.id not in considered]
    chosen.sort(key=lambda case: (case.test.phase, schedule.cost_s(case), case.id))
    return Selection(base, changes, chosen, left_out, unrecorded, schedule)
