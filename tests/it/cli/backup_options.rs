//! The options and the text of `backup`, `prune`, `series` and `status`.
