#!/usr/bin/env python3
"""Measures searches and audits with stored results, and `restic find` on the same data.

Usage: catalog.py PROGRAM WORK TREE NAMES [EARLIER]

TREE is a directory of real files, of which 30 nightly archives are made. NAMES is a directory with at least 100,000
files, whose names and metadata go into the archives of a year. EARLIER is the program with which the first audit is
compared. The data stays in the directory WORK for further runs. This needs tar, gzip, gpg and restic.

A pattern without any fixed text, such as that of a search by time or digest, has to decode every member and is slower
than the searches here.
"""

import gzip
import io
import itertools
import os
import pathlib
import shutil
import stat
import subprocess
import sys
import tarfile
import time

NIGHTS, YEAR, MEMBERS, RUNS = 30, 365, 100_000, 3
SECRET = ["--passphrase-file", "passphrase"]
RESTIC = ["restic", "--quiet", "--repo", "repository", "--password-file", "passphrase", "--cache-dir", "cache"]


def measure(*command):
    """Returns the seconds, the processor seconds and the MB of one run."""
    started = time.monotonic()
    child = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    _, status, usage = os.wait4(child.pid, 0)
    if os.waitstatus_to_exitcode(status) not in (0, 1):
        sys.exit(f"{command} failed")
    return time.monotonic() - started, usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1000


def show(label, runs):
    print("{:58} {:7.2f} s {:7.2f} processor s {:5.0f} MB".format(label, *min(runs)), flush=True)


def make_nights(tree):
    """Writes the nightly backups. One file is added in each night."""
    shutil.copytree(tree, "site", symlinks=True)
    for directory in "plain", "encrypted", "gnupg":
        os.mkdir(directory)
    pathlib.Path("passphrase").write_text("a passphrase for the benchmark\n")
    subprocess.run([*RESTIC, "init"], check=True)
    gpg = ["gpg", "--homedir", "gnupg", "--batch", "--quiet", *SECRET, "--compress-algo", "none", "--symmetric"]
    for night in range(1, NIGHTS + 1):
        pathlib.Path(f"site/night-{night}.txt").write_text(f"{night}\n")
        name = f"site-2026-01-{night:02}.tar.gz"
        subprocess.run(["tar", "-I", "gzip -1", "-cf", f"plain/{name}", "site"], check=True)
        subprocess.run([*gpg, "--output", f"encrypted/{name}.gpg", f"plain/{name}"], check=True)
        subprocess.run([*RESTIC, "backup", "site"], check=True)
    subprocess.run(["gpgconf", "--homedir", "gnupg", "--kill", "gpg-agent"], check=True)


def make_year(names):
    """Writes one archive under many names. Each file has a short content of its own, so no digest repeats."""
    os.mkdir("year")
    paths = (os.path.join(parent, name) for parent, _, files in os.walk(names) for name in files)
    with gzip.open("many.tar.gz", "wb", 1) as file, tarfile.open(fileobj=file, mode="w|", format=tarfile.GNU_FORMAT) as tar:
        for number, path in enumerate(itertools.islice(paths, MEMBERS)):
            metadata, member = os.lstat(path), tarfile.TarInfo(path.lstrip("/") + "_")
            content = f"{number}\n".encode().ljust(metadata.st_size % 512)
            member.size, member.mtime, member.mode = len(content), int(metadata.st_mtime), stat.S_IMODE(metadata.st_mode)
            tar.addfile(member, io.BytesIO(content))
            tar.members.clear()
    if number + 1 < MEMBERS:
        sys.exit(f"{names} has too few files")
    for day in range(YEAR):
        os.link("many.tar.gz", time.strftime("year/site-%Y-%m-%d.tar.gz", time.gmtime(1735700000 + day * 86400)))


def first_audits(programs, label, *arguments):
    runs = {program: [] for program in programs}
    for _, program in itertools.product(range(RUNS), programs):
        shutil.rmtree("first", ignore_errors=True)
        runs[program].append(measure(program, "audit", *arguments, "--results", "first"))
    for program, which in zip(programs, ("", ", earlier program")):
        show(f"first audit of {label}{which}", runs[program])


def main():
    if len(sys.argv) not in (5, 6):
        sys.exit(__doc__)
    program, work, tree, names, *earlier = map(os.path.abspath, sys.argv[1:])
    os.umask(0o077)
    os.makedirs(work, exist_ok=True)
    os.chdir(work)
    if not os.path.exists("year"):
        make_nights(tree)
        make_year(names)
    shutil.rmtree("results", ignore_errors=True)

    for shelf in "plain", "encrypted":
        find = [program, "find", "night-7.txt", shelf, *SECRET]
        show(f"find in {NIGHTS} archives, {shelf}", [measure(*find)])
        show("  filling the results", [measure(*find, "--results", "results")])
        show("  from the results", [measure(*find, "--results", "results") for _ in range(RUNS)])
    show("restic find", [measure(*RESTIC, "find", "night-7.txt") for _ in range(RUNS)])

    for shelf in "plain", "encrypted", "year":
        first_audits([program, *earlier], f"6 archives, {shelf}", *sorted(pathlib.Path(shelf).iterdir())[:6], *SECRET)

    shutil.rmtree("results")
    show(f"first audit of {YEAR} archives", [measure(program, "audit", "year", "--results", "results")])
    stored_bytes = sum(path.stat().st_size for path in pathlib.Path("results").rglob("*") if path.is_file())
    print(f"  {stored_bytes / YEAR / MEMBERS:.1f} bytes for each member")
    search = [program, "find", "--results", "results"]
    for pattern in "config.py_", "no-such-name", "*license*.md_":
        show(f"  find {pattern}", [measure(*search, pattern, "year") for _ in range(RUNS)])


if __name__ == "__main__":
    main()
