//! The options and the text of `list`, `cat`, `find`, `diff` and `repair`.
