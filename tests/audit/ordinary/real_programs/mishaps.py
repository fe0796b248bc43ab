"""What goes wrong in which night, and what the audit must then say."""

import os
from dataclasses import dataclass
from datetime import timedelta
from typing import Callable

from machine import BACKUPS, remove, run, set_time
from sources import Website, date

# The healthy history lasts from 21 January to 6 February.
HEALTHY_DAYS = range(17)
# The first of these is a Saturday, on which some programs write to another directory.
MISHAP_DAYS = [12, 16]

AUDIT_TIME = timedelta(hours=7)
MAX_AGE_HOURS = 30

WARNING = {0}
NOT_READY = {1}


@dataclass
class Mishap:
    """A branch of the healthy history. The audit must report it on one of its mornings."""

    name: str
    days: range
    # Runs one night. It receives the job, and a function that makes the backup.
    night: Callable
    # A pattern for the item that the report must name.
    item: str
    exit_codes: set


def snapshot(history, name, day):
    """The copy of the backup directory on one morning."""
    return history / name / f"{date(day):%F}"


def newest(pattern):
    return max(BACKUPS.rglob(pattern), key=lambda path: path.lstat().st_mtime)


def truncate_newest(job, back_up):
    back_up()
    archive = newest(job.archives)
    status = archive.stat()
    os.truncate(archive, status.st_size // 2)
    os.utime(archive, (status.st_atime, status.st_mtime))


def skip_backup(_job, _back_up):
    pass


def keep_data(_job, back_up):
    back_up()


def drop_database(job, back_up):
    job.source.query("DROP DATABASE shop_eu")
    back_up()


def lose_file(name):
    def night(_job, back_up):
        path = Website.ROOT / name
        status = path.parent.stat()
        remove(path)
        os.utime(path.parent, (status.st_atime, status.st_mtime))
        back_up()

    return night


def delete_full_backup(job, back_up):
    back_up()
    remove(newest(job.full_backups))


def unmount_source(_job, back_up):
    # An empty file system looks like the bare mount point.
    run("mount", "-t", "tmpfs", "-o", "mode=755", "empty", Website.ROOT)
    set_time(Website.ROOT, date(-500))
    back_up()
    run("umount", Website.ROOT)


def mishaps_from(day, job):
    """Yields the mishaps that take the place of the healthy night of `day`."""
    if day == HEALTHY_DAYS.stop:
        # An increment without a listing is the same empty tar for unchanged data and for an unmounted disk.
        exit_codes = WARNING if job.restores_deletions else WARNING | NOT_READY
        yield Mishap("frozen", range(day, day + 7), keep_data, job.label, exit_codes)
    if day not in MISHAP_DAYS:
        return

    # If a job runs shortly before the audit, --max-age still allows its last backup on the first morning.
    is_overdue = timedelta(days=1) + AUDIT_TIME - job.start > timedelta(hours=MAX_AGE_HOURS)
    one_night = range(day, day + 1)
    yield Mishap("stopped", one_night if is_overdue else range(day, day + 2), skip_backup, job.label, NOT_READY)
    yield Mishap("truncated", one_night, truncate_newest, job.label, NOT_READY)

    if not isinstance(job.source, Website):
        yield Mishap("lost-database", one_night, drop_database, "shop[-_]eu", NOT_READY)
        return

    yield Mishap("unmounted", one_night, unmount_source, job.label, NOT_READY)
    if job.full_backups:
        yield Mishap("lost-full-backup", one_night, delete_full_backup, job.label, NOT_READY)
    else:
        yield Mishap("lost-env", one_night, lose_file(".env"), r"\.env", WARNING)
        yield Mishap("lost-config", one_night, lose_file("config.php"), r"config\.php", WARNING)
        yield Mishap("lost-key", one_night, lose_file(Website.KEY), r"server\.key", WARNING)
