//! Rehearses a UCP backup: restores its etcd database, and tests its server certificate in a TLS handshake.
//!
//! Running UCP itself needs the vendor's images. The module `ucp_restore` does that on request.

use std::collections::BTreeSet;
use std::path::Path;

use veritar_core::{code, escaped_message};
use veritar_verify::document::Restored;
use zeroize::Zeroizing;

use super::{Failure, Rehearsal, RehearsalContext, VerifiedArchive, etcd, tls, ucp_restore};

/// The directory of the certificate that browsers, nodes and client bundles see.
const CERTIFICATES: &[u8] = b"ucp-controller-server-certs";
const KEY: &str = "key.pem";
const CERTIFICATE: &str = "cert.pem";
/// The authority that issued the certificate.
const AUTHORITY: &str = "ca.pem";

pub(super) fn rehearse(
    archive: VerifiedArchive<'_>,
    context: &mut RehearsalContext<'_>,
    rehearsal: &mut Rehearsal,
) -> Result<(), Failure> {
    etcd::check_programs()?;
    let work = context.options.work_dir()?;

    let mut snapshots = 0;
    let mut containers = BTreeSet::new();
    let select = |path: &[u8]| {
        let parts: Vec<&[u8]> = path.split(|byte| *byte == b'/').collect();
        let is_wanted = |name: &[u8]| [KEY, CERTIFICATE, AUTHORITY].iter().any(|wanted| wanted.as_bytes() == name);
        if let [name] = parts[..]
            && let Some(container) = container(name)
        {
            containers.insert(container);
        }
        Ok(match parts[..] {
            [.., CERTIFICATES, name] if is_wanted(name) => Some(name.to_vec()),
            [.., b"etcd.backup.db"] => {
                snapshots += 1;
                Some(etcd::SNAPSHOT.into())
            }
            _ => None,
        })
    };
    rehearsal.step("extract", || context.extract(archive, &work, "data", select))?;

    let data = work.path().join("data");
    if let Some(accepted) = rehearsal.check_step("serve the certificate", || serve_certificate(&data)) {
        rehearsal.restored.push(Restored {
            what: "certificate".into(),
            expected: 1,
            restored: u64::from(accepted.is_ok()),
        });
        if let Err(reason) = accepted {
            let message = format!("clients reject the certificate of the controller: {}", escaped_message(&reason));
            rehearsal.add(&code::REHEARSE_CERTIFICATE, message);
        }
    }

    match snapshots {
        1 => etcd::restore(&data.join(etcd::SNAPSHOT), &work, context.options, rehearsal)?,
        0 => {
            let message = "its database is not restored: before UCP 3.2, it is no snapshot of etcd";
            rehearsal.add(&code::REHEARSE_UNSUPPORTED, message);
        }
        _ => {
            let message = format!("the archive has {snapshots} snapshots of etcd, expected one");
            return Err(Failure::Finding(&code::REHEARSE_NOT_RESTORED, message));
        }
    }

    drop(work);
    if context.options.with_ucp { ucp_restore::rehearse(archive, &containers, context, rehearsal) } else { Ok(()) }
}

/// Returns the container that a `docker inspect` dump such as `ucp-proxy.json` describes. Containers of Swarm services,
/// whose names contain dots, are left out because a restore gives them new names.
fn container(member: &[u8]) -> Option<String> {
    let name = std::str::from_utf8(member).ok()?.strip_suffix(".json")?;
    (name.starts_with("ucp-") && !name.contains('.')).then(|| name.to_owned())
}

/// Tests whether a client accepts the certificate. Returns `None` if the certificate, its key or its authority is
/// missing.
fn serve_certificate(directory: &Path) -> Option<Result<(), String>> {
    let read = |name: &str| std::fs::read(directory.join(name)).ok().filter(|content| !content.is_empty());
    let key = Zeroizing::new(read(KEY)?);
    Some(tls::handshake(&read(CERTIFICATE)?, &key, &read(AUTHORITY)?))
}
