"""Reduces reports to the facts that must stay the same. They depend neither on wording nor on the date."""

from backup_site import NIGHTS, time_of

NEW_ARCHIVE = "new"


def night_of(path):
    """Returns the night of an archive, or `NEW_ARCHIVE` for one that a question has added."""
    for night in range(1, NIGHTS + 1):
        if f"{time_of(night):%F}" in path or f"{time_of(night).timestamp():.0f}" in path:
            return night
    return NEW_ARCHIVE


def losses(listed):
    # The names are left out, because a later version may hide more of them.
    return [[loss["kind"], loss.get("count"), night_of(loss["last"]["archive"]), loss["protected"]] for loss in listed]


def problems(findings):
    return sorted({f"{finding['severity']} {finding['code']}" for finding in findings if finding["severity"] != "info"})


def agrees(archive):
    return [compared.get("agrees") for compared in archive.get("compared", [])]


def audited(code, report):
    archives, series = report.get("archives", []), report.get("series", [])
    return {
        "exit code": code,
        "archives": [[night_of(archive["source"]), archive["verdict"], *agrees(archive)] for archive in archives],
        "series": [[one["name"], one["verdict"]] for one in series],
        "problems": [problems(one["findings"]) for one in series],
        "to restore": [[night_of(path) for path in one.get("to_restore", [])] for one in series],
        "losses": [losses(one.get("lost_items", [])) for one in series],
        "history": [[night_of(backup["archive"]) for backup in one["history"]] for one in series],
    }
