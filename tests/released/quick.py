#!/usr/bin/env python3
"""Compares today's program with recordings of the released versions, without building them.

Usage: quick.py                          checks target/debug/veritar
       quick.py record COMMIT [PROGRAM]  records a version, which is built unless PROGRAM is given

`recorded/COMMIT.json` has the options, schemas and verdicts of a version, and its results for the functions in
`stored.sh`. `recorded/COMMIT.tar.xz` has its rule files and the data that it wrote. If the version has `backup files`,
`recorded/COMMIT-histories.tar.xz` has several nights of its backups, and `recorded/COMMIT-histories.json` has its
answers about them (see `histories.py`). As in `check.py`, each difference must be listed in the file `intended`.
"""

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

sys.dont_write_bytecode = True
import backup_site
import check
import histories
from check import HERE, ROOT, TODAY, run

RECORDED = HERE / "recorded"
CORPUS = ROOT / "corpus"
EXIT_CODES = {"pass": 0, "fail": 1, "inconclusive": 3}


def verdicts(program, names):
    """Returns the exit code for each of these archives of the corpus."""
    secrets = ["--passphrase-file", "passphrase", "--unlock-key-file", "unlock-key"]
    report = json.loads(run(program, "verify", "--format", "json", *secrets, *names, cwd=CORPUS)[1])
    return {archive["source"]: EXIT_CODES[archive["verdict"]] for archive in report["archives"]}


def version(program):
    return subprocess.check_output([program, "--version"], text=True).split()[1]


@functools.cache
def schema(program, name):
    return check.types_allowed(json.loads(run(program, "schema", name)[1]))


def call(program, function, directory):
    """Runs a function of `stored.sh`, and returns its exit code and the types in the JSON that it prints."""
    environment = {**check.ENVIRONMENT, "HOME": directory, "program": program, "corpus": CORPUS}
    code, output = run("bash", "-ec", '. "$0"; "$1"', HERE / "stored.sh", function, cwd=directory, env=environment)
    return {"code": code, "types": check.types_in(check.documents(output))}


def read_stored(program, commit, function):
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(["tar", "-xf", RECORDED / f"{commit}.tar.xz", "-C", directory], check=True)
        return call(program, function, directory)


def write_stored(program, directory):
    """Runs `write` of `stored.sh` on the backup site, so that the data names nothing of this machine."""
    site = backup_site.Site(directory, program)
    site.add_machine()
    script = ["env", f"program={program}", f"corpus={CORPUS}", "bash", "-ec", '. "$0"; write', HERE / "stored.sh"]
    backup_site.require(site.run(*script, inside=True)[0], "writing the stored data")
    shutil.rmtree(directory / "machine")


def pack(directory, name):
    options = ["--format=pax", "--sort=name", "--owner=0", "--group=0", "--numeric-owner"]
    subprocess.run(["tar", "-cJf", RECORDED / name, *options, "-C", directory, "."], check=True)


def ask_about_histories(program, commit):
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(["tar", "-xf", RECORDED / f"{commit}-histories.tar.xz", "-C", directory], check=True)
        return histories.answers(program, directory)


def record_histories(commit, program):
    with tempfile.TemporaryDirectory() as directory:
        histories.write(program, pathlib.Path(directory))
        pack(directory, f"{commit}-histories.tar.xz")
    # One line for each answer makes the file easy to review.
    answers = ask_about_histories(program, commit)
    lines = [f"{json.dumps(question)}: {json.dumps(answer)}" for question, answer in answers.items()]
    (RECORDED / f"{commit}-histories.json").write_text("{\n" + ",\n".join(lines) + "\n}\n")


def record(commit, program=None):
    program = pathlib.Path(program).resolve() if program else check.build(commit) / "veritar"
    RECORDED.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory() as directory:
        source, stored = pathlib.Path(directory, "source"), pathlib.Path(directory, "stored")
        check.extract(commit, source)
        shutil.copytree(source / "rules", stored / "rules")
        write_stored(program, stored)
        pack(stored, f"{commit}.tar.xz")

        def was_in_corpus(name):
            old = source / "corpus" / name
            return old.is_file() and old.read_bytes() == (CORPUS / name).read_bytes()

        # Healthy archives that were added later also count, if the version passes them.
        names = sorted(str(path.relative_to(CORPUS).with_suffix("")) for path in CORPUS.glob("*/*.expect"))
        codes = verdicts(program, [name for name in names if was_in_corpus(name) or name.startswith("good/")])
        codes = {name: code for name, code in codes.items() if code == 0 or was_in_corpus(name)}

    options = check.options(program)
    schemas = [words.split()[2] for words in options if re.fullmatch("veritar schema [a-z]+", words)]
    functions = re.findall(r"^(read_\w*)\(\)", (HERE / "stored.sh").read_text(), re.MULTILINE)
    results = {function: read_stored(program, commit, function) for function in functions}
    recording = {
        "version": version(program),
        "options": options,
        "schemas": {name: schema(program, name) for name in sorted(schemas)},
        "verdicts": codes,
        "stored": {function: result["types"] for function, result in results.items() if result["code"] == 0},
    }
    (RECORDED / f"{commit}.json").write_text(json.dumps(recording, default=sorted) + "\n")
    if "veritar backup files" in options:
        record_histories(commit, program)
    print(f"{commit}: {len(codes)} verdicts; not supported:", *(name for name in functions if results[name]["code"]))


def as_sets(types):
    return {path: set(kinds) for path, kinds in types.items()}


def compare(commit, recording, codes, options):
    """Yields the differences between a recording and today's program, which has these exit codes and options."""
    yield from (f"option {words}" for words in check.refused_options(set(recording["options"]), options))
    for name, types in recording["schemas"].items():
        yield from (f"schema {name} {change}" for change in check.refused_fields(as_sets(types), schema(TODAY, name)))
    for name, code in recording["verdicts"].items():
        if codes.get(name) != code:
            yield f"corpus {name}: verify: exit code {code}, now {codes.get(name)}"
    for function, types in recording["stored"].items():
        result = read_stored(TODAY, commit, function)
        changes = ["fails"] if result["code"] else check.changed_fields(as_sets(types), result["types"])
        yield from (f"stored {function}: {change}" for change in changes)
    yield from compare_histories(commit)


def compare_histories(commit):
    """Yields the answers about a version's backups that today's program gives differently."""
    recording = RECORDED / f"{commit}-histories.json"
    if not recording.exists():
        return
    today = ask_about_histories(TODAY, commit)
    if skipped := [question for question, answer in today.items() if answer is None]:
        if "user-namespaces" not in os.environ.get("VERITAR_ALLOWED_SKIPS", "user-namespaces").split():
            sys.exit("this machine lacks `user-namespaces`; provide it, or add it to VERITAR_ALLOWED_SKIPS in .ci/run")
        print(f"SKIPPED {len(skipped)} questions about {commit}: needs user-namespaces")
    for question, answer in json.loads(recording.read_text()).items():
        for name, old in answer.items() if question not in skipped else ():
            if (new := today[question].get(name)) != old:
                yield f"stored {question}: {name}: {json.dumps(old)}, now {json.dumps(new)}"


def main():
    recordings = {commit: json.loads((RECORDED / f"{commit}.json").read_text()) for commit in check.lines("commits")}
    if version(TODAY) in {recording["version"] for recording in recordings.values()}:
        sys.exit(f"version {version(TODAY)} has been released; raise it in Cargo.toml")
    codes = verdicts(TODAY, sorted({name for recording in recordings.values() for name in recording["verdicts"]}))
    options, intended = check.options(TODAY), check.lines("intended")

    def differences(commit):
        return [f"{commit} {difference}" for difference in compare(commit, recordings[commit], codes, options)]

    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        found = [line for lines in pool.map(differences, recordings) for line in lines]
    if unintended := [line for line in found if line not in intended]:
        sys.exit("\n    ".join(["These worked with a released version:", *unintended]))
    print(f"{len(recordings)} versions, {len(codes)} archives, {len(found)} intended differences")


if __name__ == "__main__":
    match sys.argv[1:]:
        case []:
            main()
        case ["record", commit, *program]:
            record(commit, *program)
        case _:
            sys.exit(__doc__)
