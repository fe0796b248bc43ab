#!/usr/bin/env python3
"""Checks that scripts, timers, rule files and stored results that worked with a released version still work.

`commits` lists the released versions. Each is built and compared with today's program:

- option: every command, option and listed value still exists
- corpus: each archive has the same exit code, also with the rule files of that version
- field: JSON has the same fields, with values of the same types
- schema: documents that were valid still are
- script: each function in `scripts.sh` has the same exit code, and prints JSON with the same fields
- test: the version's own tests pass with today's program

Each difference is a line. Those in `intended` are accepted; any other fails the check, and so does a line there that is not needed any more.
"""

import collections
import concurrent.futures
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
TARGET = ROOT / "target"
TODAY = TARGET / "debug/veritar"
CARGO = ["--locked", "--features", "object-store", "--target-dir", TARGET]
# Modules of released tests that are not run: `schema` compares the program with the library of the same version, and the others are about texts.
NOT_RUN = {"docs", "html", "schema"}
# Settings of the developer must not change the results.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("VERITAR_", "AWS_"))}
ENVIRONMENT["XDG_CONFIG_HOME"] = "/nonexistent"


def build(commit):
    """A folder with the sources, the program and the tests of a released version."""
    folder = TARGET / "released" / commit
    source = folder / "source"
    if not (folder / "tests").exists():
        source.mkdir(parents=True, exist_ok=True)
        # In a container, the repository may belong to another user.
        git = ["git", "-c", f"safe.directory={ROOT}", "-c", "tar.umask=022", "archive", commit]
        archive = subprocess.run(git, cwd=ROOT, stdout=subprocess.PIPE, check=True)
        subprocess.run(["tar", "-x", "-C", source], input=archive.stdout, check=True)
        # With a wrapper of its own, the version's crate gets other file names than today's, and both share the dependencies.
        wrapper = folder / "rustc"
        wrapper.write_text('#!/bin/sh\nexec "$@"\n')
        wrapper.chmod(0o755)
        environment = {**os.environ, "RUSTC_WORKSPACE_WRAPPER": str(wrapper), "CARGO_PROFILE_DEV_DEBUG": "none", "CARGO_INCREMENTAL": "0"}
        command = ["cargo", "test", "--no-run", "--test", "it", "--message-format", "json-render-diagnostics", *CARGO]
        # Today's profile, because dependencies are only shared if they are built alike.
        command += ["--config", ROOT / "Cargo.toml"]
        done = subprocess.run(command, cwd=source, env=environment, stdout=subprocess.PIPE, check=True)
        messages = map(json.loads, done.stdout.splitlines())
        built = {message["target"]["name"]: message["executable"] for message in messages if message.get("executable")}
        for name, copy in ("veritar", "veritar"), ("it", "tests"):
            shutil.copy(built[name], folder / copy)
    return folder


def run(program, *arguments, **options):
    """The exit code and the standard output."""
    options = {"env": ENVIRONMENT, "stdin": subprocess.DEVNULL, "stderr": subprocess.DEVNULL, **options}
    done = subprocess.run([program, *arguments], stdout=subprocess.PIPE, **options)
    return done.returncode, done.stdout.decode(errors="replace")


def options(program):
    """Commands, options and values, as the completions for bash list them."""
    found, command, option = set(), "", ""
    for line in run(program, "completions", "bash")[1].splitlines():
        if match := re.fullmatch(r" {8}(veritar\S*)\)", line):
            command, option = match[1].replace("__subcmd", "").replace("__", " "), ""
        elif match := re.fullmatch(r" {16}(\S+)\)", line):
            option = "" if match[1] == "*" else f" {match[1]}"
        elif match := re.search(r'(?:opts=|compgen -W )"([^"$]*)"', line):
            # Names of arguments are for people only.
            found.update(f"{command}{option} {word}" for word in match[1].split() if word[0] not in "<[")
        elif option and "COMPREPLY=(" in line:
            found.add(f"{command}{option} VALUE")
    return found


def documents(text):
    """The JSON documents in an output: one, or one a line."""
    for texts in [text], text.splitlines():
        try:
            return [json.loads(text) for text in texts]
        except ValueError:
            pass
    return []


def types_in(documents):
    """The types of each field: {".archives[].made": {"string", "null"}}. In some objects, a field may also be "absent"."""
    names = {bool: "boolean", int: "number", float: "number", str: "string", list: "array", dict: "object", type(None): "null"}
    types, parents = collections.defaultdict(collections.Counter), {}

    def add(value, path):
        types[path][names[type(value)]] += 1
        for name, item in value.items() if isinstance(value, dict) else ():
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
    """The types that a JSON Schema allows for each field, in the same form. Listed values count as types."""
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
    """What a program that reads the old documents does not expect in new ones."""
    gone = ()
    for path, kinds in old.items():
        now, values = new.get(path, {"absent"}), kinds - {"absent", "null"}
        # Of an object that is gone, the fields are not named.
        if not path.startswith(gone) and (now - kinds or values and not now & values):
            yield f"{path}: {' or '.join(sorted(kinds))}, now {' or '.join(sorted(now))}"
            gone += (f"{path}.", f"{path}[") if now == {"absent"} else ()


def refused_fields(old, new):
    """What a new schema does not allow in documents of the old one."""
    for path, kinds in {**new, **old}.items():
        if path not in old:
            # Old documents lack the field if they have the object.
            kinds = {"absent"} if path.rpartition(".")[0] in old and path[-1] != "]" else set()
        now = new.get(path, {"absent"})
        # A listed value is a string.
        lost = {kind for kind in kinds - now if not ("any" in now or kind[0] == '"' and "string" in now)}
        if lost:
            yield f"{path}: {' or '.join(sorted(lost))} is not allowed any more"


def compare_corpus(folder):
    """Exit codes and fields for each archive of the released corpus."""
    corpus, rules = folder / "source/corpus", folder / "source/rules"
    secrets = ["--passphrase-file", corpus / "passphrase", "--unlock-key-file", corpus / "unlock-key"]
    differences, outputs = [], collections.defaultdict(lambda: ([], []))

    def compare(archive, command, format, *more):
        arguments = [command, archive, "--format", format, *secrets, *more]
        (old_code, old), (code, new) = (run(program, *arguments, cwd=rules) for program in (folder / "veritar", TODAY))
        if code != old_code:
            name = " ".join([command, *more])
            differences.append(f"corpus {archive.relative_to(corpus)}: {name}: exit code {old_code}, now {code}")
        for collected, text in zip(outputs[command], (old, new)):
            collected.extend(documents(text))
        return documents(old)

    def compare_all(archive):
        report, = compare(archive, "verify", "json")
        compare(archive, "verify", "json", "--rules", "none")
        compare(archive, "list", "jsonl")
        # The rule files of that version, as somebody may have copied them.
        for applied in report["archives"][0]["rules"]:
            compare(archive, "verify", "json", "--rules", f"{applied['id']}.toml")

    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        list(pool.map(compare_all, sorted(path for path in corpus.glob("*/*") if path.suffix != ".expect")))
    for command, (old, new) in outputs.items():
        differences += [f"field {command} {change}" for change in changed_fields(types_in(old), types_in(new))]
    return differences


def compare_scripts(folder):
    """The functions in `scripts.sh`."""
    names = re.findall(r"^([a-z]\w*)\(\)", (HERE / "scripts.sh").read_text(), re.MULTILINE)

    def run_as(program, source, name):
        with tempfile.TemporaryDirectory() as place:
            programs, home = pathlib.Path(place, "bin"), pathlib.Path(place, "home")
            programs.mkdir()
            home.mkdir()
            (programs / "veritar").symlink_to(program)
            (programs / "released").symlink_to(folder / "veritar")
            variables = {"PATH": f"{programs}:{ENVIRONMENT['PATH']}", "HOME": home, "packaging": source / "packaging"}
            environment = {**ENVIRONMENT, **variables, "corpus": folder / "source/corpus"}
            return run("bash", "-c", f". {HERE}/scripts.sh; {name}", cwd=home, env=environment)

    def compare(name):
        old_code, old = run_as(folder / "veritar", folder / "source", name)
        code, new = run_as(TODAY, ROOT, name)
        changes = [f"exit code {old_code}, now {code}"] if code != old_code else []
        changes += changed_fields(types_in(documents(old)), types_in(documents(new)))
        return [f"script {name}: {change}" for change in changes]

    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        return [difference for differences in pool.map(compare, names) for difference in differences]


def failed_tests(folder):
    """The version's tests that fail with today's program, which is where they look for theirs, and the lines at which they do."""
    environment = {name: value for name, value in os.environ.items() if name != "VERITAR_NIGHTLY"}
    modules = []
    for module in (folder / "source/tests/it").iterdir():
        texts = [path.read_text() for path in (module.rglob("*.rs") if module.is_dir() else [module]) if path.suffix == ".rs"]
        # Others test the library alone.
        if module.stem not in NOT_RUN and re.search(r"CARGO_BIN_EXE|\bcli::|\blaunch::", "".join(texts)):
            modules.append(f"{module.stem}::")

    def failures(*arguments):
        output = run(folder / "tests", *arguments, cwd=folder / "source", env=environment)[1]
        summary = re.search(r"^test result: .*", output, re.MULTILINE)
        if not summary or " 0 passed; 0 failed" in summary[0]:
            sys.exit(f"{output}\nthe tests of {folder.name} did not run to their end")
        print(folder.name, summary[0], flush=True)
        places = dict(re.findall(r"^---- (\S+) stdout ----\n(?:(?!---- ).*\n)*?.* panicked at (\S+):\d+:$", output, re.MULTILINE))
        listed = re.findall(r"^    (\S+)$", output.rpartition("\nfailures:\n")[2], re.MULTILINE) if "FAILED" in summary[0] else []
        return {name: places.get(name, "") for name in listed}

    # In versions that group their tests by crate, the modules of NOT_RUN are one level deeper.
    skipped = [word for name in sorted(NOT_RUN) for word in ("--skip", f"::{name}::")]
    failed = failures(*modules, *skipped)
    # Again, because some wait for other programs, and fail if the machine is busy.
    return [f"test {name}: {line}" for name, line in failures("--exact", "--test-threads", "1", *failed).items()] if failed else []


def compare(folder):
    """All differences between a released version and today's program."""
    known = options(folder / "veritar")
    yield from (f"option {words}" for words in sorted(known - options(TODAY)))
    for name in sorted(words.split()[2] for words in known if re.fullmatch("veritar schema [a-z]+", words)):
        old, new = (json.loads(run(program, "schema", name)[1]) for program in (folder / "veritar", TODAY))
        yield from (f"schema {name} {change}" for change in refused_fields(types_allowed(old), types_allowed(new)))
    yield from compare_corpus(folder)
    yield from compare_scripts(folder)
    yield from failed_tests(folder)


def lines(name):
    text = (HERE / name).read_text()
    return [line for line in text.splitlines() if line and not line.startswith("#")]


def main():
    folders = [build(commit) for commit in lines("commits")]
    # Last, because all are built at the same place, where the released tests start the program.
    subprocess.run(["cargo", "build", *CARGO], cwd=ROOT, check=True)
    found = [f"{folder.name} {difference}" for folder in folders for difference in compare(folder)]
    intended = lines("intended")
    problems = {
        "These worked with a released version": [difference for difference in found if difference not in intended],
        "These lines in tests/released/intended are not needed": [difference for difference in intended if difference not in found],
    }
    for title, differences in problems.items():
        if differences:
            print(f"{title}:", *differences, sep="\n    ")
    print(f"{len(found)} differences, {len(intended)} intended")
    sys.exit(any(problems.values()))


if __name__ == "__main__":
    main()
