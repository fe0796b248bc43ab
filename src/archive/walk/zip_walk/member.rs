//! Reads one member, and checks it against its checksum and sizes.

use std::io;

use veritar_core::code::{self, Code};
use veritar_core::{Entry, Finding, Location, clipped_path, to_u64, to_usize};
use veritar_envelope::{DecodedZipMember, ZipCipher, ZipFault, ZipInflater, ZipMethod, skip_zip_member};

use super::ahead::InflateAhead;
use super::delivery::Delivery;
use super::passwords::LockedMember;
use super::{Halt, Part, ZipWalk};
use crate::tar::check_path_length;
use crate::walk::sink::Segment;
use crate::zip::{Descriptor, LocalHeader, Metadata, Record, Sums, WRAP};

/// This much of an encrypted member can decide between several passwords.
const TRIAL_BYTES: usize = 64 << 10;

/// A finding about the current member, without its location.
type Problem = (&'static Code, String);

/// The result of reading the data of a member.
struct Data {
    decoded: DecodedZipMember,
    /// The number of bytes that were consumed.
    compressed_bytes: u64,
    /// Whether the end of the data was reached, so that the walk can continue after it.
    is_at_end: bool,
    /// The position of the password with which the data was decrypted, unless the content has already confirmed it.
    unproved_password: Option<usize>,
}

impl Data {
    fn sums(&self) -> Sums {
        Sums { crc: self.decoded.crc, compressed_bytes: self.compressed_bytes, bytes: self.decoded.bytes }
    }

    /// Whether `sums` prove the content. For empty content they do not, because zeroed sums would match too.
    fn is_confirmed_by(&self, sums: Sums) -> bool {
        self.decoded.fault.is_none() && self.decoded.bytes > 0 && self.sums() == sums
    }
}

/// Where the data of a member has ended.
#[derive(Clone, Copy)]
pub(super) enum DataEnd {
    /// After the number of bytes that its header or descriptor states.
    AsStated,
    /// Somewhere else. Damaged deflate data can run on until a later member ends.
    Elsewhere,
}

impl ZipWalk<'_> {
    pub(super) fn read_member(&mut self) -> Result<DataEnd, Halt> {
        let offset = self.layer.position();
        let header = self.read_record(Record::LocalHeader, LocalHeader::parse)?;
        let header_segment = Segment { offset, bytes: self.layer.position() - offset, kind: "member header" };
        // Salvaging can return to bytes that have already been counted.
        self.counts.header_bytes += self.layer.position().saturating_sub(self.counts.total_bytes());
        let index = to_usize(self.counts.members);
        self.counts.members += 1;

        let is_in_memory = self.layer.is_in_memory();
        let rest = self.layer.peek(1)?;
        let central = self.directory.and_then(|directory| directory.at_expected(offset, index)?.read(rest));
        let central = central.as_ref();
        // The sizes and the type are only taken from an entry that agrees with the local header.
        let is_contradicted = central.zip(header.sums).is_some_and(|(central, sums)| central.sums != sums);
        let central = if is_contradicted { None } else { central };
        // A damaged directory must not spoil a member whose own descriptor confirms it.
        let listed = if self.options.salvage { None } else { central.map(|central| central.sums) };
        let announced = header.sums.or(listed);
        let announced = announced.filter(|sums| !(is_in_memory && may_be_wrapped(&header, *sums, rest)));
        let metadata = Metadata::new(&header.common, central);
        self.sink.other_times(metadata.other_times);
        let mut delivery = Delivery::new(metadata.entry(offset), header_segment, announced.map(|sums| sums.bytes));

        let may_skip = !is_contradicted && !self.options.salvage && !self.sink.checks_skipped_members();
        let mut data = match announced {
            Some(sums) if may_skip && delivery.is_unwanted(self.sink) => self.skip_unwanted_data(sums)?,
            _ => self.read_data(&header, announced, &mut delivery)?,
        };
        let descriptor = match header.sums {
            None if data.is_at_end => self.peek_descriptor(&header, &data)?,
            _ => None,
        };
        let stated = header.sums.or(descriptor.map(|descriptor| descriptor.sums));
        if let (Some((ZipCipher::Aes { has_crc: false, .. }, _)), Some(stated)) = (header.encryption, stated) {
            // The authentication code takes the place of the CRC.
            data.decoded.crc = stated.crc;
        }
        // Nor must a damaged descriptor spoil a member that the directory confirms.
        let is_only_descriptor_damaged = self.options.salvage
            && central.is_some_and(|central| stated != Some(central.sums) && data.is_confirmed_by(central.sums));
        let stated = if is_only_descriptor_damaged { Some(data.sums()) } else { stated };
        let data_end = self.layer.position();
        let is_unsupported = matches!(data.decoded.fault, Some(ZipFault::Unsupported(_)));
        let is_size_doubtful = is_unsupported || data.unproved_password.is_some();
        delivery
            .begin(if is_size_doubtful { stated.map(|sums| sums.bytes) } else { Some(data.decoded.bytes) }, self.sink);
        if delivery.is_stopped() {
            return Err(Halt::Stopped);
        }
        self.account(Part::Payload);
        self.layer.skip(descriptor.map_or(0, |descriptor| to_u64(descriptor.bytes)))?;
        self.account(Part::Descriptor);

        let is_wrapped = !header.is_zip64 && data.decoded.bytes >= WRAP && stated == Some(data.sums().wrapped());
        if is_wrapped {
            let message = format!("the size of {} bytes is stored modulo 4 GiB", data.decoded.bytes);
            let location = Location::at(self.options.depth, offset).of_entry(&metadata.path);
            self.sink.finding(&Finding::new(&code::ZIP_WRAPPED, location, message));
        }
        let expected = if is_wrapped { Some(data.sums()) } else { stated };
        let problem =
            self.with_password(content_problem(&data, expected, announced), &header, &data, &metadata.entry(offset));
        let problem = problem.or_else(|| header_problem(&header, &metadata.path));
        let is_intact = problem.is_none() && (!is_contradicted || (self.options.salvage && data.decoded.bytes > 0));
        self.is_limited |= matches!(data.decoded.fault, Some(ZipFault::Limit(_)));
        if let Some((code, message)) = problem {
            let location = Location::at(self.options.depth, offset).of_entry(&metadata.path);
            self.sink.finding(&Finding::new(code, location, message));
        }
        check_path_length(&metadata.path, self.options.limits, &mut |kind| {
            let location = Location::at(self.options.depth, offset).of_entry(clipped_path(&metadata.path));
            self.sink.finding(&Finding::new(kind.code(), location, kind.to_string()).with_severity(kind.severity()));
        });
        self.is_complete &= is_intact;
        if self.sink.end(is_intact).is_break() {
            return Err(Halt::Stopped);
        }
        if is_only_descriptor_damaged {
            self.is_complete = false;
            self.report(&code::ZIP_DAMAGED, data_end, "the data descriptor of an intact member is damaged".to_owned());
        }

        let (Some(sums), true) = (stated, data.is_at_end) else { return Err(Halt::Lost) };
        let bytes = self.members.add(offset..self.layer.position(), &header.common, sums);
        self.hold(bytes)?;
        Ok(if sums.compressed_bytes == data.compressed_bytes { DataEnd::AsStated } else { DataEnd::Elsewhere })
    }

    fn read_data(
        &mut self,
        header: &LocalHeader,
        announced: Option<Sums>,
        delivery: &mut Delivery<'_>,
    ) -> io::Result<Data> {
        let start = self.layer.position();
        let length = announced.map(|sums| sums.compressed_bytes);
        let method = match supported_method(header, announced) {
            Ok(method) => method,
            Err(reason) => return self.skip_data(length, reason),
        };
        if let Some((cipher, _)) = header.encryption {
            return self.decrypt_data(cipher, method, announced, delivery);
        }

        let inflated = match &mut self.ahead {
            Some(ahead) => ahead.take(start, self.layer.peek(1)?),
            None => None,
        };
        let sink = &mut *self.sink;
        let mut decoded =
            self.decoder.decode(self.layer, method, length, inflated, &mut |bytes| delivery.receive(bytes, sink))?;

        let is_at_end = match (&decoded.fault, length) {
            (None, _) => true,
            (Some(ZipFault::Truncated | ZipFault::Limit(_)), _) | (Some(_), None) => false,
            (Some(_), _) if delivery.is_stopped() => false,
            // The size of the damaged data is known, so the later members can still be read.
            (Some(_), Some(length)) => {
                let left = length.saturating_sub(self.layer.position() - start);
                let is_skipped = self.layer.skip(left)? == left;
                if !is_skipped {
                    decoded.fault = Some(ZipFault::Truncated);
                }
                is_skipped
            }
        };
        Ok(Data { decoded, compressed_bytes: self.layer.position() - start, is_at_end, unproved_password: None })
    }

    /// Skips data without decoding it. The result has the stated `sums`, which are still compared among the headers.
    fn skip_unwanted_data(&mut self, sums: Sums) -> io::Result<Data> {
        let compressed_bytes = self.layer.skip(sums.compressed_bytes)?;
        let is_at_end = compressed_bytes == sums.compressed_bytes;
        if sums.bytes > 0 {
            self.undecoded_members += 1;
            self.ahead.iter_mut().for_each(InflateAhead::slow_down);
        }
        let fault = (!is_at_end).then_some(ZipFault::Truncated);
        let decoded = DecodedZipMember { crc: sums.crc, bytes: sums.bytes, fault };
        Ok(Data { decoded, compressed_bytes, is_at_end, unproved_password: None })
    }

    fn skip_data(&mut self, length: Option<u64>, reason: String) -> io::Result<Data> {
        let start = self.layer.position();
        let is_at_end = skip_zip_member(&mut **self.layer, length)?;
        let fault = if is_at_end { ZipFault::Unsupported(reason) } else { ZipFault::Truncated };
        let decoded = DecodedZipMember { crc: 0, bytes: 0, fault: Some(fault) };
        Ok(Data { decoded, compressed_bytes: self.layer.position() - start, is_at_end, unproved_password: None })
    }

    fn decrypt_data(
        &mut self,
        cipher: ZipCipher,
        method: ZipMethod,
        announced: Option<Sums>,
        delivery: &mut Delivery<'_>,
    ) -> io::Result<Data> {
        let start = self.layer.position();
        let length = announced.map(|sums| sums.compressed_bytes);
        let wanted = length.map_or(TRIAL_BYTES, to_usize).min(TRIAL_BYTES);
        let head = self.layer.peek(wanted)?;
        let member = LockedMember {
            cipher,
            method,
            crc: announced.map(|sums| sums.crc),
            data: head.get(..wanted).unwrap_or(head),
        };
        let (password, key) = match self.passwords.unlock(&member, self.options.limits.budget()) {
            Ok(unlocked) => unlocked,
            Err(reason) => return self.skip_data(length, reason.to_owned()),
        };

        let sink = &mut *self.sink;
        let member =
            self.decoder.decrypt(self.layer, key, method, length, &mut |bytes| delivery.receive(bytes, sink))?;
        if member.confirms_password {
            self.passwords.confirm(password);
        }
        Ok(Data {
            compressed_bytes: self.layer.position() - start,
            is_at_end: !matches!(member.decoded.fault, Some(ZipFault::Truncated | ZipFault::Limit(_))),
            unproved_password: (!member.confirms_password).then_some(password),
            decoded: member.decoded,
        })
    }

    /// Records what the member shows about the passwords. Replaces a `problem` that a wrong one may have caused.
    fn with_password(
        &mut self,
        problem: Option<Problem>,
        header: &LocalHeader,
        data: &Data,
        entry: &Entry<'_>,
    ) -> Option<Problem> {
        let has_content = data.decoded.bytes > 0;
        self.passwords.has_encrypted_member |= header.common.is_encrypted;
        self.passwords.has_plain_file |= !header.common.is_encrypted && has_content && entry.kind.is_file();
        let Some(password) = data.unproved_password else { return problem };
        // A wrong password can give a few right bytes by chance.
        if problem.is_none() && data.decoded.bytes >= to_u64(size_of::<u32>()) {
            self.passwords.confirm(password);
        }

        let (code, message) = problem?;
        if self.passwords.is_certain(password) || ![&code::ZIP_DAMAGED, &code::ZIP_CHECKSUM].contains(&code) {
            return Some((code, message));
        }
        let location = Location::at(self.options.depth, entry.offset).of_entry(entry.path);
        self.passwords.add_doubt(password, Finding::new(code, location, message));
        Some((&code::ZIP_UNSUPPORTED, "either the passphrase is wrong, or the encrypted member is damaged".to_owned()))
    }

    fn peek_descriptor(&mut self, header: &LocalHeader, data: &Data) -> io::Result<Option<Descriptor>> {
        let is_large = data.compressed_bytes.max(data.decoded.bytes) >= u32::MAX.into();
        Ok(Descriptor::parse(self.layer.peek(Descriptor::NEEDED_BYTES)?, header.is_zip64 || is_large))
    }
}

/// Whether the data at the start of `rest` seems to be larger than its `sums` say, by a multiple of 4 GiB.
fn may_be_wrapped(header: &LocalHeader, sums: Sums, rest: &[u8]) -> bool {
    if header.is_zip64
        || header.common.is_encrypted
        || sums != sums.wrapped()
        || ZipMethod::from_number(header.common.method) != Some(ZipMethod::Deflate)
    {
        return false;
    }
    let Some((data, after)) = rest.split_at_checked(to_usize(sums.compressed_bytes)) else { return false };
    let may_continue = to_u64(after.len()) >= WRAP && !matches!(after, [b'P', b'K', 1..=7, 2..=8, ..]);
    may_continue || ZipInflater::exceeds(data, sums.bytes)
}

/// Returns the compression method of a member, or the reason why it cannot be decoded.
fn supported_method(header: &LocalHeader, announced: Option<Sums>) -> Result<ZipMethod, String> {
    if header.common.is_encrypted && header.encryption.is_none() {
        return Err("the member is encrypted with an unsupported cipher, so its content was not checked".to_owned());
    }
    let number = header.encryption.map_or(header.common.method, |(_, method)| method);
    let method = match (number, announced) {
        (1, Some(Sums { bytes, .. })) => Some(ZipMethod::Shrink { bytes }),
        (6, Some(Sums { bytes, .. })) => Some(ZipMethod::Implode { bytes, flags: header.flags }),
        _ => ZipMethod::from_number(number),
    };
    method.ok_or_else(|| {
        let name = match number {
            2..=5 => " (reduce)",
            14 => " (LZMA)",
            98 => " (PPMd)",
            _ => "",
        };
        format!("compression method {number}{name} is not supported, so the content was not checked")
    })
}

/// Compares the data with the sums that the header or descriptor has `stated`, and with those that were `announced`
/// before the data was read. The second may come from the central directory.
fn content_problem(data: &Data, stated: Option<Sums>, announced: Option<Sums>) -> Option<Problem> {
    let stated = match (&data.decoded.fault, stated) {
        (None, Some(stated)) => stated,
        (Some(ZipFault::Limit(message)), _) => return Some((&code::LIMIT_REACHED, message.clone())),
        (Some(ZipFault::Corrupt(message)), _) => return Some((&code::ZIP_DAMAGED, message.clone())),
        (Some(ZipFault::Stopped), _) => {
            let bytes = announced.map_or(0, |sums| sums.bytes);
            return Some((&code::ZIP_CHECKSUM, format!("the content is longer than the expected {bytes} bytes")));
        }
        (Some(ZipFault::Unsupported(message)), _) if stated.is_some() || !data.is_at_end => {
            return Some((&code::ZIP_UNSUPPORTED, message.clone()));
        }
        (None | Some(ZipFault::Truncated | ZipFault::Unsupported(_)), _) => {
            let message = format!("the zip file ends inside this member, after {} bytes of it", data.compressed_bytes);
            return Some((&code::ZIP_TRUNCATED, message));
        }
    };

    let actual = data.sums();
    let expected = [Some(stated), announced].into_iter().flatten().find(|expected| *expected != actual)?;
    let message = if expected.bytes != actual.bytes {
        format!("the content has {} bytes, expected {}", actual.bytes, expected.bytes)
    } else if expected.crc != actual.crc {
        format!("CRC-32 mismatch: {:08x}, expected {:08x}", actual.crc, expected.crc)
    } else {
        format!("the compressed data has {} bytes, expected {}", actual.compressed_bytes, expected.compressed_bytes)
    };
    Some((&code::ZIP_CHECKSUM, message))
}

fn header_problem(header: &LocalHeader, path: &[u8]) -> Option<Problem> {
    if header.has_malformed_field {
        return Some((&code::ZIP_DAMAGED, "an extra field is longer than the local header".to_owned()));
    }
    path.contains(&0).then(|| (&code::ZIP_DAMAGED, "the name contains a NUL byte".to_owned()))
}
