#!/usr/bin/env python3
"""Checks that scripts, timers, rule files and stored results that worked with a released version still work.

Usage: check.py [COMMIT...]

The file `commits` lists the released versions. Each of them, or each COMMIT, is built and compared with today's
program:

- option: every command, option and listed value is still accepted
- corpus: each archive has the same exit code, also with the rule files of that version
- field: JSON has the same fields, with values of the same types
- schema: documents that were valid are still valid
- script: each function in `scripts.sh` has the same exit code, and prints JSON with the same fields
- test: the tests of the newest version pass with today's program, apart from the wording of messages (see `wording.rs`)

Each difference is printed as one line. The check fails if a difference is not listed in the file `intended`, or if
that file lists a difference that no longer exists.
"""

import collections
import concurrent.futures
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

# Importing a module must not leave a cache in the repository.
sys.dont_write_bytecode = True
import selection
import wording

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
TARGET = ROOT / "target"
TODAY = TARGET / "debug/veritar"
# The released versions do not have `object-store` by default.
CARGO = ["--locked", "--features", "object-store"]
TEST_PROGRAMS = ["audit", "backup", "cli", "formats", "probes"]
# These modules of the released tests are not run. `schema` compares the program with the library of the same version,
# `gallery` verifies this machine's files with that library, and the others check text and files of the repository.
NOT_RUN = {"gallery", "html", "project", "schema"}
# An archive is exempt from an old checksum list only if it is newer than that list. This test writes both within one
# tick of the file system's clock in most runs, but not in all.
NOT_RUN.add("each_of_many_nightly_lists_is_compared")
# Many tests spend their time waiting for other programs.
TEST_THREADS = 3 * os.cpu_count()
# The developer's own settings must not change the results.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("VERITAR_", "AWS_"))}
ENVIRONMENT["XDG_CONFIG_HOME"] = "/nonexistent"


def is_newest(commit):
    return commit == lines("commits")[-1]


def build(commit):
    """Builds a released version, and returns the directory with its source, its program and any patched tests."""
    directory = TARGET / "released" / commit
    source, stamp = directory / "source", directory / "patch-version"
    if stamp.exists() and stamp.read_text() == wording.version():
        return directory

    stamp.unlink(missing_ok=True)
    extract(commit, source)
    tests = TEST_PROGRAMS if is_newest(commit) else []
    if tests:
        for crate_root in "support/lib.rs", *(f"{name}/main.rs" for name in tests):
            wording.patch(source / "tests" / crate_root)
    remove_package_profiles(source / "Cargo.toml")

    # With a wrapper of its own, the version's crates get other file names, while all versions share the dependencies.
    wrapper = directory / "rustc"
    wrapper.write_text('#!/bin/sh\nexec "$@"\n')
    wrapper.chmod(0o755)
    variables = {"RUSTC_WORKSPACE_WRAPPER": str(wrapper), "CARGO_PROFILE_DEV_DEBUG": "none", "CARGO_INCREMENTAL": "0"}
    environment = {**os.environ, **variables, "CARGO_BUILD_BUILD_DIR": str(TARGET)}

    command = ["cargo", "build", "--bin", "veritar", "--message-format", "json-render-diagnostics", *CARGO]
    command += [f"--test={name}" for name in tests]
    # Only intermediate files go to today's target directory, so the old program does not replace today's.
    command += ["--target-dir", directory / "target"]
    # Use today's profile, because Cargo only shares dependencies that are built with the same settings.
    command += ["--config", ROOT / "Cargo.toml"]
    done = subprocess.run(command, cwd=source, env=environment, stdout=subprocess.PIPE, check=True)

    messages = map(json.loads, done.stdout.splitlines())
    built = {message["target"]["name"]: message["executable"] for message in messages if message.get("executable")}
    for name in "veritar", *tests:
        shutil.copy(built[name], directory / name)
    stamp.write_text(wording.version())
    return directory


def remove_package_profiles(manifest):
    """Removes the settings for single dependencies. Today's are used, and Cargo refuses two for the same package."""
    table = re.compile(r"^\[profile\.dev\.package\]\n(?:[^\[\n].*\n|\n)*", re.MULTILINE)
    manifest.write_text(table.sub("", manifest.read_text()))


def extract(commit, source):
    """Extracts the files of a commit. They keep the commit's time, so Cargo only rebuilds what is patched."""
    source.mkdir(parents=True, exist_ok=True)
    # In a container, the repository may belong to another user.
    git = ["git", "-c", f"safe.directory={ROOT}", "-c", "tar.umask=022", "archive", commit]
    archive = subprocess.run(git, cwd=ROOT, stdout=subprocess.PIPE, check=True)
    subprocess.run(["tar", "-x", "-C", source], input=archive.stdout, check=True)


def run(program, *arguments, **options):
    """Runs a program, and returns its exit code and standard output."""
    options = {"env": ENVIRONMENT, "stdin": subprocess.DEVNULL, "stderr": subprocess.DEVNULL, **options}
    done = subprocess.run([program, *arguments], stdout=subprocess.PIPE, **options)
    return done.returncode, done.stdout.decode(errors="replace")


def options(program):
    """Returns the commands, options and values in the completions for bash, such as `veritar list --format csv`."""
    found, command, option = set(), "", ""
    for line in run(program, "completions", "bash")[1].splitlines():
        if match := re.fullmatch(r" {8}(veritar\S*)\)", line):
            command, option = match[1].replace("__subcmd", "").replace("__", " "), ""
        elif match := re.fullmatch(r" {16}(\S+)\)", line):
            option = "" if match[1] == "*" else f" {match[1]}"
        elif match := re.search(r'(?:opts=|compgen -W )"([^"$]*)"', line):
            # Skip placeholders such as <PATH>, which scripts do not depend on.
            found.update(f"{command}{option} {word}" for word in match[1].split() if word[0] not in "<[")
        elif option and "COMPREPLY=(" in line:
            found.add(f"{command}{option} VALUE")
    return found


def refused_options(old, new):
    """Yields the commands, options and values that today's program refuses. Both arguments come from `options`.

    Completions omit hidden options and aliases, so the program is asked about everything that they no longer list.
    """
    for line in sorted(old - new):
        parent, _, word = line.rpartition(" ")
        is_option = word.startswith("-")
        if is_option and listed_values(old, line):
            is_accepted = accepts(f"{line} VALUE")
        elif not is_option and listed_values(new, parent) - {"VALUE"}:
            # Some values, such as the names of rule sets, are only checked when the command runs. If any value gets
            # past the parser, the completions are the only evidence.
            is_accepted = accepts(line) and not accepts(f"{parent} no-such-value")
        else:
            is_accepted = accepts(line)
        if not is_accepted:
            yield line


def listed_values(completions, parent):
    """Returns the values or subcommands that the completions list after a command or an option."""
    pairs = (line.rpartition(" ") for line in completions)
    return {word for before, _, word in pairs if before == parent and not word.startswith("-")}


@functools.cache
def accepts(line):
    """Returns whether today's program can parse a line from `options`. The command itself is not run."""
    # With `=`, a flag refuses the value instead of leaving it to a positional argument.
    # The completions do not tell a hyphen in the name of a command from a space.
    line = line.replace("ucp api", "ucp-api").replace("unlock swarm", "unlock-swarm")
    arguments = re.sub(r"( -\S+) ", r"\1=", line).split()[1:]
    if "help" not in arguments:
        arguments.append("--help")
    code, output = run(TODAY, *arguments, stderr=subprocess.STDOUT)
    # An option that complains about the placeholder exists and takes a value.
    return code == 0 or "invalid value 'VALUE'" in output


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
    names = {bool: "boolean", int: "number", float: "number", str: "string", list: "array", dict: "object", type(None): "null"}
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


def compare_corpus(directory):
    """Compares the exit codes and JSON fields for each archive of the released corpus."""
    corpus, rules = directory / "source/corpus", directory / "source/rules"
    secrets = ["--passphrase-file", corpus / "passphrase", "--unlock-key-file", corpus / "unlock-key"]
    differences, outputs = [], collections.defaultdict(lambda: ([], []))

    def compare(archive, command, format, *more):
        arguments = [command, archive, "--format", format, *secrets, *more]
        (old_code, old), (code, new) = (run(program, *arguments, cwd=rules) for program in (directory / "veritar", TODAY))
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
        # Users may have copied the rule files of that version.
        for applied in report["archives"][0]["rules"]:
            compare(archive, "verify", "json", "--rules", f"{applied['id']}.toml")

    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        list(pool.map(compare_all, sorted(path for path in corpus.glob("*/*") if path.suffix != ".expect")))
    for command, (old, new) in outputs.items():
        differences += [f"field {command} {change}" for change in changed_fields(types_in(old), types_in(new))]
    return differences


def compare_scripts(directory):
    """Compares the exit codes and JSON fields of the functions in `scripts.sh`."""
    names = re.findall(r"^([a-z]\w*)\(\)", (HERE / "scripts.sh").read_text(), re.MULTILINE)

    def run_as(program, source, name):
        with tempfile.TemporaryDirectory() as place:
            programs, home = pathlib.Path(place, "bin"), pathlib.Path(place, "home")
            programs.mkdir()
            home.mkdir()
            (programs / "veritar").symlink_to(program)
            (programs / "released").symlink_to(directory / "veritar")
            variables = {"PATH": f"{programs}:{ENVIRONMENT['PATH']}", "HOME": home, "packaging": source / "packaging"}
            environment = {**ENVIRONMENT, **variables, "corpus": directory / "source/corpus"}
            return run("bash", "-c", f". {HERE}/scripts.sh; {name}", cwd=home, env=environment)

    def compare(name):
        old_code, old = run_as(directory / "veritar", directory / "source", name)
        code, new = run_as(TODAY, ROOT, name)
        changes = [f"exit code {old_code}, now {code}"] if code != old_code else []
        changes += changed_fields(types_in(documents(old)), types_in(documents(new)))
        return [f"script {name}: {change}" for change in changes]

    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        return [difference for differences in pool.map(compare, names) for difference in differences]


def tests_of_program(directory, program):
    """Returns the names of the version's tests that say something about today's program."""
    listed = re.findall(r"^(\S+): test$", run(directory / program, "--list")[1], re.MULTILINE)
    library_tests = selection.library_tests(directory / "source/tests" / program)
    return [name for name in listed if name not in library_tests and NOT_RUN.isdisjoint(name.split("::"))]


def failed_tests(directory, program):
    """Runs one of the version's test programs with today's veritar, and returns each failed test with its line."""
    failures_log, forgiven_log = directory / f"{program}-failures.log", directory / f"{program}-forgiven.log"
    forgiven_log.write_text("")
    environment = {name: value for name, value in os.environ.items() if name != "VERITAR_NIGHTLY"}
    environment["CARGO_BIN_EXE_veritar"] = str(TODAY)
    environment["RELEASED_FORGIVEN_LOG"] = str(forgiven_log)

    def failures(*arguments):
        output = run(directory / program, *arguments, cwd=directory / "source", env=environment)[1]
        # The last run overwrites the log, so it has the output of exactly those tests that are reported.
        _, has_failures, details = output.partition("\nfailures:\n")
        failures_log.write_text(details if has_failures else "")
        summary = re.search(r"^test result: .*", output, re.MULTILINE)
        if not summary or " 0 passed; 0 failed" in summary[0]:
            sys.exit(f"{output}\nthe tests of {directory.name} did not run to their end")
        print(directory.name, program, summary[0], flush=True)
        places = dict(re.findall(r"^---- (\S+) stdout ----\n(?:(?!---- ).*\n)*?.* panicked at (\S+):\d+:$", output, re.MULTILINE))
        listed = re.findall(r"^    (\S+)$", output.rpartition("\nfailures:\n")[2], re.MULTILINE) if "FAILED" in summary[0] else []
        return {name: places.get(name, "") for name in listed}

    failed = failures("--exact", "--test-threads", str(TEST_THREADS), *tests_of_program(directory, program))
    if failed:
        # Repeat the failed tests one at a time, because some have time limits that a busy machine exceeds.
        failed = failures("--exact", "--test-threads", "1", *failed)
    if failed:
        print(f"{directory.name} the output of the failed tests is in {failures_log}")

    forgiven = {line.split()[0] for line in forgiven_log.read_text().split("\n") if line}
    print(f"{directory.name} {len(forgiven)} assertions about wording were forgiven; see {forgiven_log}", flush=True)
    return [f"test {name}: {line}" for name, line in failed.items()]


def compare(directory):
    """Yields all differences between a released version and today's program."""
    known = options(directory / "veritar")
    yield from (f"option {words}" for words in refused_options(known, options(TODAY)))
    for name in sorted(words.split()[2] for words in known if re.fullmatch("veritar schema [a-z]+", words)):
        old, new = (json.loads(run(program, "schema", name)[1]) for program in (directory / "veritar", TODAY))
        yield from (f"schema {name} {change}" for change in refused_fields(types_allowed(old), types_allowed(new)))
    yield from compare_corpus(directory)
    yield from compare_scripts(directory)
    if is_newest(directory.name):
        for program in TEST_PROGRAMS:
            yield from failed_tests(directory, program)


def lines(name):
    text = (HERE / name).read_text()
    return [line for line in text.splitlines() if line and not line.startswith("#")]


def main():
    released = lines("commits")
    commits = sys.argv[1:] or released
    if not set(commits) <= set(released):
        sys.exit(f"Usage: check.py [COMMIT...]\nThe released commits are {', '.join(released)}.")

    directories = [build(commit) for commit in commits]
    subprocess.run(["cargo", "build", *CARGO, "--target-dir", TARGET], cwd=ROOT, check=True)
    found = [f"{directory.name} {difference}" for directory in directories for difference in compare(directory)]
    unchecked = set(released) - set(commits)
    # Only `quick.py` finds the differences of the kind `stored`.
    intended = [line for line in lines("intended") if line.split()[0] not in unchecked and line.split()[1] != "stored"]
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
