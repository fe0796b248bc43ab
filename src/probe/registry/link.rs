//! The probe `registry-link` checks a link file of a registry.
//!
//! A link file contains only `sha256:` and a digest. It makes that blob available in a repository, or assigns that
//! manifest to a tag. A *blob* is a file that is stored under its digest, and a *manifest* is a blob that lists the
//! parts of an image.

use veritar_core::code::{self, Severity};
use veritar_core::{escaped, keep_head, to_u64};

use super::path::{LinkKind, LinkPath, parse_digest, storage_root};
use crate::evidence::{Definition, Evidence, Reference};
use crate::kind::{Probe, ProbeInput, ProbeKind};
use crate::result::ProbeResult;

const PREFIX: &[u8] = b"sha256:";
/// Size of a link file: the prefix and 64 digits.
const LINK_BYTES: usize = 71;

pub(super) const KIND: ProbeKind = ProbeKind {
    name: "registry-link",
    about: "checks a link file in the storage of a container registry. A link file contains the digest of a blob. The \
            registry uses link files to record which blobs belong to a repository, and which manifest a tag stands \
            for. The probe checks the following:\n\
            \n\
            - The file contains a digest and nothing else.\n\
            - The blob with that digest exists.\n\
            - If the path of the file also includes a digest, the two digests are equal.\n\
            - The directory of each tag contains a link to the manifest of that tag",
    ..ProbeKind::new(|input| Box::new(LinkProbe::new(input)))
};

struct LinkProbe {
    kind: LinkKind,
    /// The repository, as a scope of definitions and references.
    scope: String,
    /// The tag that the path belongs to, as a name for references.
    tag: Option<String>,
    namespace: Vec<u8>,
    /// The digest in the path.
    path_digest: Option<String>,
    /// The start of the content, up to the length of a valid link.
    content: Vec<u8>,
    bytes: u64,
}

impl LinkProbe {
    fn new(input: &ProbeInput<'_>) -> Self {
        let path = LinkPath::parse(input.path);
        // The name is not shortened, because two long names with the same beginning are different scopes.
        let repository = escaped(path.repository).to_string();
        let scope = ["repository ", &repository].concat();
        let tag = path.tag.map(|tag| format!("tag {repository}:{}", escaped(tag)));
        let namespace = storage_root(input.path);
        let path_digest = path.digest.map(str::to_owned);
        Self { kind: path.kind, scope, tag, namespace, path_digest, content: Vec::new(), bytes: 0 }
    }

    /// Returns the evidence that follows from the path alone: the link makes a blob available in its repository, or it
    /// belongs to a tag.
    fn evidence(&self) -> Option<Evidence> {
        let blob = || Some(["sha256:", self.path_digest.as_ref()?].concat());
        let (name, scope) = match self.kind {
            // A link under `_layers` serves any blob, even a manifest. Registry 2.1.0 linked manifests there, and all
            // later versions still find them.
            LinkKind::Revision | LinkKind::Layer => (blob()?, Some(self.scope.clone())),
            LinkKind::CurrentTag => (self.tag.clone()?, None),
            _ => return self.tag_reference(),
        };
        let (namespace, is_manifest) = (self.namespace.clone(), self.kind == LinkKind::Revision);
        Some(Evidence::Definition(Definition { name, namespace, scope, is_manifest, ..Definition::default() }))
    }

    /// If the path is in the directory of a tag, requires that tag's `current/link`. A registry lists every tag that
    /// has a directory, but can only serve the tag through that link.
    fn tag_reference(&self) -> Option<Evidence> {
        let (name, namespace) = (self.tag.clone()?, self.namespace.clone());
        Some(Evidence::Reference(Reference { role: "current/link".into(), name, namespace, ..Reference::default() }))
    }

    /// Returns a reference to the linked blob if that blob must exist. Garbage collection deletes blobs but leaves
    /// their links under `_layers` and in the history of a tag, so those links may dangle.
    fn reference(&self, digest: &str) -> Option<Evidence> {
        let is_tag = self.kind == LinkKind::CurrentTag;
        let (role, severity) = match self.kind {
            LinkKind::CurrentTag => ("tagged manifest", None),
            LinkKind::Revision => ("manifest", None),
            LinkKind::Signature => ("signature", Some(Severity::Warning)),
            LinkKind::Unknown => ("linked blob", None),
            LinkKind::TagHistory | LinkKind::Layer => return None,
        };
        let must_be_manifest = is_tag || self.kind == LinkKind::Revision;
        Some(Evidence::Reference(Reference {
            role: role.into(),
            name: ["sha256:", digest].concat(),
            namespace: self.namespace.clone(),
            severity,
            scope: must_be_manifest.then(|| self.scope.clone()),
            must_be_manifest,
            must_be_linked: is_tag,
            must_be_complete: is_tag,
            ..Reference::default()
        }))
    }
}

impl Probe for LinkProbe {
    fn update(&mut self, bytes: &[u8]) {
        self.bytes = self.bytes.saturating_add(to_u64(bytes.len()));
        keep_head(&mut self.content, bytes, LINK_BYTES);
    }

    fn evidence_from_path(self: Box<Self>) -> Vec<Evidence> {
        let evidence = self.evidence();
        let reference = self.path_digest.as_deref().and_then(|digest| self.reference(digest));
        evidence.into_iter().chain(reference).collect()
    }

    fn evidence_from_directory(self: Box<Self>) -> Vec<Evidence> {
        self.tag_reference().into_iter().collect()
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        // The registry finds the link by its path, even if its content is damaged.
        result.evidence.extend(self.evidence());
        let has_right_size = usize::try_from(self.bytes) == Ok(LINK_BYTES);
        let digest = self.content.strip_prefix(PREFIX).and_then(parse_digest);
        match (digest, self.path_digest.as_deref()) {
            (Some(digest), Some(path_digest)) if has_right_size && digest != path_digest => {
                let message = format!("links to sha256:{digest}, but its path contains sha256:{path_digest}");
                result.add_fault(&code::REGISTRY_LINK_ELSEWHERE, None, message);
            }
            (Some(_), _) if has_right_size => {}
            _ => {
                let message = match self.bytes {
                    0 => "link file is empty".to_owned(),
                    bytes if digest.is_some() => {
                        let extra = bytes.saturating_sub(u64::try_from(LINK_BYTES).unwrap_or(0));
                        format!("link file has trailing data after the digest: {extra} bytes")
                    }
                    bytes => format!("link file of {bytes} bytes holds no valid digest"),
                };
                result.add_fault(&code::REGISTRY_LINK_MALFORMED, None, message);
            }
        }

        // If the content and the path disagree, the registry needs the blob that the path names.
        let content_digest = if has_right_size { digest } else { None };
        if let Some(digest) = self.path_digest.as_deref().or(content_digest) {
            result.evidence.extend(self.reference(digest));
        }
        result
    }
}
