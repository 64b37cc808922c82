#!/usr/bin/env python3
"""intended.py [LIST NOTES]: reads the differences from the latest release on standard input, one in each line.

Prints those that intended.txt does not list,
and the lines of that list that name no difference or no entry of the upgrade notes.
"""
import re
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
LIST = HERE / "intended.txt"
NOTES = HERE.parent.parent / "docs/guide/upgrade-notes.md"


def content_lines(text):
    return [line.strip() for line in text.splitlines() if line.strip() and not line.startswith("#")]


def rows(path):
    return [line.partition(": ")[::2] for line in content_lines(path.read_text())]


def matches(pattern, difference):
    return re.fullmatch(".*".join(map(re.escape, pattern.split("*"))), difference) is not None


def covers(difference, path=LIST):
    return any(matches(pattern, difference) for _, pattern in rows(path))


def entries(notes):
    """The anchors of the headings in the first section, which is that of the latest release."""
    section = notes.read_text().split("\n## ")[1]
    return {re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-") for heading in re.findall(r"(?m)^### (.+)", section)}


def problems(differences, path, notes):
    yield from (difference for difference in differences if not covers(difference, path))
    for anchor, pattern in rows(path):
        if anchor not in entries(notes):
            yield f"{path.name}: the upgrade notes have no entry '{anchor}'"
        if not any(matches(pattern, difference) for difference in differences):
            yield f"{path.name}: there is no difference '{pattern}'"


if __name__ == "__main__":
    for problem in problems(content_lines(sys.stdin.read()), *map(Path, sys.argv[1:] or (LIST, NOTES))):
        print(problem)
