"""Turns the maps that recorded tests leave in BUILD/reach-maps into entries of the record. Format: reach.d/mark.c."""

import contextlib
import functools
import json
import mmap
import os
import pathlib
import re
import shutil
import struct
import time
from collections.abc import Iterator
from typing import Any

import check_plan
import reach_record
from c_source import Function, Sources
from reach_record import Entry, Record

DIRECTORY = "reach-maps"
MAP_LINE = re.compile(r"(?m)^reach map: (\w+)\n?")  # what run-test prints
SLOTS, SLOT_BYTES, CODE_BYTES_PER_MARK = 64, 1 << 20, 16
SHT_SYMTAB, SHT_NOTE, STT_FUNC, STT_FILE, STB_LOCAL = 2, 7, 2, 4, 0
BUILD_ID_NOTE = struct.pack("=I4s", 3, b"GNU")


class UnknownProgram(Exception):
    """The program was rebuilt after the test ran."""


class Program:
    """A 64-bit ELF executable."""

    def __init__(self, path: pathlib.Path) -> None:
        self.path = path

    def read_sections(self, kind: int) -> Iterator[tuple[bytes, bytes]]:
        """Each section of this type, and the one that it links to."""
        with self.path.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as image:
            start, size, count = struct.unpack_from("=Q10xHH", image, 40)
            headers = [struct.unpack_from("=4xI16xQQI", image, start + number * size) for number in range(count)]
            for found, offset, length, link in headers:
                if found == kind:
                    yield image[offset : offset + length], image[headers[link][1] : headers[link][1] + headers[link][2]]

    def read_build_id(self) -> bytes:
        return next((note[16:24] for note, _ in self.read_sections(SHT_NOTE) if note[8:16] == BUILD_ID_NOTE), b"")

    def read_symbols(self) -> Iterator[tuple[str, dict[str, int]]]:
        """For each object, its file's name and the offsets of its static functions. The other functions have no file."""
        for table, strings in self.read_sections(SHT_SYMTAB):
            text = strings.decode("latin-1")
            groups: list[tuple[str, dict[str, int]]] = [("", {})]
            start = 0
            for name_at, info, section, address in struct.iter_unpack("=IBxHQ8x", table):
                name = text[name_at : text.index("\0", name_at)]
                if info & 15 == STT_FILE:
                    groups.append((name, {}))
                elif info & 15 == STT_FUNC and section != 0:
                    groups[-1 if info >> 4 == STB_LOCAL else 0][1][name] = address
                elif name == "__ehdr_start":
                    start = address
            for file, addresses in groups:
                yield file, {name: address - start for name, address in addresses.items()}


class MapReader:
    def __init__(self, build: pathlib.Path, sources: Sources) -> None:
        self.build = build
        self.exported: dict[str, list[Function]] = {}
        self.statics: dict[str, dict[str, set[str]]] = {}  # a file's name -> its path -> its static functions
        for function, definition in sources.functions.items():
            if definition.is_static:
                paths = self.statics.setdefault(function.file.rpartition("/")[2], {})
                paths.setdefault(function.file, set()).add(function.name)
            else:
                self.exported.setdefault(function.name, []).append(function)
        self.sources = sources
        self.places: dict[bytes, dict[int, Function]] = {}

    @functools.cached_property
    def programs(self) -> dict[bytes, tuple[Program, set[str]]]:
        """Each executable and its own source files, by its build id."""
        found = {}
        for path, files in check_plan.read_executables(self.build).items():
            if path.exists():
                found[Program(path).read_build_id()] = Program(path), {os.path.relpath(f, self.sources.root) for f in files}
        return found

    def locate(self, build_id: bytes) -> dict[int, Function]:
        """The function for each byte of a program's slot."""
        if build_id not in self.programs:
            raise UnknownProgram
        program, own_files = self.programs[build_id]
        places = {}
        for file, offsets in program.read_symbols():
            if not file:
                for name, offset in offsets.items():
                    for function in self.exported.get(name, []):
                        if name != "main" or function.file in own_files:
                            places[offset // CODE_BYTES_PER_MARK] = function
            elif paths := self.statics.get(file):
                # The symbol table has no directories. Files with the same name differ in their functions.
                _, path = max((len(names & offsets.keys()) - len(names - offsets.keys()), p) for p, names in paths.items())
                for name in paths[path] & offsets.keys():
                    places[offsets[name] // CODE_BYTES_PER_MARK] = Function(path, name)
        return places

    def read(self, path: pathlib.Path) -> set[Function]:
        reached: set[Function] = set()
        with path.open("rb") as file:
            for slot, (build_id,) in enumerate(struct.iter_unpack("8s", file.read(SLOTS * 8))):
                if any(build_id):
                    if build_id not in self.places:
                        self.places[build_id] = self.locate(build_id)
                    places = self.places[build_id]
                    marks = os.pread(file.fileno(), max(places, default=0) + 1, slot * SLOT_BYTES)
                    reached.update(function for index, function in places.items() if marks[index])
        return reached


def read_run(
    run: pathlib.Path, test: check_plan.Test, logged: dict[str, Any], reader: MapReader
) -> Iterator[tuple[str, float, float, set[Function]]]:
    """The id, duration, CPU time and functions of each case that has passed. A failed one may have stopped early."""
    cpu_s = sum(map(int, (run / "cpu-us").read_text().split())) / 1e6
    if not test.shared_scripts:
        if logged["result"] == "OK":
            yield test.id, logged["duration"], cpu_s, reader.read(run / "map")
        return
    parts = [line.split(maxsplit=3) for line in (run / "parts").read_text().splitlines()]
    # Each script needs the lab's start and end, and its cost includes the reset after it.
    common = reader.read(run / "map-1") | (reader.read(run / "map") if logged["result"] == "OK" else set())
    for number, (_, _, result, *script) in enumerate(parts):
        if result == "0":
            first, last = parts[number - 1], parts[min(number + 1, len(parts) - 1)]
            spent = [(int(last[column]) - int(first[column])) / 1e6 for column in (0, 1)]
            yield check_plan.Case(test, script[0]).id, spent[0], spent[1], common | reader.read(run / f"map-{number + 1}")
    if logged["result"] == "OK":
        spent = [(int(parts[-1][column]) - int(parts[0][column])) / 1e6 for column in (0, 1)]
        yield test.id, logged["duration"] - spent[0], cpu_s - spent[1], set()


def find_runs(build: pathlib.Path) -> Iterator[tuple[pathlib.Path, dict[str, Any]]]:
    """The directory and Meson's log entry of each recorded test that has ended."""
    for log in build.glob("meson-logs/*.json"):
        for line in log.read_text().splitlines():
            with contextlib.suppress(json.JSONDecodeError):  # the last line of an interrupted run
                logged = json.loads(line)
                if (match := MAP_LINE.search(logged.get("stderr") or "")) and (build / DIRECTORY / match[1]).exists():
                    yield build / DIRECTORY / match[1], logged


def collect(root: pathlib.Path, build: pathlib.Path) -> dict[str, Entry]:
    """Merges the maps of the tests that have ended into the record, deletes them, and returns the new entries."""
    runs = list(find_runs(build))
    if not runs:
        return {}
    sources, tests, now_s = Sources(root), check_plan.read_tests(build), int(time.time())
    reader, new = MapReader(build, sources), Record(dict.fromkeys(sources.functions, now_s), {})
    for run, logged in runs:
        if test := check_plan.find_logged(tests, logged["name"]):
            try:
                for case, wall_s, cpu_s, reached in read_run(run, test, logged, reader):
                    new.entries[case] = Entry(now_s, wall_s, cpu_s, new.mask(reached))
            except FileNotFoundError:
                pass  # it was skipped or killed
            except UnknownProgram:
                print(f"not recorded: {test.id} ran a program that has been rebuilt since")
    if new.entries:
        path = root / reach_record.PATH
        reach_record.merge([Record.load(path), new], set(sources.functions)).save(path)
    for run, _ in runs:
        shutil.rmtree(run)
    return new.entries
