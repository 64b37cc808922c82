"""Splits the C files of src/ into their top-level definitions. It relies on the layout that clang-format gives them."""

import dataclasses
import enum
import functools
import pathlib
import re
from collections.abc import Iterator
from typing import NamedTuple

COMMENT_OR_LITERAL = re.compile(r"""/\*.*?\*/|//[^\n]*|("(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*')""", re.DOTALL)
ATTRIBUTE = re.compile(r"G_GNUC_\w+\(.*?\)|__attribute__\(\(.*?\)\)|\[\[.*?\]\]")
DECLARATION = re.compile(r"#\s*(include|pragma)\b|G_DEFINE_AUTO|extern [^={]*;$|(?!typedef)[\w\s*\[\]]+[\s*]\w+\([^{=]*;$")


class Function(NamedTuple):
    file: str
    name: str

    def __str__(self) -> str:
        return f"{self.name}() in {self.file}"


class Kind(enum.Enum):
    FUNCTION = enum.auto()
    DECLARATION = enum.auto()  # an include or a prototype: the compiler checks it, and it generates no code
    DATA = enum.auto()  # a table, type, constant or macro


@dataclasses.dataclass(frozen=True)
class Definition:
    kind: Kind
    name: str  # of a function or variable, or empty
    code: str  # without comments and line breaks
    lines: int = dataclasses.field(compare=False)

    @property
    def is_static(self) -> bool:
        return re.search(r"\bstatic\b", self.code.partition("{")[0]) is not None


def split(text: str) -> Iterator[list[str]]:
    """The lines of each top-level definition, without comments."""
    chunk: list[str] = []
    depth = 0
    for raw in COMMENT_OR_LITERAL.sub(lambda match: match[1] or "", text).split("\n"):
        if line := raw.rstrip():
            chunk.append(line)
        if "{" in line or "}" in line:
            code = COMMENT_OR_LITERAL.sub("", line)
            depth += code.count("{") - code.count("}")
        if not chunk or line.endswith("\\"):
            continue
        is_macro_call = chunk[-1].endswith(")") and (not line or line.startswith("G_DE"))
        is_complete = line == "}" or line.endswith(";") or is_macro_call
        if chunk[0].startswith("#") or (depth <= 0 and is_complete):
            yield chunk
            chunk, depth = [], 0
    if chunk:
        yield chunk


def parse(text: str) -> list[Definition]:
    definitions = []
    for lines in split(text):
        code = " ".join(line.strip() for line in lines)
        head = ATTRIBUTE.sub("", " ".join(lines[: lines.index("{")])) if "{" in lines and lines[-1] == "}" else ""
        if function := re.search(r"(\w+)\(", head):
            definitions.append(Definition(Kind.FUNCTION, function[1], code, len(lines)))
        elif DECLARATION.match(code):
            definitions.append(Definition(Kind.DECLARATION, "", code, len(lines)))
        else:
            variable = re.match(r"[\w\s*]*?(\w+)(\[[^\]]*\])* =", code)
            definitions.append(Definition(Kind.DATA, variable[1] if variable else "", code, len(lines)))
    return definitions


class Sources:
    """The C files and headers in src/ of a working tree, by their path from its root."""

    def __init__(self, root: pathlib.Path) -> None:
        self.root = root
        self.parsed: dict[str, list[Definition]] = {}

    @functools.cached_property
    def texts(self) -> dict[str, str]:
        paths = sorted((self.root / "src").rglob("*.[ch]"))
        return {str(path.relative_to(self.root)): path.read_text(errors="replace") for path in paths if path.is_file()}

    def definitions(self, file: str) -> list[Definition]:
        if file not in self.parsed:
            self.parsed[file] = parse(self.texts.get(file, ""))
        return self.parsed[file]

    @functools.cached_property
    def functions(self) -> dict[Function, Definition]:
        """Those of headers are not recorded."""
        return {
            Function(file, definition.name): definition
            for file in self.texts
            if file.endswith(".c")
            for definition in self.definitions(file)
            if definition.kind is Kind.FUNCTION
        }

    def defines(self, function: Function) -> bool:
        return any(found.kind is Kind.FUNCTION and found.name == function.name for found in self.definitions(function.file))

    def users(self, file: str, name: str) -> list[tuple[str, Definition]]:
        """The other definitions that name this function or variable, each with its file."""
        is_static = any(found.name == name and found.is_static for found in self.definitions(file))
        word = re.compile(rf"(?<![\w.>]){name}\b")
        return [
            (other, found)
            for other in ([file] if is_static else self.texts)
            if name in self.texts[other]
            for found in self.definitions(other)
            if found.kind is not Kind.DECLARATION and found.name != name and word.search(found.code)
        ]

    @functools.cached_property
    def direct_includers(self) -> dict[str, set[str]]:
        includers: dict[str, set[str]] = {}
        for file, text in self.texts.items():
            for name in re.findall(r'#include "(.+?)"', text):
                beside = f"{file.rpartition('/')[0]}/{name}"
                includers.setdefault(beside if beside in self.texts else f"src/{name}", set()).add(file)
        return includers

    def includers(self, header: str) -> set[str]:
        """The files that include it, also through other headers."""
        found: set[str] = set()
        pending = [header]
        while pending:
            new = self.direct_includers.get(pending.pop(), set()) - found
            found |= new
            pending += new
        return found
