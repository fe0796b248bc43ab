//! Finds the roles that a statement refers to.

use crate::sql_dump::tokens::{Token, after, after_first, after_optional};

/// Words that stand for a role without naming one.
const PSEUDO_ROLES: [&str; 5] = ["public", "current_user", "current_role", "session_user", "default"];

/// Returns the roles that must exist for a statement to succeed.
pub(super) fn used_roles(tokens: &[Token]) -> Vec<&[u8]> {
    let starts = |keywords| after(tokens, keywords).is_some();
    let is_default_privilege = starts("alter default privileges");
    let introductions: &[&str] = if starts("grant") {
        &["to", "granted by"]
    } else if starts("revoke") {
        &["from", "granted by"]
    } else if is_default_privilege {
        &["for role", "to", "from"]
    } else if starts("create policy") {
        &["to"]
    } else if starts("create user mapping") {
        &["for"]
    } else if starts("create database") || starts("create tablespace") {
        &["owner"]
    } else if starts("create schema") || starts("set session authorization") {
        &["authorization"]
    } else if starts("set role") || starts("alter role") {
        &["role"]
    } else if starts("alter") {
        &["owner to"]
    } else {
        &[]
    };

    // The expressions of a policy may contain any keyword. They are in brackets, and follow the roles.
    let is_end = |token: &Token| starts("create policy") && *token == Token::Symbol(b'(');
    let head = tokens.split(is_end).next().unwrap_or_default();
    let lists = introductions.iter().filter_map(|keywords| after_first(head, keywords));
    lists.flat_map(role_list).collect()
}

/// Reads the roles at the start of `tokens`, which are separated by commas.
fn role_list(tokens: &[Token]) -> Vec<&[u8]> {
    let mut rest = tokens.strip_prefix(&[Token::Symbol(b'=')]).unwrap_or(tokens);
    let mut roles = Vec::new();
    while let Some((role, others)) = after_optional(rest, "group").split_first() {
        if !PSEUDO_ROLES.iter().any(|word| role.is(word)) {
            // `SET SESSION AUTHORIZATION` takes a string.
            roles.extend(role.name().or_else(|| role.text()));
        }
        let Some(next) = others.strip_prefix(&[Token::Symbol(b',')]) else { break };
        rest = next;
    }
    roles
}
