//! Runs the commands for clusters on sites of several machines, each with a real Docker engine.
//!
//! UCP, DTR and MSR are stand-ins. These tests find defaults that an installation does not have, and jobs that never
//! end.

use support::launch::{path_with_veritar, text, wrapper};
use support::{corpus, has_root, program, root, scratch};

fn run_site(script: &str) {
    let programs = ["dockerd", "docker", "docker-registry", "curl", "ip", "busybox", "strip", "pgrep", "perl"];
    if !has_root() || !programs.iter().all(|name| program(name)) {
        return;
    }
    let (directory, scripts) = (scratch(), root().join("tests/cli/site"));
    let mut site = wrapper("unshare");
    site.args(["--net", "--pid", "--fork", "--kill-child", "--mount-proc", "bash"]).arg(scripts.join(script));
    site.env("PATH", path_with_veritar()).env("CORPUS", corpus()).env("SCRIPTS", scripts);
    let output = site.current_dir(directory.path()).output().unwrap();
    assert!(output.status.success(), "{}", text(&output));
}

#[test]
#[ignore = "nightly: runs six engines"]
fn a_restored_cluster_with_ucp_and_dtr_is_backed_up_again() {
    run_site("dtr.sh");
}

#[test]
#[ignore = "nightly: runs seven engines"]
fn a_joined_manager_is_restored_with_its_addresses_and_interlock() {
    run_site("joined.sh");
}

#[test]
#[ignore = "nightly: runs two engines"]
fn msr_3_on_swarm_is_backed_up_and_restored() {
    run_site("msr.sh");
}

#[test]
#[ignore = "nightly: runs two engines and a registry"]
fn a_job_pulls_a_private_image_and_ends_after_each_mishap() {
    run_site("job.sh");
}

#[test]
#[ignore = "nightly: runs three engines"]
fn a_node_joins_a_restored_swarm_whose_authority_is_gone() {
    run_site("authority.sh");
}

#[test]
#[ignore = "nightly: runs an engine and a registry"]
fn three_images_of_four_come_back_from_a_rejected_backup() {
    run_site("broken_image.sh");
}
