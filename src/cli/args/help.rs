//! Lays out the top-level help, which lists the commands in groups.

use std::fmt::Write as _;

use clap::Command;

/// The heading and the commands of each group.
const GROUPS: [(&str, &[&str]); 5] = [
    ("Check backups", &["verify", "audit", "rehearse", "rules", "explain", "repair"]),
    ("Look inside backups, and get files back", &["show", "list", "extract", "cat", "find", "diff"]),
    ("Make backups", &["backup", "status", "prune", "series"]),
    ("Docker Swarm, UCP and DTR clusters", &["restore", "unlock-swarm", "job"]),
    ("Set-up", &["config", "completions", "man"]),
];

/// Makes the help of `veritar` list its commands in groups, which clap cannot do by itself.
pub(crate) fn with_command_groups(veritar: Command) -> Command {
    let (header, literal) = (*veritar.get_styles().get_header(), *veritar.get_styles().get_literal());
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, names) in GROUPS {
        // Writing to a string cannot fail.
        let _ = writeln!(template, "\n{header}{heading}:{header:#}");
        for command in names.iter().filter_map(|name| veritar.find_subcommand(name)) {
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            let _ = writeln!(template, "  {literal}{:<13}{literal:#} {about}", command.get_name());
        }
    }
    // These are only needed when a restore step or a page of the manual names them.
    template += "\nFurther commands: restore-script, schema\n";
    let _ = write!(template, "\n{header}Options:{header:#}\n{{options}}{{after-help}}");
    veritar.help_template(template)
}
