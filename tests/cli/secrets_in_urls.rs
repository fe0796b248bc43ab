//! Passwords and signatures in URLs never appear in the output, wherever the URL is typed.

use support::launch::veritar;
use support::scratch;

/// Puts URLs that veritar refuses into every positional argument and every option that names a destination.
#[test]
fn refused_urls_are_repeated_without_their_secrets() {
    const SECRET: &str = "opensesame";
    let directory = scratch();
    let definition = veritar::cli::command();
    let mut command_lines = vec![vec!["URL"], vec!["explain", "tar", "URL"], vec!["backup", "swarm", "--to", "URL"]];
    command_lines.push(vec!["verify", "absent.tar", "--report", "json=URL"]);
    for command in definition.get_subcommands() {
        command_lines.push(vec![command.get_name(), "URL"]);
    }

    for url in [format!("ftp://user:{SECRET}@localhost/x"), format!("ftp://localhost/x?signature={SECRET}")] {
        for words in &command_lines {
            let words: Vec<String> = words.iter().map(|word| word.replace("URL", &url)).collect();
            let output = veritar().args(&words).current_dir(directory.path()).output().unwrap();
            let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
            assert!(!output.status.success() && !printed.contains(SECRET), "{words:?}: {printed}");
        }
    }
}
