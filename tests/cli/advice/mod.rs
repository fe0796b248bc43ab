//! Tests that veritar claims no more than it has read, and that its advice works.

mod commands;
mod unread;
mod verdicts;
