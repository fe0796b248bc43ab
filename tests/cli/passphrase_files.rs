//! Passphrase files with Windows line ends and byte order marks, which gpg treats as part of the passphrase; and
//! prompts.

use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use support::launch::{run, tool, veritar};
use support::{ENCRYPTED_UCP, at, program, scratch};
use veritar_core::{Secret, SecretProvider};
use veritar_verify::{Archive, VerifyOptions, verify};

const PASSPHRASE: &str = "example-brave otters";

/// Runs gpg with the passphrase in the first line of `file`.
fn gpg(home: &Path, file: &Path, arguments: &[&str]) -> bool {
    std::fs::set_permissions(home, std::fs::Permissions::from_mode(0o700)).unwrap();
    let mut gpg = tool("gpg");
    gpg.arg("--homedir").arg(home).args([
        "--batch",
        "--quiet",
        "--yes",
        "--s2k-count=1048576",
        "--pinentry-mode",
        "loopback",
        "--passphrase-file",
    ]);
    gpg.arg(file).args(arguments).output().unwrap().status.success()
}

fn secret(folder: &Path, name: &str, content: &str) -> PathBuf {
    let path = folder.join(name);
    std::fs::write(&path, content).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
    path
}

#[test]
#[ignore = "nightly: starts the program many times"]
fn archives_are_read_with_either_reading_of_the_file() {
    if !program("gpg") {
        return;
    }
    let (folder, home) = (scratch(), scratch());
    let unix = secret(folder.path(), "unix", &format!("{PASSPHRASE}\n"));
    let windows = secret(folder.path(), "windows", &format!("{PASSPHRASE}\r\nsecond line\r\n"));
    let archive = folder.path().join("backup.tar.gpg");
    let archive = archive.to_str().unwrap();
    let encrypt = ["--output", archive, "--symmetric"];
    let plain = at("good/dtr-2.9.4-metadata.tar");
    for (encrypted_with, windows_only) in [(&unix, false), (&windows, true)] {
        assert!(gpg(home.path(), encrypted_with, &[&encrypt[..], &[&plain]].concat()));
        let verify = |file: &Path| run(&["verify", archive, "--passphrase-file", file.to_str().unwrap()]);
        let (code, out, error) = verify(&windows);
        assert_eq!(code, 0, "{out}{error}");
        assert_eq!(verify(&unix).0, if windows_only { 3 } else { 0 });
        // This is why backups are not encrypted with such a file.
        assert_eq!(gpg(home.path(), &windows, &["--output", "/dev/null", "--decrypt", archive]), windows_only);
    }
}

#[test]
#[ignore = "nightly: tries many variants"]
fn what_nobody_sees_in_the_file_is_no_part_of_the_passphrase() {
    if !program("gpg") {
        return;
    }
    let (folder, home) = (scratch(), scratch());
    let marked = format!("\u{feff}{PASSPHRASE}\r\n");
    let utf16: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let unix = secret(folder.path(), "unix", &format!("{PASSPHRASE}\n"));
    let blank = secret(folder.path(), "blank", &format!("{PASSPHRASE} \n"));
    let mark = secret(folder.path(), "mark", &marked.replace('\r', ""));
    let wide = secret(folder.path(), "wide", "");
    std::fs::write(&wide, utf16).unwrap();
    let archive = folder.path().join("backup.tar.gpg");
    let archive = archive.to_str().unwrap();
    let verify = |file: &Path| run(&["verify", archive, "--passphrase-file", file.to_str().unwrap()]);
    for (encrypted_with, opened_by) in
        [(&unix, vec![&unix, &mark, &wide]), (&mark, vec![&mark]), (&wide, vec![&wide]), (&blank, vec![&blank])]
    {
        let plain = at("good/dtr-2.9.4-metadata.tar");
        assert!(gpg(home.path(), encrypted_with, &["--output", archive, "--symmetric", &plain]));
        for file in [&unix, &blank, &mark, &wide] {
            let (code, out, error) = verify(file);
            let expected = if opened_by.contains(&file) { 0 } else { 3 };
            assert_eq!(code, expected, "{encrypted_with:?} {file:?}: {out}{error}");
            assert_eq!(error.contains("gpg treats as part"), file == &mark || file == &wide, "{error}");
        }
    }
    // No archive is made that gpg could not open with this file.
    let arguments = ["backup", "images", "--directory", "/nonexistent", "--to", home.path().to_str().unwrap()];
    let (code, _, error) = run(&[&arguments[..], &["--passphrase-file", wide.to_str().unwrap()]].concat());
    assert!(code == 2 && error.contains("UTF-16") && !error.contains(PASSPHRASE), "{error}");
}

/// Backs up a small registry in `folder` to the folder `target` there. Returns the exit code and everything that was
/// printed.
fn back_up(folder: &Path, option: &str, value: &str) -> (i32, String) {
    let (images, target) = (folder.join("images"), folder.join("target"));
    if !images.exists() {
        std::fs::create_dir(&images).unwrap();
        std::fs::create_dir(&target).unwrap();
        tar::Archive::new(std::fs::File::open(at("kept/registry-2.8.2.tar")).unwrap()).unpack(&images).unwrap();
    }
    let mut backup = veritar();
    backup.args(["backup", "images", "--directory"]).arg(images.join("dtr-registry-1a2b3c4d5e6f/_data"));
    let output = backup.arg("--to").arg(&target).args([option, value]).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

/// The only archive in a folder.
fn archive_in(folder: &Path) -> PathBuf {
    let archives = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    archives.into_iter().find(|path| path.extension().is_some_and(|end| end == "gpg")).unwrap()
}

#[test]
fn backups_have_the_passphrase_that_gpg_reads() {
    for (content, warning) in
        [(format!("{PASSPHRASE} \n"), "ends with a space"), (format!("\u{feff}{PASSPHRASE}\n"), "a byte order mark")]
    {
        let (folder, home) = (scratch(), scratch());
        let file = secret(folder.path(), "passphrase", &content);
        let (code, said) = back_up(folder.path(), "--passphrase-file", file.to_str().unwrap());
        assert!(code == 0 && said.contains(warning) && !said.contains(PASSPHRASE), "{said}");
        if program("gpg") {
            let archive = archive_in(&folder.path().join("target"));
            assert!(gpg(home.path(), &file, &["--output", "/dev/null", "--decrypt", archive.to_str().unwrap()]));
        }
    }
}

/// Types the last of these passphrases first.
struct Person {
    passphrases: Vec<&'static str>,
    /// The archives for which the person was asked.
    asked: Vec<String>,
}

impl SecretProvider for Person {
    fn passphrases(&mut self) -> io::Result<Vec<Secret>> {
        Ok(Vec::new())
    }

    fn passphrases_for(&mut self, archive: &str) -> io::Result<Vec<Secret>> {
        Ok(self.another_passphrase(archive)?.into_iter().collect())
    }

    fn another_passphrase(&mut self, archive: &str) -> io::Result<Option<Secret>> {
        self.asked.push(archive.to_owned());
        Ok(self.passphrases.pop().map(|typed| Secret::new(typed.into())))
    }

    fn secret_keys(&mut self) -> io::Result<Vec<Secret>> {
        Ok(Vec::new())
    }
}

#[test]
fn a_person_can_try_again() {
    let path = at(ENCRYPTED_UCP);
    for (passphrases, asked, is_open) in [
        (vec!["corpus passphrase, thrown away", "no"], 2, true),
        (vec!["corpus passphrase, thrown away"], 1, true),
        (vec!["no"], 2, false),
    ] {
        let mut person = Person { passphrases, asked: Vec::new() };
        let outcome = verify(Archive::at(Path::new(&path)), &VerifyOptions::default(), &mut person).unwrap();
        let is_wrong = outcome.findings.iter().any(|finding| finding.code.id == "openpgp/passphrase-wrong");
        assert_eq!((person.asked, is_wrong), (vec![path.clone(); asked], !is_open));
    }
}

#[test]
fn backups_refuse_them_until_they_are_converted() {
    let (folder, home) = (scratch(), scratch());
    let file = secret(folder.path(), "passphrase", &format!("{PASSPHRASE}\r\n"));
    let target = folder.path().join("target");
    let path = file.to_str().unwrap();
    for (option, value) in [("--passphrase-file", path.to_owned()), ("--passphrase-command", format!("cat {path}"))] {
        let (code, said) = back_up(folder.path(), option, &value);
        assert_eq!(code, 2, "{said}");
        assert!(said.contains("has a Windows line end (CR LF)") && said.contains("sed -i 's/\\r$//'"), "{said}");
        assert!(option != "--passphrase-file" || said.contains(path), "{said}");
        assert!(!said.contains(PASSPHRASE), "{said}");
        // Only what `veritar status` is to show.
        let mut files =
            std::fs::read_dir(&target).unwrap().map(|file| file.unwrap().file_name().into_string().unwrap());
        assert!(files.all(|name| name.starts_with(".veritar-refused-")));
    }
    assert!(tool("sed").args(["-i", "s/\\r$//", path]).status().unwrap().success());
    let (code, said) = back_up(folder.path(), "--passphrase-file", path);
    assert_eq!(code, 0, "{said}");
    if program("gpg") {
        let archive = archive_in(&target);
        assert!(gpg(home.path(), &file, &["--output", "/dev/null", "--decrypt", archive.to_str().unwrap()]));
    }
}
