//! The loss of a swarm's objects, and of DTR's repositories.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use support::engine::Engine;
use support::ports::port;
use support::raft::UNLOCK_KEY;
use support::shell::Shell;
use support::{Need, programs, skip};
use veritar_testkit::products::{Member, dtr, pack, swarm};

/// In the log of the corpus, the records from this byte on create two secrets, a config and a service.
const FIRST_SECRET_OFFSET: usize = 8712;

const OPTIONS: &str = "--to b --unencrypted --compress none --keep-last 1";

const COMMAND: &str = "command --name site -- cat night";
const DTR: &str = "dtr --docker ./client --image mirantis/dtr --dtr-version 2.9.18 --replica 5eb9459a7832 \
    --ucp-url https://ucp.example --ucp-username admin --ucp-password-file password --ucp-insecure-tls";

/// A Docker client that lists no containers.
const CLIENT: &str = "#!/bin/sh\ncase \"$*\" in *' backup '*) cat night;; esac\n";

/// Otherwise, a locked swarm is inconclusive without its key, and is not compared at all.
const ALLOW_LOCKED: &str = "--severity swarm/unlock-key-needed=info";

/// Returns the swarm of the corpus as it was after `docker swarm init`, with only its ingress network.
fn empty_swarm() -> Vec<Member> {
    let mut members = swarm::manager();
    let log = members.iter_mut().find(|member| member.name.ends_with(".wal")).unwrap();
    log.content.as_mut().unwrap()[FIRST_SECRET_OFFSET..].fill(0);
    members
}

/// Returns the metadata of a registry with these numbers of tags. A large table of events keeps its size the same.
fn registry(repositories: &[(&str, usize)]) -> Vec<Member> {
    let digest = format!("sha256:{}", "ab".repeat(32));
    let (mut names, mut manifests, mut tags) = (Vec::new(), Vec::new(), Vec::new());
    for (repository, count) in repositories {
        let (namespace, name) = repository.split_once('/').unwrap();
        let manifest = format!("{repository}@{digest}");
        names.push(json!({"id": repository, "namespaceName": namespace, "name": name}));
        manifests.push(json!({"pk": manifest, "repository": repository, "digest": digest}));
        for tag in 0..*count {
            tags.push(json!({"pk": format!("{repository}:{tag}"), "repository": repository, "digestPK": manifest}));
        }
    }
    let events = vec![json!({"id": "0", "text": "x".repeat(200_000)})];

    let mut members = dtr::full();
    for (table, rows) in [("repositories", names), ("manifests", manifests), ("tags", tags), ("events", events)] {
        let directory = format!("dtr-backup-v2.9.18-offline/rethink/{table}/");
        members.retain(|member| member.content.is_none() || !member.name.starts_with(&directory));
        for (number, row) in rows.iter().enumerate() {
            members.push(Member::file(&format!("{directory}{number}"), row.to_string(), 0o600, 0));
        }
    }
    members
}

/// Replaces text in the rows of the table `tags`.
fn edit_tags(mut members: Vec<Member>, from: &str, to: &str) -> Vec<Member> {
    for member in members.iter_mut().filter(|member| member.name.contains("/tags/")) {
        if let Some(row) = &mut member.content {
            *row = String::from_utf8_lossy(row).replace(from, to).into_bytes();
        }
    }
    members
}

/// A directory with archives, and with a product that writes the file `night` as its backup.
struct Site {
    shell: Shell,
    product: &'static str,
}

impl Site {
    fn new(product: &'static str, archives: &[(&str, Vec<Member>)]) -> Self {
        let shell = Shell::new(&format!("mkdir b all; echo {UNLOCK_KEY} > key; echo secret > password"));
        shell.write("client", CLIENT.as_bytes());
        shell.ok("chmod +x client");
        for (name, members) in archives {
            shell.write(name, &pack(members));
        }
        Self { shell, product }
    }

    fn with_swarms() -> Self {
        Self::new(COMMAND, &[("full", swarm::manager()), ("empty", empty_swarm()), ("locked", swarm::locked())])
    }

    /// Backs up one archive after another, and returns the warnings about losses of the last run.
    fn nights(&self, archives: &[&str]) -> Vec<String> {
        let mut output = String::new();
        for archive in archives {
            self.shell.ok(&format!("cp {archive} night"));
            output = self.back_up(ALLOW_LOCKED, 0);
        }
        losses_in(&output)
    }

    /// Backs up the swarm without objects, which must not be ready, and returns the lines that say why.
    fn emptied_night(&self) -> Vec<String> {
        self.shell.ok("cp empty night");
        let output = self.back_up(ALLOW_LOCKED, 1);
        // The line with the verdict has the first loss, and is repeated at the end.
        let losses: BTreeSet<&str> = output.lines().filter(|line| line.contains("not ready to restore")).collect();
        losses.into_iter().map(str::to_owned).collect()
    }

    fn back_up(&self, options: &str, exit: i32) -> String {
        let (name, arguments) = self.product.split_once(' ').unwrap();
        self.shell.fails(&format!("veritar backup {name} {OPTIONS} {options} {arguments} 2>&1"), exit, &[])
    }

    fn kept(&self) -> usize {
        self.shell.ok("ls b/*.manifest.json").lines().count()
    }

    /// Returns the count of each object in the census.
    fn objects(&self, arguments: &str) -> Value {
        let report: Value =
            serde_json::from_str(&self.shell.run(&format!("veritar verify --format json {arguments}")).1).unwrap();
        let census = &report["archives"][0]["facts"]["census"];
        assert!(census.is_object(), "{report}");
        let objects = census["objects"].as_object().into_iter().flatten();
        objects.filter_map(|(name, item)| Some((name.clone(), item.get("count")?.clone()))).collect()
    }

    fn compare(&self, previous: &str, archive: &str) -> Vec<String> {
        losses_in(&self.shell.ok(&format!("veritar verify {ALLOW_LOCKED} --previous {previous} {archive} 2>&1")))
    }

    /// Removes from the newest receipt what releases up to 0.1.1 do not write.
    fn age_receipt(&self) {
        let name = self.shell.ok("ls -t b/*.manifest.json").lines().next().unwrap().to_owned();
        let mut receipt: Value = serde_json::from_slice(&self.shell.read(&name)).unwrap();
        let baseline = receipt["baseline"].as_object_mut().unwrap();
        assert!(baseline.remove("backups_with_objects").is_some());
        baseline["items"].as_object_mut().unwrap().retain(|_, item| item["item"].get("object").is_none());
        self.shell.write(&name, receipt.to_string().as_bytes());
    }
}

fn losses_in(output: &str) -> Vec<String> {
    // The line with the verdict repeats the first warning.
    output.lines().filter(|line| line.contains("loss/table") && !line.starts_with("PASS")).map(str::to_owned).collect()
}

#[track_caller]
fn assert_lost(losses: &[String], subjects: &[&str]) {
    let is_named = |subject: &&str| losses.iter().any(|loss| loss.contains(subject));
    assert!(losses.len() == subjects.len() && subjects.iter().all(is_named), "{losses:#?}");
}

const ALL_OF_THE_CORPUS: [&str; 3] = ["table of secrets", "table of configs", "table of services"];

#[test]
fn a_swarm_has_four_tables_if_it_can_be_read() {
    let site = Site::with_swarms();
    let expected = json!({"swarm/secrets": 2, "swarm/configs": 1, "swarm/services": 1, "swarm/networks": 0});
    assert_eq!(site.objects("full"), expected);
    assert_eq!(site.objects("--unlock-key-file key locked"), expected);
    assert_eq!(site.objects("locked"), json!({}));

    site.shell.ok("mkdir -p data/docker; tar xf empty; mv swarm data/docker/swarm.old; tar xf full -C data/docker");
    site.shell.ok("tar cf moved data");
    assert_eq!(site.objects("moved"), expected);
}

#[test]
fn a_swarm_without_its_objects_is_not_ready_and_keeps_the_last_copy() {
    let site = Site::with_swarms();
    assert_lost(&site.compare("full", "empty"), &ALL_OF_THE_CORPUS);
    assert_lost(&site.nights(&["full", "full", "full"]), &[]);
    assert_eq!(site.kept(), 1);
    for _ in 0..2 {
        assert_lost(&site.emptied_night(), &ALL_OF_THE_CORPUS);
    }
    assert_eq!(site.kept(), 2);
    assert!(site.shell.fails("veritar status b", 1, &[]).contains("table of secrets"));
}

#[test]
fn a_locked_swarm_neither_proves_nor_hides_a_loss() {
    let site = Site::with_swarms();
    assert_lost(&site.compare("full", "locked"), &[]);
    assert_lost(&site.nights(&["full", "locked", "locked", "locked"]), &[]);
    assert_lost(&site.emptied_night(), &ALL_OF_THE_CORPUS);
}

#[test]
fn a_swarm_in_an_inner_archive_is_counted() {
    let site = Site::with_swarms();
    site.shell.ok("for state in full empty; do cp $state manager.tar; tar cf outer-$state manager.tar; done");
    assert_lost(&site.compare("outer-full --allow-unknown", "outer-empty"), &ALL_OF_THE_CORPUS);
}

#[test]
fn the_first_backup_after_an_upgrade_is_compared_too() {
    let site = Site::with_swarms();
    site.nights(&["full", "full", "full"]);
    site.age_receipt();
    assert_lost(&site.nights(&["full"]), &[]);
    site.age_receipt();
    assert_lost(&site.emptied_night(), &ALL_OF_THE_CORPUS);
    assert_eq!(site.kept(), 2);
}

#[test]
fn a_census_without_objects_proves_no_absence() {
    let rows = registry(&[("shop/web", 3)]);
    let other_columns = edit_tags(rows.clone(), "\"repository\"", "\"project\"");
    let site = Site::new(DTR, &[("rows", rows), ("other-columns", other_columns)]);
    assert_eq!(site.objects("other-columns"), json!({}));
    assert_eq!(site.objects("--rules none rows"), json!({}));
    assert_lost(&site.nights(&["rows", "other-columns"]), &[]);
}

#[test]
fn tags_are_counted_with_any_number_of_threads() {
    let rows = registry(&[("shop/web", 1500), ("shop/app-1.2", 2), ("shop/app-1.3", 1), ("shop/unused", 0)]);
    let rows = edit_tags(rows, "\"shop/web:7\"", "\"shop/web:7\",\"deleted\":true");
    let mut msr_3 = rows.clone();
    for member in &mut msr_3 {
        member.name = member.name.replace("dtr-backup-v2.9.18-offline", "msr-backup-v3.1.4");
    }
    let site = Site::new(DTR, &[("dtr", rows), ("msr-3", msr_3)]);
    let expected = json!({
        "registry/repositories/shop/web": 1499,
        "registry/repositories/shop/app-1.2": 2,
        "registry/repositories/shop/app-1.3": 1,
    });
    for arguments in ["--threads 1 dtr", "--threads 4 dtr", "msr-3"] {
        assert_eq!(site.objects(arguments), expected, "{arguments}");
    }
}

#[test]
fn a_deleted_repository_is_lost_whatever_takes_its_place() {
    let before = [("shop/web", 20), ("shop/api", 10), ("shop/queue", 1), ("shop/buildcache", 5), ("shop/old", 30)];
    let after = [("shop/web", 3), ("other/api", 10), ("shop/new", 10), ("shop/old", 3)];
    let site = Site::new(DTR, &[("before", registry(&before)), ("after", registry(&after))]);
    let lost = ["repository shop/api is missing", "repository shop/queue is missing", "repository shop/old is almost"];
    assert_lost(&site.compare("before", "after"), &lost);
    assert_lost(&site.nights(&["before", "after", "after"]), &lost);
    assert_eq!(site.kept(), 2);

    site.back_up("--accept-loss registry/repositories/shop", 0);
    assert_eq!(site.kept(), 1);
}

#[test]
fn a_receipt_remembers_few_repositories_and_thousands() {
    let names: Vec<String> = (0..2600).map(|number| format!("team/app{number}")).collect();
    let many: Vec<(&str, usize)> = names.iter().map(|name| (name.as_str(), 1)).collect();
    for repositories in [&many[..4], &many] {
        let site = Site::new(DTR, &[("before", registry(repositories)), ("fewer", registry(&repositories[1..]))]);
        site.nights(&["before"]);
        assert_lost(&site.nights(&["fewer"]), &["repository team/app0 "]);
    }
}

/// A swarm of a real engine, with a target for its backups.
struct LiveSwarm {
    engine: Engine,
    site: Site,
}

impl LiveSwarm {
    fn docker(&self, command: &str) -> String {
        self.engine.docker_retry(&Vec::from_iter(command.split(' ')), "content")
    }

    /// Backs up the swarm, and returns the warnings about losses.
    fn night(&self, options: &str) -> Vec<String> {
        let (host, stop, start) = (self.engine.host(), self.engine.stop_script(), self.engine.start_script());
        let engine = format!("--host {host} --stop-command {} --start-command {}", stop.display(), start.display());
        let target = "--to b --unencrypted --compress zstd --keep-last 1";
        let output = self.site.shell.ok(&format!("veritar backup swarm {engine} {target} {options} 2>&1"));
        self.site.shell.ok("cp -pn b/*.zst all");
        losses_in(&output)
    }

    fn audit(&self, options: &str) -> Vec<String> {
        losses_in(&self.site.shell.run(&format!("veritar audit all --parts swarm -q {ALLOW_LOCKED} {options} 2>&1")).1)
    }

    fn newest_objects(&self, options: &str) -> Value {
        self.site.objects(&format!("{options} $(ls -t all/* | head -n 1)"))
    }
}

#[test]
#[ignore = "nightly: starts an engine ten times"]
fn a_real_swarm_warns_only_when_all_secrets_are_gone() {
    const KEY: &str = "--unlock-key-file key";
    const STACK: &str = "{version: '3.7', services: {app: {image: nginx, deploy: {replicas: 0}, configs: [site]}}, \
        configs: {site: {file: /etc/passwd}}}";
    if !programs(&["dockerd", "docker", "setsid"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let Some(engine) = Engine::start(directory.path()) else {
        skip(Need::DockerEngine);
        return;
    };
    let swarm = LiveSwarm { engine, site: Site::new("swarm", &[]) };
    let address = format!("127.0.0.1:{}", port());
    swarm.docker(&format!("swarm init --advertise-addr {address} --listen-addr {address}"));
    for name in ["shop", "wiki", "mail"] {
        swarm.engine.docker_retry(&["stack", "deploy", "--resolve-image", "never", "-c", "-", name], STACK);
    }
    for name in ["database", "token", "ucp-auth-key"] {
        swarm.docker(&format!("secret create {name} -"));
    }
    swarm.engine.docker_retry(&["network", "rm", "ingress"], "y\n");
    swarm.docker("network create --driver overlay --ingress mesh");
    assert_lost(&swarm.night(""), &[]);
    let tables = |stacks: u64, secrets: u64| json!({"swarm/services": stacks, "swarm/configs": stacks, "swarm/networks": stacks, "swarm/secrets": secrets});
    assert_eq!(swarm.newest_objects(""), tables(3, 2));

    for command in ["secret rm token", "secret create new-token -", "stack rm mail"] {
        swarm.docker(command);
    }
    assert_lost(&swarm.night(""), &[]);

    for command in ["swarm update --snapshot-interval 1", "secret create brief -", "secret rm brief"] {
        swarm.docker(command);
    }
    assert_lost(&swarm.night(""), &[]);
    assert!(swarm.site.shell.ok("veritar list b/*.zst").contains(".snap"));
    assert_eq!((swarm.newest_objects(""), swarm.site.kept()), (tables(2, 2), 1));

    swarm.docker("swarm update --autolock=true");
    swarm.site.shell.write("key", swarm.docker("swarm unlock-key -q").as_bytes());
    assert_lost(&swarm.night(KEY), &[]);
    assert_eq!((swarm.newest_objects(KEY), swarm.newest_objects("")), (tables(2, 2), json!({})));
    assert_lost(&swarm.audit(""), &[]);
    assert_lost(&swarm.audit(KEY), &[]);
    let last_copy = swarm.site.shell.ok("ls -t b/*.zst | head -n 1");

    swarm.docker("secret rm database new-token");
    for _ in 0..2 {
        assert_lost(&swarm.night(KEY), &["table of secrets"]);
    }
    swarm.site.shell.ok(&format!("test -s {last_copy}"));
    assert_lost(&swarm.audit(KEY), &["table of secrets"]);
    assert_lost(&swarm.audit(""), &[]);
    swarm.engine.stop();
}
