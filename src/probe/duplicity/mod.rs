//! The probe `duplicity` checks the manifests, volumes and signature files of the backup program duplicity.
//!
//! Each run of duplicity writes a backup set: one manifest, one signature file and at least one volume with the data. A
//! chain is a full set and the incremental sets after it. The file names link the sets, and the manifest has the SHA-1
//! of each volume.
//!
//! The probe sees one file at a time. It expresses what each file provides and needs as definitions and references,
//! which are matched by name at the end of the archive. For example, a manifest defines `backup of TIME`, and each
//! volume of that set refers to this name. Two fields make a reference conditional:
//!
//! - With `parent`, the reference is checked only if another reference leads to that parent.
//! - With `needed_after`, it is skipped if a full backup from that time or later exists. The manifest of each full
//!   backup states its time in `full_up_to`.

mod manifest;
mod name;

use veritar_core::code::{self, Severity};
use veritar_core::{base_name, hex, keep_head};
use veritar_io::Sha1;

use crate::evidence::{Definition, Evidence, Reference};
use crate::kind::{DecodedContent, Probe, ProbeInput, ProbeKind};
use crate::result::ProbeResult;
use crate::settings::has_word;
use manifest::VolumeList;

pub use name::{BackupTime, FileRole, SetFile};

pub(crate) const KIND: ProbeKind = ProbeKind {
    name: "duplicity",
    about: "checks a manifest, volume or signature file of the backup program duplicity. Each run of duplicity stores \
            its data in files that are called volumes, and lists those volumes in a manifest. A full backup and the \
            incremental backups after it form a *chain*.\n\
            \n\
            With a [reference rule](#checks-across-members), the probe also checks the following:\n\
            \n\
            - Each chain is complete.\n\
            - Each volume has the SHA-1 that its manifest states",
    settings: &[(
        "check",
        "with the value `files`, the probe checks that the newest chain contains at least one backed-up file. The \
         probe then skips the two checks above. A chain can be complete but empty, for example if the source disk was \
         never mounted. The check for backed-up files also needs a reference rule",
    )],
    check_settings: |settings| has_word(settings, "check", "files").map(drop),
    ..ProbeKind::new(|input| Box::new(DuplicityProbe::new(input)))
};

/// The part of a manifest that is read. It is enough for about 80,000 volumes.
const MAX_MANIFEST_BYTES: usize = 16 << 20;

/// The check that the rule asks for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Check {
    /// Checks that no file of any chain is missing.
    Chain,
    /// Checks that the newest chain has backed up at least one file.
    Files,
}

struct DuplicityProbe {
    check: Check,
    file: Option<SetFile>,
    /// The start of the text, if the file is a manifest. For an encrypted manifest, it is `None` until decryption
    /// succeeds.
    manifest: Option<Vec<u8>>,
    /// The hasher, if the file is a volume whose digest is needed.
    sha1: Option<Sha1>,
    has_data: bool,
}

impl DuplicityProbe {
    fn new(input: &ProbeInput<'_>) -> Self {
        let name = String::from_utf8_lossy(base_name(input.path));
        let file = SetFile::parse(&name);
        let is_plain_manifest = file.as_ref().is_some_and(|file| file.role == FileRole::Manifest && !file.is_encrypted);
        let is_volume = file.as_ref().is_some_and(|file| matches!(file.role, FileRole::Volume(_)));
        let check = if input.settings.contains_key("check") { Check::Files } else { Check::Chain };
        Self {
            check,
            sha1: (is_volume && check == Check::Chain).then(Sha1::new),
            file,
            manifest: is_plain_manifest.then(Vec::new),
            has_data: true,
        }
    }

    fn is_encrypted_manifest(&self) -> bool {
        self.file.as_ref().is_some_and(|file| file.role == FileRole::Manifest && file.is_encrypted)
    }

    /// Returns the definitions and references that follow from a file's name and link it to the rest of its chain.
    fn chain_evidence(file: &SetFile) -> Vec<Evidence> {
        let backup = format!("backup of {}", file.time.text);
        let signatures = format!("signatures of {}", file.time.text);
        // An interrupted run leaves files without a manifest. Such files stop mattering after the next full backup.
        let needs_manifest = only_in_newest_chain(file, reference("manifest", &backup));

        match file.role {
            FileRole::Manifest => {
                let full_up_to = file.previous.is_none().then_some(file.time.number);
                // The next incremental backup needs all signatures.
                let needs_signatures = Reference {
                    severity: Some(Severity::Warning),
                    ..only_in_newest_chain(file, reference("signature file", &signatures))
                };
                let mut evidence = vec![
                    Evidence::Definition(Definition { full_up_to, ..definition(&backup) }),
                    Evidence::Reference(needs_signatures),
                ];
                if let Some(previous) = &file.previous {
                    let previous_backup = format!("backup of {}", previous.text);
                    // duplicity leaves the last incremental set out of a restore if its signatures are missing. So this
                    // set needs either its signatures or a later set. In turn, it is that later set for its
                    // predecessor.
                    let needs_confirmation = reference("end of the chain", &confirmation_name(&file.time));
                    evidence.extend([
                        Evidence::Reference(reference("previous manifest", &previous_backup)),
                        Evidence::Reference(only_in_newest_chain(file, needs_confirmation)),
                        Evidence::Definition(definition(&confirmation_name(previous))),
                    ]);
                }
                evidence
            }
            FileRole::Volume(number) => {
                let is_listed = Reference {
                    parent: Some(volume_list_name(file)),
                    ..reference("entry in the manifest", &listing_name(file, number))
                };
                vec![
                    Evidence::Definition(definition(&file.volume_name(number))),
                    Evidence::Reference(needs_manifest),
                    Evidence::Reference(is_listed),
                ]
            }
            FileRole::Signatures => vec![
                Evidence::Reference(needs_manifest),
                Evidence::Definition(definition(&signatures)),
                Evidence::Definition(definition(&confirmation_name(&file.time))),
            ],
        }
    }

    /// Returns the evidence for [`Check::Files`].
    ///
    /// A chain has files if any of its volumes has data. So if the full set of Monday is empty, it refers to `any
    /// backup since Monday`, which the incremental set of Tuesday defines. If that set is empty as well, it passes the
    /// demand on and refers to `any backup since Tuesday`. The last reference is broken only if the whole chain is
    /// empty.
    fn files_evidence(&self, file: &SetFile) -> Vec<Evidence> {
        let since = |time: &BackupTime| format!("any backup since {}", time.text);
        let defined_name = since(file.previous.as_ref().unwrap_or(&file.time));
        let needs_files = reference("files", &since(&file.time));

        match (file.role, &file.previous) {
            (FileRole::Volume(_), _) if self.has_data => vec![Evidence::Definition(definition(&defined_name))],
            (FileRole::Volume(1), Some(_)) => vec![
                Evidence::Definition(definition(&defined_name)),
                Evidence::Reference(Reference { parent: Some(defined_name), ..needs_files }),
            ],
            (FileRole::Volume(1), None) => vec![Evidence::Reference(only_in_newest_chain(file, needs_files))],
            (FileRole::Manifest, None) => {
                let full_up_to = Some(file.time.number);
                vec![Evidence::Definition(Definition { full_up_to, ..definition("a full backup") })]
            }
            _ => Vec::new(),
        }
    }

    fn name_evidence(&self) -> Vec<Evidence> {
        match (&self.file, self.check) {
            (Some(file), Check::Chain) => Self::chain_evidence(file),
            (Some(file), Check::Files) => self.files_evidence(file),
            (None, _) => Vec::new(),
        }
    }

    fn read_manifest(&self, file: &SetFile, result: &mut ProbeResult) {
        let Some(text) = &self.manifest else {
            let message = "the volumes were not checked, because the manifest could not be decrypted; give the passphrase \
                           with --passphrase-file, or the key with --secret-key";
            return result.add_fault(&code::CHECKSUM_NOT_COMPARED, None, message);
        };
        let list = VolumeList::parse(text);
        let has_whole_list = list.as_ref().is_ok_and(|list| list.has_end);
        if text.len() >= MAX_MANIFEST_BYTES && !has_whole_list {
            return result.add_fault(&code::LIMIT_REACHED, None, "the manifest lists too many volumes to check them");
        }
        match list {
            Ok(list) => {
                result.evidence.extend(Self::volume_evidence(file, &list));
                if !list.has_end {
                    let message = "volumes may be missing, because the manifest is truncated or was written by \
                        duplicity older than 0.7";
                    result.add_fault(&code::CHECKSUM_NOT_COMPARED, None, message);
                }
            }
            Err(damage) => result.add_fault(&code::CHECKSUM_LIST, None, format!("the manifest is damaged: {damage}")),
        }
    }

    /// Returns the evidence for the volumes in a manifest. For each volume, a definition shows that it is listed. Two
    /// references require that it exists and that it has the listed digest.
    fn volume_evidence(file: &SetFile, list: &VolumeList) -> Vec<Evidence> {
        let mut evidence = Vec::from(enable_references_below(&volume_list_name(file)));
        for (number, sha1) in (1_u64..).zip(&list.sha1_digests) {
            let needs_digest = reference("intact volume", &name_with_digest(file, number, sha1));
            evidence.extend([
                Evidence::Definition(definition(&listing_name(file, number))),
                Evidence::Reference(reference("volume", &file.volume_name(number))),
                Evidence::Reference(Reference { parent: Some(hashed_name(file, number)), ..needs_digest }),
            ]);
        }
        evidence
    }
}

/// Makes a reference of `file` apply only as long as there is no later full backup.
fn only_in_newest_chain(file: &SetFile, reference: Reference) -> Reference {
    Reference { needed_after: Some(file.time.number.saturating_add(1)), ..reference }
}

/// Activates the references that have `name` as their parent, by defining `name` and referring to it.
///
/// This avoids follow-up findings. For example, a volume activates the check of its own digest. If the volume is
/// missing, that check stays inactive, so the volume is reported as missing but not also as having a wrong digest.
fn enable_references_below(name: &str) -> [Evidence; 2] {
    [Evidence::Definition(definition(name)), Evidence::Reference(reference("file", name))]
}

/// The name that a manifest defines for each volume that it lists.
fn listing_name(file: &SetFile, volume: u64) -> String {
    format!("volume {volume} of {}", file.time.text)
}

/// The name that a volume defines once its SHA-1 has been computed.
fn hashed_name(file: &SetFile, volume: u64) -> String {
    format!("SHA-1 of {}", file.volume_name(volume))
}

fn name_with_digest(file: &SetFile, volume: u64, sha1: &str) -> String {
    format!("{} with the SHA-1 {sha1}", file.volume_name(volume))
}

/// The name that shows that a set will be restored. Both its signature file and the next manifest define it.
fn confirmation_name(time: &BackupTime) -> String {
    format!("signatures of {}, or a later backup", time.text)
}

/// The name that a manifest defines once its list of volumes has been read.
fn volume_list_name(file: &SetFile) -> String {
    format!("volumes of {}", file.time.text)
}

fn definition(name: &str) -> Definition {
    Definition { name: name.to_owned(), ..Definition::default() }
}

fn reference(role: &'static str, name: &str) -> Reference {
    Reference { role: role.into(), name: name.to_owned(), ..Reference::default() }
}

impl Probe for DuplicityProbe {
    fn update(&mut self, bytes: &[u8]) {
        if let Some(sha1) = &mut self.sha1 {
            sha1.update(bytes);
        }
        if let Some(text) = &mut self.manifest {
            keep_head(text, bytes, MAX_MANIFEST_BYTES);
        }
    }

    fn wanted_decoded_bytes(&self) -> usize {
        if self.is_encrypted_manifest() { MAX_MANIFEST_BYTES } else { 0 }
    }

    fn add_decoded(&mut self, content: DecodedContent<'_>) {
        self.has_data = content.has_data;
        if self.is_encrypted_manifest() {
            self.manifest = content.start.map(<[u8]>::to_vec);
        }
    }

    fn finish(mut self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        result.evidence = self.name_evidence();
        match &self.file {
            Some(file) if file.role == FileRole::Manifest && self.check == Check::Chain => {
                self.read_manifest(file, &mut result);
            }
            Some(file) => {
                if let (FileRole::Volume(number), Some(sha1)) = (file.role, self.sha1.take()) {
                    let name = name_with_digest(file, number, &hex(&sha1.finish()));
                    result.evidence.push(Evidence::Definition(definition(&name)));
                    result.evidence.extend(enable_references_below(&hashed_name(file, number)));
                }
            }
            None => {
                let message =
                    "the file was not checked, because its name does not follow the naming scheme of duplicity";
                result.add_fault(&code::CHECKSUM_NOT_COMPARED, None, message);
            }
        }
        result
    }

    fn evidence_from_path(self: Box<Self>) -> Vec<Evidence> {
        self.name_evidence()
    }
}
