//! The tests' own guards: programs must be declared, and CI allows only the skips that it lists.

use support::launch::{text, tool, wrapper};
use support::shell::Shell;
use support::subprocess::Subprocess;
use support::{ENCRYPTED_UCP, Need, at, passphrase, program, python_modules, skip, with_programs};

/// A program that is not essential, and that every machine has which can build the tests.
const COMPILER: &str = "cc";

#[test]
#[should_panic(expected = "cc is not declared")]
fn an_undeclared_program_is_refused() {
    tool(COMPILER);
}

#[test]
#[should_panic(expected = "/usr/bin/cc is not declared")]
fn an_absolute_path_needs_a_declaration_too() {
    wrapper("/usr/bin/cc");
}

#[test]
fn scripts_and_veritar_find_a_program_only_after_its_declaration() {
    let shell = Shell::new("");
    let archive = at(ENCRYPTED_UCP);
    let by_veritar =
        format!("veritar verify {archive} --passphrase-command 'cc --version >&2 && cat {}'", passphrase());
    assert_eq!(shell.run("cc --version").0, 127);
    assert!(shell.run(&by_veritar).2.contains("not found"));

    if program(COMPILER) {
        shell.ok("cc --version");
        shell.ok(&by_veritar);
    }
}

#[test]
fn a_new_thread_has_declarations_only_on_request() {
    if !program(COMPILER) {
        return;
    }
    let finds_compiler = || tool("sh").args(["-c", "command -v cc"]).output().unwrap().status.success();
    assert!(!std::thread::spawn(finds_compiler).join().unwrap());
    assert!(std::thread::spawn(with_programs(finds_compiler)).join().unwrap());
}

#[test]
fn python_finds_a_module_only_after_its_declaration() {
    if !program("python3") {
        return;
    }
    let finds_yaml = || tool("python3").args(["-c", "import yaml"]).output().unwrap().status.success();
    assert!(!finds_yaml());
    assert_eq!(python_modules(&["yaml"]), finds_yaml());
}

#[test]
fn a_skip_is_shown_and_fails_in_ci_unless_its_need_is_listed() {
    const VARIABLE: &str = "VERITAR_ALLOWED_SKIPS";
    let subprocess = Subprocess::new(|_| skip(Need::DockerEngine));

    let outside_ci = subprocess.command("").env_remove(VARIABLE).output().unwrap();
    let listed = subprocess.command("").env(VARIABLE, "root docker-engine").output().unwrap();
    for output in [outside_ci, listed] {
        let printed = Subprocess::assert_finished(&output);
        assert!(printed.contains("unless_its_need_is_listed: needs docker-engine"), "{printed}");
    }

    for allowed in ["", "root docker"] {
        let output = subprocess.command("").env(VARIABLE, allowed).output().unwrap();
        assert!(!output.status.success() && text(&output).contains("lacks `docker-engine`"), "{}", text(&output));
    }
}
