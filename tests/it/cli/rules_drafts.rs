//! Drafts of `rules init` accept later backups of the same application.
