"""Compares the fields of JSON documents, and of their schemas, by their types."""

import collections
import json
import re


def documents(text):
    """Parses an output as one JSON document or as JSON Lines. Returns no documents if it is neither."""
    for texts in [text], text.splitlines():
        try:
            return [json.loads(text) for text in texts]
        except ValueError:
            pass
    return []


def types_in(documents):
    """Returns the types of each field, such as {".archives[].made": {"string", "null"}}.

    A field that some objects lack also has the type "absent".
    """
    names = {
        bool: "boolean",
        int: "number",
        float: "number",
        str: "string",
        list: "array",
        dict: "object",
        type(None): "null",
    }
    types, parents = collections.defaultdict(collections.Counter), {}

    def add(value, path):
        types[path][names[type(value)]] += 1
        for name, item in value.items() if isinstance(value, dict) else ():
            # Some objects have random identifiers as their keys.
            name = re.sub("^[0-9a-f]{16}$", "*", name)
            parents[f"{path}.{name}"] = path
            add(item, f"{path}.{name}")
        for item in value if isinstance(value, list) else ():
            add(item, f"{path}[]")

    for document in documents:
        add(document, "")
    for path, parent in parents.items():
        if types[path].total() < types[parent]["object"]:
            types[path]["absent"] = 1
    return {path: set(types[path]) for path in types}


def types_allowed(schema):
    """Returns the types that a JSON Schema allows for each field, like `types_in`. Each listed value is a type."""
    types = collections.defaultdict(set)

    def add(part, path, within):
        if part in (True, {}):
            types[path].add("any")
            return
        reference = part.get("$ref")
        if reference and reference not in within:
            add(schema["$defs"][reference.rpartition("/")[2]], path, within | {reference})
        for alternative in part.get("anyOf", []) + part.get("oneOf", []) + part.get("allOf", []):
            add(alternative, path, within)
        values = part.get("enum", [part["const"]] if "const" in part else [])
        kinds = part.get("type", [])
        types[path].update(map(json.dumps, values) if values else [kinds] if isinstance(kinds, str) else kinds)
        for name, item in part.get("properties", {}).items():
            add(item, f"{path}.{name}", within)
            if name not in part.get("required", []):
                types[f"{path}.{name}"].add("absent")
        if "items" in part:
            add(part["items"], f"{path}[]", within)

    add(schema, "", frozenset())
    return types


def changed_fields(old, new):
    """Yields the changes that would surprise a program that was written for the old documents."""
    gone = ()
    for path, kinds in old.items():
        now, values = new.get(path, {"absent"}), kinds - {"absent", "null"}
        # If an object is gone, its fields are not reported separately.
        if not path.startswith(gone) and (now - kinds or values and not now & values):
            yield f"{path}: {' or '.join(sorted(kinds))}, now {' or '.join(sorted(now))}"
            gone += (f"{path}.", f"{path}[") if now == {"absent"} else ()


def refused_fields(old, new):
    """Yields everything that the old schema allows and the new schema does not."""
    for path, kinds in {**new, **old}.items():
        if path not in old:
            # A new field is absent from old documents, which only matters if they have the enclosing object.
            kinds = {"absent"} if path.rpartition(".")[0] in old and path[-1] != "]" else set()
        now = new.get(path, {"absent"})
        # The type "string" allows every listed string.
        lost = {kind for kind in kinds - now if not ("any" in now or kind[0] == '"' and "string" in now)}
        if lost:
            yield f"{path}: {' or '.join(sorted(lost))} is not allowed any more"
