//! Uses a store through the library. That needs a subprocess, because the credentials are read from the environment.

use std::io::Write as _;

use support::subprocess::Subprocess;
use support::{at, corpus, scratch};
use veritar::ObjectUrl;

use super::{files_below, large_archive};
use crate::verify::places::contents;

#[derive(Debug, Clone, Copy)]
pub(super) enum Task {
    WriteRecord,
    WriteGoodArchives,
    WriteAndListObjects,
    WriteContents,
    ReplaceObject,
    WriteParts,
    PrintNames,
}

/// Performs a task with the URL of an object or of a directory.
type Work = fn(&str);

const TASKS: &[(Task, Work)] = &[
    (Task::WriteRecord, write_record),
    (Task::WriteGoodArchives, write_good_archives),
    (Task::WriteAndListObjects, write_and_list_objects),
    (Task::WriteContents, write_contents),
    (Task::ReplaceObject, replace_object),
    (Task::WriteParts, write_parts),
    (Task::PrintNames, print_names),
];

#[derive(Clone)]
pub(super) struct Client(Subprocess);

impl Client {
    /// This must be the first statement of a test; see [`Subprocess::new`].
    pub(super) fn new() -> Self {
        Self(Subprocess::new(|argument| {
            let (name, url) = argument.split_once(' ').unwrap();
            let (_, work) = TASKS.iter().find(|(task, _)| format!("{task:?}") == name).unwrap();
            work(url);
        }))
    }

    /// Performs `task` with the credentials in `environment`, and returns what it printed.
    #[track_caller]
    pub(super) fn run(&self, environment: &[(&str, String)], task: Task, url: &str) -> String {
        let mut command = self.0.command(&format!("{task:?} {url}"));
        Subprocess::assert_finished(&command.envs(environment.iter().cloned()).output().unwrap())
    }
}

fn write_record(url: &str) {
    ObjectUrl::parse(url).unwrap().unwrap().put(format!("{:064}  swarm.tgz\n", 0).into_bytes()).unwrap();
}

fn write_good_archives(url: &str) {
    let directory = corpus().join("good");
    for file in files_below(&directory) {
        let object = ObjectUrl::parse(&format!("{url}corpus/good/{file}")).unwrap().unwrap();
        object.put(std::fs::read(directory.join(file)).unwrap()).unwrap();
    }
}

/// Copies the corpus to a store, and checks all functions for writing and listing.
fn write_and_list_objects(url: &str) {
    let at = |name: &str| ObjectUrl::parse(&format!("{url}{name}")).unwrap().unwrap();
    let files = files_below(&corpus());
    std::thread::scope(|scope| {
        for files in files.chunks(files.len().div_ceil(8)) {
            let put = |file: &String| at(&format!("corpus/{file}")).put(std::fs::read(corpus().join(file)).unwrap());
            scope.spawn(move || files.iter().for_each(|file| put(file).unwrap()));
        }
    });
    let mut listed: Vec<String> = Vec::new();
    for object in at("corpus/").list().unwrap() {
        let (object, info) = object.unwrap();
        let name = object.to_string().strip_prefix(&format!("{url}corpus/")).unwrap().to_owned();
        assert_eq!(info.bytes, std::fs::metadata(corpus().join(&name)).unwrap().len(), "{name}");
        listed.push(name);
    }
    listed.sort();
    assert_eq!(listed, files);
    let files = at("corpus/README.md").files_in_folder().unwrap();
    let mut names: Vec<String> = files.into_iter().map(|(name, _)| name).collect();
    names.sort();
    assert_eq!(names, ["README.md", "passphrase", "unlock-key"]);

    let once = at("once");
    assert!(once.put_new(b"first".to_vec()).unwrap());
    assert!(!once.put_new(b"second".to_vec()).unwrap());
    assert_eq!((once.read_up_to(100).unwrap(), once.read_up_to(2).unwrap()), (b"first".to_vec(), b"fi".to_vec()));
    assert_eq!(at("missing").read_up_to(1).unwrap_err().kind(), std::io::ErrorKind::NotFound);

    // Three parts. An upload that is not finished leaves nothing.
    let folder = scratch();
    let path = folder.path().join("large.tar");
    large_archive(&path, 17);
    let bytes = std::fs::read(&path).unwrap();
    for (name, is_finished) in [("large.tar", true), ("partial.tar", false)] {
        let mut upload = at(name).upload(0).unwrap();
        upload.write_all(&bytes).unwrap();
        if is_finished {
            upload.finish().unwrap();
        }
    }
    assert_eq!(at("large.tar").object().unwrap().info().bytes, bytes.len() as u64);
    assert!(at("partial.tar").object().is_err());
}

fn write_contents(url: &str) {
    std::thread::scope(|scope| {
        for (number, content) in contents().into_iter().enumerate() {
            scope.spawn(move || {
                for file in content.files.iter().filter(|file| !file.name.ends_with('/')) {
                    let object = ObjectUrl::parse(&format!("{url}{number}/{}", file.name)).unwrap().unwrap();
                    object.put(file.content.clone().unwrap_or_default()).unwrap();
                }
            });
        }
    });
}

fn replace_object(url: &str) {
    let folder = scratch();
    let path = folder.path().join("large.tar");
    large_archive(&path, 16);
    ObjectUrl::parse(url).unwrap().unwrap().put(std::fs::read(path).unwrap()).unwrap();
}

fn write_parts(url: &str) {
    let archive = std::fs::read(at("good/ucp-mke-3.4.5.tar")).unwrap();
    let parts: Vec<&[u8]> = archive.chunks(archive.len().div_ceil(3)).collect();
    for (directory, suffix, index) in
        [("whole", "aa", 0), ("whole", "ab", 1), ("whole", "ac", 2), ("gap", "aa", 0), ("gap", "ac", 2)]
    {
        let object = ObjectUrl::parse(&format!("{url}{directory}/ucp.tar.{suffix}")).unwrap().unwrap();
        object.put(parts[index].to_vec()).unwrap();
    }
}

fn print_names(url: &str) {
    // The harness has begun a line with the name of the test.
    println!();
    for object in ObjectUrl::parse(url).unwrap().unwrap().list().unwrap() {
        println!("object {}", object.unwrap().0.file_name());
    }
}
