#!/usr/bin/env python3
"""Prints the licence texts of all libraries in the program, as it is built for this machine."""

import json
import re
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
TEMPLATES = {"MIT": ROOT / "LICENSE-MIT", "BSD-3-Clause": ROOT / "packaging/BSD-3-Clause.txt"}
LICENCE_FILE = re.compile(r"((un)?licen[cs]e|copying|copyright|notice)(?!.*\.(rs|py|sh|[ch])$)", re.IGNORECASE)


def cargo(*arguments):
    return subprocess.check_output(["cargo", *arguments, "--locked"], cwd=ROOT, encoding="utf-8")


def libraries():
    tree = cargo("tree", "--package=veritar", "--edges=normal,no-proc-macro", "--prefix=none")
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}
    packages = json.loads(cargo("metadata", "--format-version=1", "--filter-platform=host-tuple"))["packages"]
    return [package for package in packages if package["source"] and (package["name"], f"v{package['version']}") in linked]


def texts(package):
    """Returns the licences of a crate, including those of the C code in its subdirectories."""
    paths = sorted(Path(package["manifest_path"]).parent.rglob("*"))
    files = [path for path in paths if path.is_file() and LICENCE_FILE.match(path.name)]
    if files:
        return [file.read_text("utf-8", "replace").strip() for file in files]

    # Some crates are published with only the name of their licence.
    choices = re.split(r" OR |/", package["license"])
    if "Apache-2.0" in choices:
        return [(ROOT / "LICENSE-APACHE").read_text().strip()]
    holders = ", ".join(package["authors"]) or f"the authors of {package['name']}"
    for name, template in TEMPLATES.items():
        if name in choices:
            return [re.sub("Copyright .*", f"Copyright (c) {holders}", template.read_text().strip(), count=1)]
    sys.exit(f"{package['name']} has no text for its licence, {package['license']}; add one to {__file__}")


def main():
    users = defaultdict(set)
    for package in libraries():
        for text in texts(package):
            users[text].add(f"{package['name']} {package['version']} ({package['license']})")

    sys.stdout.reconfigure(encoding="utf-8")
    print("veritar contains these libraries. Each text follows the names of those that come with it.")
    for text, names in users.items():
        print("", "=" * 79, *sorted(names), "", text, sep="\n")


main()
