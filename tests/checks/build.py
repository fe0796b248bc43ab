"""Builds the tests in a copy of the working tree, in which each check has a switch."""

import json
import os
import shutil
import subprocess
from pathlib import Path

from conditions import add_switches

ROOT = Path(__file__).resolve().parents[2]
COPY = ROOT / "target/checks"

# These programs examine the sources.
IGNORED_PROGRAMS = {"tidy"}


def copy_sources():
    """Updates the files of the copy that have changed, and returns all checks."""
    names = subprocess.check_output(["git", "ls-files", "-co", "--exclude-standard", "-z"], cwd=ROOT, text=True)
    checks = []
    for name in names.split("\0"):
        original, copy = ROOT / name, COPY / name
        copy.parent.mkdir(parents=True, exist_ok=True)
        if original.is_symlink() and not copy.is_symlink():
            copy.symlink_to(original.readlink())
        if original.is_symlink() or not original.is_file():
            continue
        content = original.read_bytes()
        if name.endswith(".rs"):
            found, text = add_switches(name, content.decode())
            checks += found
            content = text.encode()
        if name == "src/core/lib.rs":
            content += (ROOT / "tests/checks/switch.rs").read_bytes()
        if not copy.exists() or copy.read_bytes() != content:
            copy.write_bytes(content)
            shutil.copymode(original, copy)

    downloads, copied_downloads = ROOT / "target/tmp", COPY / "target/tmp"
    if downloads.exists() and not copied_downloads.exists():
        shutil.copytree(downloads, copied_downloads, symlinks=True)
        # It has a link to the program without switches.
        shutil.rmtree(copied_downloads / "path", ignore_errors=True)
    return checks


def build_tests():
    """Returns the executable and the working directory for each test, by its program and its name."""
    environment = os.environ | {"CARGO_INCREMENTAL": "1", "CARGO_TARGET_DIR": str(COPY / "target")}
    command = ["cargo", "build", "--locked", "--tests", "--keep-going", "--message-format=json-render-diagnostics"]
    # Otherwise, each change would optimise one of these crates again as a whole.
    command += [f"--config=profile.dev.package.veritar-{name}.codegen-units=64" for name in ["core", "envelope", "rule"]]
    build = subprocess.run(command, cwd=COPY, env=environment, stdout=subprocess.PIPE, check=False)
    if build.returncode != 0:
        raise SystemExit(f"cannot build the copy in {COPY}")

    tests = {}
    for message in map(json.loads, build.stdout.splitlines()):
        executable = message.get("executable")
        if executable and message["profile"]["test"] and message["target"]["name"] not in IGNORED_PROGRAMS:
            for name in sorted(listed(executable) - listed(executable, "--ignored")):
                tests[f"{message['target']['name']} {name}"] = (executable, Path(message["manifest_path"]).parent)
    return tests


def listed(executable, *options):
    lines = subprocess.check_output([executable, "--list", "--format=terse", *options], text=True).splitlines()
    return {line.removesuffix(": test") for line in lines}
