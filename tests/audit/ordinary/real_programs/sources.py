"""The data that is backed up. It depends only on the day, so a restore can be compared with it at any time."""

import random
import re
import subprocess
import time
from datetime import datetime, timedelta, timezone
from pathlib import Path

from machine import SCRATCH, attempt, remove, replace_file, run, set_time

# This Monday must be in the future. GNU tar also selects the files of an increment by their ctime, which cannot be set.
FIRST_DAY = datetime(2041, 1, 21, tzinfo=timezone.utc)

WORDS = "order customer invoice price total address return item stock parcel paid open sent the of for with".split()


def date(day):
    return FIRST_DAY + timedelta(days=day)


def prose(seed, words):
    generator = random.Random(seed)
    return " ".join(f"{generator.choice(WORDS)}{generator.randrange(100)}" for _ in range(words))


class Website:
    """A web shop on a disk of its own. Every day, files are added, changed and deleted."""

    ROOT = Path("/var/local/shop")
    KEY = "tls/server.key"

    def start(self, history):
        key = history / "server.key"
        if not key.exists():
            run("openssl", "genpkey", "-algorithm", "RSA", "-out", key)
        self.key = key.read_text()

    def files(self, day):
        """Maps the name of each file to its content, and to the first day whose backup has that content."""
        texts = {
            ".env": ("APP_ENV=production\nDB_PASSWORD=example\n", -200),
            "config.php": ("<?php\nreturn ['database' => 'shop', 'debug' => false];\n", -300),
            self.KEY: (self.key, -60),
            "data/stock.csv": (prose(f"stock {day}", 800), day),
            "logs/access.log": (prose("log", 500 + 50 * day), day),
        }
        for directory in ["src", "src/admin", "templates", "vendor/mailer"]:
            for word in WORDS:
                texts[f"{directory}/{word}.php"] = (f"<?php // {prose(directory + word, 400)}\n", -400)
        for changed in range(0, day + 1, 3):
            texts[f"templates/{WORDS[changed % len(WORDS)]}.php"] = (f"<?php // {prose(changed, 400)}\n", changed)
        for written in range(day - 4, day + 1):
            texts[f"exports/orders-{1000 + written}.csv"] = (prose(f"export {written}", 300), written)

        files = {name: (text.encode(), written) for name, (text, written) in texts.items()}
        for uploaded in range(-40, day + 1):
            photo = b"\xff\xd8\xff\xe0" + random.Random(f"photo {uploaded}").randbytes(6000)
            files[f"uploads/{date(uploaded - 1):%Y/%m}/photo-{100 + uploaded}.jpg"] = (photo, uploaded)
        return files

    def set_day(self, day):
        files = self.files(day)
        for name in read_tree(self.ROOT).keys() - files.keys():
            remove(self.ROOT / name)

        created = {}
        for name, (content, written) in files.items():
            path = self.ROOT / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
            afternoon = date(written) - timedelta(hours=9)
            set_time(path, afternoon)
            for parent in Path(name).parents:
                created.setdefault(self.ROOT / parent, afternoon)
            created[path.parent] = max(created[path.parent], afternoon)
        for directory, afternoon in created.items():
            set_time(directory, afternoon)

    def differences(self, day, directory, restores_deletions):
        """Compares each copy of the website in `directory` with the source."""
        expected = {name: content for name, (content, _) in self.files(day).items()}
        copies = list(directory.rglob(str(self.ROOT.relative_to("/"))))
        if not copies:
            yield "nothing was restored"
        for copy in copies:
            restored = read_tree(copy)
            names = expected.keys() | restored.keys() if restores_deletions else expected.keys()
            wrong = sorted(name for name in names if restored.get(name) != expected.get(name))
            if wrong:
                yield f"{len(wrong)} of {len(names)} files differ, such as {wrong[0]}"


def read_tree(root):
    return {str(path.relative_to(root)): path.read_bytes() for path in root.rglob("*") if path.is_file()}


class Databases:
    """A server with four databases. Subclasses provide `start`, `query` and `names`."""

    # Each table has a number of new rows per day. Two databases have the same schema, and one never changes.
    TABLES = {
        "shop": {"customers": 3, "orders": 11},
        "shop_eu": {"customers": 1, "orders": 5},
        "wiki": {"pages": 1, "revisions": 4},
        "postcodes": {"places": 0},
    }

    def rows(self, database, table, day):
        count = 300 + day * self.TABLES[database][table]
        return [(number, prose(f"{database} {table} {number}", 6)) for number in range(count)]

    def set_day(self, day):
        existing = self.names()
        script = []
        for database, tables in self.TABLES.items():
            if database not in existing:
                script.append(f"CREATE DATABASE {database};")
            script.append(f"{self.USE} {database}")
            for table in tables:
                values = ", ".join(map(repr, self.rows(database, table, day)))
                script.append(f"CREATE TABLE IF NOT EXISTS {table} (id int PRIMARY KEY, note text);")
                script.append(f"TRUNCATE {table}; INSERT INTO {table} VALUES {values};")
        self.query("\n".join(script))

    def differences(self, day, _directory, _restores_deletions):
        """Compares each restored copy of a database with the source."""
        existing = self.names()
        for database, tables in self.TABLES.items():
            copies = [name for name in existing if re.fullmatch(rf"{database}(_restored\d*)?", name)]
            if not copies:
                yield f"{database} was not restored"
            for copy in copies:
                for table in tables:
                    expected = "".join(f"{number}\t{note}\n" for number, note in self.rows(database, table, day))
                    if self.query(f"{self.USE} {copy}\nSELECT * FROM {table} ORDER BY id;") != expected:
                        yield f"the rows of {copy}.{table} differ"


class MariaDb(Databases):
    USE = "USE"

    def start(self, _history):
        directory = Path("/run/mysqld")
        directory.mkdir()
        replace_file("/etc/mysql/debian.cnf", "[client]\nhost = localhost\nuser = root\n")
        options = ["--no-defaults", "--user=root", f"--datadir={directory}/data", f"--tmpdir={directory}"]
        run("mariadb-install-db", *options, "--skip-test-db")

        log = SCRATCH / "mariadb.log"
        options += [f"--socket={directory}/mysqld.sock", "--skip-networking"]
        server = subprocess.Popen(["mariadbd", *options], stderr=log.open("w"))
        while attempt("mariadb-admin", "ping").returncode != 0:
            assert server.poll() is None, log.read_text()
            time.sleep(0.1)

    def query(self, script):
        return run("mariadb", "--batch", "--skip-column-names", input=script)

    def names(self):
        return self.query("SHOW DATABASES").split()


class Postgres(Databases):
    USE = "\\connect"

    def start(self, _history):
        version = max((path.parents[1].name for path in Path("/usr/lib/postgresql").glob("*/bin/initdb")), key=float)
        self.cluster = f"{version}-main"
        run("install", "-d", "-o", "postgres", "-g", "postgres", "/run/postgresql")
        run("pg_createcluster", version, "main", "--start", "-o", "listen_addresses=", "--", "--auth=trust")

    def query(self, script):
        return run("psql", "-XqAt", "-F", "\t", "-v", "ON_ERROR_STOP=1", "-U", "postgres", input=script)

    def names(self):
        return self.query("SELECT datname FROM pg_database").split()
