"""Starts programs without the developer's own settings, which would change the results."""

import os
import pathlib
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[2]
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("VERITAR_", "AWS_"))}
ENVIRONMENT["XDG_CONFIG_HOME"] = "/nonexistent"


def run(program, *arguments, **options):
    """Runs a program, and returns its exit code and standard output."""
    options = {"env": ENVIRONMENT, "stdin": subprocess.DEVNULL, "stderr": subprocess.DEVNULL, **options}
    done = subprocess.run([program, *arguments], stdout=subprocess.PIPE, check=False, **options)
    return done.returncode, done.stdout.decode(errors="replace")
