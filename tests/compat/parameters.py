#!/usr/bin/env python3
"""parameters.py OLD NEW: prints the methods, parameters and values of the OpenAPI document OLD that NEW would refuse."""
import json
import sys
from pathlib import Path


def methods(path):
    """Maps "VERB PATH" to its parameters' schemas, and the names of the required ones."""
    found = {}
    for template, verbs in json.loads(Path(path).read_text())["paths"].items():
        for verb, method in verbs.items():
            schemas = {row["name"]: row["schema"] for row in method.get("parameters", [])}
            required = {row["name"] for row in method.get("parameters", []) if row["required"]}
            for body in method.get("requestBody", {}).get("content", {}).values():
                schemas |= body["schema"].get("properties", {})
                required |= set(body["schema"].get("required", []))
            found[f"{verb.upper()} {template}"] = schemas, required
    return found


def differences(old, new):
    for name, (schemas, required) in old.items():
        if name not in new:
            yield f"{name} is gone"
            continue
        new_schemas, new_required = new[name]
        yield from (f"{name} now requires {key}" for key in sorted(new_required - required))
        for key, schema in schemas.items():
            if key not in new_schemas:
                yield f"{name} has lost {key}"
            elif "enum" in new_schemas[key]:
                refused = [value for value in schema.get("enum", []) if value not in new_schemas[key]["enum"]]
                yield from (f"{name} refuses {key}={value}" for value in refused)


problems = list(differences(methods(sys.argv[1]), methods(sys.argv[2])))
print(*problems, sep="\n", end="")
sys.exit(bool(problems))
