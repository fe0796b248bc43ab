"""Writes backups of Swarm and DTR that lose objects, and asks any version about the stored results of their audits.

From the night of the loss on, the swarm has no services, secrets or configs, and DTR lacks one of its two repositories.
"""

import io
import tarfile

import launch
from backup_site import MORNING, NIGHT_OF_LOSS, NIGHTS, require, set_time, time_of
from report_facts import problems

SAMPLES = {"swarm": "corpus/good/swarm.tgz", "dtr": "corpus/cluster/dtr-2026-11-20T111500Z.tgz"}
# In the log of the sample, the records from this byte on create two secrets, a config and a service.
FIRST_SECRET_OFFSET = 8712
LOST_REPOSITORY = b'"library/web"'
# The swarm's certificates were issued after the nights, and expire. The answers must not depend on the date.
IGNORE_VALIDITY = [f"--severity=certificate/{code}=info" for code in ("not-yet-valid", "expires-soon", "expired")]


def without_objects(name, content):
    """Returns the content of a member after the loss, or `None` if the member is gone."""
    if name.endswith(".wal"):
        return content[:FIRST_SECRET_OFFSET].ljust(len(content), b"\0")
    return None if LOST_REPOSITORY in content else content


def write_archive(path, part, night):
    """Copies the sample of a part, with the objects that it has in this night."""
    with tarfile.open(launch.ROOT / SAMPLES[part]) as source, tarfile.open(path, "w") as target:
        for member in source:
            content = source.extractfile(member).read() if member.isfile() else b""
            if night >= NIGHT_OF_LOSS:
                content = without_objects(member.name, content)
            if content is not None:
                member.mtime = int(time_of(night).timestamp())
                target.addfile(member, io.BytesIO(content))
    set_time(path, night)


def audit_command(part):
    return ["audit", f"{part}-rotated", "--parts", part, "--results", f"{part}-results", *IGNORE_VALIDITY]


def write(site):
    """Audits archives without receipts, and keeps only the newest. In the end, only the results know the objects."""
    for part in SAMPLES:
        directory = site.directory / f"{part}-rotated"
        directory.mkdir()
        for night in range(1, NIGHTS + 1):
            for earlier in directory.iterdir():
                earlier.unlink()
            write_archive(directory / f"{part}-{time_of(night):%FT%H%M%SZ}.tar", part, night)
            code, _ = site.veritar(*audit_command(part), night=night)
            if night < NIGHT_OF_LOSS:
                require(code, f"the audit of {part} in night {night}")


def remember(site, part):
    """Audits with the stored results, which are the only evidence of the lost objects."""
    code, report = site.json(*audit_command(part), "--at", MORNING, inside=True)
    findings = [finding for cluster in report.get("sets", []) for finding in cluster["findings"]]
    return {
        "exit code": code,
        "problems": problems(findings),
        "lost tables": sum(finding["code"] == "loss/table" for finding in findings),
    }
