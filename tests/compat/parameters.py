#!/usr/bin/env python3
"""parameters.py refused|ungated OLD NEW: compares two OpenAPI documents.

refused  prints the methods, parameters and values of OLD that NEW would refuse
ungated  prints those that NEW accepts in a mixed cluster although OLD lacks them
"""
import json
import math
import sys
from pathlib import Path

HERE = Path(__file__).parent
# Release 0.N.0 has format version N. Only a higher cluster version keeps something from its nodes.
RELEASED_FORMAT = int((HERE / "releases").read_text().splitlines()[-1].split(".")[1])


def methods(path):
    """Maps "VERB PATH" to its parameters' schemas, the names of the required ones, and the cluster version that it needs."""
    found = {}
    for template, verbs in json.loads(Path(path).read_text())["paths"].items():
        for verb, method in verbs.items():
            schemas = {row["name"]: row["schema"] for row in method.get("parameters", [])}
            required = {row["name"] for row in method.get("parameters", []) if row["required"]}
            for body in method.get("requestBody", {}).get("content", {}).values():
                schemas |= body["schema"].get("properties", {})
                required |= set(body["schema"].get("required", []))
            found[f"{verb.upper()} {template}"] = schemas, required, method.get("x-cluster-version", 0)
    return found


def differences(old, new):
    for name, (schemas, required, _) in old.items():
        if name not in new:
            yield f"{name} is gone"
            continue
        new_schemas, new_required, _ = new[name]
        yield from (f"{name} now requires {key}" for key in sorted(new_required - required))
        for key, schema in schemas.items():
            if key not in new_schemas:
                yield f"{name} has lost {key}"
            elif "enum" in new_schemas[key]:
                refused = [value for value in schema.get("enum", []) if value not in new_schemas[key]["enum"]]
                yield from (f"{name} refuses {key}={value}" for value in refused)


def additions(name, old, new):
    """Yields what the schema `new` of a parameter or key accepts beyond `old` without a cluster version."""
    is_gated = new.get("x-cluster-version", 0) > RELEASED_FORMAT
    if is_gated and "x-new-values" not in new:
        return
    if old is None:
        yield name
        return
    gated = new.get("x-new-values", "").split() if is_gated else []
    if "enum" in old:
        yield from (f"{name}={value}" for value in new.get("enum", ["any"])
                    if value not in old["enum"] and value not in gated)
    if new.get("maximum", math.inf) > old.get("maximum", math.inf) and f"{new.get('maximum', math.inf):g}" not in gated:
        yield f"{name} above {old['maximum']:g}"
    old_keys = {key["name"]: key for key in old.get("x-properties", [])}
    for key in new.get("x-properties", []):
        yield from additions(f"{name}.{key['name']}", old_keys.get(key["name"]), key)


def ungated(old, new):
    for name, (schemas, _, version) in new.items():
        if name.startswith("GET ") or version > RELEASED_FORMAT:
            continue
        if name not in old:
            yield name
            continue
        for key, schema in schemas.items():
            yield from additions(f"{name} {key}", old[name][0].get(key), schema)


released, current = methods(sys.argv[2]), methods(sys.argv[3])
exempt = (HERE / "ungated.txt").read_text().splitlines()
problems = differences(released, current) if sys.argv[1] == "refused" else (
    f"{item} is new: give it .since, or list it in ungated.txt" for item in ungated(released, current) if item not in exempt)
for problem in problems:
    print(problem)
