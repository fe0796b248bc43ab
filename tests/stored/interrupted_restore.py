"""Lets a released version begin to restore the images of a registry, and lets any version finish from its `plan.json`.

Stand-ins replace the Docker client and curl, so the steps only change the directory of the site.
"""

import shutil

import launch
from backup_site import ENVIRONMENT, NIGHTS, SITE, set_time

SAMPLE = launch.ROOT / "corpus/cluster/images-2026-11-20T112000Z.tgz"
PLAN = "restore/work/plan.json"
STAND_INS = {
    "docker": f'#!/bin/sh\ncase "$*" in info*DockerRootDir*) echo {SITE}/restore/docker;; esac\n',
    "curl": "#!/bin/sh\n",
}


def restore(site, answers, *arguments, **where):
    """Runs `veritar restore` with these answers to its questions, and returns its exit code."""
    search_path = f"PATH={SITE}/restore/bin:{ENVIRONMENT['PATH']}"
    command = [site.program, "restore", "--work-dir", "restore/work", *arguments]
    return site.run("env", search_path, "sh", "-c", 'printf "$0" | "$@"', answers, *command, **where)[0]


def write(site):
    """Begins the restore, and stops before the first step that changes something."""
    for name, script in STAND_INS.items():
        site.put(f"restore/bin/{name}", script, NIGHTS)
        (site.directory / "restore/bin" / name).chmod(0o755)
    (site.directory / "restore/docker").mkdir()
    shutil.copy(SAMPLE, site.directory / "restore/images.tgz")
    set_time(site.directory / "restore/images.tgz", NIGHTS)

    restore(site, "yes\n", "restore/images.tgz", night=NIGHTS)
    if not (site.directory / PLAN).exists():
        raise SystemExit("the interrupted restore has left no plan")


def finish(site, _):
    code = restore(site, "", "--yes", inside=True)
    return {
        "exit code": code,
        "restored files": sum(path.is_file() for path in (site.directory / "restore/docker").rglob("*")),
        "the plan is removed": not (site.directory / PLAN).exists(),
    }
