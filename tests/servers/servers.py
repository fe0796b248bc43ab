"""Starts temporary database servers, and reads their content without the help of veritar.

The servers listen only on Unix sockets. Apart from durability, they have the default settings of their vendors.
"""

import hashlib
import os
import pwd
import signal
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

# The longest time in seconds for one command. It only has to end a run that hangs.
TIMEOUT = 600


class Failure(Exception):
    """A command or a check has failed."""


@dataclass
class Snapshot:
    # For each database, lines that begin with the name of an object and a tab.
    databases: dict[str, set[str]]
    accounts: set[str]
    settings: set[str]


def run(command, check=True, input="", **options):
    result = subprocess.run(
        command, input=input, capture_output=True, encoding="utf-8", errors="replace", timeout=TIMEOUT, **options
    )
    if check and result.returncode != 0:
        raise Failure(f"{command[0]} exited with code {result.returncode}:\n{result.stdout}{result.stderr}")
    return result


def unprivileged():
    """Returns the options that keep a subprocess from running as root, which the servers refuse."""
    if os.getuid() != 0:
        return {}
    nobody = pwd.getpwnam("nobody")
    return {"user": nobody.pw_uid, "group": nobody.pw_gid, "extra_groups": []}


def make_server_directory(path):
    path.mkdir()
    if owner := unprivileged():
        os.chown(path, owner["user"], owner["group"])


class Server:
    """A server that runs within a `with` block. `environment` directs the clients to it."""

    def __init__(self, home, templates, admin, password, options):
        self.home = home
        self.template = templates / admin
        self.admin = admin
        self.password = password
        self.options = options
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(home), "LC_ALL": "C.UTF-8"}

    def __enter__(self):
        make_server_directory(self.home)
        self.log_in_with(self.initial_password)
        as_server = {"env": self.environment, "cwd": self.home, **unprivileged()}
        if not self.template.exists():
            run(self.initialise_command(), **as_server)
        run(["cp", "-a", self.template, self.home / "data"])

        with open(self.home / "log", "w") as log:
            command = [*self.start_command(), *self.options]
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, **as_server)
        try:
            self.wait_until_ready()
            self.query(self.set_password.format(self.password))
            self.log_in_with(self.password)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.process.send_signal(self.stop_signal)
        self.process.wait()

    def wait_until_ready(self):
        deadline = time.monotonic() + TIMEOUT
        while self.query("SELECT 1", check=False) != ["1"]:
            if self.process.poll() is not None or time.monotonic() > deadline:
                raise Failure(f"the server did not start:\n{(self.home / 'log').read_text()}")
            time.sleep(0.1)

    def query(self, sql, database=None, check=True):
        return run(self.client_command(database), check, sql, env=self.environment).stdout.splitlines()

    def run_file(self, name, database=None):
        return self.query((self.sql_files / f"{name}.sql").read_text(encoding="utf-8"), database)

    def snapshot(self):
        return Snapshot(
            databases={name: self.content(name) for name in self.query(self.show_databases)},
            accounts=set(self.run_file("show-accounts")),
            settings=set(self.query(self.show_settings)),
        )


class Postgres(Server):
    sql_files = Path(__file__).parent / "postgresql"
    initial_password = "initial"
    stop_signal = signal.SIGQUIT
    set_password = "ALTER ROLE CURRENT_USER PASSWORD '{}'"
    show_databases = "SELECT datname FROM pg_database WHERE datallowconn"
    show_settings = "SELECT name, setting FROM pg_file_settings"

    def __init__(self, *arguments, version):
        super().__init__(*arguments)
        self.version = version

    def initialise_command(self):
        password_file = self.home / "password"
        password_file.write_text(self.initial_password)
        login = ["--auth=scram-sha-256", f"--username={self.admin}", f"--pwfile={password_file}"]
        return ["initdb", "--no-sync", *login, self.template]

    def start_command(self):
        return ["postgres", "-D", self.home / "data", "-k", self.home, "--listen_addresses=", "--fsync=off"]

    def log_in_with(self, password):
        self.environment.update(PGHOST=str(self.home), PGUSER=self.admin, PGPASSWORD=password)

    def client_command(self, database):
        connection = f"dbname={database or 'postgres'}"
        if self.version >= 17:
            connection += " options=--transaction_timeout=0"
        return ["psql", "-XqAtw", "--field-separator=\t", "--set=ON_ERROR_STOP=1", connection]

    def content(self, database):
        return set(self.run_file("show-content", database))


class Mysql(Server):
    sql_files = Path(__file__).parent / "mysql"
    client = "mysql"
    initial_password = ""
    stop_signal = signal.SIGKILL
    set_password = "ALTER USER root@localhost IDENTIFIED BY '{}'"
    show_databases = "SHOW DATABASES WHERE `Database` NOT IN ('information_schema','mysql','performance_schema','sys')"
    show_settings = "SELECT @@GLOBAL.log_bin_trust_function_creators, @@GLOBAL.max_allowed_packet, @@GLOBAL.sql_mode"

    def storage_options(self, data):
        # On start-up, a server deletes all temporary tables in its `tmpdir`, even those of other servers.
        paths = [f"--datadir={data}", f"--tmpdir={self.home}"]
        durability = ["--innodb-flush-method=nosync", "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0"]
        return ["--no-defaults", *paths, *durability, "--sync-binlog=0"]

    def server_options(self):
        return [*self.storage_options(self.home / "data"), "--skip-networking", f"--socket={self.home}/socket"]

    def initialise_command(self):
        return ["mysqld", *self.storage_options(self.template), "--initialize-insecure"]

    def start_command(self):
        # MySQL sends telemetry only through a component, which a new server does not load.
        return ["mysqld", *self.server_options(), "--mysqlx=OFF"]

    def log_in_with(self, password):
        (self.home / ".my.cnf").write_text(
            f'[client]\nprotocol=socket\nsocket={self.home}/socket\nuser={self.admin}\npassword="{password}"\n'
        )

    def client_command(self, database):
        options = ["-BN", "--binary-as-hex", "--default-character-set=utf8mb4", "--max-allowed-packet=1G"]
        return [self.client, f"--defaults-file={self.home}/.my.cnf", *options, database or "mysql"]

    def content(self, database):
        lines = set(self.run_file("show-objects", database))
        for line in self.query("SHOW FULL TABLES", database):
            table = line.split("\t")[0]
            is_versioned = any(known.startswith(f"{table}\tSYSTEM VERSIONED") for known in lines)
            period = "FOR SYSTEM_TIME ALL" if is_versioned else ""
            rows = sorted(self.query(f"SELECT * FROM `{table}` {period}", database))
            digest = hashlib.sha256("\n".join(rows).encode()).hexdigest()
            lines.add(f"{table}\t{len(rows)} rows\t{digest}")
        return lines


class Mariadb(Mysql):
    client = "mariadb"

    def initialise_command(self):
        options = ["--auth-root-authentication-method=normal", "--skip-test-db", "--skip-name-resolve"]
        return ["mariadb-install-db", *self.storage_options(self.template), *options]

    def start_command(self):
        return ["mariadbd", *self.server_options(), "--debug-no-sync", "--loose-feedback=OFF"]
