//! Recognises known error messages in the stderr of failed commands, and adds what to do about them.

use veritar_io::process::{CommandError, CommandFailure, CommandRun};

/// A known error has two parts. The first lists lower-case words that must all occur in one line of stderr. The second
/// explains the error and says what to do.
pub(crate) type KnownError = (&'static [&'static str], &'static str);

/// The known errors of the Docker client.
const DOCKER: &[KnownError] = &[
    (
        &["docker", "daemon", "permission denied"],
        "this user has no access to the Docker engine; run as root or as a member of the group docker",
    ),
    (&["cannot connect to the docker daemon"], "the Docker engine is not running; start it and retry"),
    // The client prints "Unable to find image" before every pull, so only a failed request to a registry counts.
    (
        &["error response from daemon", "/v2/"],
        "the image for this version is missing and could not be pulled; load it with `docker image \
         load`, or specify the image and version",
    ),
    (
        &["manifest for", "not found"],
        "no image exists for this version; give the image and version of the running product",
    ),
    (
        &["pull access denied"],
        "the image could not be pulled; load it with `docker image load`, or log in to its registry",
    ),
    (&["flag provided but not defined"], "this version does not support an option; check the version"),
];

/// Returns the last line of stderr that matches one of `product_errors` or an error of the Docker client, together with
/// the explanation.
pub(crate) fn find(error: &CommandError, product_errors: &[KnownError]) -> Option<(String, &'static str)> {
    let lines = relevant_lines(error);
    lines.iter().rev().find_map(|line| {
        // Docker's errors come first, because a registry can be unreachable in the same words as a product.
        let (_, explanation) = DOCKER.iter().chain(product_errors).find(|(words, _)| contains_all(line, words))?;
        Some((with_last_error(line, &lines), *explanation))
    })
}

/// Returns the last line of stderr that contains all `words`.
pub(crate) fn find_line(error: &CommandError, words: &[&str]) -> Option<String> {
    let lines = relevant_lines(error);
    lines.iter().rfind(|line| contains_all(line, words)).map(|line| with_last_error(line, &lines))
}

/// Appends the program's last error to a recognised `line`. The patterns are not from the products' sources, so a match
/// must never hide the real cause.
fn with_last_error(line: &str, lines: &[String]) -> String {
    match lines.iter().rfind(|last| *last == line || !last.contains("--help")) {
        Some(last) if last != line => format!("{line} | {last}"),
        _ => line.to_owned(),
    }
}

fn contains_all(line: &str, words: &[&str]) -> bool {
    let line = line.to_ascii_lowercase();
    words.iter().all(|word| line.contains(word))
}

/// Returns the lines of stderr, except for log messages of the levels `info` and `debug`. Only an exit code is
/// explained by stderr, so the result is empty for any other failure, such as a timeout.
fn relevant_lines(error: &CommandError) -> Vec<String> {
    if !matches!(error.cause, CommandFailure::Exit(_)) {
        return Vec::new();
    }
    let low_levels = ["level=info", "level=debug", r#""level":"info""#, r#""level":"debug""#, "info[", "debu["];
    let lines = error.run.as_ref().map(CommandRun::stderr_lines).unwrap_or_default();
    lines.into_iter().filter(|line| !low_levels.iter().any(|level| contains_all(line, &[*level]))).collect()
}
