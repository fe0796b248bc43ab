//! The options and the text of `audit` and the commands that build on it.
