//! Generates SQL dumps of one table, in the forms that pg_dump and mysqldump write.

use std::io::{Error, Write};

use crate::archive::Seed;

/// The form of the rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dump {
    /// The default of pg_dump.
    Copy,
    /// `pg_dump --inserts`, which writes a statement for each row.
    Inserts,
    /// The default of mysqldump, which writes many rows in each statement.
    Mysql,
}

const POSTGRES_START: &str = "--\n-- PostgreSQL database dump\n--\n\n-- Dumped from database version 15.8\n\n\
    SET client_encoding = 'UTF8';\n\nCREATE TABLE public.orders (\n    id integer,\n    customer text,\n    \
    created timestamp,\n    price numeric,\n    note text,\n    parent integer\n);\n\n";
const POSTGRES_END: &str = "\n--\n-- PostgreSQL database dump complete\n--\n\n";
const MYSQL_START: &str = "-- MySQL dump 10.13  Distrib 8.0.36, for Linux (x86_64)\n--\n\n\
    /*!50503 SET NAMES utf8mb4 */;\n\nCREATE TABLE `orders` (\n  `id` int,\n  `customer` text,\n  \
    `created` datetime,\n  `price` decimal(8,2),\n  `note` text,\n  `parent` int\n);\n\nLOCK TABLES `orders` WRITE;\n";
const MYSQL_END: &str = "UNLOCK TABLES;\n\n-- Dump completed on 2026-01-01  0:00:00\n";

/// mysqldump begins a new statement after about a megabyte.
const ROWS_PER_MYSQL_STATEMENT: u64 = 10_000;

const CUSTOMERS: [&str; 4] = ["north", "south-east", "Zürich office", "warehouse 12"];
const NOTES: [&str; 4] =
    ["", "paid in advance", "call before delivery (after 5, not on Mondays)", "two boxes; fragile"];

impl Dump {
    pub(crate) fn write(self, to: &mut impl Write, rows: u64) -> Result<(), Error> {
        let (start, end) = if self == Self::Mysql { (MYSQL_START, MYSQL_END) } else { (POSTGRES_START, POSTGRES_END) };
        to.write_all(start.as_bytes())?;
        if self == Self::Copy {
            writeln!(to, "COPY public.orders (id, customer, created, price, note, parent) FROM stdin;")?;
        }
        let mut seed = Seed(19);
        for id in 0..rows {
            self.write_row(to, id, rows, &mut seed)?;
        }
        if self == Self::Copy {
            writeln!(to, "\\.")?;
        }
        to.write_all(end.as_bytes())
    }

    fn write_row(self, to: &mut impl Write, id: u64, rows: u64, seed: &mut Seed) -> Result<(), Error> {
        let (customer, note) = (CUSTOMERS[seed.below(4) as usize], NOTES[seed.below(4) as usize]);
        let created = format!("2025-{:02}-{:02} 12:{:02}:00", 1 + seed.below(12), 1 + seed.below(28), seed.below(60));
        let price = format!("{}.{:02}", seed.below(1000), seed.below(100));
        match self {
            Self::Copy => writeln!(to, "{id}\t{customer}\t{created}\t{price}\t{note}\t\\N"),
            Self::Inserts => {
                writeln!(
                    to,
                    "INSERT INTO public.orders VALUES ({id}, '{customer}', '{created}', {price}, '{note}', NULL);"
                )
            }
            Self::Mysql => {
                let is_first = id.is_multiple_of(ROWS_PER_MYSQL_STATEMENT);
                let is_last = (id + 1).is_multiple_of(ROWS_PER_MYSQL_STATEMENT) || id + 1 == rows;
                let before = if is_first { "INSERT INTO `orders` VALUES " } else { "," };
                let after = if is_last { ";\n" } else { "" };
                write!(to, "{before}({id},'{customer}','{created}',{price},'{note}',NULL){after}")
            }
        }
    }
}
