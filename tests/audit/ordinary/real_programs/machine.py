"""A private view of the machine, in which the backup programs can use their default sockets and directories."""

import os
import shutil
import socket
import subprocess
import sys
from pathlib import Path

BACKUPS = Path("/var/backups")
SCRATCH = Path("/run/scratch")

# Each of these directories is replaced by an empty one in memory.
PRIVATE_DIRECTORIES = [
    "/dev/shm", "/etc/backup.d", "/etc/postgresql", "/run", "/var/backups", "/var/lib/backupninja",
    "/var/lib/postgresql", "/var/local", "/var/log",
]


def isolate():
    """Restarts the script in new namespaces without a network. Its mounts and servers end with it."""
    marker = "REAL_PROGRAMS_ISOLATED"
    if marker not in os.environ:
        namespaces = ["--mount", "--net", "--ipc", "--uts", "--pid", "--mount-proc", "--kill-child"]
        variables = {marker: "1", "PATH": os.environ["PATH"], "HOME": str(SCRATCH), "TZ": "UTC", "LANG": "C.UTF-8"}
        os.execvpe("unshare", ["unshare", *namespaces, sys.executable, "-B", "-S", *sys.argv], variables)

    os.umask(0o022)
    for directory in filter(os.path.isdir, PRIVATE_DIRECTORIES):
        run("mount", "-t", "tmpfs", "-o", "mode=1777" if directory == "/dev/shm" else "mode=755", "private", directory)
    Path("/run/lock").mkdir()
    SCRATCH.mkdir()
    os.chdir(SCRATCH)
    socket.sethostname("web1")
    replace_file("/etc/hosts", "127.0.0.1 localhost\n127.0.1.1 web1\n")


def attempt(*command, **options):
    """Runs a command. The `stdout` of the result includes its standard error."""
    options.setdefault("input", "")
    options.setdefault("stderr", subprocess.STDOUT)
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, errors="replace", **options)


def run(*command, **options):
    """Returns the output of a command that must succeed."""
    result = attempt(*command, **options)
    if result.returncode != 0:
        raise RuntimeError(f"{command} exited with {result.returncode}:\n{result.stdout}")
    return result.stdout


def at(time):
    """Returns the words that run a command at another time. The command sees the true times of files."""
    return ["env", "NO_FAKE_STAT=1", "DONT_FAKE_MONOTONIC=1", "faketime", f"{time:%F %T}"]


def replace_file(path, text):
    """Hides a file of the machine behind a private one."""
    private = SCRATCH / path.replace("/", "-")
    private.write_text(text)
    run("mount", "--bind", private, path)


def add_settings(path, *lines):
    replace_file(path, "\n".join([Path(path).read_text(), *lines, ""]))


def set_time(path, time):
    os.utime(path, (time.timestamp(), time.timestamp()), follow_symlinks=False)


def remove(path):
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def mirror(source, target):
    """Makes `target` a copy of `source`. Unchanged files keep their inodes, so stored results still apply to them."""
    target.mkdir(parents=True, exist_ok=True)
    run("rsync", "--archive", "--hard-links", "--delete", "--checksum", f"{source}/", target)
