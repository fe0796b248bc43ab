"""Audits each morning of a history from record.py with the veritar in PATH, and follows its restore steps. Needs root.

Usage: python3 -B check.py JOB HISTORY

Prints a line for each wrong morning and a summary, and fails if a morning was wrong. HISTORY/reports keeps the output.
"""

import json
import os
import re
import shlex
import subprocess
import sys
from collections import Counter
from pathlib import Path

from jobs import JOBS
from machine import BACKUPS, SCRATCH, at, attempt, isolate, mirror, remove
from mishaps import AUDIT_TIME, HEALTHY_DAYS, MAX_AGE_HOURS, mishaps_from, snapshot
from sources import Website, date

RESULTS = SCRATCH / "results"
HEALTHY_RESULTS = SCRATCH / "healthy-results"


def codes(report):
    return set(re.findall(r"(?:error|warning)\[(\S+)\]", report.stdout))


def describe(report):
    return f"exit {report.returncode}, {len(report.stdout.splitlines())} lines {' '.join(sorted(codes(report)))}"


def suggested_option(report):
    """Returns the words of the first option that the first finding prints in backticks."""
    findings = re.split(r"(?:error|warning)\[", report.stdout)[1:]
    option = re.search(r"`(--[^`]+)`", findings[0]) if findings else None
    return shlex.split(option[1]) if option else []


class Mornings:
    def __init__(self, job, history):
        self.job = job
        self.history = history
        self.option = []
        self.false_alarms = set()
        self.checked = Counter()
        self.wrong = Counter()

    def audit(self, day, *options, **process):
        command = ["veritar", "audit", BACKUPS, "--max-age", f"{MAX_AGE_HOURS}h", "--results", RESULTS]
        return attempt(*at(date(day) + AUDIT_TIME), *command, *self.option, *options, **process)

    def cron(self, name, day):
        """Runs a quiet audit, as cron does."""
        mirror(snapshot(self.history, name, day), BACKUPS)
        report = self.audit(day, "-q")
        self.keep(name, day, report.stdout)
        return report

    def keep(self, name, day, output):
        if output:
            (self.history / "reports" / f"{name}-{date(day):%F}.txt").write_text(output)

    def count(self, kind, name, day, problem):
        self.checked[kind] += 1
        if problem:
            self.wrong[kind] += 1
            print(f"  {name:16} {date(day):%a %F}  {problem}")

    def check_healthy(self, day):
        report = self.cron("healthy", day)
        is_first_finding = not self.option and not self.false_alarms
        if is_first_finding and suggested_option(report):
            self.option = suggested_option(report)
            report = self.cron("healthy", day)

        self.false_alarms |= codes(report)
        is_silent = report.returncode == 0 and not report.stdout
        self.count("healthy mornings", "healthy", day, None if is_silent else describe(report))

        verified = attempt(*at(date(day) + AUDIT_TIME), "veritar", "verify", "-q", "--allow-unknown", BACKUPS)
        is_silent = verified.returncode == 0 and not verified.stdout
        self.count("quiet verifications", "healthy", day, None if is_silent else f"verify: {verified.stdout[:200]}")

    def check_mishap(self, mishap):
        mirror(RESULTS, HEALTHY_RESULTS)
        for day in mishap.days:
            report = self.cron(mishap.name, day)
            # A finding that healthy mornings also have would not tell anyone about the mishap.
            is_news = codes(report) - self.false_alarms
            is_reported = is_news and report.returncode in mishap.exit_codes and re.search(mishap.item, report.stdout)
            if is_reported:
                break
        self.count("mishaps", mishap.name, day, None if is_reported else describe(report))
        mirror(HEALTHY_RESULTS, RESULTS)

    def check_restore(self, day):
        directory = SCRATCH / "restore"
        remove(directory)
        directory.mkdir()

        # Only the restored data decides. The steps refuse to replace what every server has, such as `template1`.
        report = json.loads(self.audit(day, "--format", "json", stderr=subprocess.DEVNULL).stdout)
        log = ""
        for series in report.get("series", []):
            script = "\n".join(step["command"] for step in series["steps"] if step.get("command"))
            variables = {**os.environ, "PGUSER": "postgres"}
            result = attempt("bash", "-e", "-o", "pipefail", "-c", script, cwd=directory, env=variables)
            log += f"# {series['name']}: exit {result.returncode}\n{script}\n{result.stdout}\n"
        self.keep("restore", day, log)

        differences = list(self.job.source.differences(day, directory, self.job.restores_deletions))
        self.count("restores", "restore", day, "; ".join(differences[:2]))

    def summary(self):
        counts = [f"{self.wrong[kind]} of {count} {kind}" for kind, count in sorted(self.checked.items())]
        return f"wrong on {', '.join(counts)}; option: {shlex.join(self.option) or 'none'}"


def main():
    job, history = JOBS[sys.argv[1]], Path(sys.argv[2]).resolve()
    isolate()
    remove(history / "reports")
    (history / "reports").mkdir()
    RESULTS.mkdir(mode=0o700)
    job.source.start(history)

    mornings = Mornings(job, history)
    for day in HEALTHY_DAYS:
        mornings.check_healthy(day)
        # Dumps are restored only once, because each restore needs a new server.
        if isinstance(job.source, Website) or day == HEALTHY_DAYS[-1]:
            mornings.check_restore(day)
        for mishap in mishaps_from(day + 1, job):
            mornings.check_mishap(mishap)

    print(f"{sys.argv[1]}: {mornings.summary()}")
    sys.exit(1 if mornings.wrong else 0)


if __name__ == "__main__":
    main()
