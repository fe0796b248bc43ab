"""The backup programs. They keep Debian's settings, except for directories, mail, logs, priority and uploads."""

import re
from datetime import timedelta
from pathlib import Path

from machine import BACKUPS, SCRATCH, add_settings, at, replace_file, run
from sources import MariaDb, Postgres, Website


class Job:
    # Debian runs /etc/cron.daily at this time.
    start = timedelta(hours=6, minutes=25)
    # The archives with the data of the shop, and a pattern for their name in a report.
    archives = None
    label = "shop"
    # The full backups, if the other archives are increments.
    full_backups = None
    restores_deletions = True

    def back_up(self, time):
        output = run(*at(time), *self.command)
        # These scripts carry on without a program that the test has not declared.
        assert "command not found" not in output, output


class AutoMysqlBackup(Job):
    source = MariaDb()
    command = ["automysqlbackup"]
    archives = "shop/*.sql.gz"

    def configure(self):
        add_settings(f"/etc/default/{self.command[0]}", f"BACKUPDIR={BACKUPS}", "MAILCONTENT=stdout")


class AutoPostgresqlBackup(AutoMysqlBackup):
    source = Postgres()
    command = ["autopostgresqlbackup"]


class BackupManager(Job):
    source = Website()
    command = ["backup-manager"]
    archives = "*.tar.gz"
    settings = {"BM_ARCHIVE_METHOD": "tarball"}

    def configure(self):
        settings = {
            "BM_REPOSITORY_ROOT": BACKUPS,
            "BM_TARBALL_DIRECTORIES": Website.ROOT,
            "BM_TEMP_DIR": SCRATCH,
            "BM_UPLOAD_METHOD": "none",
            "BM_BURNING_METHOD": "none",
            "BM_LOGGER": "false",
            "BM_ARCHIVE_NICE_LEVEL": 0,
            **self.settings,
        }
        add_settings("/etc/backup-manager.conf", *(f"export {name}={value}" for name, value in settings.items()))


class IncrementalBackupManager(BackupManager):
    full_backups = "*.master.tar.gz"
    settings = {"BM_ARCHIVE_METHOD": "tarball-incremental"}


class Backupninja(Job):
    start = timedelta(hours=1)
    command = ["backupninja"]

    def configure(self):
        defaults = Path("/etc/backupninja.conf").read_text()
        replace_file("/etc/backupninja.conf", re.sub(r"(?m)^report(email|host) *=.*", "", defaults))
        action = Path("/etc/backup.d") / self.action
        action.write_text("\n".join([f"backupdir = {BACKUPS}", *self.settings, ""]))
        action.chmod(0o600)
        action.parent.chmod(0o700)


class BackupninjaTar(Backupninja):
    source = Website()
    archives = "*.tar.bz2"
    label = "web1"
    action = "10.tar"
    settings = [f"includes = {Website.ROOT}"]


class BackupninjaMysql(Backupninja):
    source = MariaDb()
    archives = "shop.sql.gz"
    action = "20.mysql"
    settings = ["databases = all", "sqldump = yes", "hotcopy = no", "compress = yes"]


class Backup2l(Job):
    source = Website()
    command = ["backup2l", "-b"]
    archives = "*.tar.gz"
    label = r"all[.*]|series all\b"
    full_backups = "all.?.tar.gz"
    # Only backup2l's own lists say which files were deleted.
    restores_deletions = False

    def configure(self):
        add_settings("/etc/backup2l.conf", f"SRCLIST=({Website.ROOT})", f"BACKUP_DIR={BACKUPS}", "unset UNCONFIGURED")


class PgBackupcluster(Job):
    """The commands of pg_dump@.service, every night instead of once a week."""

    source = Postgres()
    start = timedelta(minutes=30)
    archives = "shop.dump"

    def configure(self):
        run("pg_backupcluster", self.source.cluster, "createdirectory")

    def back_up(self, time):
        for action in [["dump"], ["expiredumps", "3"]]:
            run("runuser", "-u", "postgres", "--", *at(time), "pg_backupcluster", self.source.cluster, *action)


JOBS = {
    "automysqlbackup": AutoMysqlBackup(),
    "autopostgresqlbackup": AutoPostgresqlBackup(),
    "backup-manager": BackupManager(),
    "backup-manager-incremental": IncrementalBackupManager(),
    "backupninja-tar": BackupninjaTar(),
    "backupninja-mysql": BackupninjaMysql(),
    "backup2l": Backup2l(),
    "pg_backupcluster": PgBackupcluster(),
}
