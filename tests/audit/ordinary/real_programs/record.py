"""Runs a backup program night after night, and copies its backup directory each morning. Needs root.

Usage: python3 -B record.py JOB HISTORY

JOB is a name from jobs.py. The copies are HISTORY/healthy/DATE and HISTORY/MISHAP/DATE, and check.py audits them.
"""

import sys
import time
from datetime import timedelta
from functools import partial
from pathlib import Path

from jobs import JOBS
from machine import BACKUPS, isolate, mirror, set_time
from mishaps import HEALTHY_DAYS, mishaps_from, newest, snapshot
from sources import FIRST_DAY, date


def back_up(job, day):
    start = date(day) + job.start
    true_start = time.time()
    job.back_up(start)

    # The kernel gives new files the true time, which faketime cannot change.
    for path in [BACKUPS, *BACKUPS.rglob("*")]:
        modified = path.lstat().st_mtime
        if modified < FIRST_DAY.timestamp():
            written = start + timedelta(seconds=max(0, modified - true_start))
            if path.name.endswith(".sql.gz"):
                set_gzip_time(path, written)
            set_time(path, written)
    assert newest(job.archives).lstat().st_mtime >= start.timestamp(), f"no backup was written at {start}"


def set_gzip_time(path, written):
    """Corrects the time that gzip has copied from its input file. No checksum covers it (RFC 1952)."""
    content = bytearray(path.read_bytes())
    if any(content[4:8]):
        content[4:8] = int(written.timestamp()).to_bytes(4, "little")
        path.write_bytes(content)


def record_mishap(job, history, mishap):
    job.source.set_day(min(mishap.days[0], HEALTHY_DAYS[-1]))
    for day in mishap.days:
        mishap.night(job, partial(back_up, job, day))
        mirror(BACKUPS, snapshot(history, mishap.name, day))
    mirror(snapshot(history, "healthy", mishap.days[0] - 1), BACKUPS)


def main():
    job, history = JOBS[sys.argv[1]], Path(sys.argv[2]).resolve()
    isolate()
    history.mkdir(parents=True)
    job.source.start(history)
    job.configure()

    for day in HEALTHY_DAYS:
        job.source.set_day(day)
        back_up(job, day)
        mirror(BACKUPS, snapshot(history, "healthy", day))
        for mishap in mishaps_from(day + 1, job):
            record_mishap(job, history, mishap)


if __name__ == "__main__":
    main()
