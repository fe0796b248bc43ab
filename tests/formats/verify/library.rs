//! The library as other programs use it, compared with the crate `tar`.

use std::io::{self, Read};
use std::path::PathBuf;

use sha2::{Digest as _, Sha256};
use support::{ENCRYPTED_UCP, corpus, secrets};
use veritar::{Error, KnownSecrets, ReadOptions, Verdict, VerifyOptions, read_members, verify_with_digests};

fn archive() -> PathBuf {
    corpus().join("good/ucp-mke-3.4.5.tar")
}

/// Path and content of each member, by the crate `tar`.
fn expected() -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut tar = tar::Archive::new(std::fs::File::open(archive()).unwrap());
    let members = tar.entries().unwrap().map(|member| {
        let mut member = member.unwrap();
        let mut content = Vec::new();
        member.read_to_end(&mut content).unwrap();
        (member.path_bytes().into_owned(), content)
    });
    members.collect()
}

#[test]
fn members_have_readers() {
    let expected = expected();
    assert!(expected.iter().filter(|(_, content)| !content.is_empty()).count() > 5);
    let mut read = Vec::new();
    let all = read_members(archive(), &ReadOptions::default(), &mut KnownSecrets::default(), |member| {
        let mut content = Vec::new();
        member.read_to_end(&mut content)?;
        read.push((member.path.clone(), content));
        Ok(())
    });
    all.unwrap();
    assert!(read == expected);
    // What is left over of a member does not end up in the next.
    read.clear();
    let some = read_members(archive(), &ReadOptions::default(), &mut KnownSecrets::default(), |member| {
        let mut content = Vec::new();
        member.take(3).read_to_end(&mut content)?;
        read.push((member.path.clone(), content));
        Ok(())
    });
    some.unwrap();
    assert!(read.iter().zip(&expected).all(|(read, (path, content))| read.0 == *path && content.starts_with(&read.1)));
    assert_eq!(read.len(), expected.len());
}

#[test]
fn members_of_a_damaged_archive_end_with_an_error() {
    let folder = tempfile::tempdir().unwrap();
    let cut = folder.path().join("cut.tar");
    let bytes = std::fs::read(archive()).unwrap();
    // In the middle of the largest member.
    let largest = expected().into_iter().map(|(_, content)| content).max_by_key(Vec::len).unwrap();
    let start = bytes.windows(largest.len()).position(|window| window == largest).unwrap();
    std::fs::write(&cut, &bytes[..start + largest.len() / 2]).unwrap();
    let mut errors = 0;
    let result = read_members(&cut, &ReadOptions::default(), &mut KnownSecrets::default(), |member| {
        let read = member.read_to_end(&mut Vec::new());
        errors += usize::from(read.is_err());
        read.map(drop)
    });
    assert_eq!(errors, 1);
    let Err(Error::Damaged(damaged)) = result else { panic!("{result:?}") };
    assert!(!damaged.is_undecided() && damaged.to_string().contains("is damaged or incomplete"), "{damaged}");
}

#[test]
fn a_missing_passphrase_is_no_damage() {
    let encrypted = corpus().join(ENCRYPTED_UCP);
    let mut members = 0;
    let mut read = |secrets: &mut KnownSecrets| {
        read_members(&encrypted, &ReadOptions::default(), secrets, |_| {
            members += 1;
            Ok(())
        })
    };
    let result = read(&mut KnownSecrets::default());
    let Err(Error::Damaged(damaged)) = result else { panic!("{result:?}") };
    assert!(damaged.is_undecided() && damaged.to_string().contains(" could not be read: "), "{damaged}");
    read(&mut secrets()).unwrap();
    assert_eq!(members, expected().len());
}

#[test]
fn an_error_of_the_receiver_ends_the_reading() {
    let mut members = 0;
    let result = read_members(archive(), &ReadOptions::default(), &mut KnownSecrets::default(), |_| {
        members += 1;
        Err(io::Error::from(io::ErrorKind::StorageFull))
    });
    assert!(matches!(result, Err(Error::Receiver(error)) if error.kind() == io::ErrorKind::StorageFull));
    assert_eq!(members, 1);
}

#[test]
fn one_reading_gives_verdict_and_digests() {
    let options = VerifyOptions::default();
    let (outcome, members) = verify_with_digests(archive(), &options, &mut KnownSecrets::default()).unwrap();
    assert_eq!(outcome.verdict, Verdict::Pass);
    let expected = expected();
    assert_eq!(members.len(), expected.len());
    for (member, (path, content)) in members.iter().zip(&expected) {
        assert_eq!((&member.path, member.size), (path, content.len() as u64));
        let sha256: Option<[u8; 32]> = member.digests.and_then(|digests| digests.sha256);
        let is_directory = path.ends_with(b"/");
        assert_eq!(sha256, (!is_directory).then(|| Sha256::digest(content).into()), "{}", path.escape_ascii());
    }
}
