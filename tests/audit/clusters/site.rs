//! Writes the nightly backups of a cluster, and audits them. Nights count backwards from the last one, which is 0.
//!
//! A *twin* has the same members, sizes and times under names that no rules recognise, so its parts are ordinary
//! series.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::{Duration, UNIX_EPOCH};

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use support::launch::veritar;
use tempfile::TempDir;
use veritar_audit::PartKind::{self, Dtr, Images, Swarm, Ucp};
use veritar_testkit::products::images::{self, Image};
use veritar_testkit::products::{self, Member, swarm, ucp};

pub const REGISTRY: [PartKind; 2] = [Dtr, Images];

/// One image is pushed on each of this many days.
pub const PUSHES: usize = 32;

/// The last run begins at this time, within the validity of the sample's certificates.
const LAST_RUN: Timestamp = Timestamp::constant(1_796_871_600, 0);

const DISGUISES: [(&str, &str); 9] = [
    ("dtr-image", "photo"),
    ("dtr", "crm"),
    ("swarm", "web"),
    ("ucp", "wiki"),
    ("raft", "journal"),
    ("rethink", "records"),
    ("registry", "media"),
    ("docker", "app"),
    ("certificates", "tls"),
];

/// The image that was pushed before each night.
static IMAGES: LazyLock<Vec<Image>> = LazyLock::new(|| {
    let repositories = ["shop/web", "shop/api", "billing/invoice", "billing/ledger"];
    let image = |day: usize| {
        let tag = String::leak(format!("build-{day}"));
        images::image(repositories[day % repositories.len()], tag, &[tag])
    };
    (0..PUSHES).map(image).collect()
});

/// The circumstances of a backup run.
#[derive(Clone)]
pub struct Run {
    pub directory: &'static str,
    pub host: &'static str,
    pub delay: SignedDuration,
    /// The night whose data is backed up, if it is not that of the run.
    pub data_of: Option<usize>,
    /// The days whose images the registry still has.
    pub kept_images: Range<usize>,
    pub dtr_version: &'static str,
    pub ucp_version: &'static str,
    /// The number of rows in further tables of the metadata.
    pub rows: Vec<(&'static str, usize)>,
    pub change: fn(&mut Vec<Member>),
}

impl Default for Run {
    fn default() -> Self {
        Self {
            directory: "local",
            host: "node1",
            delay: SignedDuration::ZERO,
            data_of: None,
            kept_images: 0..PUSHES,
            dtr_version: "2.9.18",
            ucp_version: "3.4.5",
            rows: vec![("repository_team_access", 12)],
            change: |_| {},
        }
    }
}

pub fn start(part: PartKind, night: usize) -> Timestamp {
    LAST_RUN - SignedDuration::from_hours(24 * night as i64) + SignedDuration::from_mins(10 * part as i64)
}

fn push_time(day: usize) -> Timestamp {
    start(Swarm, day) - SignedDuration::from_hours(12)
}

fn seconds(time: Timestamp) -> u64 {
    time.as_second().try_into().unwrap()
}

impl Run {
    fn pushed(&self, night: usize) -> impl Iterator<Item = (usize, &'static Image)> {
        self.kept_images.clone().rev().filter(move |day| *day >= night).map(|day| (day, &IMAGES[day]))
    }

    fn members(&self, part: PartKind, night: usize) -> Vec<Member> {
        let time = seconds(start(part, night) + self.delay);
        match part {
            Swarm => swarm::manager().into_iter().map(|member| Member { mtime: time, ..member }).collect(),
            Ucp => self.ucp(time),
            Dtr => self.metadata(night),
            Images => {
                let mut members = Vec::new();
                for (day, image) in self.pushed(night) {
                    for blob in image.blobs() {
                        let path =
                            format!("{}docker/registry/v2/blobs/id/{:.2}/{}/data", images::VOLUME, blob.id, blob.id);
                        members.push(Member::file(&path, &blob.content, 0o644, seconds(push_time(day))));
                    }
                }
                members
            }
        }
    }

    fn ucp(&self, time: u64) -> Vec<Member> {
        let mut members = ucp::mke_3_8();
        for member in &mut members {
            member.name = member.name.replace(&format!("{}123", products::TIME), &format!("{time}123"));
            member.mtime = time;
            if member.name.ends_with(".json") {
                let text = String::from_utf8(member.content.take().unwrap()).unwrap();
                let text = text.replace("dq1o7bmxkq8xbb5o6e7e0e3tz", "udjp20y6hrwcbdxv76z7fk98c");
                member.content = Some(text.replace("3.8.2", self.ucp_version).into_bytes());
            }
        }
        members
    }

    fn metadata(&self, night: usize) -> Vec<Member> {
        let mut tables: BTreeMap<&str, Vec<Value>> =
            products::dtr::TABLES.into_iter().map(|table| (table, Vec::new())).collect();
        // Real metadata changes every night, even without a push.
        let plain = |row: usize| json!({ "id": row.to_string(), "value": format!("{night:0>200}") });
        for (table, rows) in [("properties", 5), ("crons", 3)].iter().chain(&self.rows) {
            tables.insert(table, (0..*rows).map(plain).collect());
        }

        let mut add = |table: &'static str, row: Value| tables.entry(table).or_default().push(row);
        let repositories: BTreeSet<&str> = self.pushed(night).map(|(_, image)| image.repository).collect();
        for repository in repositories {
            let (namespace, name) = repository.split_once('/').unwrap();
            add("repositories", json!({ "id": repository, "namespaceName": namespace, "name": name }));
        }
        for (day, Image { repository, tag, layers, config, manifest }) in self.pushed(night) {
            let digest = |blob: &images::Blob| format!("sha256:{}", blob.hex);
            let key = format!("{repository}@{}", digest(manifest));
            let layers: Vec<Value> = layers.iter().map(|layer| json!({ "digest": digest(layer) })).collect();
            add(
                "tags",
                json!({
                    "pk": format!("{repository}:{tag}"), "name": tag, "repository": repository, "digestPK": key,
                    "updatedAt": push_time(day),
                }),
            );
            add(
                "manifests",
                json!({
                    "pk": key, "digest": digest(manifest), "repository": repository, "configDigest": digest(config),
                    "layers": layers,
                }),
            );
            for blob in IMAGES[day].blobs() {
                add("blobs", json!({ "id": blob.id, "sha256sum": digest(blob), "size": blob.content.len() }));
            }
        }

        let mut members = Vec::new();
        for (table, rows) in tables {
            let directory = format!("dtr-backup-v{}/rethink/{table}/", self.dtr_version);
            images::folders(&mut members, &directory);
            let file = |(number, row): (usize, &Value)| {
                Member::file(&format!("{directory}{number}"), row.to_string(), 0o600, 0)
            };
            members.extend(rows.iter().enumerate().map(file));
        }
        members
    }
}

pub struct Site {
    root: TempDir,
    is_twin: bool,
    /// The path of each archive, by its directory, its host, its part and its night.
    files: BTreeMap<(&'static str, &'static str, PartKind, usize), PathBuf>,
    /// The time from the start of the last run to the audit.
    pub audit_delay: SignedDuration,
}

impl Site {
    pub fn new() -> Self {
        let audit_delay = SignedDuration::from_hours(5);
        Self { root: tempfile::tempdir().unwrap(), is_twin: false, files: BTreeMap::new(), audit_delay }
    }

    pub fn twin() -> Self {
        Self { is_twin: true, ..Self::new() }
    }

    /// Returns a site with twelve healthy nights of these parts.
    pub fn healthy(parts: &[PartKind]) -> Self {
        let mut site = Self::new();
        site.write(0..12, parts, &Run::default());
        site
    }

    fn disguised(&self, text: &str) -> String {
        let disguises = DISGUISES.iter().filter(|_| self.is_twin);
        disguises.fold(text.to_owned(), |text, (word, other)| text.replace(word, other))
    }

    pub fn write(&mut self, nights: impl IntoIterator<Item = usize>, parts: &[PartKind], run: &Run) {
        for (night, part) in nights.into_iter().flat_map(|night| parts.iter().map(move |part| (night, *part))) {
            let mut members = run.members(part, run.data_of.unwrap_or(night));
            (run.change)(&mut members);
            for member in &mut members {
                member.name = self.disguised(&member.name);
            }

            let time = start(part, night) + run.delay;
            let stem = match part {
                Swarm => format!("swarm-{}", run.host),
                Ucp => "ucp-backup".to_owned(),
                Dtr => "dtr-metadata-backup".to_owned(),
                Images => "dtr-image-backup".to_owned(),
            };
            let name = self.disguised(&format!("{stem}-{}.tar", time.strftime("%Y%m%d-%H_%M_%S")));
            let path = self.root.path().join("b").join(run.directory).join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, products::pack(&members)).unwrap();
            fs::File::options()
                .append(true)
                .open(&path)
                .unwrap()
                .set_modified(UNIX_EPOCH + Duration::from_secs(seconds(time)))
                .unwrap();
            self.files.insert((run.directory, run.host, part, night), path);
        }
    }

    pub fn path(&self, part: PartKind, night: usize, run: &Run) -> &PathBuf {
        &self.files[&(run.directory, run.host, part, night)]
    }

    /// Changes the bytes of an archive, and keeps the time of its file.
    pub fn edit(&self, part: PartKind, night: usize, run: &Run, change: impl FnOnce(&mut Vec<u8>)) {
        let path = self.path(part, night, run);
        let (mut bytes, modified) = (fs::read(path).unwrap(), fs::metadata(path).unwrap().modified().unwrap());
        change(&mut bytes);
        fs::write(path, bytes).unwrap();
        fs::File::options().append(true).open(path).unwrap().set_modified(modified).unwrap();
    }

    pub fn truncate(&self, part: PartKind, night: usize, run: &Run) {
        self.edit(part, night, run, |bytes| bytes.truncate(bytes.len() / 1024 * 512 + 100));
    }

    pub fn remove(&mut self, part: PartKind, night: usize, run: &Run) {
        if let Some(path) = self.files.remove(&(run.directory, run.host, part, night)) {
            fs::remove_file(path).unwrap();
        }
    }

    /// Writes the tables that all later audits use.
    pub fn configure(&self, tables: &str) {
        fs::write(self.root.path().join("tables.toml"), self.disguised(tables)).unwrap();
    }

    pub fn audit(&self, options: &[&str]) -> Audit {
        let mut command = veritar();
        command.current_dir(self.root.path()).args(["audit", "b", "--quiet", "--report", "json=report.json"]);
        command.arg("--at").arg((LAST_RUN + self.audit_delay).to_string()).args(options);
        if self.root.path().join("tables.toml").exists() {
            command.args(["--config", "tables.toml"]);
        }
        if !self.is_twin {
            let parts: BTreeSet<&str> = self.files.keys().map(|(_, _, part, _)| part.as_str()).collect();
            command.arg("--parts").arg(Vec::from_iter(parts).join(","));
        }
        let output = command.output().unwrap();
        let mail = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let report = fs::read(self.root.path().join("report.json")).unwrap_or_else(|error| panic!("{error}: {mail}"));
        let report: Value = serde_json::from_slice(&report).unwrap();

        let restored = report["sets"][0]["to_restore"].as_array().into_iter().flatten();
        let restored: Vec<PathBuf> =
            restored.map(|part| self.root.path().join(part["archive"].as_str().unwrap())).collect();
        let used = self.files.iter().filter(|(_, path)| restored.contains(path));
        let restored = used.map(|((_, _, part, night), _)| (*part, *night)).collect();
        Audit { exit: output.status.code().unwrap(), mail, report, restored }
    }
}

/// The result of a quiet audit.
pub struct Audit {
    pub exit: i32,
    /// All that it has printed.
    pub mail: String,
    pub report: Value,
    /// The night whose archive the steps restore, for each part.
    pub restored: BTreeMap<PartKind, usize>,
}

impl Audit {
    #[track_caller]
    pub fn assert_silent(&self) {
        assert_eq!((self.exit, &*self.mail), (0, ""));
    }

    /// Asserts the exit code, and that the mail has a line such as `warning[audit/too-old]`.
    #[track_caller]
    pub fn assert_alarm(&self, exit: i32, finding: &str) {
        assert!(self.exit == exit && self.mail.contains(finding), "exit code {}: {}", self.exit, self.mail);
    }

    /// Returns the findings of the cluster with this code.
    pub fn findings(&self, code: &str) -> Vec<&Value> {
        let findings = self.report["sets"][0]["findings"].as_array().unwrap();
        findings.iter().filter(|finding| finding["code"] == code).collect()
    }

    /// Returns the value of `option` that the first finding with this code offers.
    #[track_caller]
    pub fn offered(&self, code: &str, option: &str) -> String {
        let help = self.findings(code)[0]["help"].as_str().unwrap();
        let (_, rest) = help.split_once(&format!("`{option} ")).unwrap_or_else(|| panic!("{help}"));
        shlex::split(rest.split_once('`').unwrap().0).unwrap().remove(0)
    }
}
