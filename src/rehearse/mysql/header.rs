//! Reads the server's version and the name of the database from the first comments of a dump.

use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Product {
    Mysql,
    Mariadb,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Version {
    pub(super) product: Product,
    pub(super) numbers: [u32; 3],
}

impl Version {
    /// Reads the first version in `text`. MariaDB prefixes its own with `5.5.5-` for old clients.
    pub(super) fn find(text: &str) -> Option<Self> {
        let product = if text.to_ascii_lowercase().contains("mariadb") { Product::Mariadb } else { Product::Mysql };
        let numbers_of = |word: &str| {
            word.split('.').map(|number| number.parse().ok()).collect::<Option<Vec<u32>>>()?.try_into().ok()
        };
        let numbers = text
            .replace("5.5.5-", "")
            .split(|letter: char| !letter.is_ascii_digit() && letter != '.')
            .find_map(numbers_of)?;
        Some(Self { product, numbers })
    }

    /// Returns what releases with the same features have in common.
    pub(super) fn series(self) -> (Product, u32, u32) {
        (self.product, self.numbers[0], self.numbers[1])
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch] = self.numbers;
        write!(f, "{} {major}.{minor}.{patch}", if self.product == Product::Mariadb { "MariaDB" } else { "MySQL" })
    }
}

pub(super) struct Header {
    pub(super) version: Option<Version>,
    pub(super) database: Option<Vec<u8>>,
}

impl Header {
    pub(super) fn read(head: &[u8]) -> Self {
        const MAX_LINES: usize = 30;

        let text = String::from_utf8_lossy(head);
        let comments: Vec<&str> =
            text.lines().take(MAX_LINES).filter(|line| line.starts_with(['-', '#', ' '])).collect();
        // The line with the host can have an IP address, and that with `Distrib` has the version of the client.
        let labelled = comments.iter().filter(|line| !line.contains("Distrib")).find_map(|line| {
            let line = line.to_ascii_lowercase();
            Version::find(&line[["serv", "mysql ", "mariadb "].iter().find_map(|label| line.find(label))?..])
        });
        // phpMyAdmin translates its labels. Its versions are its own, that of the server, and that of PHP.
        let by_position =
            || comments.iter().filter_map(|line| Version::find(line)).nth(1).filter(|_| text.contains("phpMyAdmin"));
        let database =
            comments.iter().find_map(|line| line.split_once("Database: ").or_else(|| line.split_once(": `")));
        let database = database.map(|(_, name)| name.trim().trim_matches('`')).filter(|name| !name.is_empty());
        Self { version: labelled.or_else(by_position), database: database.map(Into::into) }
    }
}
