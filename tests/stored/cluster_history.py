"""Lets a released version audit several nights of a cluster's backups, and asks any version about the stored results.

The cluster has only DTR metadata and images, because the samples of Swarm and UCP were made after these nights. One
table of the metadata is emptied, and in the end only the results know the archives that had its rows.
"""

import gzip
import io
import json
import re
import tarfile

import launch
from backup_site import MORNING, NIGHT_OF_LOSS, NIGHTS, require, set_time, time_of
from report_facts import night_of, problems

SAMPLES = launch.ROOT / "corpus/cluster"
PARTS = ["dtr", "images"]
AUDIT = ["audit", "cluster", "--parts", ",".join(PARTS), "--results", "cluster-results"]
LOST_TABLE = "repository_team_access"
# This file has the value of `--accept-loss` that the released version printed.
PRINTED_VALUE = "cluster-accepted-loss"


def archive(part, night):
    return f"cluster/{part}-{time_of(night):%FT%H%M%SZ}.tgz"


def rows_of(table, night):
    """Returns the rows for a table that is empty in the sample."""
    counts = {"events": night, LOST_TABLE: 4 if night < NIGHT_OF_LOSS else 0}
    return [json.dumps({"id": f"{table}-{number}"}).encode() for number in range(counts.get(table, 0))]


def write_archive(site, part, night):
    """Copies the sample of a part, and adds the rows that its tables have in this night."""
    (sample,) = SAMPLES.glob(f"{part}-*.tgz")
    content = io.BytesIO()
    with tarfile.open(sample) as source, tarfile.open(fileobj=content, mode="w") as target:
        for member in source:
            target.addfile(member, source.extractfile(member))
            for number, row in enumerate(rows_of(member.name.rpartition("/rethink/")[2], night)):
                added = tarfile.TarInfo(f"{member.name}/{number}")
                added.size, added.mode = len(row), 0o600
                target.addfile(added, io.BytesIO(row))

    path = site.directory / archive(part, night)
    path.write_bytes(gzip.compress(content.getvalue(), mtime=0))
    set_time(path, night)


def write(site):
    """Audits the cluster every night, keeps the archives of two nights, and stores the value that accepts the loss."""
    (site.directory / "cluster").mkdir()
    for night in range(1, NIGHTS + 1):
        for part in PARTS:
            write_archive(site, part, night)
            (site.directory / archive(part, night - 2)).unlink(missing_ok=True)
        code, output = site.veritar(*AUDIT, night=night)
        require(code, f"the audit of the cluster in night {night}")

    (value,) = set(re.findall(r"--accept-loss '?([^\s'`]+@dtr)\b", output))
    site.put(PRINTED_VALUE, value, NIGHTS)


def audit(site, *options):
    code, report = site.json(*AUDIT, "--at", MORNING, *options, inside=True)
    clusters = report.get("sets", [])
    return {
        "exit code": code,
        "clusters": [cluster["verdict"] for cluster in clusters],
        "problems": [problems(cluster["findings"]) for cluster in clusters],
        "to restore": [nights_by_part(cluster.get("to_restore", [])) for cluster in clusters],
        "history": [nights_by_part(cluster.get("history", [])) for cluster in clusters],
    }


def nights_by_part(backups):
    return {part: [night_of(backup["archive"]) for backup in backups if backup["part"] == part] for part in PARTS}


def remember(site, _):
    """Audits with the stored results, which are the only evidence of the loss."""
    return audit(site)


def accept(site, _):
    """Accepts the loss with the value that the released version printed, which users have in their configuration."""
    return audit(site, "--accept-loss", (site.directory / PRINTED_VALUE).read_text())


QUESTIONS = [remember, accept]
