//! An image passes if engines can load it: the layers are unpacked as they do.

use sha2::{Digest as _, Sha256};
use support::archives::zstd;
use support::members::{add, each, put};
use support::{Need, by_tier, engine, options, program, secrets, skip, whole};
use veritar::Severity;
use veritar_testkit::gzip;
use veritar_testkit::products::images::{self, hex};
use veritar_testkit::products::{Member, pack};
use veritar_testkit::tarball::{Header, Tarball};
use veritar_verify::{Outcome, Verdict, VerifyOptions};

fn verify(members: &[Member], options: &VerifyOptions) -> Outcome {
    let archive = veritar::Archive::from_source("image", whole(&pack(members)));
    veritar_verify::verify(archive, options, &mut secrets()).unwrap()
}

fn codes(outcome: &Outcome) -> Vec<&str> {
    outcome.findings.iter().map(|finding| finding.code.id).filter(|id| id.starts_with("image/")).collect()
}

/// An image with these layers in `docker save`, whose configuration has the digests of `unpacked`.
fn saved(layers: &[&[u8]], unpacked: &[&[u8]], name: &str) -> Vec<Member> {
    let sha256 = |content: &[u8]| hex(&Sha256::digest(content));
    let list = |texts: Vec<String>| texts.iter().map(|text| format!("\"{text}\"")).collect::<Vec<_>>().join(",");
    let diff_ids = list(unpacked.iter().map(|tar| format!("sha256:{}", sha256(tar))).collect());
    let config = format!(
        "{{\"architecture\":\"amd64\",\"os\":\"linux\",\"rootfs\":{{\"type\":\"layers\",\"diff_ids\":[{diff_ids}]}}}}"
    );
    let mut members = Vec::new();
    let paths = (0..layers.len()).map(|index| format!("{}/layer.tar", sha256(&[u8::try_from(index).unwrap()])));
    let paths: Vec<String> = paths.collect();
    paths.iter().zip(layers).for_each(|(path, layer)| add(&mut members, path, layer));
    let config_name = format!("{}.json", sha256(config.as_bytes()));
    add(&mut members, &config_name, config.as_bytes());
    let paths = list(paths);
    let manifest = format!("[{{\"Config\":\"{config_name}\",\"RepoTags\":[\"{name}\"],\"Layers\":[{paths}]}}]");
    add(&mut members, "manifest.json", manifest.as_bytes());
    members
}

/// Each kind of image, and whether docker 20.10 loads it.
#[test]
fn images_pass_if_docker_loads_them() {
    let file = |name: &str, text: &str| Tarball::default().file(name, text.as_bytes()).end();
    let (base, app) = (file("base", "bread"), file("app", "rolls"));
    // Docker does not read layers again that it has.
    let (new, newer) = (file("new", "cake"), file("newer", "pie"));
    let empty = vec![0; 1024];
    let twice = Tarball::default().file("etc/a", b"1").file("./etc/a", b"2").end();
    let unended = base[..base.len() - 1024].to_vec();
    // Larger than what is unpacked at once, and cut before its digest was taken.
    let large = file("large", &"crumbs ".repeat(200_000));
    let cut = &large[..700_000];
    let packed = gzip(&large);
    let (cut_pack, two) = (&packed[..packed.len() - 20], "team/app:1");
    let unpadded = &file("motd", "hello")[..512 + 5];
    let followed = [&file("first", "roll")[..], cut].concat();
    let special = |typeflag, link: &[u8]| {
        Tarball::default().header(&Header { name: b"special", typeflag, link, ..Header::default() }).end()
    };
    let (link, lost_link, label) = (special(b'1', b"base"), special(b'1', b"lost"), special(b'V', b""));
    let sparse = [&veritar_testkit::depth::gnu_sparse("sparse", &[(0, 0)], 0)[..], &empty].concat();
    let below_file = Tarball::default().file("a", b"1").file("a/b", b"2").end();
    let packed_twice = file("twice", "toast");
    let cases: [(&str, Vec<Member>, bool); 23] = [
        ("a layer without padding", saved(&[unpadded], &[unpadded], two), true),
        ("a truncated tar after the end marker", saved(&[&followed], &[&followed], two), true),
        ("a hard link into a lower layer", saved(&[&base, &link], &[&base, &link], two), true),
        ("a hard link without target", saved(&[&base, &lost_link], &[&base, &lost_link], two), false),
        ("a volume label", saved(&[&label], &[&label], two), false),
        ("a sparse file by GNU tar", saved(&[&sparse], &[&sparse], two), false),
        ("a file below a file", saved(&[&below_file], &[&below_file], two), false),
        ("gzip twice", saved(&[&gzip(&gzip(&packed_twice))], &[&packed_twice], two), false),
        ("whole", saved(&[&base, &app], &[&base, &app], two), true),
        ("compressed", saved(&[&gzip(&base), &packed], &[&base, &large], two), true),
        ("an empty layer", saved(&[&base, &empty], &[&base, &empty], two), true),
        ("a layer without end marker", saved(&[&unended], &[&unended], two), true),
        ("on another registry", saved(&[&base], &[&base], "Registry.example:5000/team/app:V1"), true),
        ("a layer missing in the manifest", saved(&[&base], &[&base, &app], two), false),
        ("no layer in the configuration", saved(&[&base], &[], two), false),
        ("a layer missing in the configuration", saved(&[&base, &app], &[&base], two), false),
        ("layers in another order", saved(&[&newer, &new], &[&new, &newer], two), false),
        ("another layer", saved(&[&base, &empty], &[&base, &new], two), false),
        ("a layer cut at build", saved(&[&base, cut], &[&base, cut], two), false),
        ("a compressed layer cut at build", saved(&[cut_pack], &[&large], two), false),
        ("a path twice", saved(&[&twice], &[&twice], two), false),
        (
            "a layer that is no tar",
            saved(&[b"not a tar".repeat(99).as_slice()], &[&b"not a tar".repeat(99)], two),
            false,
        ),
        ("a name with capitals", saved(&[&base], &[&base], "team/App:1"), false),
    ];
    let has_docker = ["dockerd", "docker", "setsid"].iter().all(|name| program(name));
    let engine = if has_docker { engine::shared() } else { None };
    let folder = tempfile::tempdir().unwrap();
    for (index, (name, members, is_loaded)) in cases.into_iter().enumerate() {
        let outcome = verify(&members, &options(2));
        let verdict = if is_loaded { Verdict::Pass } else { Verdict::Fail };
        assert_eq!(outcome.verdict, verdict, "{name}: {:#?}", outcome.findings);
        assert_eq!(codes(&outcome).contains(&"image/name"), name == "a name with capitals", "{name}");
        if let Some(engine) = engine
            && index.is_multiple_of(by_tier(3, 1))
        {
            let file = folder.path().join("image.tar");
            std::fs::write(&file, pack(&members)).unwrap();
            assert_eq!(engine.docker(&["load", "--input", file.to_str().unwrap()], "").is_some(), is_loaded, "{name}");
        }
    }
}

/// A configuration named `config.json` is not protected by a digest. Each case changes one byte of its list of layers.
#[test]
fn a_changed_configuration_fails_if_docker_refuses_it() {
    if !["dockerd", "docker", "setsid"].iter().all(|name| program(name)) {
        return;
    }
    let Some(engine) = engine::shared() else {
        skip(Need::DockerEngine);
        return;
    };
    // No other test may use these layers, because the shared engine does not read a layer again that it has.
    let [lower, upper] =
        ["lower", "upper"].map(|name| Tarball::default().file(name, b"the layers of a changed configuration").end());
    let mut members = saved(&[&lower, &upper], &[&lower, &upper], "team/changed:1");
    let [.., config, list] = &mut members[..] else { panic!("an image has a configuration and a list") };
    let old_name = std::mem::replace(&mut config.name, "config.json".to_owned());
    let list = list.content.as_mut().unwrap();
    *list = String::from_utf8_lossy(list).replace(&old_name, "config.json").into_bytes();
    let original = config.content.clone().unwrap();
    let start = memchr::memmem::find(&original, b"\"rootfs\"").unwrap();

    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("image.tar");
    let mut refused = 0;
    for position in (start..original.len()).step_by(by_tier(37, 1)) {
        let mut changed = original.clone();
        // This bit turns every hexadecimal digit into a character that is not one.
        changed[position] ^= 0x10;
        put(&mut members, "config.json", &changed);
        std::fs::write(&file, pack(&members)).unwrap();

        let is_loaded = engine.docker(&["load", "--input", file.to_str().unwrap()], "").is_some();
        let outcome = verify(&members, &options(2));
        let verdict = if is_loaded { Verdict::Pass } else { Verdict::Fail };
        assert_eq!(outcome.verdict, verdict, "{}: {:#?}", String::from_utf8_lossy(&changed), outcome.findings);
        refused += usize::from(!is_loaded);
    }
    assert!(refused >= by_tier(3, 10), "docker refused only {refused} images");
}

/// `docker pull` 20.10 refuses the first with "layers from manifest don't match image configuration", and the second
/// with "unexpected EOF".
#[test]
fn images_in_a_registry_fail_if_they_cannot_be_pulled() {
    let intact = images::classic("");
    assert_eq!(codes(&verify(&intact, &options(2))), [""; 0]);
    let changes: [fn(&mut Vec<Vec<u8>>); 2] = [
        |layers| drop(layers.pop()),
        |layers| {
            let length = layers[1].len() - 9;
            layers[1].truncate(length);
        },
    ];
    for change in changes {
        let [hello, web] = images::all();
        let outcome = verify(&images::storage("", &[hello.with_layers(change), web]), &options(2));
        assert_eq!(
            (outcome.verdict, codes(&outcome)),
            (Verdict::Fail, vec!["image/layers"]),
            "{:#?}",
            outcome.findings
        );
        // People miss a tag.
        let tagged = outcome.findings.iter().find(|finding| finding.code.id == "reference/incomplete").unwrap();
        let path = tagged.location.entry.as_ref().unwrap();
        assert!(String::from_utf8_lossy(path).contains("library/hello/_manifests/tags/1/"), "{tagged:#?}");
    }
}

#[test]
fn a_limit_leaves_layers_packed_and_says_so() {
    let mut options = options(2);
    options.read.limits.layer_bytes = 200;
    let outcome = verify(&images::classic(""), &options);
    assert_eq!((outcome.verdict, codes(&outcome)), (Verdict::Pass, vec!["image/not-unpacked"]));
    let note = outcome.findings.iter().find(|finding| finding.code.id == "image/not-unpacked").unwrap();
    assert!(note.message.starts_with("1 of 3 layers were not unpacked"), "{}", note.message);
}

/// containerd accepts a layer that lists a path twice, so an image in a registry may still be of use.
#[test]
fn what_only_some_engines_refuse_is_a_warning_in_a_registry() {
    let [hello, web] = images::all();
    let twice = hello.with_layers(|layers| {
        layers[0] = gzip(&Tarball::default().file("a", b"1").file("a", b"2").end());
    });
    let outcome = verify(&images::storage("", &[twice, web]), &options(2));
    assert!(codes(&outcome).contains(&"image/layer-refused"), "{:#?}", outcome.findings);
}

#[test]
fn a_layer_in_xz_is_a_warning_because_only_docker_decodes_it() {
    let packed = veritar_testkit::compressed::kept(".tar.xz");
    let tar = std::fs::read(support::corpus().join("good/dtr-2.9.4-metadata.tar")).unwrap();
    let outcome = verify(&saved(&[&packed], &[&tar], "app:1"), &options(2));
    assert_eq!((outcome.verdict, codes(&outcome)), (Verdict::Pass, vec!["image/layer-refused"]));
}

#[test]
fn a_layer_with_an_empty_path_is_missing() {
    let layer = Tarball::default().file("a", b"1").end();
    let mut members = saved(&[&layer, &layer], &[&layer, &layer], "app:1");
    let base = members.remove(0).name;
    each(&mut members, "manifest.json", |list| {
        list.content = Some(String::from_utf8(list.content.take().unwrap()).unwrap().replace(&base, "").into_bytes());
    });
    let outcome = verify(&members, &options(2));
    assert_eq!((outcome.verdict, codes(&outcome)), (Verdict::Fail, vec!["image/layers"]));
}

#[test]
fn a_pull_through_cache_needs_its_schedule() {
    let mut members = images::classic("");
    add(&mut members, "scheduler-state.json", b"{}");
    let outcome = verify(&members, &options(2));
    assert_eq!(outcome.verdict, Verdict::Pass, "{:#?}", outcome.findings);
    each(&mut members, "scheduler-state.json", |state| state.content = Some(Vec::new()));
    assert_eq!(verify(&members, &options(2)).verdict, Verdict::Fail);
}

/// What registries store besides images by docker: the layers of newer ones, and artifacts whose layers nobody unpacks.
/// After the documents of Helm, cosign, BuildKit, stargz-snapshotter and ocicrypt.
#[test]
fn other_layers_and_artifacts_raise_no_alarm() {
    const CONFIG: &str = "application/vnd.oci.image.config.v1+json";
    let sha256 = |content: &[u8]| hex(&Sha256::digest(content));
    let tar = Tarball::default().file("app", b"bread").end();
    let statement = br#"{"_type":"https://in-toto.io/Statement/v0.1"}"#.to_vec();
    let (estargz, random) = ([gzip(&tar[..512]), gzip(&tar[512..])].concat(), sha256(b"random").into_bytes());
    let image = |unpacked: &[u8]| {
        format!(r#"{{"architecture":"amd64","rootfs":{{"type":"layers","diff_ids":["sha256:{}"]}}}}"#, sha256(unpacked))
    };
    let layer = "application/vnd.oci.image.layer.v1.tar";
    let mut members = images::classic("");
    for (name, config_type, config, layer_type, layer) in [
        ("zstd", CONFIG, image(&tar), &*format!("{layer}+zstd"), zstd(&tar)),
        ("estargz", CONFIG, image(&tar), &format!("{layer}+gzip"), estargz),
        ("plain", CONFIG, image(&tar), layer, tar.clone()),
        ("encrypted", CONFIG, image(&tar), &format!("{layer}+gzip+encrypted"), random.clone()),
        ("attestation", CONFIG, image(&statement), "application/vnd.in-toto+json", statement.clone()),
        ("signature", CONFIG, image(&statement), "application/vnd.dev.cosign.simplesigning.v1+json", statement.clone()),
        (
            "chart",
            "application/vnd.cncf.helm.config.v1+json",
            r#"{"name":"shop"}"#.to_owned(),
            "application/vnd.cncf.helm.chart.content.v1.tar+gzip",
            gzip(&tar),
        ),
        ("file", "application/vnd.oci.empty.v1+json", "{}".to_owned(), "application/octet-stream", random.clone()),
    ] {
        let base = "docker/registry/v2/";
        let mut descriptor = |media_type: &str, content: &[u8]| {
            let digest = sha256(content);
            let blob = format!("{base}blobs/sha256/{}/{digest}/data", &digest[..2]);
            if members.iter().all(|member| member.name != blob) {
                images::put(&mut members, &blob, content);
            }
            let link = format!("{base}repositories/other/{name}/_layers/sha256/{digest}/link");
            images::put(&mut members, &link, format!("sha256:{digest}").as_bytes());
            format!(r#"{{"mediaType":"{media_type}","digest":"sha256:{digest}","size":{}}}"#, content.len())
        };
        let (config, layer) = (descriptor(config_type, config.as_bytes()), descriptor(layer_type, &layer));
        let media_type = "application/vnd.oci.image.manifest.v1+json";
        let manifest =
            format!(r#"{{"schemaVersion":2,"mediaType":"{media_type}","config":{config},"layers":[{layer}]}}"#);
        descriptor(media_type, manifest.as_bytes());
        let digest = sha256(manifest.as_bytes());
        for path in [format!("revisions/sha256/{digest}"), "tags/1/current".to_owned()] {
            let link = format!("{base}repositories/other/{name}/_manifests/{path}/link");
            images::put(&mut members, &link, format!("sha256:{digest}").as_bytes());
        }
    }
    let outcome = verify(&members, &options(2));
    let above_info: Vec<_> = outcome.findings.iter().filter(|finding| finding.severity > Severity::Info).collect();
    assert!(above_info.is_empty(), "{above_info:#?}");
}

#[test]
#[ignore = "nightly: only layers of more than 32 MiB get several threads"]
fn large_layers_have_the_same_report_on_all_threads() {
    let tar = support::archives::tar_of_logs(33 << 20);
    let good = support::archives::quick_gzip(&tar);
    let mut flipped = good.clone();
    flipped[(20 << 20) + 500_000] ^= 1;
    for (layer, verdict) in [(good, Verdict::Pass), (flipped, Verdict::Fail)] {
        let image = saved(&[&layer], &[&tar], "large:1");
        let expected = verify(&image, &options(1));
        assert_eq!(expected.verdict, verdict, "{:?}", expected.findings);
        assert_eq!(format!("{:?}", verify(&image, &options(8))), format!("{expected:?}"));
    }
}
