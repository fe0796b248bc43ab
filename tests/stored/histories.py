"""Lets a released version make several nights of backups, and asks any version what it makes of them.

`write` runs once, with the released version. `answers` returns what a program says about a copy of that data. The
answers are exit codes, verdicts, finding codes and file names, so they depend neither on wording nor on the date.

The backups run on the machine of `backup_site.py`, and `cluster_history.py`, `cluster_objects.py` and
`interrupted_restore.py` add those of a cluster. Recording needs faketime, age and gpg.
"""

import collections
import concurrent.futures
import itertools
import json
import os
import pathlib
import shutil
import tempfile

import cluster_history
import cluster_objects
import interrupted_restore
import launch
from backup_site import MORNING, NIGHT_OF_LOSS, NIGHTS, Site, require, set_time, time_of
from report_facts import audited, losses, night_of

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
# Only `--level` says which of these archives are increments.
STATED_LEVELS = ["command", "--name", "data", "--", "cat", "changes.tar"]
# A script writes increments after the first night. Nothing says so, and veritar has a doubt about their level.
UNSTATED_LEVELS = ["command", "--name", "data", "--", "sh", "increment.sh"]
# These archives lose objects of a cluster.
SWARM = ["command", "--name", "swarm", "--", "cat", "part.tar"]
DTR = ["command", "--name", "dtr", "--", "cat", "part.tar"]
# From the night of the loss on, a background process writes the dump. The receipt has a finding about that run.
BACKGROUND = ["command", "--name", "shop", "--", "sh", "dump.sh"]
# veritar does not encrypt this archive itself, and only needs the key to verify it.
AGE = ["command", "--name", "data", "--suffix", "tar.age", "--", "cat", "data.tar.age"]

# Each job writes to a directory with its name. `loses` says whether it sees the loss, and `accepts` is the item whose
# loss it accepts in the last night. `later` replaces `options` from the night of the loss on.
# A job that `prunes` applies its retention policy every night, so its receipts refer to deleted archives.
Job = collections.namedtuple("Job", "product options loses accepts later prunes", defaults=[True, None, None, False])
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
    "levels": Job(STATED_LEVELS, PLAIN, loses=False),
    "redeployed-stated": Job(REDEPLOYED, [*PLAIN, "--level", "full"], loses=False),
    "dump-background": Job(BACKGROUND, PLAIN, loses=False),
    "files-wide": Job(FILES, PLAIN, loses=False),
    "files-pruned": Job(FILES, PLAIN, prunes=True),
    "levels-held": Job(STATED_LEVELS, PLAIN, loses=False),
    "doubt": Job(UNSTATED_LEVELS, PLAIN, loses=False),
    "doubt-pruned": Job(UNSTATED_LEVELS, PLAIN, loses=False, prunes=True),
    "redeployed-doubt": Job(REDEPLOYED, PLAIN, loses=False),
    "swarm": Job(SWARM, [*PLAIN, *cluster_objects.IGNORE_VALIDITY]),
    "dtr": Job(DTR, PLAIN),
}
# A chain begins anew in these nights.
FULL_NIGHTS = [1, 3]
# `files-wide` gains these directories in the last night. With so many items, a receipt packs its baseline.
CUSTOMERS = [f"customers/c{number}" for number in range(2600)]

# These small directories are recorded at first, and fall into the gaps of the census when the others are added.
CROWDED_OUT = ["projects/old/drafts", "projects/old/plans", "reports/2023-01", "reports/2023-02"]
# These exceed the limits for directories, whose gaps have no names, and for months, whose gaps have hashes.
CROWD = [f"projects/p{project}/d{number}" for project in range(25) for number in range(45)]
CROWD += [f"invoices/c{client}/2023-{month:02}" for client in range(345) for month in range(1, 13)]
# If the parents of the small directories kept their totals, the files would seem to have moved there.
CROWD += [f"{parent}{number}" for parent in ("projects/old/new", "reports/2023-0") for number in (3, 4, 5)]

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


def back_up(site, name, options, **where):
    kind, *product = JOBS[name].product
    return site.veritar("backup", kind, "--to", name, *options, *product, **where)[0]


def prepare(site, name, night):
    """Writes what the command of a job reads in this night, apart from `data`. Returns further options for the job."""
    product = JOBS[name].product
    if product is REDEPLOYED:
        site.deploy(night)
    if product is BACKGROUND:
        # Even on a busy machine, veritar must see the script end before the dump arrives.
        site.put("dump.sh", "cat shop.sql\n" if night < NIGHT_OF_LOSS else "(sleep 3; cat shop.sql) &\n", night)
    if product is UNSTATED_LEVELS:
        newer = f"--newer-mtime=@{time_of(night - 1).timestamp() + 1:.0f}" if night > 1 else ""
        site.put("increment.sh", f"tar -c {newer} data\n", night)
    if product in (SWARM, DTR):
        cluster_objects.write_archive(site.directory / "part.tar", name, night)
    if name == "files-wide" and night >= NIGHTS:
        site.add_directories(CUSTOMERS, NIGHTS)
    if product is STATED_LEVELS:
        level, path = ("full", "data") if night in FULL_NIGHTS else ("incremental", "data/documents/news.txt")
        require(site.run("tar", "-cf", "changes.tar", path)[0], "tar")
        return ["--level", level]
    return []


def write(program, directory):
    """Writes the backups of all jobs, the user's decisions about them, and the stored results of audits."""
    site = Site(directory, program)
    site.add_machine()
    write_secrets(site)

    for name in JOBS:
        write_job(site, name)
    write_results(site)
    write_results_with_gaps(site)
    cluster_history.write(site)
    cluster_objects.write(site)
    interrupted_restore.write(site)

    # In `levels-held`, the held archive is an increment, so the hold also protects its base.
    for job in "files-held", "levels-held":
        held = f"{site.archives(job)[1]}=before the upgrade"
        require(site.veritar("series", job, "--hold", held, night=NIGHTS + 1)[0], "the hold")
    for job in "new-passphrase-accepted", "narrower-accepted":
        series = site.receipt(job, site.archives(job)[-1])["family"]
        require(site.veritar("series", job, "--accept", series, night=NIGHTS + 1)[0], "the acceptance")
    for job, decision, night in ("files-expired", "--expire", NIGHT_OF_LOSS - 1), ("redeployed-full", "--full", NIGHTS):
        require(site.veritar("series", job, decision, site.archives(job)[night - 1], night=NIGHTS + 1)[0], decision)
    redeployed = site.archives("redeployed-stated")[-1]
    require(site.veritar("series", "redeployed-stated", "--full", redeployed, night=NIGHTS + 1)[0], "--full")
    site.put("series.toml", SERIES_TABLES, 1)

    for name in "data", "app":
        shutil.rmtree(directory / name)
    for name in "shop.sql", "snapshot", "changes.tar", "dump.sh", "increment.sh", "part.tar":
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
    shutil.copy(launch.ROOT / "tests/data/parts/age/identity", site.directory)
    for name in "first", "second", "first.key", "second.key", "identity":
        (site.directory / name).chmod(0o600)


def write_job(site, name):
    job = JOBS[name]
    (site.directory / name).mkdir()
    for night in range(1, NIGHTS + 1):
        site.fill(night, job.loses and night >= NIGHT_OF_LOSS)
        if night in FULL_NIGHTS:
            (site.directory / "snapshot").unlink(missing_ok=True)
        if job.product is AGE:
            require(site.run("sh", "-c", "tar -cz data | age -e -i identity > data.tar.age")[0], "age")
        options = job.later if job.later and night >= NIGHT_OF_LOSS else job.options
        options = [*options, *prepare(site, name, night)]
        if job.accepts and night == NIGHTS:
            options = [*options, "--accept-loss", job.accepts]
        if job.prunes:
            options = [*options, "--keep-last", "1"]
        require(back_up(site, name, options, night=night), f"night {night} of {name}")
        for path in (site.directory / name).glob(f"{site.archives(name)[-1]}*"):
            set_time(path, night)
    shutil.rmtree(site.directory / "data/customers", ignore_errors=True)


def write_results(site):
    """Audits archives without receipts, of which only two are kept. In the end, only the results know of the loss."""
    (site.directory / "rotated").mkdir()

    def archive(night):
        return f"rotated/data-{time_of(night):%F}.tar.gz"

    for night in range(1, NIGHTS + 1):
        site.fill(night, night >= NIGHT_OF_LOSS)
        require(site.run("tar", "-czf", archive(night), "data")[0], "tar")
        set_time(site.directory / archive(night), night)
        (site.directory / archive(night - 2)).unlink(missing_ok=True)
        require(site.veritar("audit", "rotated", "--results", "results", night=night)[0], f"the audit of night {night}")


def write_results_with_gaps(site):
    """Audits a tree that outgrows the census in the night of the loss. Only the newest archive is kept."""
    (site.directory / "crowded").mkdir()

    def archive(night):
        return f"crowded/data-{time_of(night):%F}.tar.xz"

    for night in range(1, NIGHTS + 1):
        site.fill(night, night >= NIGHT_OF_LOSS)
        for prefix, directory in zip("abcd", CROWDED_OUT, strict=True):
            # Equal names would make one directory look like a new place of another.
            for number in range(3):
                site.put(f"data/{directory}/{prefix}{number}.txt", "small\n", 1)
        # A month only counts as lost if an older one remains.
        site.put("data/reports/2022-12/summary.txt", "This month is large enough to be recorded.\n", 1)
        if night == NIGHT_OF_LOSS:
            site.add_directories(CROWD, night)
        require(site.run("tar", "--sort=name", f"--mtime={time_of(night)}", "-cJf", archive(night), "data")[0], "tar")
        set_time(site.directory / archive(night), night)
        (site.directory / archive(night - 1)).unlink(missing_ok=True)
        code, _ = site.veritar("audit", "crowded", "--results", "crowded-results", night=night)
        require(code, f"the audit of the crowded tree in night {night}")


def answers(program, stored):
    """Returns the answers of a program by question. Each question gets its own copy of the directory `stored`.

    An answer is `None` if this machine does not allow the namespace that the question needs.
    """
    jobs = [job for job in JOBS if pathlib.Path(stored, job).exists()]
    questions = {f"{ask.__name__} {job}": (ask, job) for job in jobs for ask in (status, prune, audit, backup)}
    questions |= {f"{ask.__name__} rotated": (ask, "rotated") for ask in (remember, reuse, search)}
    if pathlib.Path(stored, "series.toml").exists():
        questions |= {f"stated {job}": (stated, job) for job in ("files", "rotated")}
    if pathlib.Path(stored, "crowded").exists():
        questions["remember crowded"] = (remember_gaps, "crowded")
    if pathlib.Path(stored, "cluster").exists():
        questions |= {f"{ask.__name__} cluster": (ask, "cluster") for ask in cluster_history.QUESTIONS}
    for part in cluster_objects.SAMPLES:
        if pathlib.Path(stored, f"{part}-results").exists():
            questions[f"remember {part}"] = (cluster_objects.remember, part)
    if pathlib.Path(stored, interrupted_restore.PLAN).exists():
        questions["finish restore"] = (interrupted_restore.finish, "restore")
    without_namespace = (status, prune, audit, reuse)

    def answer(ask, job):
        def other_jobs(parent, names):
            return set(names) & (JOBS.keys() - {job}) if parent == str(stored) else ()

        with tempfile.TemporaryDirectory() as directory:
            shutil.copytree(stored, directory, ignore=other_jobs, dirs_exist_ok=True)
            site = Site(directory, program)
            return ask(site, job) if ask in without_namespace or site.can_enter() else None

    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        return dict(zip(questions, pool.map(lambda question: answer(*question), questions.values()), strict=True))


def status(site, job):
    # The recorded backups are years old.
    code, report = site.json("status", job, "--max-age", "36500d")
    series = report.get("series", [])
    return {
        "exit code": code,
        "problems": len(report.get("problems", [])),
        "series": [[one["name"], one["verdict"], one["good_archives"]] for one in series],
        "last good": [night_of(one["last_good"]["archive"]) for one in series if one.get("last_good")],
        "losses": [losses(one.get("losses", [])) for one in series],
    }


def kept(site, job, earlier_files):
    """Returns the nights of the archives that have lost neither their own file nor a sidecar file."""
    deleted = earlier_files - site.files(job)
    complete = [archive for archive in site.archives(job) if not any(name.startswith(archive) for name in deleted)]
    return [night_of(archive) for archive in complete]


def prune(site, job):
    before, files = site.archives(job), site.files(job)
    code, preview = site.veritar("prune", job, "--keep-last", "1", "--dry-run")
    answer = {"exit code of the dry run": code, "the dry run deletes nothing": site.files(job) == files}
    answer["exit code"] = site.veritar("prune", job, "--keep-last", "1")[0]
    answer["kept"] = kept(site, job, files)

    # The wording may change, but the dry run must say the same about all deleted archives, and not about a kept one.
    def said(archive):
        return {line.partition(job + "/")[0].strip() for line in preview.splitlines() if archive in line}

    deleted = {words for archive in before if archive not in site.archives(job) for words in said(archive)}
    answer["announced"] = [night_of(archive) for archive in before if said(archive) & deleted]
    return answer


def audit(site, job):
    options = [*(JOBS[job].later or []), *JOBS[job].options]
    pairs = itertools.pairwise(options)
    secrets = [word for pair in pairs if pair[0] in ("--passphrase-file", "--secret-key") for word in pair]
    severities = [option for option in options if option.startswith("--severity=")]
    return audited(*site.json("audit", job, "--at", MORNING, *secrets, *severities))


def backup(site, job):
    """Makes the next backup with unchanged options. A chain begins anew, because the snapshot of tar is not stored."""
    site.fill(NIGHTS + 1, JOBS[job].loses)
    options = [*(JOBS[job].later or JOBS[job].options), *prepare(site, job, NIGHTS + 1)]
    if job == "files-wide":
        # Only the packed baseline knows that this directory is expected.
        shutil.rmtree(site.directory / "data/uploads")
    if job == "redeployed-stated":
        # All files are replaced again, which the stored confirmation must cover.
        shutil.rmtree(site.directory / "app")
        site.put("app/chunk.txt", "This is the chunk.\n" * 6000, NIGHTS + 1)

    before, files = site.archives(job), site.files(job)
    code = back_up(site, job, [*options, "--keep-last", "1"], inside=True)
    answer = {"exit code": code, "kept": kept(site, job, files)}
    for archive in set(site.archives(job)) - set(before):
        receipt = site.receipt(job, archive)
        baseline = receipt.get("baseline", {})
        answer |= {
            "series": [receipt["family"], receipt["sequence"]],
            "warnings": [len(receipt["warnings"]), len(receipt["new_warnings"])],
            "run findings": sorted(finding["code"] for finding in receipt.get("run_findings", [])),
            "compared backups": baseline.get("backups"),
            "losses": losses(baseline.get("losses", [])),
        }
    return answer


def remember(site, job):
    """Audits with the stored results, which are the only evidence of the deleted archives."""
    return audited(*site.json("audit", job, "--results", "results", "--at", MORNING, inside=True))


def remember_gaps(site, job):
    """Audits with stored censuses that have gaps. The directories in those gaps must not count as lost."""
    return audited(*site.json("audit", job, "--results", f"{job}-results", "--at", MORNING, inside=True))


def stated(site, job):
    """Audits with the user's series tables, and with the results that were stored without them."""
    options = ["--config", "series.toml", "--results", "results", "--at", MORNING]
    return audited(*site.json("audit", job, *options, inside=True))


def search(site, job):
    """Searches with the stored catalog. It is out of date for the copied archives, and must not change the answer."""
    names = {"present file": "news.txt", "lost file": "data/uploads/0.txt"}
    return {
        case: site.veritar("find", name, job, "--results", "results", inside=True)[0] for case, name in names.items()
    }


def archive_name(entry):
    return pathlib.Path(entry["path"]).name


def reuse(site, job):
    """Audits with the stored reports in place of the archives.

    A result is only valid for a week, and for the change time of its archive. The program therefore writes new results,
    into which the stored reports are then put.
    """
    options = ["audit", job, "--results", "new", "--at", MORNING]
    site.json(*options)
    stored = [json.loads(path.read_text()) for path in (site.directory / "results").glob("*.json")]
    reports = {archive_name(entry): entry["archive"] for entry in stored}
    for path in (site.directory / "new").glob("*.json"):
        entry = json.loads(path.read_text())
        path.write_text(json.dumps({**entry, "archive": reports[archive_name(entry)]}))

    code, report = site.json(*options)
    return {**audited(code, report), "reused": ["verified" in archive for archive in report.get("archives", [])]}
