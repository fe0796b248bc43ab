//! Provides the accounts with whose privileges the views, routines and triggers of a MySQL dump run.
//!
//! A definer that exists gets the rights that it has on the original database. Without such rights, only a locked
//! account gets all. A missing one is created as a role or a locked account with privileges on the restored databases,
//! unless that could lock out an existing account of the same name.

use veritar_core::escaped_short;
use veritar_probe::Account;

use super::mysql::{MysqlPlan, RUN_STEP, SYSTEM_DATABASES, literal, require};
use super::{Script, backquoted, filled};

/// Whether the account `u` is locked. Each product skips the comment for the other.
const IS_LOCKED: &[u8] = b"(FALSE /*!50706 OR u.account_locked = 'Y' */ /*M!100402 OR EXISTS (SELECT 1 FROM \
    mysql.global_priv p WHERE p.user = u.user AND p.host = u.host AND p.priv LIKE '%account_locked__true%') */)";

/// The server matches a login with the most specific account. A locked `app@localhost` would so lock out `app@'%'`.
const FIND: &str = "SET @user = {}, @host = LOWER({});
SET @account = {}, @grantee = HEX(CONCAT('''', @user, '''@''', @host, ''''));
SET @is_locked = (SELECT {} FROM mysql.user u WHERE HEX(u.user) = HEX(@user) AND HEX(u.host) = HEX(@host));
SET @is_new = @is_locked IS NULL AND (@host IN ('%', '') OR NOT EXISTS (SELECT 1 FROM mysql.user u
    WHERE HEX(u.user) = HEX(@user) AND NOT {}
    AND (u.host NOT IN ('localhost', '127.0.0.1', '::1') OR @host IN ('localhost', '127.0.0.1', '::1'))));
SET @reads_all = HEX(CURRENT_USER()) = HEX(CONCAT(@user, '@', @host)) OR EXISTS (SELECT 1 FROM mysql.user u
    WHERE HEX(u.user) = HEX(@user) AND HEX(u.host) = HEX(@host) AND HEX(u.select_priv) = HEX('Y'));
";
/// The privileges of the account on a whole database, or NULL.
const PRIVILEGES: &str = "(SELECT GROUP_CONCAT(DISTINCT privilege_type) FROM information_schema.schema_privileges
    WHERE HEX(grantee) = @grantee AND CAST({} AS BINARY) LIKE CAST(table_schema AS BINARY))";
const CREATE_USER: &str = "SET @step = IF(@is_new, CONCAT('CREATE USER ', @account, ' IDENTIFIED BY ',
    QUOTE(CONCAT('Aa-', SHA2(CONCAT(UUID(), RAND()), 224))), ' ACCOUNT LOCK'), 'DO 0');
";
const CREATE_ROLE: &str = "SET @step = IF(@is_new, CONCAT('CREATE ROLE ', @account), 'DO 0');\n";
/// An account that can log in gets no more than it has on the original. An earlier restore may have created a locked
/// one.
const GRANT: &str = "SET @rights = IF({} IS NULL, COALESCE({}, IF(@is_new OR @is_locked, '{}', NULL)), NULL);
SET @step = COALESCE(CONCAT('GRANT ', @rights, ' ON ', {}, '.* TO ', @account), 'DO 0');
";

/// Returns the name of an account for a message.
pub(crate) fn account_name(account: &Account) -> String {
    let parts: Vec<&[u8]> = [&account.user].into_iter().chain(&account.host).map(Vec::as_slice).collect();
    escaped_short(&parts.join(&b'@'))
}

impl MysqlPlan<'_> {
    /// A view whose definer cannot read its tables is useless, and a view on it cannot even be created.
    pub(super) fn require_view_definers(&self, script: &mut Script) {
        for account in self.outline.view_definers.intersection(&self.outline.definers) {
            let name = account_name(account);
            script.preamble.extend(find(account));
            let message = format!("views need their definer {name}; create that account");
            require(script, b"@is_new OR @is_locked IS NOT NULL", message);

            let Some(copy) = self.copy() else { continue };
            let can_read = "@is_new OR @is_locked OR @reads_all OR COALESCE({}, {}) IS NOT NULL";
            let condition = filled(can_read, &[&privileges_on(Some(copy)), &privileges_on(self.original.as_deref())]);
            let copy = escaped_short(copy);
            require(script, &condition, format!("views need rights for their definer {name}; grant them on {copy}.*"));
        }
    }

    pub(super) fn provide_definers(&self, sql: &mut Vec<u8>) {
        let is_built_in = |account: &&Account| matches!(&account.user[..], b"mysql.sys" | b"mariadb.sys");
        for account in self.outline.definers.iter().filter(|account| !is_built_in(account)) {
            sql.extend(find(account));
            sql.extend(if account.host.is_some() { CREATE_USER } else { CREATE_ROLE }.as_bytes());
            sql.extend(RUN_STEP.as_bytes());
            for database in self.databases().into_iter().filter(|name| !SYSTEM_DATABASES.contains(name)) {
                let original = if self.copy() == Some(database) { self.original.as_deref() } else { None };
                sql.extend(grant("ALL", database, original));
            }
            if self.outline.view_definers.contains(account) {
                sql.extend(self.viewed_databases().into_iter().flat_map(|database| grant("SELECT", database, None)));
            }
        }
    }
}

fn find(account: &Account) -> Vec<u8> {
    let spelling = if account.host.is_some() { "CONCAT(QUOTE(@user), '@', QUOTE(@host))" } else { "QUOTE(@user)" };
    let host = literal(account.host.as_deref().unwrap_or_default());
    filled(FIND, &[&literal(&account.user), &host, spelling.as_bytes(), IS_LOCKED, IS_LOCKED])
}

fn privileges_on(database: Option<&[u8]>) -> Vec<u8> {
    database.map_or_else(|| b"NULL".to_vec(), |name| filled(PRIVILEGES, &[&literal(name)]))
}

/// Grants the privileges on `original` for `database` too. Without any, a locked account gets the `fallback`.
fn grant(fallback: &str, database: &[u8], original: Option<&[u8]>) -> Vec<u8> {
    let (present, earlier) = (privileges_on(Some(database)), privileges_on(original));
    let choice = filled(GRANT, &[&present, &earlier, fallback.as_bytes(), &literal(&backquoted(database))]);
    [&choice, RUN_STEP.as_bytes()].concat()
}
