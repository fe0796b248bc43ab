#!/usr/bin/env python3
"""Checks that a program can use the data that earlier versions have stored.

Usage: check.py PROGRAM [COMMIT...]    compares PROGRAM with all recordings, or with those of these commits
       check.py record COMMIT PROGRAM  records PROGRAM, which is a build of COMMIT

The files of a recording are in `recorded`:

- `COMMIT.tar.xz` has the rule files of the version, and the data that it wrote in `stored.sh`.
- `COMMIT.json` has its results for the functions in `stored.sh`. From 0.1.2 on, it also has its options, its schemas
  and its verdicts on the corpus.
- `COMMIT-histories.tar.xz` has several nights of its backups, and `COMMIT-histories.json` has its answers about them
  (see `histories.py`). The four oldest recordings lack these files.

Each difference is printed as one line. The check fails unless the file `intended` lists exactly those lines. It always
fails if retention deletes an archive that the recorded version kept.
"""

import dataclasses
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
import backup_site
import command_line
import histories
import json_types
from launch import ENVIRONMENT, ROOT, run
from report_facts import NEW_ARCHIVE

HERE = ROOT / "tests/stored"
RECORDED = HERE / "recorded"
CORPUS = ROOT / "corpus"
EXIT_CODES = {"pass": 0, "fail": 1, "inconclusive": 3}


def lines(name):
    text = (HERE / name).read_text()
    return [line for line in text.splitlines() if line and not line.startswith("#")]


def version(program):
    return subprocess.check_output([program, "--version"], text=True).split()[1]


def verdicts(program, names):
    """Returns the exit code for each of these archives of the corpus."""
    secrets = ["--passphrase-file", "passphrase", "--unlock-key-file", "unlock-key"]
    report = json.loads(run(program, "verify", "--format", "json", *secrets, *names, cwd=CORPUS)[1])
    return {archive["source"]: EXIT_CODES[archive["verdict"]] for archive in report["archives"]}


def schema(program, name):
    return json_types.types_allowed(json.loads(run(program, "schema", name)[1]))


def pack(directory, name):
    options = ["--format=pax", "--sort=name", "--owner=0", "--group=0", "--numeric-owner"]
    subprocess.run(["tar", "-cJf", RECORDED / name, *options, "-C", directory, "."], check=True)


def unpack(name, directory):
    subprocess.run(["tar", "-xf", RECORDED / name, "-C", directory], check=True)


def read_stored(program, commit, function):
    """Runs a function of `stored.sh`. Returns the types in the JSON that it prints, or `None` if it fails."""
    with tempfile.TemporaryDirectory() as directory:
        unpack(f"{commit}.tar.xz", directory)
        environment = {**ENVIRONMENT, "HOME": directory, "program": program, "corpus": CORPUS}
        code, output = run("bash", "-ec", '. "$0"; "$1"', HERE / "stored.sh", function, cwd=directory, env=environment)
    return json_types.types_in(json_types.documents(output)) if code == 0 else None


def ask_about_histories(program, commit):
    with tempfile.TemporaryDirectory() as directory:
        unpack(f"{commit}-histories.tar.xz", directory)
        return histories.answers(program, directory)


def extract_source(commit, directory):
    """Extracts the rule files and the corpus of a commit."""
    # In a container, the repository may belong to another user.
    git = ["git", "-c", f"safe.directory={ROOT}", "-c", "tar.umask=022", "archive", commit, "rules", "corpus"]
    archive = subprocess.check_output(git, cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", directory], input=archive, check=True)


def record_stored(commit, program, source):
    """Runs `write` of `stored.sh` on the backup site, so that the data names nothing of this machine."""
    with tempfile.TemporaryDirectory() as directory:
        site = backup_site.Site(directory, program)
        shutil.copytree(source / "rules", site.directory / "rules")
        site.add_machine()
        script = ["env", f"program={program}", f"corpus={CORPUS}", "bash", "-ec", '. "$0"; write', HERE / "stored.sh"]
        backup_site.require(site.run(*script, inside=True)[0], "writing the stored data")
        shutil.rmtree(site.directory / "machine")
        pack(directory, f"{commit}.tar.xz")

    results = {}
    for function in re.findall(r"^(read_\w*)\(\)", (HERE / "stored.sh").read_text(), re.MULTILINE):
        results[function] = read_stored(program, commit, function)
        if results[function] is None:
            sys.exit(f"`{function}` in stored.sh fails with {commit}")
    return results


def record_histories(commit, program):
    with tempfile.TemporaryDirectory() as directory:
        histories.write(program, pathlib.Path(directory))
        pack(directory, f"{commit}-histories.tar.xz")

    # One line for each answer makes the file easy to review.
    answers = ask_about_histories(program, commit)
    rows = [f"{json.dumps(question)}: {json.dumps(answer)}" for question, answer in answers.items()]
    (RECORDED / f"{commit}-histories.json").write_text("{\n" + ",\n".join(rows) + "\n}\n")


def record(commit, program):
    with tempfile.TemporaryDirectory() as directory:
        source = pathlib.Path(directory)
        extract_source(commit, source)
        stored = record_stored(commit, program, source)
        corpus = source / "corpus"
        names = sorted(str(path.relative_to(corpus).with_suffix("")) for path in corpus.glob("*/*.expect"))

    options = command_line.options(program)
    schemas = [words.split()[2] for words in options if re.fullmatch("veritar schema [a-z]+", words)]
    recording = {
        "version": version(program),
        "options": options,
        "schemas": {name: schema(program, name) for name in sorted(schemas)},
        "verdicts": verdicts(program, names),
        "stored": stored,
    }
    (RECORDED / f"{commit}.json").write_text(json.dumps(recording, default=sorted) + "\n")
    record_histories(commit, program)


def as_sets(types):
    return {path: set(kinds) for path, kinds in types.items()}


@dataclasses.dataclass
class Comparison:
    """The results of comparing a program with recordings. Each line begins with the commit of its recording."""

    program: pathlib.Path
    differences: list = dataclasses.field(default_factory=list)
    # These name the archives that the program deletes, although the recorded version kept them.
    deletions: list = dataclasses.field(default_factory=list)
    # These are the beginnings of the lines about the questions that this machine cannot ask.
    skipped: list = dataclasses.field(default_factory=list)

    def add(self, commit):
        recording = json.loads((RECORDED / f"{commit}.json").read_text())
        if recording["version"] == version(self.program):
            sys.exit(f"version {recording['version']} has been released; raise it in Cargo.toml")

        if "options" in recording:
            self.differences += [f"{commit} {change}" for change in self.interface_changes(recording)]
        for function, old in recording["stored"].items():
            new = read_stored(self.program, commit, function)
            changes = ["fails"] if new is None else json_types.changed_fields(as_sets(old), new)
            self.differences += [f"{commit} stored {function}: {change}" for change in changes]
        if (RECORDED / f"{commit}-histories.json").exists():
            self.add_histories(commit)

    def interface_changes(self, recording):
        for words in command_line.refused_options(self.program, set(recording["options"])):
            yield f"option {words}"
        for name, types in recording["schemas"].items():
            for change in json_types.refused_fields(as_sets(types), schema(self.program, name)):
                yield f"schema {name} {change}"

        codes = verdicts(self.program, recording["verdicts"])
        for name, code in recording["verdicts"].items():
            if codes.get(name) != code:
                yield f"corpus {name}: verify: exit code {code}, now {codes.get(name)}"

    def add_histories(self, commit):
        recorded = json.loads((RECORDED / f"{commit}-histories.json").read_text())
        today = ask_about_histories(self.program, commit)
        for question, old in recorded.items():
            subject, new = f"{commit} stored {question}:", today[question]
            if new is None:
                self.skipped.append(subject)
                continue

            for name, value in old.items():
                if new.get(name) != value:
                    self.differences.append(f"{subject} {name}: {json.dumps(value)}, now {json.dumps(new.get(name))}")
            for night in old.get("kept", []):
                if night != NEW_ARCHIVE and night not in new["kept"]:
                    self.deletions.append(f"{subject} the archive of night {night}")


def report_skipped(count):
    if "user-namespaces" not in os.environ.get("VERITAR_ALLOWED_SKIPS", "user-namespaces").split():
        sys.exit("this machine lacks `user-namespaces`; provide it, or add it to VERITAR_ALLOWED_SKIPS in .ci/run")
    print(f"SKIPPED {count} questions: needs user-namespaces")


def check(program, commits):
    """Prints the problems of a program with these recordings, and returns whether there are none."""
    comparison = Comparison(program)
    for commit in commits:
        comparison.add(commit)
    if comparison.skipped:
        report_skipped(len(comparison.skipped))

    unchecked = (*comparison.skipped, *(f"{commit} " for commit in lines("commits") if commit not in commits))
    intended = [line for line in lines("intended") if not line.startswith(unchecked)]
    found = comparison.differences
    problems = {
        "Retention deletes these archives, which the recorded version kept": comparison.deletions,
        "These differences are not in tests/stored/intended": [line for line in found if line not in intended],
        "These lines of tests/stored/intended are not needed": [line for line in intended if line not in found],
    }
    for title, listed in problems.items():
        if listed:
            print(f"{title}:", *listed, "", sep="\n")
    print(
        f"recordings: {len(commits)}; differences: {len(found)}; intended: {len(intended)}; "
        f"kept archives that are now deleted: {len(comparison.deletions)}"
    )
    return not any(problems.values())


def main():
    match sys.argv[1:]:
        case ["record", commit, program]:
            record(commit, pathlib.Path(program).resolve())
        case [program, *commits] if os.path.isfile(program) and set(commits) <= set(lines("commits")):
            has_passed = check(pathlib.Path(program).resolve(), commits or lines("commits"))
            sys.exit(0 if has_passed else 1)
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
