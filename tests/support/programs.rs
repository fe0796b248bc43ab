//! Records which programs a test has declared, and gives its children a `PATH` with no others.
//!
//! A test that uses an undeclared program therefore fails on every machine, and not only on those that lack it. Each
//! test runs in its own thread, so the declarations belong to the thread.
//!
//! The restricted `PATH` does not stop a script that uses an absolute path, or library code that starts a program from
//! the test process. It also does not stop `veritar rehearse`, which searches the system's directories for servers.
//! Declare these programs all the same. The stage `nightly:bare-machine` checks that the tests pass without them.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Mutex, PoisonError};

use crate::launch::{clean_up_at_exit, shared_directory, unrestricted, veritar_path, wrapper};
use crate::{Need, executable, root, shared_files, skip};

/// The programs that need no declaration. They are in packages that Debian marks as essential.
const ESSENTIAL: &str = "\
    [ b2sum base32 base64 basename bash cat chgrp chmod chown chroot cksum cmp comm cp cut dash date dd df diff dirname \
    du echo env expr fallocate false find findmnt flock fold getconf getent getopt grep gunzip gzip head hostname iconv id \
    install join ldd ln locale ls md5sum mkdir mkfifo mknod mktemp mountpoint mv nice nl nohup nproc nsenter od paste \
    pivot_root printenv printf prlimit pwd readlink realpath rev rm rmdir runuser script sed seq setpriv setsid sh \
    sha1sum sha224sum sha256sum sha384sum sha512sum shuf sleep sort split stat stty sync tac tail tar taskset tee test \
    timeout touch tr true truncate tty uname uniq unshare wc whoami xargs yes zcat";

/// Declaring the first program also declares the others, because it is of little use without them.
const COMPANIONS: &[(&str, &[&str])] = &[
    ("age", &["age-keygen"]),
    ("dockerd", &["docker", "mount"]),
    ("gpg", &["gpgconf"]),
    ("mariadb-install-db", &["mariadbd", "mariadb", "mariadb-admin", "mariadb-dump"]),
    ("mount", &["umount"]),
    ("npm", &["node"]),
    ("redis-server", &["redis-cli", "redis-check-rdb"]),
    ("setfacl", &["getfacl"]),
];

/// The programs that the first one looks for in `PATH`. They depend on its version and on how it was packaged, so they
/// are added if they are installed.
const HELPERS: &[(&str, &[&str])] = &[
    ("barman", &["rsync"]),
    ("cargo", &["rustc"]),
    ("chromium", &["awk"]),
    ("containerd", &["containerd-shim-runc-v2", "runc"]),
    (
        "dockerd",
        &[
            "apparmor_parser",
            "containerd",
            "containerd-shim",
            "containerd-shim-runc-v2",
            "docker-init",
            "docker-proxy",
            "ip6tables",
            "iptables",
            "modprobe",
            "ps",
            "runc",
        ],
    ),
    ("duplicity", &["gpg"]),
    ("groff", &["grotty", "troff"]),
    ("podman", &["conmon", "crun", "iptables", "newgidmap", "newuidmap", "runc"]),
    ("valgrind", &["valgrind.bin"]),
];

/// The directories in `target/tmp` into which `.ci/install` installs programs.
const DOWNLOADS: [&str; 2] = ["node_modules", "stores"];

/// The directory in `target/tmp` into which `.ci/install` installs Python modules.
const PYTHON_MODULES: &str = "python";

#[derive(Clone, Default)]
struct Declarations {
    /// The programs as the test has named them.
    programs: BTreeSet<PathBuf>,
    /// The directories that precede the essential programs in `PATH`.
    directories: Vec<PathBuf>,
}

thread_local! {
    static DECLARED: RefCell<Declarations> = RefCell::default();
}

/// Declares that the running test uses a program, and returns whether it is installed. If it is not, the test must
/// leave out whatever needs it; see [`skip`].
///
/// `name` is looked up in `PATH`, unless it is an absolute path.
#[must_use]
pub fn program(name: &str) -> bool {
    if find_program(name).is_none() {
        skip(Need::Program(name));
        return false;
    }
    if !listed_for(name, COMPANIONS).iter().all(|companion| program(companion)) {
        return false;
    }

    DECLARED.with_borrow_mut(|declared| declared.programs.insert(name.into()));
    if name == "python3" {
        // Without `site`, Python finds only its standard library.
        add_directory(&python_directory("python3", "", "-S"));
    } else if !Path::new(name).is_absolute() && !is_essential(name) {
        let names = [&[name], listed_for(name, HELPERS)].concat();
        add_directory(&directory_of_links(name, &names));
    }
    true
}

/// Declares several programs, and returns whether all are installed.
#[must_use]
pub fn programs(names: &[&str]) -> bool {
    names.iter().all(|name| program(name))
}

/// Declares Python with modules from outside its standard library, and returns whether all are installed.
#[must_use]
pub fn python_modules(modules: &[&str]) -> bool {
    if !program("python3") {
        return false;
    }

    let earlier = DECLARED.with_borrow(Declarations::clone);
    let variables = format!("PYTHONPATH='{}'", shared_directory(PYTHON_MODULES).display());
    let directory = python_directory("python3-with-modules", &variables, "");
    DECLARED.with_borrow_mut(|declared| declared.directories.insert(0, directory));

    let can_import = |module: &str| {
        // Importing the module would take up to half a second.
        let script = format!("from importlib.util import find_spec; assert find_spec('{module}')");
        wrapper("python3").args(["-c", &script]).output().unwrap().status.success()
    };
    let Some(missing) = modules.iter().find(|module| !can_import(module)) else { return true };
    DECLARED.set(earlier);
    skip(Need::PythonModule(missing));
    false
}

/// Declares all programs of an installation that has its own directory, such as one version of PostgreSQL. They take
/// precedence over those that were declared earlier.
pub fn declare_installation(directory: &Path) {
    DECLARED.with_borrow_mut(|declared| declared.directories.insert(0, directory.to_owned()));
}

/// Wraps the work of a new thread, so that it may start the programs that the test has declared so far.
pub fn with_programs<T>(work: impl FnOnce() -> T) -> impl FnOnce() -> T {
    // The thread may switch to a user who cannot create these directories.
    essential_directory();
    fixtures();
    let declared = DECLARED.with_borrow(Declarations::clone);
    move || {
        DECLARED.set(declared);
        work()
    }
}

/// The value of `PATH` for children of the running test. It has the essential programs and those declared so far.
pub fn search_path() -> String {
    let mut directories = DECLARED.with_borrow(|declared| declared.directories.clone());
    directories.push(essential_directory().to_owned());
    std::env::join_paths(directories).unwrap().into_string().unwrap()
}

/// Like [`search_path`], but the programs in `directory` come first. Tests put their fakes there.
pub fn search_path_with(directory: &Path) -> String {
    format!("{}:{}", directory.display(), search_path())
}

/// Returns the file to run for a program.
///
/// # Panics
/// Panics if the running test may not start the program.
#[track_caller]
pub(super) fn resolve(program: &Path) -> PathBuf {
    let is_declared = DECLARED.with_borrow(|declared| declared.programs.contains(program));
    let is_allowed = is_declared || program.to_str().is_some_and(is_essential) || is_own_file(program);
    assert!(
        is_allowed,
        "{} is not declared; call `support::program` first, and wrap the work of a new thread in `with_programs`",
        program.display()
    );

    // If a command with its own environment has to search `PATH`, the standard library starts it with `fork` instead of
    // `posix_spawn`. That copies the page tables of the whole test process, and slows down every running test.
    find_in(&search_path(), program).unwrap_or_else(|| program.to_owned())
}

/// Whether a program is part of the project or was written by a test.
fn is_own_file(program: &Path) -> bool {
    let was_built = program == Path::new(veritar_path()) || program == std::env::current_exe().unwrap();
    let build_directory = shared_files();
    let was_downloaded = DOWNLOADS.iter().any(|name| program.starts_with(build_directory.join(name)));
    let own_directories = [root(), build_directory, std::env::temp_dir()];
    was_built || (!was_downloaded && own_directories.iter().any(|directory| program.starts_with(directory)))
}

fn is_essential(name: &str) -> bool {
    ESSENTIAL.split(' ').any(|essential| essential == name)
}

fn listed_for(name: &str, table: &[(&str, &'static [&'static str])]) -> &'static [&'static str] {
    table.iter().find(|(program, _)| *program == name).map_or(&[], |(_, others)| others)
}

/// Returns the path of a program in the `PATH` of the machine.
fn find_program(name: &str) -> Option<PathBuf> {
    let mut machine_path = std::env::var("PATH").unwrap_or_default();
    // Any user can run this server, but only root has its directory in `PATH`.
    if name == "mariadbd" {
        machine_path.push_str(":/usr/sbin");
    }
    find_in(&machine_path, Path::new(name))
}

fn find_in(search_path: &str, program: &Path) -> Option<PathBuf> {
    std::env::split_paths(search_path).map(|directory| directory.join(program)).find(|path| path.is_file())
}

fn add_directory(directory: &Path) {
    DECLARED.with_borrow_mut(|declared| {
        if !declared.directories.iter().any(|known| known == directory) {
            declared.directories.push(directory.to_owned());
        }
    });
}

fn essential_directory() -> &'static Path {
    static DIRECTORY: LazyLock<PathBuf> = LazyLock::new(|| {
        let directory = LINKS.join("essential");
        create_public_directory(&directory);
        link_installed(&directory, &ESSENTIAL.split(' ').collect::<Vec<_>>());
        directory
    });
    &DIRECTORY
}

/// A directory for files that the first test builds and later ones copy. It is removed when the tests end.
pub(super) fn fixtures() -> PathBuf {
    // Database servers run as another user.
    let allow_all = |path: &Path| std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o1777)).unwrap();
    cached_directory("fixtures", allow_all)
}

fn directory_of_links(name: &str, programs: &[&str]) -> PathBuf {
    cached_directory(name, |directory| link_installed(directory, programs))
}

fn link_installed(directory: &Path, programs: &[&str]) {
    for name in programs {
        if let Some(program) = find_program(name) {
            symlink(std::path::absolute(program).unwrap(), directory.join(name)).unwrap();
        }
    }
}

/// Returns a directory whose `python3` starts the interpreter with these variables and options.
fn python_directory(name: &str, variables: &str, options: &str) -> PathBuf {
    cached_directory(name, |directory| {
        // The `python3` in `PATH` may be a script of a version manager, which needs further programs.
        let answer = unrestricted("python3").args(["-c", "import sys; print(sys.executable)"]).output().unwrap();
        let interpreter = String::from_utf8(answer.stdout).unwrap();
        let script = format!("#!/bin/sh\n{variables} exec '{}' {options} \"$@\"\n", interpreter.trim_end());
        executable(&directory.join("python3"), &script);
    })
}

/// Returns the directory with this name, which the first test that needs it fills.
fn cached_directory(name: &str, fill: impl FnOnce(&Path)) -> PathBuf {
    static FILLING: Mutex<()> = Mutex::new(());
    // A test that failed in here must not fail all later ones.
    let _guard = FILLING.lock().unwrap_or_else(PoisonError::into_inner);

    let directory = LINKS.join(name);
    if !directory.exists() {
        create_public_directory(&directory);
        fill(&directory);
    }
    directory
}

fn create_public_directory(path: &Path) {
    std::fs::create_dir_all(path).unwrap();
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755)).unwrap();
}

/// Holds the directories of links. Some tests switch to another user, who may have no access to the build directory.
static LINKS: LazyLock<PathBuf> = LazyLock::new(|| {
    let directory = tempfile::Builder::new().prefix("veritar-programs-").tempdir().unwrap().keep();
    create_public_directory(&directory);
    clean_up_at_exit(&directory, r#"rm -rf "$0""#);
    directory
});
