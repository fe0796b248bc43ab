//! Finds the installations of MySQL and MariaDB on this machine, and chooses one for a dump.

use std::path::{Path, PathBuf};

use super::header::{Product, Version};
use crate::confinement::{Invocation, ask};
use crate::sandbox::find_programs;
use crate::{Failure, not_possible};

const USUAL_PLACES: [&str; 3] = ["/usr/libexec/mariadbd", "/usr/libexec/mysqld", "/usr/local/mysql/bin/mysqld"];

pub(super) struct Installation {
    pub(super) version: Version,
    pub(super) prefix: PathBuf,
    pub(super) server: PathBuf,
    pub(super) client: PathBuf,
    /// The program that creates a data directory.
    pub(super) installer: PathBuf,
}

impl Installation {
    /// Prefers the same product, then a series that is not older, and then the nearest one.
    pub(super) fn choose(original: Option<Version>) -> Result<Self, Failure> {
        let servers = find_programs("mariadbd").chain(find_programs("mysqld")).chain(USUAL_PLACES.map(PathBuf::from));
        let mut distinct = Vec::new();
        for server in servers.filter_map(|server| server.canonicalize().ok()) {
            if !distinct.contains(&server) {
                distinct.push(server);
            }
        }
        let distance = |installation: &Self| {
            let ((product, major, minor), (wanted, wanted_major, wanted_minor)) =
                (installation.version.series(), original?.series());
            Some((
                product != wanted,
                (major, minor) < (wanted_major, wanted_minor),
                major.abs_diff(wanted_major),
                minor.abs_diff(wanted_minor),
            ))
        };
        distinct.into_iter().filter_map(Self::of_server).min_by_key(distance).ok_or_else(|| {
            let is_mysql = original.is_some_and(|version| version.product == Product::Mysql);
            let packages = if is_mysql { "mysql-server or mariadb-server" } else { "mariadb-server" };
            not_possible(format!(
                "no MySQL or MariaDB server is installed; install the package {packages}, or add the server to PATH"
            ))
        })
    }

    fn of_server(server: PathBuf) -> Option<Self> {
        // The answer is a line such as `mariadbd  Ver 10.11.6-MariaDB for debian-linux-gnu`.
        let version = Version::find(ask(&server, &["--no-defaults", "--version"])?.split_once(" Ver ")?.1)?;
        let prefix = server.ancestors().nth(2)?.to_owned();
        let find = |names: &[&str]| names.iter().find_map(|name| prefix.join(name).canonicalize().ok());
        let (client, installer) = match version.product {
            Product::Mysql => (find(&["bin/mysql"])?, server.clone()),
            Product::Mariadb => (
                find(&["bin/mariadb", "bin/mysql"])?,
                find(&["bin/mariadb-install-db", "bin/mysql_install_db", "scripts/mariadb-install-db"])?,
            ),
        };
        Some(Self { version, prefix, server, client, installer })
    }

    /// Returns the files and directories that the programs need.
    pub(super) fn paths(&self) -> Vec<PathBuf> {
        const PARTS: [&str; 7] =
            ["lib", "lib64", "share/mysql", "share/mariadb", "share/icu", "bin/my_print_defaults", "bin/resolveip"];

        let mut paths = vec![self.server.clone(), self.client.clone(), self.installer.clone()];
        paths.extend(PARTS.map(|name| self.prefix.join(name)));
        if self.prefix.join("share/english/errmsg.sys").is_file() {
            paths.push(self.prefix.join("share"));
        }
        paths
    }

    pub(super) fn invoke(&self, program: &Path) -> Invocation {
        let libraries = ["lib", "lib/private", "lib/mysql/private"].map(|name| self.prefix.join(name).into_os_string());
        Invocation::new(program).variable("LD_LIBRARY_PATH", libraries.join(":".as_ref())).arguments(["--no-defaults"])
    }
}
