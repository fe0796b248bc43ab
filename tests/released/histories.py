"""Lets a released version make several nights of backups, and asks any version what it makes of them.

`write` runs once, with the released version. `answers` returns what a program says about a copy of that data. The
answers are exit codes, verdicts, finding codes and file names, so they depend neither on wording nor on the date.

A series belongs to a host, a machine identifier and absolute paths. Backups therefore run in a user namespace, in which
every machine is `backup-host` and has the data in /srv. Recording also needs faketime, age and gpg.
"""

import collections
import concurrent.futures
import datetime
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

import check

HOST = "backup-host"
SITE = pathlib.Path("/srv")
# The nights lie in the past, so that no clock finds the receipts to be from the future.
FIRST_NIGHT = datetime.datetime(2024, 3, 1, 2, tzinfo=datetime.timezone.utc)
NIGHTS = 5
MORNING = "2024-03-05T08:00:00Z"
# From this night on, the directory `uploads` and the table `orders` are gone.
NIGHT_OF_LOSS = 4

# tar needs the real clock, because it compares its snapshot with the change times of the files.
FAKETIME = {"NO_FAKE_STAT": "1", "FAKETIME_SKIP_CMDS": "tar"}
ENVIRONMENT = {**check.ENVIRONMENT, **FAKETIME, "HOME": "/nonexistent", "TZ": "UTC"}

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

PLAIN = ["--unencrypted"]
# Deriving a key from a passphrase is slow, so most encrypted jobs use a public key.
PASSPHRASE, NEW_PASSPHRASE = (["--compress", "zstd", "--passphrase-file", name] for name in ("first", "second"))
KEY, NEW_KEY = (
    ["--compress", "zstd", "--recipient", f"{name}.cert", "--secret-key", f"{name}.key"] for name in ("first", "second")
)
NARROWER = [*PLAIN, "--exclude", "uploads"]
FILES = ["files", "data"]
DUMP = ["command", "--name", "shop", "--", "cat", "shop.sql"]
CHAIN = ["command", "--name", "data", "--", "tar", "-g", "snapshot", "-c", "data"]
# The last night replaces all files with new ones, so that its archive looks like an increment.
REDEPLOYED = ["command", "--name", "app", "--", "tar", "-c", "app"]
# veritar does not encrypt this archive itself, and only needs the key to verify it.
AGE = ["command", "--name", "data", "--suffix", "tar.age", "--", "cat", "data.tar.age"]

# Each job writes to a directory with its name. `loses` says whether it sees the loss, and `accepts` is the item whose
# loss it accepts in the last night. `later` replaces `options` from the night of the loss on.
Job = collections.namedtuple("Job", "product options loses accepts later", defaults=[True, None, None])
JOBS = {
    "files": Job(FILES, PLAIN),
    "files-encrypted": Job(FILES, PASSPHRASE),
    "files-accepted": Job(FILES, PLAIN, accepts="data/uploads"),
    "files-encrypted-accepted": Job(FILES, KEY, accepts="data/uploads"),
    "files-held": Job(FILES, PLAIN, loses=False),
    "files-expired": Job(FILES, PLAIN),
    "redeployed-full": Job(REDEPLOYED, PLAIN, loses=False),
    "dump": Job(DUMP, PLAIN),
    "dump-encrypted": Job(DUMP, KEY),
    "dump-accepted": Job(DUMP, PLAIN, accepts="orders"),
    "chain": Job(CHAIN, PLAIN, loses=False),
    "chain-encrypted": Job(CHAIN, KEY, loses=False),
    "age": Job(AGE, [*PLAIN, "--secret-key", "identity"]),
    "new-key": Job(DUMP, KEY, loses=False, later=NEW_KEY),
    "new-passphrase-accepted": Job(DUMP, PASSPHRASE, loses=False, later=NEW_PASSPHRASE),
    "narrower": Job(FILES, PLAIN, loses=False, later=NARROWER),
    "narrower-accepted": Job(FILES, PLAIN, loses=False, later=NARROWER),
}
# A chain begins anew in these nights.
FULL_NIGHTS = [1, 3]

# The first table adds expectations to archives with receipts, and the second one groups archives without them.
SERIES_TABLES = """
[series.documents]
directory = "/srv/files"
files = "*.tar.zst"
max-age = "1h"
require = ["data/documents/news.txt"]

[series.office]
directory = "/srv/rotated"
files = "data-*.tar.gz"
max-age = "26h"
days = "mon-fri"
require = ["data/uploads/0.txt"]
full = "data-*.tar.gz"
severity = { "loss/directory" = "error" }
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
        return check.run(*command, cwd=self.directory, env=ENVIRONMENT)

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

    def back_up(self, name, options, **where):
        kind, *product = JOBS[name].product
        return self.veritar("backup", kind, "--to", name, *options, *product, **where)[0]


def require(code, what):
    if code != 0:
        raise SystemExit(f"{what} failed with exit code {code}")


def write(program, directory):
    """Writes the backups of all jobs, the user's decisions about them, and the stored results of audits."""
    site = Site(directory, program)
    site.add_machine()
    write_secrets(site)

    for name in JOBS:
        write_job(site, name)
    write_results(site)

    held = f"{site.archives('files-held')[1]}=before the upgrade"
    require(site.veritar("series", "files-held", "--hold", held, night=NIGHTS + 1)[0], "the hold")
    for job in "new-passphrase-accepted", "narrower-accepted":
        series = site.receipt(job, site.archives(job)[-1])["family"]
        require(site.veritar("series", job, "--accept", series, night=NIGHTS + 1)[0], "the acceptance")
    for job, decision, night in ("files-expired", "--expire", NIGHT_OF_LOSS - 1), ("redeployed-full", "--full", NIGHTS):
        require(site.veritar("series", job, decision, site.archives(job)[night - 1], night=NIGHTS + 1)[0], decision)
    site.put("series.toml", SERIES_TABLES, 1)

    for name in "data", "app":
        shutil.rmtree(directory / name)
    for name in "shop.sql", "snapshot":
        (directory / name).unlink(missing_ok=True)


def write_secrets(site):
    with tempfile.TemporaryDirectory() as home:
        gpg = ["gpg", "--homedir", home, "--batch", "--passphrase", ""]
        gpg += ["--faked-system-time", f"{time_of(0):%Y%m%dT%H%M%S}"]
        for name in "first", "second":
            site.put(name, f"the {name} passphrase\n", 1)
            require(site.run(*gpg, "--quick-generate-key", name, "future-default", "default", "never")[0], "gpg")
            require(site.run(*gpg, "--output", f"{name}.cert", "--export", name)[0], "gpg")
            require(site.run(*gpg, "--output", f"{name}.key", "--export-secret-keys", name)[0], "gpg")
        site.run("gpgconf", "--homedir", home, "--kill", "gpg-agent")
    shutil.copy(check.ROOT / "tests/data/parts/age/identity", site.directory)
    for name in "first", "second", "first.key", "second.key", "identity":
        (site.directory / name).chmod(0o600)


def write_job(site, name):
    job = JOBS[name]
    (site.directory / name).mkdir()
    for night in range(1, NIGHTS + 1):
        site.fill(night, job.loses and night >= NIGHT_OF_LOSS)
        if night in FULL_NIGHTS:
            (site.directory / "snapshot").unlink(missing_ok=True)
        if job.product is REDEPLOYED:
            site.deploy(night)
        if job.product is AGE:
            require(site.run("sh", "-c", "tar -cz data | age -e -i identity > data.tar.age")[0], "age")
        options = job.later if job.later and night >= NIGHT_OF_LOSS else job.options
        if job.accepts and night == NIGHTS:
            options = [*options, "--accept-loss", job.accepts]
        require(site.back_up(name, options, night=night), f"night {night} of {name}")
        for path in (site.directory / name).glob(f"{site.archives(name)[-1]}*"):
            set_time(path, night)


def write_results(site):
    """Audits archives without receipts, of which only two are kept. In the end, only the results know of the loss."""
    (site.directory / "rotated").mkdir()
    archive = lambda night: f"rotated/data-{time_of(night):%F}.tar.gz"
    for night in range(1, NIGHTS + 1):
        site.fill(night, night >= NIGHT_OF_LOSS)
        require(site.run("tar", "-czf", archive(night), "data")[0], "tar")
        set_time(site.directory / archive(night), night)
        (site.directory / archive(night - 2)).unlink(missing_ok=True)
        require(site.veritar("audit", "rotated", "--results", "results", night=night)[0], f"the audit of night {night}")


def answers(program, stored):
    """Returns the answers of a program by question. Each question gets its own copy of the directory `stored`.

    An answer is `None` if this machine does not allow the namespace that the question needs.
    """
    jobs = [job for job in JOBS if pathlib.Path(stored, job).exists()]
    questions = {f"{ask.__name__} {job}": (ask, job) for job in jobs for ask in (status, prune, audit, backup)}
    questions |= {f"{ask.__name__} rotated": (ask, "rotated") for ask in (remember, reuse, search)}
    if pathlib.Path(stored, "series.toml").exists():
        questions |= {f"stated {job}": (stated, job) for job in ("files", "rotated")}

    def answer(ask, job):
        with tempfile.TemporaryDirectory() as directory:
            others = lambda parent, names: set(names) & (JOBS.keys() - {job}) if parent == str(stored) else ()
            shutil.copytree(stored, directory, ignore=others, dirs_exist_ok=True)
            site = Site(directory, program)
            return None if ask in (backup, remember, search, stated) and not site.can_enter() else ask(site, job)

    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        return dict(zip(questions, pool.map(lambda question: answer(*question), questions.values())))


def night_of(path):
    """Returns the night of an archive, or "new" for one that a question has added."""
    for night in range(1, NIGHTS + 1):
        if f"{time_of(night):%F}" in path or f"{time_of(night).timestamp():.0f}" in path:
            return night
    return "new"


def losses(listed):
    # The names are left out, because a later version may hide more of them.
    return [[loss["kind"], loss.get("count"), night_of(loss["last"]["archive"]), loss["protected"]] for loss in listed]


def problems(findings):
    return sorted({f"{finding['severity']} {finding['code']}" for finding in findings if finding["severity"] != "info"})


def status(site, job):
    code, report = site.json("status", job)
    series = report.get("series", [])
    return {
        "exit code": code,
        "problems": len(report.get("problems", [])),
        "series": [[one["name"], one["verdict"], one["good_archives"]] for one in series],
        "last good": [night_of(one["last_good"]["archive"]) for one in series if one.get("last_good")],
        "losses": [losses(one.get("losses", [])) for one in series],
    }


def prune(site, job):
    before = site.archives(job)
    code, preview = site.veritar("prune", job, "--keep-last", "1", "--dry-run")
    answer = {"exit code of the dry run": code, "the dry run deletes nothing": site.archives(job) == before}
    answer["exit code"] = site.veritar("prune", job, "--keep-last", "1")[0]
    answer["kept"] = [night_of(archive) for archive in site.archives(job)]

    # The wording may change, but the dry run must say the same about all deleted archives, and not about a kept one.
    said = lambda archive: {line.partition(job + "/")[0].strip() for line in preview.splitlines() if archive in line}
    deleted = {words for archive in before if archive not in site.archives(job) for words in said(archive)}
    answer["announced"] = [night_of(archive) for archive in before if said(archive) & deleted]
    return answer


def audited(code, report):
    archives, series = report.get("archives", []), report.get("series", [])
    agrees = lambda archive: [compared.get("agrees") for compared in archive.get("compared", [])]
    return {
        "exit code": code,
        "archives": [[night_of(archive["source"]), archive["verdict"], *agrees(archive)] for archive in archives],
        "series": [[one["name"], one["verdict"]] for one in series],
        "problems": [problems(one["findings"]) for one in series],
        "to restore": [[night_of(path) for path in one.get("to_restore", [])] for one in series],
        "losses": [losses(one.get("lost_items", [])) for one in series],
        "history": [[night_of(backup["archive"]) for backup in one["history"]] for one in series],
    }


def audit(site, job):
    options = [*(JOBS[job].later or []), *JOBS[job].options]
    pairs = zip(options, options[1:])
    secrets = [word for pair in pairs if pair[0] in ("--passphrase-file", "--secret-key") for word in pair]
    return audited(*site.json("audit", job, "--at", MORNING, *secrets))


def backup(site, job):
    """Makes the next backup with unchanged options. A chain begins anew, because the snapshot of tar is not stored."""
    site.fill(NIGHTS + 1, JOBS[job].loses)
    if JOBS[job].product is REDEPLOYED:
        site.deploy(NIGHTS + 1)
    before = site.archives(job)
    code = site.back_up(job, [*(JOBS[job].later or JOBS[job].options), "--keep-last", "1"], inside=True)
    answer = {"exit code": code, "kept": [night_of(archive) for archive in site.archives(job)]}
    for archive in set(site.archives(job)) - set(before):
        receipt = site.receipt(job, archive)
        baseline = receipt.get("baseline", {})
        answer |= {
            "series": [receipt["family"], receipt["sequence"]],
            "warnings": [len(receipt["warnings"]), len(receipt["new_warnings"])],
            "compared backups": baseline.get("backups"),
            "losses": losses(baseline.get("losses", [])),
        }
    return answer


def remember(site, job):
    """Audits with the stored results, which are the only evidence of the deleted archives."""
    return audited(*site.json("audit", job, "--results", "results", "--at", MORNING, inside=True))


def stated(site, job):
    """Audits with the user's series tables, and with the results that were stored without them."""
    options = ["--config", "series.toml", "--results", "results", "--at", MORNING]
    return audited(*site.json("audit", job, *options, inside=True))


def search(site, job):
    """Searches with the stored catalog. It is out of date for the copied archives, and must not change the answer."""
    find = lambda name: site.veritar("find", name, job, "--results", "results", inside=True)[0]
    return {"present file": find("news.txt"), "lost file": find("data/uploads/0.txt")}


def reuse(site, job):
    """Audits with the stored reports in place of the archives.

    A result is only valid for a week, and for the change time of its archive. The program therefore writes new results,
    into which the stored reports are then put.
    """
    options = ["audit", job, "--results", "new", "--at", MORNING]
    site.json(*options)
    name = lambda entry: pathlib.Path(entry["path"]).name
    stored = [json.loads(path.read_text()) for path in (site.directory / "results").glob("*.json")]
    reports = {name(entry): entry["archive"] for entry in stored}
    for path in (site.directory / "new").glob("*.json"):
        entry = json.loads(path.read_text())
        path.write_text(json.dumps({**entry, "archive": reports[name(entry)]}))

    code, report = site.json(*options)
    return {**audited(code, report), "reused": ["verified" in archive for archive in report.get("archives", [])]}
