//! Declares the names under which probes, rule files and producers pass values to the rest of veritar.
//!
//! Writers and readers share these constants. The names are also stored in reports and receipts, so they never change.

use std::marker::PhantomData;

/// A value that the built-in rule files capture from an archive.
#[derive(Debug)]
pub struct Capture<V: ?Sized>(&'static str, PhantomData<V>);

impl<V: ?Sized> Clone for Capture<V> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<V: ?Sized> Copy for Capture<V> {}

impl<V: CapturedValue + ?Sized> Capture<V> {
    /// Returns the name of the group in the rule files.
    pub const fn name(self) -> &'static str {
        self.0
    }

    /// Returns the first value with this name among `captures`, unless it is invalid.
    pub fn find_in<'a>(self, captures: impl IntoIterator<Item = (&'a String, &'a String)>) -> Option<V::Parsed<'a>> {
        V::parse(captures.into_iter().find(|(name, _)| *name == self.0)?.1)
    }
}

/// The type of a [`Capture`].
pub trait CapturedValue {
    /// The value, which may borrow from its text.
    type Parsed<'a>;

    /// Reads the captured text.
    fn parse(text: &str) -> Option<Self::Parsed<'_>>;
}

impl CapturedValue for str {
    type Parsed<'a> = &'a str;

    fn parse(text: &str) -> Option<&str> {
        Some(text)
    }
}

impl CapturedValue for u64 {
    type Parsed<'a> = u64;

    fn parse(text: &str) -> Option<u64> {
        text.parse().ok()
    }
}

impl CapturedValue for bool {
    type Parsed<'a> = bool;

    fn parse(text: &str) -> Option<bool> {
        Some(text == "yes")
    }
}

/// The groups of `[[capture]]` that the code reads.
#[expect(missing_docs, reason = "the rule files describe them")]
pub mod capture {
    use super::{Capture, PhantomData};

    macro_rules! captures {
        ($($constant:ident: $value:ty = $name:literal;)+) => {
            $(pub const $constant: Capture<$value> = Capture($name, PhantomData);)+
            pub const ALL: &[&str] = &[$($name),+];
        };
    }

    captures! {
        ADDRESS: str = "address";
        ADDRESS_POOLS: str = "address_pools";
        CERTIFICATES: str = "certificates";
        CLUSTER: str = "cluster";
        CLUSTER_CA: str = "cluster_ca";
        DATA_PATH_ADDRESS: str = "data_path_address";
        DATA_PATH_PORT: str = "data_path_port";
        DATABASE: str = "database";
        ENGINE: str = "engine";
        EPOCH: u64 = "epoch";
        EPOCH_MS: u64 = "epoch_ms";
        ETCD_LIVE_KEYS: u64 = "etcd_live_keys";
        LISTEN: str = "listen";
        IS_LOCKED: bool = "locked";
        MANAGER_ADDRESSES: str = "manager_addresses";
        NODE: str = "node";
        PREREQUISITES: u64 = "prerequisites";
        PROGRAM: str = "program";
        REPLICA: str = "replica";
        SERVER_VERSION: str = "server_version";
        STATE: str = "state";
        STORAGE: str = "storage";
        SUBNET_SIZE: str = "subnet_size";
        UCP_IMAGE: str = "ucp_image";
        UCP_PORT: u64 = "ucp_port";
        VERSION: str = "version";
    }
}

/// The facts in a receipt that the code reads.
#[expect(missing_docs, reason = "the producers that write them describe them")]
pub mod recorded {
    pub const ADVERTISE_ADDRESS: &str = "advertise-address";
    pub const CLAIM: &str = "claim";
    pub const CLUSTER: &str = "cluster";
    pub const CONFIRMED: &str = "confirmed";
    pub const CONTEXT: &str = "context";
    pub const DIRECTORY: &str = "directory";
    pub const HOST: &str = "host";
    pub const HOST_PATH: &str = "host-path";
    pub const HTTP_PORT: &str = "http-port";
    pub const HTTPS_PORT: &str = "https-port";
    pub const IMAGE: &str = "image";
    pub const INSTALLATION: &str = "installation";
    pub const MACHINE: &str = "machine";
    pub const MEMBERS: &str = "members";
    pub const NAMESPACE: &str = "namespace";
    pub const NODE: &str = "node";
    pub const NOT_COMPARED: &str = "not-compared";
    pub const PATH: &str = "path";
    pub const REPLICA: &str = "replica";
    pub const RETENTION: &str = "retention";
    pub const STACK: &str = "stack";
    pub const UCP_URL: &str = "ucp-url";
    pub const URL: &str = "url";
    pub const VERSION: &str = "version";
    pub const VOLUME: &str = "volume";
    pub const VOLUME_DEVICE: &str = "volume-device";
    pub const VOLUME_DRIVER: &str = "volume-driver";
    pub const VOLUME_OPTIONS: &str = "volume-options";
    pub const VOLUME_TYPE: &str = "volume-type";
}

/// The facts of probes that the code reads, apart from rule files.
#[expect(missing_docs, reason = "the probes describe them")]
pub mod probed {
    pub const DATABASE: &str = "database";
    pub const EMPTY: &str = "empty";
    pub const ENCRYPTION_KEY: &str = "encryption-key";
    pub const JOURNAL_MODE: &str = "journal-mode";
    pub const LIVE_KEYS: &str = "live-keys";
    pub const MEMBERSHIP: &str = "membership";
    pub const PROGRAM: &str = "program";
    pub const PUBLIC_KEY: &str = "public-key";
    pub const REVISION: &str = "revision";
    pub const ROWS: &str = "rows";
    pub const SERVER_VERSION: &str = "server-version";
    pub const TABLES: &str = "tables";
    pub const WRITER: &str = "writer";
}

/// The values of `product` in the built-in rule files that the code looks for.
#[expect(missing_docs, reason = "the names say it")]
pub mod product {
    pub const ANY: &str = "any";
    pub const DTR: &str = "dtr";
    pub const DUPLICITY: &str = "duplicity";
    pub const ETCD: &str = "etcd";
    pub const MKE: &str = "mke";
    pub const MSR: &str = "msr";
    pub const REGISTRY: &str = "registry";
    pub const SQLITE: &str = "sqlite";
    pub const SWARM: &str = "swarm";
    pub const UCP: &str = "ucp";
}

/// The identifiers of the built-in rule sets that the code looks for.
#[expect(missing_docs, reason = "the rule files describe them")]
pub mod rule_set {
    pub const BBOLT: &str = "bbolt";
    pub const DTR: &str = "dtr";
    pub const DTR_2_10: &str = "dtr-2.10";
    pub const DTR_2_2: &str = "dtr-2.2";
    pub const DTR_2_9: &str = "dtr-2.9";
    pub const DTR_IMAGES_ID: &str = "dtr-images-id";
    pub const ETCD_DATA: &str = "etcd-data";
    pub const ETCD_SNAPSHOT: &str = "etcd-snapshot";
    pub const GIT_BUNDLE: &str = "git-bundle";
    pub const MSR_3: &str = "msr-3";
    pub const NONE: &str = "none";
    pub const POSTGRES_CUSTOM: &str = "postgres-custom";
    pub const POSTGRES_DUMP: &str = "postgres-dump";
    pub const REDIS: &str = "redis";
    pub const SQL_DUMP: &str = "sql-dump";
    pub const SQLITE: &str = "sqlite";
    pub const UCP: &str = "ucp";
}

/// The command of `veritar backup` that has written a receipt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Producer {
    /// The state of a swarm.
    Swarm,
    /// UCP or MKE, through a container or its API.
    Ucp,
    /// The metadata of DTR or MSR 2.
    Dtr,
    /// The metadata of MSR 3.
    Msr,
    /// The images of a registry.
    Images,
    /// Files, or the output of a program.
    Command,
}

impl Producer {
    /// Returns the name that a receipt has as its `product`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Swarm => "swarm",
            Self::Ucp => "ucp",
            Self::Dtr => "dtr",
            Self::Msr => "msr",
            Self::Images => "images",
            Self::Command => "command",
        }
    }
}
