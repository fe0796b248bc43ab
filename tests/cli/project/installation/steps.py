"""Runs the steps of the GitHub action or the GitLab template as their runners do. Usage: steps.py FILE [NAME=VALUE...]"""
import os
import pathlib
import re
import subprocess
import sys
import tempfile

import yaml

# A runner does not have veritar before the steps install it.
BASE_PATH = ":".join(directory for directory in os.get_exec_path() if not pathlib.Path(directory, "veritar").exists())


def run(script, variables):
    done = subprocess.run(["bash", "-eo", "pipefail", "-c", script], env={**os.environ, **variables})
    if done.returncode:
        sys.exit(done.returncode)


def run_action(action, given, temporary):
    values = {f"inputs.{name}": given.get(name, spec.get("default", "")) for name, spec in action["inputs"].items()}
    values.update({name: given.get(name, "") for name in ("github.action_repository", "github.action_ref")})
    paths = pathlib.Path(temporary, "paths")
    paths.touch()
    for step in action["runs"]["steps"]:
        variables = {name: values[re.fullmatch(r"\$\{\{ (\S+) }}", text)[1]] for name, text in step["env"].items()}
        variables.update(RUNNER_TEMP=temporary, GITHUB_PATH=paths, GITHUB_ACTION_PATH=file.parent)
        run(step["run"], {**variables, "PATH": ":".join([*paths.read_text().splitlines(), BASE_PATH])})


file = pathlib.Path(sys.argv[1])
document = yaml.safe_load(file.read_text())
given = dict(argument.split("=", 1) for argument in sys.argv[2:])
if "runs" in document:
    with tempfile.TemporaryDirectory() as temporary:
        run_action(document, given, temporary)
else:
    run("\n".join(document[".veritar"]["script"]), {**given, "PATH": BASE_PATH})
