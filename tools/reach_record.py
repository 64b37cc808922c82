"""The file tests/reached.xz: for each test, its cost and the functions that it has reached.

It is compressed JSON. `functions` lists [file, name, time when first known], and each test has a bitmap over that list.
Functions are stored by name, so the record stays valid while their lines change.
"""

import dataclasses
import json
import lzma
import os
import pathlib
import re
from collections.abc import Iterable
from typing import Self

from c_source import Function

PATH = "tests/reached.xz"


@dataclasses.dataclass(frozen=True)
class Entry:
    recorded_at_s: int
    wall_s: float
    cpu_s: float
    bits: int = 0  # bit N stands for function N of the record


class Record:
    def __init__(self, known_since_s: dict[Function, int], entries: dict[str, Entry]) -> None:
        self.known_since_s = known_since_s  # an older entry says nothing about the function
        self.entries = entries  # by the id of a check_plan.Case
        self.functions = list(known_since_s)
        self.numbers = {function: number for number, function in enumerate(self.functions)}
        self.by_file: dict[str, list[Function]] = {}
        self.by_name: dict[str, list[Function]] = {}
        for function in self.functions:
            self.by_file.setdefault(function.file, []).append(function)
            self.by_name.setdefault(function.name, []).append(function)

    @classmethod
    def load(cls, path: pathlib.Path) -> Self:
        """A missing file is an empty record. Raises ValueError if it is damaged."""
        if not path.exists():
            return cls({}, {})
        try:
            stored = json.loads(lzma.decompress(path.read_bytes()))
            return cls(
                {Function(file, name): since_s for file, name, since_s in stored["functions"]},
                {test: Entry(at_s, wall_s, cpu_s, int(bits, 16)) for test, at_s, wall_s, cpu_s, bits in stored["tests"]},
            )
        except (lzma.LZMAError, KeyError, TypeError, ValueError) as error:
            raise ValueError(f"cannot read {path}: {error}. Restore it from git, or delete it") from error

    def save(self, path: pathlib.Path) -> None:
        stored = {
            "functions": [[*function, since_s] for function, since_s in self.known_since_s.items()],
            "tests": [
                [test, entry.recorded_at_s, round(entry.wall_s, 1), round(entry.cpu_s, 1), f"{entry.bits:x}"]
                for test, entry in sorted(self.entries.items())
            ],
        }
        temporary = path.with_name(f".{path.name}.{os.getpid()}")
        temporary.write_bytes(lzma.compress(json.dumps(stored, separators=(",", ":")).encode()))
        temporary.replace(path)

    def mask(self, functions: Iterable[Function]) -> int:
        bits = bytearray(len(self.functions) // 8 + 1)
        for function in functions:
            if (number := self.numbers.get(function)) is not None:
                bits[number // 8] |= 1 << number % 8
        return int.from_bytes(bits, "little")

    def functions_of(self, bits: int) -> list[Function]:
        return [self.functions[match.start()] for match in re.finditer("1", f"{bits:b}"[::-1])]

    def tests_of(self, functions: Iterable[Function]) -> set[str]:
        """The tests that have reached any of them."""
        mask = self.mask(functions)
        return {test for test, entry in self.entries.items() if entry.bits & mask}

    def unreached(self) -> list[Function]:
        bits = (1 << len(self.functions)) - 1
        for entry in self.entries.values():
            bits &= ~entry.bits
        return self.functions_of(bits)


def follow_moves(record: Record, current: set[Function]) -> dict[Function, Function]:
    """What the record's functions are now. One has moved if exactly one new function has its name, or else
    exactly one has its name and lies in a file of the same name."""
    new: dict[str, list[Function]] = {}
    for function in current - record.numbers.keys():
        new.setdefault(function.name, []).append(function)
    moved: dict[Function, Function] = {}
    for old in record.numbers.keys() - current:
        found = new.get(old.name, [])
        if len(found) > 1:
            found = [function for function in found if os.path.basename(function.file) == os.path.basename(old.file)]
        if len(found) == 1:
            moved[old] = found[0]
    return {function: function for function in record.functions if function in current} | moved


def merge(records: list[Record], current: set[Function]) -> Record:
    """Keeps the newest entry of each test, and only the current functions."""
    moves = [follow_moves(record, current) for record in records]
    since_s: dict[Function, int] = {}
    for record, now in zip(records, moves, strict=True):
        for old, function in now.items():
            since_s[function] = min(record.known_since_s[old], since_s.get(function, record.known_since_s[old]))
    merged = Record(dict(sorted(since_s.items())), {})
    for record, now in zip(records, moves, strict=True):
        for test, entry in record.entries.items():
            if test not in merged.entries or merged.entries[test].recorded_at_s <= entry.recorded_at_s:
                reached = (now[function] for function in record.functions_of(entry.bits) if function in now)
                merged.entries[test] = dataclasses.replace(entry, bits=merged.mask(reached))
    return merged
