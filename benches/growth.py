#!/usr/bin/env python3
"""Measures three inputs at two sizes, to show that their cost grows linearly.

Usage: growth.py PROGRAM
"""

import io
import os
import pathlib
import resource
import subprocess
import sys
import tarfile
import tempfile
import time

FACTOR = 10


def write_tar(path, names):
    path.parent.mkdir(parents=True, exist_ok=True)
    with tarfile.open(path, "w", format=tarfile.GNU_FORMAT) as tar:
        for name in names:
            member = tarfile.TarInfo(name)
            member.size, member.mtime = 200, int(time.time()) - 60
            tar.addfile(member, io.BytesIO(os.urandom(member.size)))


def word(number):
    """Returns a name without digits, which veritar would take for a date or a counter."""
    return "q" + "".join("bcdfgklmnp"[int(digit)] for digit in f"{number:04}")


def deep_paths(work, depth):
    write_tar(work / "a.tar", (word(number) + "/a" * (depth - 1) + "/f" for number in range(500)))
    return ["verify", "--allow-unknown", "a.tar"]


def shared_sidecars(work, archives):
    for number in range(archives):
        write_tar(work / f"b/backup-{number}.tar", ["app/file"])
        (work / f"b/backup-{number}.log").write_text("done\n")
    (work / "rules.toml").write_text('[[entry]]\npath = "app/file"\n[[entry]]\npath = "*.log"\nbeside = true\n')
    return ["verify", "--quiet", "--rules", "rules.toml", "b"]


def drafted_series(work, series):
    for number in range(series):
        write_tar(work / f"b/{word(number)}/backup-{time.strftime('%F')}.tar", ["app/file"])
    return ["audit", "b", "--print-config"]


def processor_seconds(program, prepare, size):
    with tempfile.TemporaryDirectory() as work:
        arguments = prepare(pathlib.Path(work), size)
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        subprocess.run([program, *arguments], cwd=work, stdout=subprocess.DEVNULL, check=True)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def main():
    program = os.path.abspath(sys.argv[1])
    for prepare, size in [(deep_paths, 100), (shared_sidecars, 40), (drafted_series, 200)]:
        small, large = (processor_seconds(program, prepare, count) for count in (size, size * FACTOR))
        print(f"{prepare.__name__:16} {size:4}: {small:.3f} s {size * FACTOR:5}: {large:.3f} s {large / small:5.1f} x")


if __name__ == "__main__":
    main()
