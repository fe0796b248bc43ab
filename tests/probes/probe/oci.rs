//! The probes `oci-blob` and `oci-index`, on layouts with several platforms. `saved_images` compares them with skopeo.

use support::findings::warnings_and_errors;
use support::members::{add, put, verify, without};
use veritar_testkit::products::{Member, containers, images};
use veritar_verify::Outcome;

/// An image for two platforms, in a layout that may have only some of them.
fn platforms(saved: &[usize]) -> Vec<Member> {
    let mut members = containers::oci_layout();
    let all = images::all();
    let listed = ["amd64", "arm64"].iter().zip(&all).map(|(architecture, image)| {
        let (hex, size, kind) = (&image.manifest.hex, image.manifest.content.len(), image.manifest.media_type);
        format!(
            "{{\"mediaType\":\"{kind}\",\"digest\":\"sha256:{hex}\",\"size\":{size},\
             \"platform\":{{\"os\":\"linux\",\"architecture\":\"{architecture}\"}}}}"
        )
    });
    let kind = "application/vnd.oci.image.index.v1+json";
    let manifests = listed.collect::<Vec<_>>().join(",");
    let index = format!("{{\"schemaVersion\":2,\"mediaType\":\"{kind}\",\"manifests\":[{manifests}]}}");
    let hex = images::hex(&<sha2::Sha256 as sha2::Digest>::digest(&index));
    add(&mut members, &format!("blobs/sha256/{hex}"), index.as_bytes());
    let name = "\"annotations\":{\"org.opencontainers.image.ref.name\":\"1\"}";
    let root = format!("{{\"mediaType\":\"{kind}\",\"digest\":\"sha256:{hex}\",\"size\":{},{name}}}", index.len());
    put(&mut members, "index.json", format!("{{\"schemaVersion\":2,\"manifests\":[{root}]}}").as_bytes());
    without(&mut members, "manifest.json");
    for (_, image) in all.iter().enumerate().filter(|(index, _)| !saved.contains(index)) {
        without(&mut members, &image.manifest.hex);
    }
    members
}

fn problems(outcome: &Outcome) -> Vec<&str> {
    warnings_and_errors(outcome).map(|finding| finding.code.id).collect()
}

#[test]
fn a_layout_needs_one_platform_of_an_image() {
    assert_eq!(problems(&verify(&platforms(&[0, 1]))), [""; 0]);
    let one = verify(&platforms(&[1]));
    assert_eq!(problems(&one), [""; 0]);
    assert!(one.findings.iter().any(|finding| finding.message.contains("linux/amd64")), "{:#?}", one.findings);
    assert_eq!(problems(&verify(&platforms(&[]))), ["reference/incomplete"]);
    // A platform that was saved needs its layers.
    let mut members = platforms(&[0, 1]);
    without(&mut members, &images::all()[0].layers[1].hex);
    let outcome = verify(&members);
    assert_eq!(outcome.verdict.to_string(), "fail", "{:#?}", outcome.findings);
}

#[test]
fn index_must_be_one() {
    let mut members = containers::oci_layout();
    put(&mut members, "index.json", b"{\"schemaVersion\":2}");
    assert_eq!(problems(&verify(&members)), ["json/member-missing", "registry/manifest-malformed"]);
}
