//! Nothing appears if a layer, the container, a recorded digest or a signature shows damage.

use support::digest::sha256;
use support::openpgp::Gpg;
use support::{by_tier, options, passphrase, whole};
use veritar_rule::{ARCHIVE_ONLY, RuleSelection, find_built_in};
use veritar_testkit::products::{mke, pack};
use veritar_testkit::tarball::Tarball;
use veritar_testkit::{encrypt, gzip};
use veritar_verify::{Archive, PathFilter, Verdict, VerifyOptions, verify};

use super::site::{NONE, Site};
use super::tree::{Tree, now};
use crate::verify::matrix;

/// The errors about an archive in spite of which the manual promises the files.
const HOLDING_NOTHING_BACK: [&str; 3] = ["tar/partial-block", "compressed/zeros", "source/unproved"];

/// Whether a verification fails that looks neither at the content of members nor at the rules of a product.
fn fails_on_layers_or_container(archive: &[u8]) -> bool {
    let options = VerifyOptions {
        rules: vec![find_built_in(ARCHIVE_ONLY).unwrap().clone()],
        selection: RuleSelection::Named,
        judged_content: PathFilter::new(&[], &["**".to_owned()]).unwrap(),
        ..options(1)
    };
    let outcome =
        verify(Archive::from_source("archive", whole(archive)), &options, &mut matrix::all_secrets()).unwrap();
    outcome.verdict != Verdict::Pass
}

#[test]
fn no_target_appears_for_the_damage_matrix() {
    let site = Site::new();
    let start = now() - 1;
    site.write("intact", pack(&mke()));
    site.extract("intact --to expected").assert(0, &NONE);
    let tree = |name: &str| Tree::of(&site.path(name)).without_times_between(start, now());

    let (mut refused, mut extracted) = (0, 0);
    let archives = matrix::damaged_archives().into_iter().step_by(by_tier(71, 1));
    for (index, (damaged, has_layer)) in archives.enumerate() {
        let case = format!("{} / {}", damaged.row, damaged.column);
        site.remove("place");
        std::fs::create_dir_all(site.path("place/existing")).unwrap();
        site.write("archive", &damaged.bytes);
        let target = ["place/new", "place/existing"][index % 2];
        let threads = [1, 4, 4][index % 3];
        let secrets = format!("--passphrase-file {} --secret-key {}", passphrase(), matrix::IDENTITY_FILE);
        let run = site.extract(&format!("archive --to {target} --threads {threads} {secrets}"));

        if run.code == Some(0) {
            assert!(!fails_on_layers_or_container(&damaged.bytes), "{case}: {}", run.text);
            // Of these layers, only compress has no checksum.
            if has_layer && damaged.column != "compress" {
                tree(target).assert_equals(&tree("expected"), &case);
            }
            extracted += 1;
        } else if !run.report["extracted"].is_null() {
            let findings = run.report["findings"].as_array().unwrap();
            let mut errors = findings.iter().filter(|finding| finding["severity"] == "error");
            let holds_nothing_back = errors.all(|error| HOLDING_NOTHING_BACK.iter().any(|code| error["code"] == *code));
            assert!(matches!(run.code, Some(1 | 3)) && holds_nothing_back, "{case}: {}", run.text);
            extracted += 1;
        } else {
            assert!(matches!(run.code, Some(1 | 3)), "{case}: {}", run.text);
            assert_eq!(site.names("place"), ["existing"], "{case}");
            assert_eq!(site.names("place/existing"), NONE, "{case}");
            assert!(fails_on_layers_or_container(&damaged.bytes), "{case} was refused without reason: {}", run.text);
            refused += 1;
        }
    }
    println!("{refused} damaged archives were refused, and {extracted} were extracted");
    let least_refused = if matrix::has_all_columns() { by_tier(4, 300) } else { 1 };
    assert!(refused >= least_refused, "only {refused} archives were refused");
}

fn members() -> Tarball {
    Tarball::default().directory("private-directory/").file("private-directory/private-file", &[b'x'; 3000])
}

#[test]
fn a_recorded_digest_must_agree() {
    let site = Site::new();
    let archive = gzip(&members().end());
    let (right, wrong) = (sha256(&archive), sha256(b"other"));
    site.write("a.tgz", &archive);

    site.extract(&format!("a.tgz --to target --digest sha256:{wrong}")).assert(1, &["source/digest-mismatch"]);
    site.extract_piped("a.tgz", &format!("--to target --digest sha256:{wrong}")).assert(1, &["source/digest-mismatch"]);
    site.write("a.tgz.sha256", format!("{wrong}  a.tgz\n"));
    site.extract("a.tgz --to target").assert(1, &["source/digest-mismatch"]);
    assert_eq!(site.names("."), ["a.tgz", "a.tgz.sha256"]);

    site.write("a.tgz.sha256", format!("{right}  a.tgz\n"));
    assert_eq!(site.extract("a.tgz --to target").assert(0, &NONE).report["compared"][0]["agrees"], true);
}

#[test]
#[ignore = "nightly: generates a key with gpg"]
fn a_signature_must_be_valid() {
    let Some(gpg) = Gpg::start() else { return };
    gpg.run(&["--passphrase", "", "--quick-generate-key", "signer@example.org", "ed25519", "sign", "never"]);
    let site = Site::new();
    let mut archive = members().end();
    site.write("certificate", gpg.run(&["--export"]));
    site.write("a.tar.sig", gpg.on(&archive, &["--detach-sign"]));
    site.write("a.tar", &archive);
    site.extract("a.tar --to signed --certificate certificate").assert(0, &NONE);

    // Only the signature can show this change of the content.
    archive[2000] ^= 1;
    site.write("a.tar", &archive);
    let run = site.extract("a.tar --to target --certificate certificate");

    assert_eq!((run.code, &run.report["compared"][0]["agrees"]), (Some(1), &false.into()), "{}", run.text);
    assert_eq!(site.names("."), ["a.tar", "a.tar.sig", "certificate", "signed"]);
}

#[test]
fn an_archive_without_its_end_marker_is_not_extracted() {
    let site = Site::new();
    site.write("archive", gzip(&members().0));

    let run = site.extract("archive --to target");

    assert!(run.code == Some(1) && run.problems().contains(&"tar/end-marker-missing"), "{}", run.text);
    assert_eq!(site.names("."), ["archive"]);
}

#[test]
fn nothing_from_inside_a_forged_message_is_reported() {
    let site = Site::new();
    // The report of an authentic message would name the refused member, and suggest paths.
    let mut message = encrypt(&members().file("private-directory/../private-name", b"x").end());
    let arguments = format!("archive private '*' --to target --passphrase-file {}", passphrase());
    site.write("archive", &message);
    assert!(site.extract(&arguments).text.contains("private-"));

    *message.last_mut().unwrap() ^= 1;
    site.write("archive", &message);
    let json = site.extract(&arguments);
    let text = site.run(&format!("\"$veritar\" extract --verbose {arguments}"));

    json.assert(1, &["openpgp/weak-s2k", "openpgp/integrity"]);
    assert!(!json.text.contains("private-") && !text.text.contains("private-"), "{}{}", json.text, text.text);
    assert_eq!(site.names("."), ["archive"]);
}
