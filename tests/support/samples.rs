//! Small inputs that the tests of several crates use.

use veritar_testkit::products::pack;

use crate::members::add;

/// An identity that was generated for these tests. It is also in `tests/data/parts/age/identity`.
pub const IDENTITY: &str = "AGE-SECRET-KEY-16K8W7QY5AX8AWWYEED9V9G84HLTKH3A09X6RUL4SXYP6MK2JNMCSGS73YU";

/// A tar with `content` between two ordinary files.
pub fn site(name: &str, content: &[u8]) -> Vec<u8> {
    let mut members = Vec::new();
    add(&mut members, "site/index.html", b"<p>Bread and rolls</p>\n");
    add(&mut members, &format!("site/data/{name}"), content);
    add(&mut members, "site/robots.txt", b"User-agent: *\n");
    pack(&members)
}
