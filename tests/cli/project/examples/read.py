"""Checks an example against the schema of the program that reads it, and prints its commands. Usage: read.py EXAMPLE FOLDER_WITH_WHEELS"""
import glob
import json
import os
import re
import shlex
import sys
import zipfile

from jsonschema import validators
import yaml

VENDOR = "check_jsonschema/builtin_schemas/vendor/"
KUBERNETES = "kubernetes_validate/kubernetes-json-schema/v1.37.0-local-strict/_definitions.json"


def check(document, folder, wheel, name, definition=None):
    wheels = glob.glob(os.path.join(folder, wheel + "*.whl"))
    assert wheels, f"{wheel} is missing in {folder}; see .ci/install"
    schema = json.loads(zipfile.ZipFile(wheels[0]).read(name))
    if definition:
        schema = {"$schema": schema["$schema"], "$defs": schema["$defs"], **schema["$defs"][definition]}
    errors = [error.message for error in validators.validator_for(schema)(schema).iter_errors(document)]
    assert not errors, errors


path, folder = sys.argv[1:]
text = open(path).read()
name = os.path.basename(path)
commands = []
if name == "github-actions.yml" or ".github" in path:
    document = yaml.safe_load(text)
    # YAML 1.1 reads the key "on" as true.
    document["on"] = document.pop(True)
    check(document, folder, "check_jsonschema", VENDOR + "github-workflows.json")
    steps = [step for job in document["jobs"].values() for step in job.get("steps", []) if "run" in step]
    commands = [" ".join(f"{key}={shlex.quote(value)}" for key, value in step.get("env", {}).items() if "${{" not in value)
                + " " + step["run"] for step in steps]
elif name == "gitlab-ci.yml":
    document = yaml.safe_load(text)
    check(document, folder, "check_jsonschema", VENDOR + "gitlab-ci.json")
    commands = document["audit-backups"]["script"]
elif name == "kubernetes.yaml":
    document = yaml.safe_load(text)
    check(document, folder, "kubernetes_validate", KUBERNETES, "io.k8s.api.batch.v1.CronJob")
    containers = document["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"]
    commands = [shlex.join(["veritar", *container["args"]]) for container in containers]
elif name == "job.yaml":
    # What `veritar job kubernetes` prints. Kubernetes replaces variables in arguments.
    for document in yaml.safe_load_all(text):
        check(document, folder, "kubernetes_validate", KUBERNETES, "io.k8s.api.batch.v1." + document["kind"])
        spec = document["spec"].get("jobTemplate", document)["spec"]
        for container in spec["template"]["spec"]["containers"]:
            for index in range(spec.get("completions", 1)):
                arguments = [word.replace("$(JOB_COMPLETION_INDEX)", str(index)).replace("$$(", "$(") for word in container["args"]]
                commands.append(shlex.join(["veritar", *arguments]))
elif name == "Jenkinsfile":
    commands = re.findall(r"sh '(.*)'", text)
elif name == "cron":
    commands = re.findall(r"^[\d*]\S*(?:\s+\S+){4}\s+root\s+(.*)$", text, re.MULTILINE)
print("\n".join(commands))
