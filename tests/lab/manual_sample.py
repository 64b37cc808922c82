#!/usr/bin/env python3
"""manual_sample.py PAGE MARK [VARIABLE | --exact]: compares standard input with sample output in the guide.

The sample is the block ```text of docs/guide/PAGE that contains MARK, or follows a block of commands that does.
Each of its lines must be in the input, in the same order;
the input may have more lines, and a prefix such as a log's timestamp.
Numbers, dates and units of size may differ unless --exact is given. So may what the regular expression VARIABLE matches.
"""
import pathlib
import re
import sys

DATE = r"[A-Z][a-z]{2} [A-Z][a-z]{2} +\d+"
SIZE = r"[\d.]+ (?:[KMG]iB|B|bytes)"


def pattern_of(line, variable):
    if variable == "--exact":
        return re.escape(line)
    kinds = {"any": f"…|{variable}", "date": DATE, "size": SIZE, "number": r"\d+(?:\.\d+)?", "space": " +"}
    tokens = "|".join(f"(?P<{kind}>{pattern})" for kind, pattern in kinds.items())
    kinds["any"] = ".*"
    return "".join(kinds.get(match.lastgroup, re.escape(match[0])) for match in re.finditer(f"{tokens}|.", line.strip()))


def main(page, mark, variable="…"):
    text = (pathlib.Path(__file__).parents[2] / "docs/guide" / page).read_text()
    blocks = re.findall(r"(?:^```\n((?:[^`\n].*\n)+)```\n\n)?^ *```text\n((?s:.*?))^ *```", text, re.M)
    (sample,) = (block for command, block in blocks if mark in command + block)
    output = sys.stdin.read().splitlines()
    rest = iter(output)
    for line in sample.splitlines():
        if line.strip() != "…" and not any(re.search(pattern_of(line, variable) + r"\s*$", got) for got in rest):
            print(f"# {page} shows: {line}", *(f"#   {got}" for got in output), sep="\n")
            return 1
    return 0


sys.exit(main(*sys.argv[1:]))
