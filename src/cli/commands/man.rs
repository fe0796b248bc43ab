//! `veritar man`: generates manual pages from the same definitions as `--help`.

use std::io::{self, IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::process;

use clap::{Args as ClapArgs, Command};
use clap_mangen::roff::{Roff, roman};
use veritar_core::escaped_path;

use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

const EXAMPLES: &str = "\
Examples:
  # Read the page of one command
  veritar man backup swarm
  # Install all pages
  veritar man --to ~/.local/share/man/man1";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Man {
    /// Command, such as `verify` or `backup swarm` [default: veritar itself]
    pub(crate) command: Vec<String>,
    /// Write the pages of all commands to this directory
    #[arg(long, value_name = "DIRECTORY", conflicts_with = "command")]
    pub(crate) to: Option<PathBuf>,
}

/// Shows or writes manual pages. `veritar` is the definition of the whole command line.
pub(crate) fn run(args: &Man, veritar: &Command) -> Result<Exit, CliError> {
    if let Some(directory) = &args.to {
        return write_all(veritar, veritar, directory);
    }
    let mut command = veritar;
    for name in &args.command {
        command = match command.find_subcommand(name) {
            Some(subcommand) if !subcommand.is_hide_set() => subcommand,
            _ => return Err(unknown_subcommand(command, name)),
        };
    }

    let page = page(command, veritar).map_err(|error| CliError::output(&error))?;
    let written = if io::stdout().is_terminal() {
        show(command, &page)
    } else {
        let mut out = output::document();
        out.write_all(&page).and_then(|()| out.flush())
    };
    written.map_err(|error| CliError::output(&error))?;
    Ok(Exit::Pass)
}

fn unknown_subcommand(command: &Command, name: &str) -> CliError {
    let visible = command.get_subcommands().filter(|command| !command.is_hide_set());
    let known: Vec<&str> = visible.map(Command::get_name).collect();
    let hint = if known.is_empty() {
        "it has no subcommands".to_owned()
    } else {
        format!("its commands are {}", known.join(", "))
    };
    CliError::Usage(format!("`{}` has no command {name:?}; {hint}", bin_name(command)))
}

/// Opens `page` with man(1), or prints the long help if man is not installed.
fn show(command: &Command, page: &[u8]) -> io::Result<()> {
    let mut file = tempfile::NamedTempFile::new()?;
    file.write_all(page)?;
    if process::Command::new("man").arg("-l").arg(file.path()).status().is_ok_and(|status| status.success()) {
        return Ok(());
    }
    let mut out = output::standard();
    write!(out, "{}", command.clone().render_long_help().ansi())?;
    out.flush()
}

/// Writes the pages of `command` and all its subcommands to `directory`.
fn write_all(command: &Command, veritar: &Command, directory: &Path) -> Result<Exit, CliError> {
    let path = directory.join(format!("{}.1", page_name(command)));
    page(command, veritar)
        .and_then(|page| std::fs::write(&path, page))
        .map_err(|error| CliError::InputOutput(format!("failed to write {}: {error}", escaped_path(&path))))?;
    for subcommand in command.get_subcommands().filter(|command| !command.is_hide_set()) {
        write_all(subcommand, veritar, directory)?;
    }
    Ok(Exit::Pass)
}

fn bin_name(command: &Command) -> &str {
    command.get_bin_name().unwrap_or_else(|| command.get_name())
}

fn page_name(command: &Command) -> &str {
    command.get_display_name().unwrap_or_else(|| command.get_name())
}

/// Renders the manual page of `command` as roff.
fn page(command: &Command, veritar: &Command) -> io::Result<Vec<u8>> {
    let usage = command.clone().render_usage().to_string();
    let usage = usage.trim_start_matches("Usage: ").to_owned();
    let man = clap_mangen::Man::new(command.clone().override_usage(usage));
    let mut page = Vec::new();
    // The title line is written here, because clap_mangen omits an empty date. The version would then be taken for
    // the date.
    writeln!(page, ".TH {} 1 \"\" \"veritar {}\" \"User Commands\"", page_name(command), env!("CARGO_PKG_VERSION"))?;
    man.render_name_section(&mut page)?;
    man.render_synopsis_section(&mut page)?;
    man.render_description_section(&mut page)?;
    man.render_options_section(&mut page)?;
    if command.has_subcommands() {
        man.render_subcommands_section(&mut page)?;
    }

    let mut end = Roff::new();
    if let Some(examples) = after_help(command, "Examples:") {
        end.control("SH", ["EXAMPLES"]).control("nf", []);
        for line in examples.lines().map(str::trim).filter(|line| !line.is_empty()) {
            end.text([roman(line)]);
        }
        end.control("fi", []);
    }
    if let Some(exit_codes) = after_help(command, "Exit codes:").or_else(|| after_help(veritar, "Exit codes:")) {
        end.control("SH", ["EXIT STATUS"]).text([roman(exit_codes.trim())]);
    }
    let is_veritar = command.get_name() == veritar.get_name();
    let more = if is_veritar { "/usr/share/doc/veritar, if a package installed veritar" } else { "veritar(1)" };
    end.control("SH", ["SEE ALSO"]).text([roman(more)]);
    end.to_writer(&mut page)?;
    ascii(&String::from_utf8_lossy(&page))
}

/// Returns the paragraph after the options of `command` that begins with `title`, without that title.
fn after_help(command: &Command, title: &str) -> Option<String> {
    let text = command.get_after_help()?.to_string();
    text.split("\n\n").find_map(|paragraph| paragraph.strip_prefix(title)).map(str::to_owned)
}

/// Replaces non-ASCII characters with roff escapes, because groff would read them as Latin-1. The ellipsis becomes
/// three dots, because some terminals cannot show it.
fn ascii(page: &str) -> io::Result<Vec<u8>> {
    let mut out = Vec::new();
    for letter in page.replace('…', "\\&...").chars() {
        if letter.is_ascii() {
            write!(out, "{letter}")?;
        } else {
            write!(out, "\\[u{:04X}]", u32::from(letter))?;
        }
    }
    Ok(out)
}
