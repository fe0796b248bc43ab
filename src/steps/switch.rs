//! Builds the instructions that give a restored database to its application.
//!
//! They have no commands, because they put the copy in the place of live data. Only the user may decide that.

use veritar_core::{escaped_short, postgres_name, shell_quoted};

use crate::{Client, Step};

/// The placeholder for the name of a database whose dump does not state it.
const UNKNOWN_NAME: &str = "NAME";

pub(crate) const AS_ROOT: &str = "if the server refuses root, run `su postgres` first";

/// Returns the argument with which `psql` and `pg_dump` connect to a database. They would take some names for an
/// option, for settings or for a URL.
pub(crate) fn connection_to(name: &str) -> String {
    if !name.starts_with('-') && !name.contains(['=', ':']) {
        return shell_quoted(name);
    }
    shell_quoted(&format!("dbname='{}'", name.replace('\\', "\\\\").replace('\'', "\\'")))
}

pub(crate) fn postgres(restored: &str, original: Option<&str>) -> Step {
    let name = original.unwrap_or(UNKNOWN_NAME);
    let mut needs = vec![format!("stop the application, and run `psql -d template1` as a superuser; {AS_ROOT}")];
    needs.extend(original.is_none().then(|| format!("use the name of its database for {UNKNOWN_NAME}")));
    needs.push(r"if its role is new here: `CREATE ROLE ACCOUNT;` unless it exists, `ALTER ROLE ACCOUNT LOGIN;` and `\password ACCOUNT`".to_owned());
    if name != restored {
        let [copy, live, old] = [restored, name, &format!("{name}_old")].map(postgres_name);
        needs.push(format!("if the old database exists, set it aside: `ALTER DATABASE {live} RENAME TO {old};`"));
        needs.push(format!("rename the copy: `ALTER DATABASE {copy} RENAME TO {live};`"));
    }
    needs.push(format!(
        "if the dump was made with --no-owner, hand over its objects, in the shell: `pg_dump -s --create {name} | \
         sed -nE 's/^(ALTER .* OWNER TO) .*;$/\\1 ACCOUNT;/p' | psql -X -1 -v ON_ERROR_STOP=1 -f - {name}`",
        name = connection_to(name),
    ));
    needs.push(
        "hand over any large objects too, in that database: `SELECT format('ALTER LARGE OBJECT %s OWNER TO ACCOUNT', \
         oid) FROM pg_largeobject_metadata \\gexec`"
            .to_owned(),
    );
    step(restored, needs)
}

pub(crate) fn mysql(restored: &str, original: Option<&str>, client: Client) -> Step {
    let name = original.unwrap_or(UNKNOWN_NAME);
    let needs = vec![
        format!(
            "stop the application; if the data is now in {restored}, either put that name into its settings, or repeat the last \
             step with `--database={}`, which stops if that database has tables",
            shell_quoted(name)
        ),
        format!(
            "if its account is new on this server, run in `{}`: `CREATE USER IF NOT EXISTS ACCOUNT@HOST; ALTER USER ACCOUNT@HOST \
             IDENTIFIED BY 'PASSWORD' ACCOUNT UNLOCK;`",
            client.program()
        ),
        "let it use the database that you chose: `GRANT ALL ON DATABASE.* TO ACCOUNT@HOST;`".to_owned(),
        "enable each event of `SHOW EVENTS` that it needs: `ALTER EVENT NAME ENABLE;`".to_owned(),
    ];
    step(restored, needs)
}

fn step(restored: &str, needs: Vec<String>) -> Step {
    Step {
        action: format!("When you have checked {}, give it to its application", escaped_short(restored.as_bytes())),
        needs,
        check: Some("the application starts, and can save a change".to_owned()),
        ..Step::default()
    }
}
