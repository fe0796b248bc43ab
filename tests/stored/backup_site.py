"""The machine on which the stored histories are made and questioned, with its data and its nights.

A series belongs to a host, a machine identifier and absolute paths. Backups therefore run in a user namespace, in which
every machine is `backup-host` and has the data in /srv.
"""

import datetime
import json
import os
import pathlib
import shutil

import launch

HOST = "backup-host"
SITE = pathlib.Path("/srv")
# The nights lie in the past, so that no clock finds the receipts to be from the future.
FIRST_NIGHT = datetime.datetime(2024, 3, 1, 2, tzinfo=datetime.UTC)
NIGHTS = 5
MORNING = "2024-03-05T08:00:00Z"
# From this night on, the directory `uploads` and the table `orders` are gone.
NIGHT_OF_LOSS = 4

# tar needs the real clock, because it compares its snapshot with the change times of the files.
FAKETIME = {"NO_FAKE_STAT": "1", "FAKETIME_SKIP_CMDS": "tar"}
ENVIRONMENT = {**launch.ENVIRONMENT, **FAKETIME, "HOME": "/nonexistent", "TZ": "UTC"}

UNSHARE = ["unshare", "--map-root-user", "--mount", "--uts"]
ENTER_SITE = f"""
    hostname {HOST}
    mount --bind "$0" {SITE}
    cd {SITE}
    mount --bind machine/id /etc/machine-id
    mount --bind machine/id /proc/sys/kernel/random/boot_id
    mount --bind machine/stat /proc/stat
    exec "$@"
"""


def time_of(night):
    return FIRST_NIGHT + datetime.timedelta(days=night - 1)


def set_time(path, night):
    seconds = time_of(night).timestamp()
    os.utime(path, (seconds, seconds))


class Site:
    """A directory with the data and its backups, and the program that works on it."""

    def __init__(self, directory, program):
        self.directory, self.program = pathlib.Path(directory), program

    def run(self, *command, inside=False, night=None):
        """Runs a command in the directory. `inside` runs it in the namespace, and `night` also sets its clock."""
        if night:
            command = ["faketime", "-f", f"@{time_of(night):%F %T}", *command]
        if inside or night:
            command = [*UNSHARE, "sh", "-ec", ENTER_SITE, self.directory, *command]
        return launch.run(*command, cwd=self.directory, env=ENVIRONMENT)

    def veritar(self, *arguments, **options):
        return self.run(self.program, *arguments, **options)

    def json(self, *arguments, **options):
        code, output = self.veritar(*arguments, "--format", "json", **options)
        return code, json.loads(output or "{}")

    def add_machine(self):
        """Writes the files that identify the machine and its boot in the namespace."""
        self.put("machine/id", "0123456789abcdef" * 2 + "\n", 1)
        self.put("machine/stat", f"btime {time_of(0).timestamp():.0f}\n", 1)

    def can_enter(self):
        """Returns whether this machine allows the namespace. The program must not be below /srv, which is hidden."""
        return bool(shutil.which("unshare")) and self.run("test", "-x", self.program, inside=True)[0] == 0

    def archives(self, job):
        receipts = sorted((self.directory / job).glob("*.manifest.json"))
        return [receipt.name.removesuffix(".manifest.json") for receipt in receipts]

    def files(self, job):
        """Returns the names of the archives of a job, and of their sidecar files."""
        return {path.name for archive in self.archives(job) for path in (self.directory / job).glob(f"{archive}*")}

    def receipt(self, job, archive):
        return json.loads((self.directory / job / f"{archive}.manifest.json").read_text())

    def put(self, name, text, night):
        """Writes a file, unless it has that text already. An incremental backup would take it for a changed one."""
        path = self.directory / name
        if not path.exists() or path.read_text() != text:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
            set_time(path, night)

    def fill(self, night, has_loss):
        """Gives the files and the dump the content that they have in this night."""
        sizes = {"documents": 12, "uploads": 0 if has_loss else 4}
        if has_loss:
            shutil.rmtree(self.directory / "data/uploads", ignore_errors=True)
        for name, count in sizes.items():
            for number in range(count):
                self.put(f"data/{name}/{number}.txt", f"This is line {number} of the {name}.\n" * 500, 1)
        self.put("data/documents/news.txt", f"This is night {night}.\n", night)
        for directory in [self.directory / "data", *(self.directory / "data").iterdir()]:
            set_time(directory, night)

        lines = ["PRAGMA foreign_keys=OFF;", "BEGIN TRANSACTION;"]
        for table, rows in {"customers": 600 + night, **({} if has_loss else {"orders": 200})}.items():
            lines += [f"CREATE TABLE {table}(note);", *[f"INSERT INTO {table} VALUES('one of the {table}');"] * rows]
        self.put("shop.sql", "\n".join([*lines, "COMMIT;\n"]), night)

    def deploy(self, night):
        """Gives `app` the files that it has in this night."""
        shutil.rmtree(self.directory / "app", ignore_errors=True)
        name, count, written = ("page", 30, -30) if night < NIGHTS else ("bundle", 2, NIGHTS)
        for number in range(count):
            self.put(f"app/{name}{number}.txt", f"This is the {name}.\n" * (6000 // count), written)
        set_time(self.directory / "app", written)

    def add_directories(self, names, night):
        """Adds a small file in each of these directories of `data`."""
        for name in names:
            self.put(f"data/{name}/note.txt", "This is one of many notes.\n", night)
        for directory, _, _ in os.walk(self.directory / "data"):
            set_time(directory, night)


def require(code, what):
    if code != 0:
        raise SystemExit(f"{what} failed with exit code {code}")
