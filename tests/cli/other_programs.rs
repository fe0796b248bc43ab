//! veritar expects of other programs and systems only what they really do.

use sequoia_openpgp::cert::{CertBuilder, CipherSuite};
use sequoia_openpgp::serialize::MarshalInto as _;
use support::etcd::{self, Server};
use support::shell::Shell;
use support::{at, has_root, program, programs, scratch};
use veritar_testkit::bbolt;

/// Serves the current directory at `$URL`. `/ranges/` announces ranges, but like the rest, it ignores them.
const WEB_SERVER: &str = r#"
    rm -f port
    python3 -u -c 'import http.server as web
class Files(web.SimpleHTTPRequestHandler):
    def end_headers(self):
        if "/ranges/" in self.path: self.send_header("Accept-Ranges", "bytes")
        super().end_headers()
server = web.ThreadingHTTPServer(("127.0.0.1", 0), Files)
print(server.server_port); server.serve_forever()' > port 2> requests &
    trap "kill $!" EXIT
    until test -s port; do kill -0 $!; sleep 0.05; done
    URL=http://127.0.0.1:$(cat port); export NO_PROXY=127.0.0.1
"#;

#[test]
fn a_plain_web_server_is_enough() {
    if !program("python3") {
        return;
    }
    let shell = Shell::new(
        "mkdir ranges; head -c 1M /dev/urandom > f; tar -czf ranges/a.tgz f; head -c 999 ranges/a.tgz > cut.tgz",
    );
    shell.ok(&format!("{WEB_SERVER} veritar verify --allow-unknown $URL/ranges/a.tgz"));

    let sarif = shell.fails(&format!("{WEB_SERVER} veritar verify --format sarif $URL/cut.tgz"), 1, &[]);
    let sarif: serde_json::Value = serde_json::from_str(&sarif).unwrap();
    let uri = sarif["runs"][0]["results"][0]["locations"][0]["physicalLocation"]["artifactLocation"]["uri"].as_str();
    assert!(uri.is_some_and(|uri| uri.starts_with("http/") && uri.ends_with("/cut.tgz")), "{uri:?}");
    let refused = String::from_utf8(shell.read("requests")).unwrap().matches("\" 501 ").count();
    assert!(refused <= 2, "{refused} requests got status 501");
}

#[test]
fn jobs_whose_names_differ_only_in_a_legacy_encoding_are_two_series() {
    let shell = Shell::new(
        r#"mkdir b; seq 5000 > f
           for days in 22 21 20; do tar -czf b/$'M\xf6ller'-$(date -ud "$days days ago" +%F).tar.gz f; done
           for days in 2 1 0; do tar -czf b/$'M\xfcller'-$(date -ud "$days days ago" +%F).tar.gz f; done"#,
    );
    // The second audit uses the stored results.
    for _ in 0..2 {
        let report = shell.fails("veritar audit b --results results", 1, &[]);
        assert!(report.contains("2 series") && report.contains(r"M\xf6ller"), "{report}");
    }
    shell.ok(r"veritar audit b/$'M\xfcller'-*");
}

#[test]
fn a_number_equals_its_own_spelling() {
    let shell = Shell::new(r#"echo '{"a": 1.0, "b": 1e3, "c": 9007199254740993}' > f.json; tar -cf a.tar f.json"#);
    for (equals, exit) in [("/a=1.0", 0), ("/a=1", 0), ("/b=1e3", 0), ("/a=1.5", 1), ("/c=9007199254740992", 1)] {
        shell.write(
            "r.toml",
            format!("[[entry]]\npath = 'f.json'\nprobe = {{ kind = 'json', equals = '{equals}' }}").as_bytes(),
        );
        shell.fails("veritar verify a.tar --rules r.toml", exit, &[]);
    }
}

#[test]
fn decryption_needs_no_further_thread() {
    if !has_root() || !program("setpriv") {
        return;
    }
    let shell = Shell::new(
        "chmod 755 .; mkdir data b; head -c 9M /dev/urandom > data/f; echo twelve-letters > secret; cp $(type -P veritar) .
         for seipd in 1 2; do
             env -u VERITAR_TEST_WEAK_S2K veritar backup files data --to b --name s$seipd --seipd $seipd --passphrase-file secret
         done; chown -R 54321 .",
    );
    shell.ok("for archive in b/*.gpg; do RAYON_NUM_THREADS=64 setpriv --reuid 54321 prlimit --nproc=16 \
              ./veritar verify --threads 2 --allow-unknown --passphrase-file secret $archive; done");
}

#[test]
fn a_recipient_that_needs_seipd_2_is_refused_in_a_dry_run() {
    let builder = CertBuilder::new().set_profile(sequoia_openpgp::Profile::RFC9580).unwrap();
    let builder = builder.set_cipher_suite(CipherSuite::MLDSA87_Ed448).add_storage_encryption_subkey();
    let shell = Shell::new("mkdir data b; seq 99 > data/f");
    shell.write("recipient", &builder.generate().unwrap().0.to_vec().unwrap());
    let backup = "veritar backup files data --to b --recipient recipient";
    shell.fails(&format!("{backup} --dry-run"), 2, &["--seipd 2"]);
    shell.ok(&format!("{backup} --seipd 2"));
}

#[test]
fn the_key_of_encrypted_values_in_etcd_is_named() {
    if !programs(&["etcd", "etcdctl"]) {
        return;
    }
    let directory = scratch();
    let server = Server::start(directory.path());
    server.run(&["put", "/registry/secrets/a/rotated", "k8s:enc:aescbc:v1:retired:0123"], b"");
    server.run(&["put", "/registry/secrets/a/rotated", "k8s:enc:aescbc:v1:current:0123"], b"");
    let shell = Shell::new("mkdir b");
    shell.write("b/snapshot.db", &server.snapshot("snapshot.db"));
    for command in ["verify --verbose b/snapshot.db", "audit b"] {
        let report = shell.ok(&format!("veritar {command}"));
        assert!(report.contains("aescbc:v1:current") && !report.contains("retired"), "{report}");
    }
    assert!(shell.ok("veritar verify --format json b/snapshot.db").contains("etcd/encrypted-values"));
}

#[test]
fn a_manager_without_its_log_is_not_called_a_worker() {
    let shell =
        Shell::new(&format!("tar -xf {}; mv swarm/raft swarm/raft.old; tar -cf a.tar swarm", at("good/swarm.tgz")));
    let report = shell.fails("veritar verify a.tar", 1, &[]);
    assert!(report.contains("moved or renamed") && !report.contains("from a worker"), "{report}");
}

#[test]
fn a_registry_may_link_its_manifests_like_layers() {
    let shell = Shell::new(&format!("tar -xf {} --strip-components 2", at("kept/registry-2.8.2.tar")));
    let each = "for repository in docker/registry/v2/repositories/library/*; do";
    shell.ok(&format!(
        "{each} (cd $repository; mv _manifests/revisions/sha256/* _layers/sha256; rm -r _manifests/revisions); done
         tar -cf old.tar docker; veritar verify old.tar"
    ));
    shell.fails(
        &format!("{each} rm -r $repository/_manifests; done; tar -cf lost.tar docker; veritar verify lost.tar"),
        1,
        &[],
    );
}

/// Builds the layout of an image for two platforms, of which only `amd64` has its configuration and layer.
const TWO_PLATFORMS: &str = r#"
    mkdir -p blobs/sha256; echo '{"imageLayoutVersion":"1.0.0"}' > oci-layout
    store() { cat > blob; digest=$(sha256sum < blob | cut -c-64); cp blob blobs/sha256/$digest
        echo "\"mediaType\":\"application/vnd.oci.image.$1\",\"digest\":\"sha256:$digest\",\"size\":$(wc -c < blob)"; }
    digits() { grep -oE '[0-9a-f]{64}' <<< "$1"; }
    for platform in arm64 amd64; do
        echo $platform > file; layer=$(tar -c file | store layer.v1.tar)
        config=$(echo "{\"rootfs\":{\"type\":\"layers\",\"diff_ids\":[\"sha256:$(digits $layer)\"]}}" | store config.v1+json)
        manifest=$(echo "{\"schemaVersion\":2,\"config\":{$config},\"layers\":[{$layer}]}" | store manifest.v1+json)
        manifests+="${manifests:+,}{$manifest,\"platform\":{\"os\":\"linux\",\"architecture\":\"$platform\"}}"
        test $platform = amd64 || rm blobs/sha256/{$(digits $layer),$(digits $config)}
    done
    index=$(echo "{\"schemaVersion\":2,\"manifests\":[$manifests]}" | store index.v1+json)
    echo "{\"schemaVersion\":2,\"manifests\":[{$index}]}" > index.json
    tar -cf copied.tar oci-layout index.json blobs
    echo "[{\"Config\":\"blobs/sha256/$(digits $config)\",\"Layers\":[\"blobs/sha256/$(digits $layer)\"]}]" > manifest.json
    tar -cf saved.tar oci-layout index.json manifest.json blobs
    rm blobs/sha256/$(digits $layer); tar -cf damaged.tar oci-layout index.json manifest.json blobs"#;

#[test]
fn only_the_saved_platform_of_an_image_must_be_complete() {
    let shell = Shell::new(TWO_PLATFORMS);
    let report = shell.ok("veritar verify saved.tar");
    assert!(report.contains("linux/arm64 is incomplete"), "{report}");
    for archive in ["copied.tar", "damaged.tar"] {
        shell.fails(&format!("veritar verify {archive}"), 1, &[]);
    }
}

#[test]
fn the_record_of_a_revision_bump_is_no_key_of_etcd() {
    let live_keys = |records: &[bbolt::Element]| {
        let mut pages = etcd::pages_of_etcd();
        pages[4] = bbolt::leaf(6, records);
        let result = etcd::probe_once(&etcd::with_digest(&bbolt::database(3, 2, &pages)));
        etcd::fact(&result, "live-keys").map(str::to_owned)
    };
    let bumped = live_keys(&[etcd::put(300, 0), bbolt::pair(&etcd::revision(301, 0), b"")]);
    assert_eq!(bumped.as_deref(), Some("1"));
}

#[test]
fn docker_reads_the_mounts_of_a_job_as_csv() {
    if !program("python3") {
        return;
    }
    let fields = Shell::new("").ok(r#"
        veritar job swarm '/mnt/"old", backups' --results /r > job.sh
        { sed '/^set -e/,$d' job.sh; echo 'docker() { printf "%s\n" "$@"; }; merge'; } | bash | sed -n s/^--mount=//p |
            python3 -c 'import csv, sys; print(*(field for row in csv.reader(sys.stdin, strict=True) for field in row), sep="\n")'"#);
    assert!(fields.lines().any(|field| field == r#"source=/mnt/"old", backups"#), "{fields}");
}
