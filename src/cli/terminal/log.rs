//! Writes the debug log to standard error, if `VERITAR_LOG` asks for it.
//!
//! Users attach the log to reports. An event may therefore name files, series, rule sets, programs and hosts, but never
//! the content of an archive, the arguments of a user's command, a query, or the text of an error from a server.
//! Dependencies do not follow these rules, so their text is never written.

use std::fmt::{self, Write as _};

use jiff::Timestamp;
use tracing::field::Field;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::{Context, Layer, SubscriberExt as _};
use veritar_core::escaped_message;

use super::output;

const VARIABLE: &str = "VERITAR_LOG";

/// The names of veritar's crates begin with this.
const OWN_TARGETS: &str = "veritar";

/// These modules of `object_store` emit an event before each retry. Its text can contain a signed URL.
const RETRY_TARGETS: [&str; 2] = ["object_store::client::retry", "object_store::client::get"];

pub(crate) fn start() {
    let Some(level) = std::env::var_os(VARIABLE) else { return };
    match level.to_ascii_lowercase().to_str() {
        Some("debug" | "trace") => {}
        Some("" | "off") => return,
        _ => return output::print_warning(&format!("{VARIABLE} is ignored; set it to debug or off")),
    }

    let targets = Targets::new()
        .with_target(OWN_TARGETS, Level::DEBUG)
        .with_targets(RETRY_TARGETS.map(|target| (target, Level::INFO)));
    // This only fails in a program that has a log of its own.
    let _ = tracing::subscriber::set_global_default(tracing_subscriber::registry().with(StandardError).with(targets));
    tracing::debug!("veritar {} has started as process {}", env!("CARGO_PKG_VERSION"), std::process::id());
}

struct StandardError;

impl<S: Subscriber> Layer<S> for StandardError {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut message = String::new();
        if event.metadata().target().starts_with(OWN_TARGETS) {
            event.record(&mut |_: &Field, value: &dyn fmt::Debug| {
                // Writing to a string cannot fail.
                let _ = write!(message, "{value:?}");
            });
        } else {
            message.push_str("a request has failed or broken off, and will be retried after a pause");
        }
        output::print_message(&format!(
            "{:.3} debug: {}",
            Timestamp::now(),
            escaped_message(&without_web_path(&message))
        ));
    }
}

/// Shortens the URL with which a message about an archive begins. Its path can be the token of a share link.
fn without_web_path(message: &str) -> String {
    let shortened = || {
        let (scheme, rest) = message.split_once("://").filter(|(scheme, _)| ["http", "https"].contains(scheme))?;
        let (address, text) = rest.split_once(": ")?;
        Some(format!("{scheme}://{}/…: {text}", address.split_once('/')?.0))
    };
    shortened().unwrap_or_else(|| message.to_owned())
}
