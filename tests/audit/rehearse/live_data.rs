//! Runs restore scripts on servers that have live data. The servers are the oracle: each dump must really change that
//! data when it is loaded without the script.

use support::databases::{MARIADB, POSTGRES, SHOP, has_postgres};
use support::shell::Shell;
use support::{program, sampled};

fn has_programs(programs: &[&str]) -> bool {
    programs.iter().chain(&["bash", "grep", "sed"]).all(|name| program(name))
}

fn can_run_postgres() -> bool {
    has_postgres() && has_programs(&["setpriv", "tar"])
}

fn can_run_mariadb() -> bool {
    has_programs(&["mariadb-install-db", "mariadbd", "mariadb-admin", "mariadb", "mariadb-dump"])
}

/// Only some versions of `psql` skip their input after an empty statement, so the test also looks for one in the echo.
#[test]
fn a_temporary_superuser_is_demoted_however_the_dump_ends() {
    if !can_run_postgres() {
        return;
    }
    let ends: Vec<&str> =
        sampled(2, ["", ";", "; /* */ ;", "DROP ROLE nobody;", "DROP ROLE nobody;;", "SELECT 1;"]).collect();
    let words = shlex::try_join(ends.clone()).unwrap();
    let out = Shell::new("").ok(&format!(
        r#"{POSTGRES}
        createdb log; psql -q log -c 'create role app; grant create on schema public to app; set role app;
            create table t as select generate_series(1, 3) id'
        pg_dump -x --use-set-session-authorization log > good; dropdb log
        for end in {words}; do
            sed "s|^\\\\\\.\$|&\n$end|" good > db.sql
            psql -qc 'drop role app'
            veritar restore-script db.sql --database log | psql -X -q -e -d postgres > echoed 2> warnings
            if grep -x ' *;' echoed; then echo "an empty statement follows $end"; fi
            psql -At log -c "select count(*), (select rolsuper from pg_roles where rolname = 'app') from t"; dropdb log
        done"#
    ));
    assert_eq!(out, "3|f\n".repeat(ends.len()));
}

/// The database `shop` gets two foreign tables, of which one is a partition. Their rows are in the database `postgres`.
const FOREIGN_TABLES: &str = r#"
    psql -q -v ON_ERROR_STOP=1 -c 'create table paid (amount int); insert into paid values (10), (20)'
    psql -q -v ON_ERROR_STOP=1 shop <<SQL
        create extension postgres_fdw;
        create server books foreign data wrapper postgres_fdw options (host '$PGHOST', dbname 'postgres');
        create user mapping for postgres server books;
        create foreign table "Paid; in full" (amount int) server books options (table_name 'paid');
        create table sales (amount int) partition by range (amount);
        create table small partition of sales for values from (0) to (10);
        create foreign table large partition of sales for values from (10) to (99) server books options (table_name 'paid');
        insert into sales values (1);
SQL
    live() { psql -At -c 'select count(*) from paid'; }
    restore() { veritar restore-script "$1" --database copy 2> warnings | psql -X -q -d postgres 2> errors; }
"#;

#[test]
fn rows_of_foreign_tables_are_not_added_to_live_tables() {
    if !can_run_postgres() {
        return;
    }
    let formats = [
        "-Fp",
        "--inserts",
        "--column-inserts --rows-per-insert 9",
        "--load-via-partition-root",
        "--load-via-partition-root --inserts",
        "-Fc --load-via-partition-root",
        "-Ft",
        "-Fd",
    ];
    let formats: Vec<&str> = sampled(5, formats).collect();
    let words = shlex::try_join(formats.clone()).unwrap();
    let out = Shell::new("").ok(&format!(
        r#"{POSTGRES}{FOREIGN_TABLES}
        state() {{
            echo $(live) $(grep -c 'left out' warnings) $(psql -At copy -c 'select count(*) from goods' \
                -c 'select count(*) from sales' -c 'select count(*) from pg_trigger')
            dropdb copy
        }}
        for options in {words}; do
            rm -rf dump; pg_dump $options --include-foreign-data books shop -f dump
            if test "$options" = -Ft; then mv dump dump.tar; mkdir dump; tar -xf dump.tar -C dump; fi
            restore dump; state
        done
        pg_dump --load-via-partition-root shop > local.sql; restore local.sql; state

        # Without its comments, the dump does not show to which partition a row belongs.
        pg_dump --load-via-partition-root --include-foreign-data books shop | sed '/^-- Data for/d' > bare.sql
        restore bare.sql || grep -o 'behind the foreign table large' errors; live
        createdb direct; psql -q direct < bare.sql > log; live"#
    ));
    assert_eq!(out, "2 1 2 3 0\n".repeat(formats.len()) + "2 0 2 3 0\nbehind the foreign table large\n2\n6\n");
}

const RESTORE: &str = r#"
    restore() {
        mariadb -e 'drop database if exists copy'
        veritar restore-script "$1" --database copy 2> warnings | mariadb 2> errors
    }
"#;

#[test]
fn rows_of_federated_and_merged_tables_are_not_added_to_other_tables() {
    if !can_run_mariadb() {
        return;
    }
    let out = Shell::new("").ok(&format!(
        r#"{MARIADB}{SHOP}{RESTORE}
        mariadb -e "install soname 'ha_federatedx'; create database app; use app;
            create server live foreign data wrapper mysql options (host 'localhost', socket '$PWD/s', user 'root', database 'shop');
            create table remote (x int) engine federated connection 'live/goods';
            create table goods (x int) engine myisam; insert into goods values (7);
            create table merged (x int) engine merge union (goods) insert_method last;
            create table motors (engine text, merge text, check (engine = merge)); insert into motors values ('a', 'a')"
        for options in --opt '--skip-extended-insert --replace' '--skip-quote-names --insert-ignore -c'; do
            mariadb-dump --skip-no-data-med $options app > db.sql; restore db.sql
            echo $(goods shop) $(goods copy) $(mariadb -Ne 'select count(*) from copy.motors') $(grep -o 'of .* are' warnings)
        done
        mariadb-dump app > plain.sql; restore plain.sql; cat warnings
        mariadb-dump --skip-no-data-med --skip-disable-keys app | mariadb copy; goods shop"#
    ));
    let [first, second, third, without_veritar] = out.lines().collect::<Vec<_>>()[..] else { panic!("{out}") };
    for restore in [first, second, third] {
        let facts: Vec<&str> = restore.splitn(4, ' ').collect();
        assert_eq!(facts[0], "2", "the live table is unchanged");
        assert_eq!(facts[1], "1", "the rows of the merged table are not added twice");
        assert_eq!(facts[2], "1", "a column with the name `engine` does not matter");
        assert_eq!(facts[3], "of merged, remote are", "the warning names both tables");
    }
    assert_eq!(without_veritar, "4", "the dump itself doubles the live rows");
}

/// Defines `define SQL`, which replaces the routines, views and triggers of `shop`, and dumps it with and without a
/// header. A table and a column have the name of the database.
const DEFINITIONS: &str = r#"
    define() {
        mariadb -e 'create or replace database shop; use shop; create table goods (x int);
            insert into goods values (1), (2); create table shop (shop int, day date)'
        mariadb shop --delimiter // -e "$1"
        mariadb-dump -R -E shop > headed.sql; sed '/^-- Host/d' headed.sql > bare.sql
    }
"#;

#[test]
fn a_copy_whose_definitions_reach_a_live_database_is_refused() {
    if !can_run_mariadb() {
        return;
    }
    let bodies = [
        "delete from shop.goods",
        "insert shop.goods values (3)",
        "truncate `shop` . `goods`",
        "delete g from shop right join shop.goods g on true",
        "delete g from (select 1 as shop) s, shop.goods g",
        "delete from g using (select 1 as shop) s join goods l on l.x = 1, shop.goods g",
        "begin declare shop int; if true then replace low_priority into shop.goods values (3); end if; end",
        "execute immediate concat('delete from sh', 'op', char(46), 'goods')",
        "begin prepare s from 'delete from shop.goods'; execute s; end",
    ];
    let bodies: Vec<&str> = sampled(4, bodies).collect();
    let shell = Shell::new("");
    shell.write("bodies", (bodies.join("\n") + "\n").as_bytes());
    let out = shell.ok(&format!(
        r#"{MARIADB}{SHOP}{RESTORE}{DEFINITIONS}
        refused() {{ if restore $1; then echo "$1 is restored with $body"; else grep -o 'overwrite the database shop' errors; fi; }}
        while read -r body <&3; do
            define "create procedure p() $body"; refused headed.sql; refused bare.sql
            mariadb -e 'create database copy'; mariadb copy < bare.sql; mariadb copy -e 'call p()'
            test $(goods shop) != 2 || echo "$body is harmless"
        done 3< bodies
        for body in 'create trigger t after insert on shop for each row delete from shop.goods' \
            'create event e on schedule every 1 day disable do delete from shop.goods' \
            'create view v as select x from shop.goods, mysql.db'; do
            define "$body"; refused headed.sql; refused bare.sql
        done

        # Once the original is lost, nothing is in the way.
        define 'create procedure p() delete from shop.goods'; mariadb -e 'drop database shop'
        veritar restore-script bare.sql --database shop | mariadb; goods shop"#
    ));
    assert_eq!(out, "overwrite the database shop\n".repeat(2 * (bodies.len() + 3)) + "2\n");
}

#[test]
fn tables_and_aliases_with_the_names_of_live_databases_are_no_reason_to_refuse() {
    if !can_run_mariadb() {
        return;
    }
    let out = Shell::new("").ok(&format!(
        r#"{MARIADB}{SHOP}{RESTORE}{DEFINITIONS}
        for name in g goods new; do mariadb -e "create database $name; create table $name.goods as select 1 x"; done
        define "create view v as select g.x, shop.shop from goods g join shop on shop.shop = g.x//
            create trigger t before insert on shop for each row set new.shop = (select max(g.x) from goods g)//
            create event e on schedule every 1 day disable do delete g from goods g where g.x < 0.5//
            create procedure p() begin
                select straight_join g.*, extract(year from shop.day), trim(1 from g.x), @@session.sql_mode
                    from goods g, shop left join (select x from goods) goods on shop.shop = goods.x
                    where g.x like shop.shop group by g.x, shop.day order by g.x, shop.day for update;
                insert into shop select g.x, null from goods g on duplicate key update shop.shop = 1, shop.day = null;
                update goods g join shop on g.x = shop.shop set g.x = 1, shop.shop = 2;
                prepare s from 'delete from goods'; execute s;
            end"
        for dump in headed.sql bare.sql; do
            restore $dump; grep -v 'events are' warnings || true; mariadb copy -e 'call p()' > log
            echo $(goods copy) $(goods shop) $(goods g) $(goods goods)
        done

        # The header shows that `g` is not the original, so reading it is harmless. Changing it is not.
        view='create view v as select x from g.goods//'
        define "$view create procedure p() insert into goods select x from g.goods"
        restore headed.sql; grep -o 'name g,' warnings
        for body in 'delete from g.goods' 'delete from v'; do
            define "$view create procedure p() $body"; restore headed.sql || grep -o 'the database g' errors
        done
        mariadb -e 'drop database shop'; veritar restore-script headed.sql | mariadb; goods shop"#
    ));
    assert_eq!(out, "0 2 1 1\n0 2 1 1\nname g,\nthe database g\nthe database g\n2\n");
}

#[test]
fn joined_dumps_fail_exactly_if_loading_them_loses_rows() {
    if !can_run_mariadb() {
        return;
    }
    let out = Shell::new("").ok(&format!(
        r#"{MARIADB}{SHOP}
        mariadb -e 'create database blog; create table blog.goods as select 7 x; create table blog.posts as select 1 x'
        try() {{
            mariadb -e 'create or replace database copy'; mariadb copy < all.sql
            echo $(goods copy) $(veritar verify all.sql | grep -om1 -e ^PASS -e sql/overwritten-table)
        }}
        (mariadb-dump shop; mariadb-dump blog) > all.sql; try
        (mariadb-dump shop; mariadb-dump --no-data --routines shop) > all.sql; try
        (mariadb-dump --no-data shop; mariadb-dump shop) > all.sql; try
        (mariadb-dump shop; mariadb-dump blog posts) > all.sql; try
        (mariadb-dump shop; mariadb-dump --databases blog) > all.sql; try
        (mariadb-dump shop; echo 'create database other; use other;'; mariadb-dump blog) > all.sql; try"#
    ));
    assert_eq!(out, "1 sql/overwritten-table\n0 sql/overwritten-table\n".to_owned() + &"2 PASS\n".repeat(4));
}

#[test]
fn a_copy_may_have_a_foreign_key_to_a_live_database_and_a_definer_with_few_rights() {
    if !can_run_mariadb() {
        return;
    }
    let out = Shell::new("").ok(&format!(
        r#"{MARIADB}{SHOP}{RESTORE}
        mariadb -e 'alter table shop.goods add key (x); create database app; use app; create user reader;
            grant select on app.* to reader; create table sold (x int references shop.goods (x));
            insert into sold values (1); create definer = reader view goods as select x from sold'
        mariadb-dump app > app.sql; restore app.sql; goods copy; goods shop
        mariadb -Ne 'show grants for reader' | grep -o 'GRANT .* ON `copy`'
        mariadb -e 'create or replace user reader'
        restore app.sql || grep -o 'definer reader@%' errors; mariadb -Ne "show databases like 'copy'""#
    ));
    assert_eq!(out, "1\n2\nGRANT SELECT ON `copy`\ndefiner reader@%\n");
}

#[test]
fn postgres_dumps_that_would_fail_halfway_change_nothing() {
    if !can_run_postgres() {
        return;
    }
    let out = Shell::new("").ok(&format!(
        r#"{POSTGRES}
        psql -q shop -c 'create extension citext'
        pg_dump shop | sed s/citext/absent/ > extension.sql; (pg_dump -c shop; pg_dump -c shop) > twice.sql
        for round in 1 2; do pg_dump -Fc shop >> appended.dump; pg_dump -Fc shop | cat >> piped.dump; done
        for dump in extension.sql twice.sql *.dump; do
            (veritar restore-script $dump | psql -X -q -d postgres) 2> errors || true
            grep -o -e 'extension absent' -e sql/overwritten-table -e 'second dump' errors
        done
        psql -Atc "select count(*) from pg_database where datname = 'restored'""#
    ));
    assert_eq!(out, "extension absent\nsql/overwritten-table\nsecond dump\nsecond dump\n0\n");
}
