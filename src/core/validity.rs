//! Compares the validity period of a certificate with the date of a restore.
//!
//! The probe `certificate` does this while it reads an archive. An audit does it again, because it reuses results.

use std::fmt;

use jiff::SignedDuration;
use jiff::civil::{DateTime, date};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::code::{self, Code};

const EPOCH: DateTime = date(1970, 1, 1).at(0, 0, 0, 0);
const SECONDS_PER_DAY: i64 = 86_400;

/// By default, the warning comes when less than this time and less than a tenth of the period remain. Certificates
/// that are renewed automatically have been replaced by then, however short their period is.
const DEFAULT_NOTICE_SECONDS: i64 = 30 * SECONDS_PER_DAY;
const DEFAULT_NOTICE_DIVISOR: i64 = 10;

/// A time in a certificate, in seconds since 1970.
///
/// A `Timestamp` cannot hold 9999-12-31T23:59:59Z, which RFC 5280 prescribes for certificates that never expire.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, JsonSchema)]
#[schemars(with = "String", inline, description = "")]
pub struct CertificateTime(pub i64);

impl CertificateTime {
    fn civil(self) -> Option<DateTime> {
        EPOCH.checked_add(SignedDuration::from_secs(self.0)).ok()
    }

    /// Returns the day in UTC, as in `2030-01-01`.
    #[must_use]
    pub fn day(self) -> String {
        self.civil().map_or_else(|| self.to_string(), |time| time.date().to_string())
    }
}

impl fmt::Display for CertificateTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.civil() {
            Some(time) => write!(f, "{time}Z"),
            None => write!(f, "{} seconds from 1970", self.0),
        }
    }
}

impl Serialize for CertificateTime {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for CertificateTime {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let time: DateTime = text.trim_end_matches('Z').parse().map_err(serde::de::Error::custom)?;
        Ok(Self(time.duration_since(EPOCH).as_secs()))
    }
}

/// The period in which a certificate is valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Validity {
    /// The first second of the period.
    pub not_before: CertificateTime,
    /// The last second of the period.
    pub not_after: CertificateTime,
    /// The number of days before the end at which a warning comes, if that is not the default.
    pub notice_days: Option<u16>,
}

impl Validity {
    /// Whether the certificate is valid at `time` or later.
    #[must_use]
    pub fn lasts_until(&self, time: i64) -> bool {
        self.not_before <= self.not_after && time <= self.not_after.0
    }

    /// Returns the code and the message if the certificate has expired at `time`, or will soon.
    #[must_use]
    pub fn check_expiry(&self, time: i64) -> Option<(&'static Code, String)> {
        let Self { not_before, not_after, .. } = *self;
        if not_before > not_after {
            let message = format!("expires on {not_after}, before it becomes valid on {not_before}");
            return Some((&code::CERTIFICATE_EXPIRED, message));
        }
        if time > not_after.0 {
            return Some((&code::CERTIFICATE_EXPIRED, format!("expired on {not_after}")));
        }

        let seconds_left = not_after.0.saturating_sub(time);
        if time < not_before.0 || seconds_left >= self.notice_seconds() {
            return None;
        }
        let message = format!("expires on {not_after}, {} after the restore date", crate::human_duration(seconds_left));
        Some((&code::CERTIFICATE_EXPIRES_SOON, message))
    }

    fn notice_seconds(&self) -> i64 {
        let period = self.not_after.0.saturating_sub(self.not_before.0);
        match self.notice_days {
            Some(days) => i64::from(days).saturating_mul(SECONDS_PER_DAY),
            None => DEFAULT_NOTICE_SECONDS.min(period / DEFAULT_NOTICE_DIVISOR),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_for_no_expiry_is_written_as_rfc_5280_has_it() {
        // `date --utc --date 9999-12-31T23:59:59Z +%s`
        assert_eq!(CertificateTime(253_402_300_799).to_string(), "9999-12-31T23:59:59Z");
        assert_eq!(CertificateTime(0).to_string(), "1970-01-01T00:00:00Z");
    }
}
