"""The dumps to try, and what their restore steps must do on a new server and on the original one."""

from dataclasses import dataclass, replace


@dataclass
class Restores:
    """The steps succeed, and create each of the databases with `suffix` after its name."""

    databases: list[str]
    suffix: str = ""
    with_accounts: bool = False
    # Whether the account that runs the steps stays as it is, because further steps need its password.
    keeps_admin: bool = False


@dataclass
class Stops:
    """The steps change nothing, and fail with an error that matches the regular expression `reason`."""

    reason: str


@dataclass
class Needs:
    """The steps stop and name `prerequisite`. They succeed after the statement `remedy`."""

    prerequisite: str
    remedy: str
    then: Restores


@dataclass
class Case:
    name: str
    # The SQL files that fill the original server.
    fixtures: list[str]
    # A shell command that writes the backup into the current directory.
    dump: str
    on_new: Restores | Stops | Needs
    on_original: Restores | Stops | Needs
    # A statement that runs on the original server after the backup.
    accident: str | None = None
    original_admin: str = "root"
    new_admin: str = "root"
    server_options: tuple[str, ...] = ()


def copy_of(*databases):
    return Restores(list(databases), suffix="_restored")


def copy_case(name, fixtures, dump, database="shop"):
    """A dump that does not create its database is restored under a new name, so it works on both servers."""
    return Case(name, fixtures, dump, on_new=copy_of(database), on_original=copy_of(database))


def postgres_cases(version):
    both = ["shop", "notes"]
    whole_server = Restores(both, with_accounts=True)
    roles_and_copies = Restores(both, "_restored", with_accounts=True, keeps_admin=True)
    shop_exists = Stops(r"database .*exists")
    server_is_used = Stops(r"new server|server without|empty server")
    create = "pg_dump --create --clean shop > shop.sql"
    dumpall = "pg_dumpall > server.sql"
    with_globals = "pg_dumpall --globals-only > globals.sql; pg_dump -Fc shop > shop.dump; pg_dump notes > notes.sql"

    formats = {
        "plain": "pg_dump shop > shop.sql",
        "plain-gzip": "pg_dump -Z6 shop -f shop.sql.gz",
        "inserts": "pg_dump --inserts shop > shop.sql",
        "custom": "pg_dump -Fc shop -f shop.dump",
        "tar": "pg_dump -Ft shop -f shop.tar",
        "directory": "pg_dump -Fd shop -f shop",
    }
    # PostgreSQL 16 introduced these methods, but conda-forge builds that version without them.
    if version >= 17:
        for method, extension in [("lz4", "lz4"), ("zstd", "zst")]:
            formats[f"plain-{method}"] = f"pg_dump -Z{method} shop -f shop.sql.{extension}"
            formats[f"custom-{method}"] = f"pg_dump -Fc -Z{method} shop -f shop.dump"
            formats[f"directory-{method}"] = f"pg_dump -Fd -Z{method} shop -f shop"

    cases = [copy_case(name, ["shop"], dump) for name, dump in formats.items()]
    cases += [
        copy_case("ends-with-copy", ["notes"], "pg_dump notes > notes.sql", "notes"),
        # The dump keeps the name of its database, so the original server takes it only after that database is lost.
        Case("create-clean", both, create, Restores(["shop"]), shop_exists),
        Case("create-lost", both, create, Restores(["shop"]), Restores(["shop"]), accident="DROP DATABASE shop"),
        # These dumps replace passwords, which must not happen on a server that is in use.
        Case("dumpall", both, dumpall, whole_server, server_is_used),
        Case("dumpall-clean", both, "pg_dumpall --clean | gzip > server.sql.gz", whole_server, server_is_used),
        Case("globals", both, with_globals, roles_and_copies, server_is_used),
    ]
    if version >= 17:
        dump = "PGOPTIONS=--transaction_timeout=0 pg_dump -Fc meter > meter.dump"
        cases.append(copy_case("transaction-timeout", ["transaction-timeout"], dump, "meter"))

    # The first superuser of the original server has a name of its own, as with Docker's POSTGRES_USER.
    cases = [replace(case, original_admin="keeper", new_admin="postgres") for case in cases]

    # If both servers have the same superuser, the dump changes the password with which the steps log in.
    with_passwords = [case for case in cases if case.name in ("dumpall", "globals")]
    return cases + [replace(case, name=f"{case.name}-same-superuser", new_admin="keeper") for case in with_passwords]


def mysql_cases(server):
    program = "mariadb-dump" if server == "mariadb" else "mysqldump"
    dump = f"{program} --single-transaction --routines --events"
    dump_shop = f"{dump} shop > shop.sql"
    both = ["shop", "billing"]
    everything = ["shop", "views", "billing"]
    database_exists = Stops(r"\b(shop|billing)\b")

    def needs_setting(name, value):
        return Needs(name, f"SET GLOBAL {name} = {value}", then=copy_of("shop"))

    cases = [
        copy_case("one-database", ["shop"], f"{dump} shop | gzip > shop.sql.gz"),
        copy_case("views", ["shop", "views"], dump_shop),
        # These dumps keep the names of their databases, which exist on the original server.
        Case("databases", everything, f"{dump} --databases shop billing > both.sql", Restores(both), database_exists),
        Case(
            "all-databases",
            everything,
            f"{dump} --all-databases > server.sql",
            on_new=Restores(both, with_accounts=True),
            on_original=database_exists,
        ),
        # A foreign key writes nothing to the database that it refers to, which may be live or missing.
        copy_case("foreign-key", both, f"{dump} billing > billing.sql", "billing"),
        Case(
            "foreign-key-lost",
            both,
            f"{dump} --databases billing > billing.sql",
            on_new=Restores(["billing"]),
            on_original=Restores(["billing"]),
            accident="DROP DATABASE billing",
        ),
        # The original server has the setting that its database needs. A new one does not.
        Case(
            "function",
            ["shop", "function"],
            dump_shop,
            on_new=needs_setting("log_bin_trust_function_creators", 1),
            on_original=copy_of("shop"),
            # MySQL has a binary log by default.
            server_options=("--log-bin",) if server == "mariadb" else (),
        ),
        Case(
            "large-row",
            ["shop", "large-packets", "large-row"],
            f"{dump} --max-allowed-packet=1G shop > shop.sql",
            on_new=needs_setting("max_allowed_packet", 2**30),
            on_original=copy_of("shop"),
        ),
    ]
    if server == "mariadb":
        cases += [
            copy_case("function-without-binary-log", ["shop", "function"], dump_shop),
            copy_case("history", ["shop", "history"], f"{dump} --dump-history shop > shop.sql"),
            copy_case("role-definer", ["shop", "role-definer"], dump_shop),
        ]
    else:
        # The dump does not say where the tablespace belongs, so the administrator has to create it.
        needs_tablespace = Needs("cold_storage", "CREATE TABLESPACE cold_storage", then=copy_of("shop"))
        cases.append(Case("tablespace", ["shop", "tablespace"], dump_shop, needs_tablespace, copy_of("shop")))
    if server == "mysql-8.0":
        # mysqlpump puts the name of the database before each table.
        pump = "mysqlpump --databases shop > shop.sql"
        cases.append(Case("mysqlpump", ["shop", "views"], pump, Restores(["shop"]), database_exists))
        # Its threads can write a trigger before the first `USE`.
        without_use = "mysqlpump --databases shop | grep -av '^USE ' > shop.sql"
        cases.append(Case("mysqlpump-without-use", ["shop"], without_use, Restores(["shop"]), database_exists))
    return cases
