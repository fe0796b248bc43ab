//! Runs a real registry, and has the storage that it wrote for a few images.

use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use veritar_testkit::gzip;

use crate::digest::sha256;
use crate::launch::tool;
use crate::program;

pub const RULES: &str = r#"
schema = 1
id = "storage"
title = "Registry storage"
product = "registry"
versions = "2"
[detect]
any = ["**/docker/registry/v2/**"]
[[entry]]
id = "blobs"
path = "**/docker/registry/v2/blobs/sha256/**/data"
probe = "registry-blob"
why = "images consist of blobs"
[[entry]]
id = "links"
path = "**/docker/registry/v2/repositories/**/link"
probe = "registry-link"
why = "tags are link files"
[[reference]]
id = "closed"
from = ["blobs", "links"]
to = ["blobs", "links"]
"#;

/// An OCI image layout on disk.
pub struct Layout(pub PathBuf);

impl Layout {
    fn put(&self, bytes: &[u8], media_type: &str) -> Value {
        fs::write(self.0.join("blobs/sha256").join(sha256(bytes)), bytes).unwrap();
        json!({"mediaType": media_type, "digest": format!("sha256:{}", sha256(bytes)), "size": bytes.len()})
    }

    /// Adds an image with a layer for each name, which holds a file of that name. `foreign` names a foreign layer.
    pub fn image(&self, architecture: &str, layers: &[&str], foreign: Option<&str>) -> Value {
        let mut diffs = Vec::new();
        let mut descriptors = Vec::new();
        for name in layers.iter().chain(&foreign) {
            let mut tar = tar::Builder::new(Vec::new());
            let mut header = tar::Header::new_ustar();
            header.set_size(5);
            tar.append_data(&mut header, name, &b"hello"[..]).unwrap();
            let bytes = tar.into_inner().unwrap();
            diffs.push(format!("sha256:{}", sha256(&bytes)));
            let mut layer = self.put(&gzip(&bytes), "application/vnd.oci.image.layer.v1.tar+gzip");
            if foreign == Some(name) {
                layer["mediaType"] = "application/vnd.oci.image.layer.nondistributable.v1.tar+gzip".into();
                layer["urls"] = json!(["https://elsewhere.example/layer"]);
            }
            descriptors.push(layer);
        }
        let history: Vec<Value> = diffs.iter().map(|_| json!({"created_by": "hand"})).collect();
        let config = json!({
            "architecture": architecture, "os": "linux", "config": {},
            "rootfs": {"type": "layers", "diff_ids": diffs}, "history": history
        });
        let config = self.put(config.to_string().as_bytes(), "application/vnd.oci.image.config.v1+json");
        let media_type = "application/vnd.oci.image.manifest.v1+json";
        let manifest = json!({"schemaVersion": 2, "mediaType": media_type, "config": config, "layers": descriptors});
        let mut manifest = self.put(manifest.to_string().as_bytes(), media_type);
        manifest["platform"] = json!({"architecture": architecture, "os": "linux"});
        manifest
    }

    pub fn make(folder: &Path) -> Self {
        let layout = Self(folder.join("oci"));
        fs::create_dir_all(layout.0.join("blobs/sha256")).unwrap();
        let architecture = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
        let one = layout.image(architecture, &["a", "b"], None);
        let other = layout.image("s390x", &["a", "c"], None);
        let media_type = "application/vnd.oci.image.index.v1+json";
        let index = json!({"schemaVersion": 2, "mediaType": media_type, "manifests": [one, other]});
        let many = layout.put(index.to_string().as_bytes(), media_type);
        let foreign = layout.image(architecture, &["d"], Some("e"));
        let named = |mut manifest: Value, name: &str| {
            manifest["annotations"] = json!({"org.opencontainers.image.ref.name": name});
            manifest
        };
        let manifests = [named(one.clone(), "one"), named(many, "many"), named(foreign, "foreign")];
        let index = json!({"schemaVersion": 2, "manifests": manifests});
        fs::write(layout.0.join("index.json"), index.to_string()).unwrap();
        fs::write(layout.0.join("oci-layout"), r#"{"imageLayoutVersion":"1.0.0"}"#).unwrap();
        layout
    }
}

/// A running registry.
pub struct Registry {
    child: Child,
    pub port: u16,
    pub config: PathBuf,
}

impl Registry {
    pub fn serve(folder: &Path, storage: &Path) -> Self {
        let port = crate::ports::port();
        let config = folder.join("config.yml");
        let text = format!(
            "version: 0.1\nlog: {{level: error, accesslog: {{disabled: true}}}}\nstorage:\n  filesystem: {{rootdirectory: {storage:?}}}\n  \
             delete: {{enabled: true}}\nhttp: {{addr: \"127.0.0.1:{port}\"}}\nvalidation: {{manifests: {{urls: {{allow: \
             [\"^https://\"]}}}}}}\ncompatibility: {{schema1: {{enabled: true}}}}\n"
        );
        fs::write(&config, text).unwrap();
        let mut serve = tool("docker-registry");
        serve.arg("serve").arg(&config).stdout(Stdio::null()).stderr(Stdio::null());
        let child = serve.spawn().unwrap();
        let registry = Self { child, port, config };
        let started = Instant::now();
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            assert!(started.elapsed() < Duration::from_secs(30), "the registry does not answer");
            std::thread::sleep(Duration::from_millis(20));
        }
        registry
    }

    pub fn at(&self, image: &str) -> String {
        format!("docker://127.0.0.1:{}/{image}", self.port)
    }

    pub fn push(&self, layout: &Layout, name: &str, image: &str, options: &[&str]) {
        let from = format!("oci:{}:{name}", layout.0.display());
        let mut copy = skopeo("copy");
        copy.args(options).arg("--dest-tls-verify=false").arg(from).arg(self.at(image));
        assert!(copy.status().unwrap().success(), "{image}");
    }

    /// Whether the image can be pulled for all platforms.
    pub fn pull(&self, image: &str, folder: &Path) -> bool {
        let to = folder.join("pulled");
        let _ = fs::remove_dir_all(&to);
        let mut copy = skopeo("copy");
        copy.args(["--all", "--src-tls-verify=false"]).arg(self.at(image)).arg(format!("dir:{}", to.display()));
        copy.stderr(Stdio::null()).status().unwrap().success()
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

pub fn skopeo(what: &str) -> Command {
    let mut command = tool("skopeo");
    command.args(["--insecure-policy", what]).stdout(Stdio::null());
    command
}

/// The storage of a real registry with images of every kind. `None` where no registry is installed.
pub fn storage() -> Option<&'static Path> {
    static STORAGE: OnceLock<tempfile::TempDir> = OnceLock::new();
    if !program("docker-registry") || !program("skopeo") || !program("tar") {
        return None;
    }
    let original = STORAGE.get_or_init(|| {
        let folder = tempfile::tempdir().unwrap();
        let layout = Layout::make(folder.path());
        let registry = Registry::serve(folder.path(), &folder.path().join("storage"));
        registry.push(&layout, "one", "team/oci:1", &["--format", "oci"]);
        registry.push(&layout, "one", "team/v2s2:1", &["--format", "v2s2"]);
        registry.push(&layout, "one", "team/v2s1:1", &["--format", "v2s1"]);
        registry.push(&layout, "many", "team/many:1", &["--all"]);
        registry.push(&layout, "many", "lists/many:1", &["--all", "--format", "v2s2"]);
        registry.push(&layout, "foreign", "team/foreign:1", &[]);
        folder
    });
    Some(original.path())
}
