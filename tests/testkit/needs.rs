//! The one way in which a test says that it cannot run on this machine.
//!
//! Rust's test harness counts a test that returns early as passed. So [`skip`] tells the developer, and fails the test
//! in CI.

use std::fmt;
use std::io::Write as _;

/// If this variable is set, it lists the only needs for which a test may be skipped, separated by spaces.
const ALLOWED_SKIPS: &str = "VERITAR_ALLOWED_SKIPS";

/// Something that a test needs, and that a machine may lack.
#[derive(Debug, Clone, Copy)]
pub enum Need<'a> {
    /// An installed program.
    Program(&'a str),
    /// A statically linked build of a program, which runs in an image without libraries.
    StaticProgram(&'a str),
    /// A module outside Python's standard library.
    PythonModule(&'a str),
    /// A file that belongs to a package, such as a schema.
    File(&'a str),
    /// A version of a program that can write this archive of the gallery.
    GalleryArchive(&'a str),
    /// The rights of root.
    Root,
    /// The permission to create namespaces and to mount file systems.
    Mounts,
    /// The permission to create user namespaces.
    UserNamespaces,
    /// The permission to mount a file system in user space.
    Fuse,
    /// A machine on which dockerd starts.
    DockerEngine,
    /// A machine on which an engine can run containers.
    Containers,
    /// A machine on which podman can store images.
    PodmanStorage,
    /// The permission to trace a process.
    Tracing,
    /// A kernel that writes core dumps.
    CoreDumps,
    /// A file system that stores extended attributes.
    ExtendedAttributes,
    /// A file system that stores when files were created.
    BirthTimes,
    /// A build for x86-64 with the settings of the stage `tests` in `.ci/run`.
    CiBuild,
}

impl fmt::Display for Need<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Program(name) => write!(formatter, "program:{name}"),
            Self::StaticProgram(name) => write!(formatter, "static-program:{name}"),
            Self::PythonModule(name) => write!(formatter, "python-module:{name}"),
            Self::File(path) => write!(formatter, "file:{path}"),
            Self::GalleryArchive(name) => write!(formatter, "gallery-archive:{name}"),
            Self::Root => formatter.write_str("root"),
            Self::Mounts => formatter.write_str("mounts"),
            Self::UserNamespaces => formatter.write_str("user-namespaces"),
            Self::Fuse => formatter.write_str("fuse"),
            Self::DockerEngine => formatter.write_str("docker-engine"),
            Self::Containers => formatter.write_str("containers"),
            Self::PodmanStorage => formatter.write_str("podman-storage"),
            Self::Tracing => formatter.write_str("tracing"),
            Self::CoreDumps => formatter.write_str("core-dumps"),
            Self::ExtendedAttributes => formatter.write_str("extended-attributes"),
            Self::BirthTimes => formatter.write_str("birth-times"),
            Self::CiBuild => formatter.write_str("ci-build"),
        }
    }
}

/// Says that the running test leaves out all or a part of its checks, because the machine lacks `need`.
///
/// # Panics
/// Panics in CI, unless `.ci/run` lists the need.
#[track_caller]
pub fn skip(need: Need<'_>) {
    let need = need.to_string();
    if let Ok(allowed) = std::env::var(ALLOWED_SKIPS) {
        let is_listed = allowed.split_whitespace().any(|listed| listed == need);
        assert!(is_listed, "this machine lacks `{need}`; provide it, or add it to {ALLOWED_SKIPS} in .ci/run");
    }

    // The harness names each thread after its test. It hides what a passed test prints, but not what it writes.
    let thread = std::thread::current();
    let message = format!("SKIPPED {}: needs {need}\n", thread.name().unwrap_or("a part of a test"));
    std::io::stderr().write_all(message.as_bytes()).unwrap();
}

/// Returns `is_met`, and calls [`skip`] if it is false.
#[must_use]
#[track_caller]
pub fn has(need: Need<'_>, is_met: bool) -> bool {
    if !is_met {
        skip(need);
    }
    is_met
}
