//! Parses tars with the `tar` module.

use veritar::tar::{
    Anomaly, AnomalyKind, BLOCK_BYTES, Checksum, Dialect, Differential, DifferentialEnd, Dumpdir, EndMarker,
    ExtensionKind, Frame, MemberNames, Number, Parser, RawHeader, Step,
};
use veritar::{ByteTotals, Limits, Severity};

use crate::samples::{self, HELLO, MTIME};

/// Parses all of `input`, and returns the path and the content of each member.
fn parse(parser: &mut Parser, mut input: &[u8]) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut members: Vec<(Vec<u8>, Vec<u8>)> = Vec::new();
    loop {
        let (consumed, frame) = match parser.step(input, true) {
            Step::Frame { consumed, frame } => (consumed, frame),
            Step::Need(bytes) => panic!("the parser asked for {bytes} bytes at the end of the input"),
            Step::End => return members,
        };
        input = &input[consumed..];
        match frame {
            Frame::Member(member) => members.push((member.path.to_vec(), Vec::new())),
            Frame::Payload(bytes) => {
                assert!(parser.is_inside_member() && parser.is_member_complete());
                let (payload, rest) = input.split_at(input.len().min(bytes as usize));
                members.last_mut().unwrap().1.extend_from_slice(payload);
                input = rest;
                parser.advance(payload.len() as u64);
                if (payload.len() as u64) < bytes {
                    parser.truncate_payload();
                }
            }
            _ => {}
        }
    }
}

#[test]
fn every_byte_is_counted() {
    let mut parser = Parser::new(&Limits::default());
    assert!(parser.awaits_header());

    let members = parse(&mut parser, &samples::tar());

    assert_eq!(members.len(), 3);
    assert_eq!(members[1], (b"data/hello.txt".to_vec(), HELLO.to_vec()));
    assert!(parser.is_complete() && !parser.has_anomalies());
    assert_eq!((parser.offset(), parser.end_marker()), (6 * 512, EndMarker::Complete));
    assert_eq!((parser.byte_counts().members, parser.byte_counts().total_bytes()), (3, 6 * 512));

    let totals = converted::<_, ByteTotals>(parser.byte_counts());
    assert_eq!(totals.end_marker_bytes, 2 * 512);
}

/// Calls `From` in a way that clippy accepts now that both names refer to one type.
fn converted<T, U: From<T>>(value: T) -> U {
    U::from(value)
}

#[test]
fn truncation_is_an_anomaly() {
    let mut parser = Parser::default();
    parse(&mut parser, &samples::truncated_tar());

    let Anomaly { kind, .. } = parser.drain_anomalies().next().unwrap();

    assert!(matches!(kind, AnomalyKind::Truncated { expected: 6, actual: 3, .. }), "{kind:?}");
    assert_eq!((kind.code().id, kind.severity()), ("tar/truncated", Severity::Error));
    assert!(!parser.is_complete());
}

#[test]
fn a_salvaging_parser_continues_after_a_damaged_header() {
    let mut damaged = samples::tar();
    damaged[BLOCK_BYTES] ^= 1;

    let members = parse(&mut Parser::default().salvaging(), &damaged);

    assert_eq!(members.iter().map(|(path, _)| &path[..]).collect::<Vec<_>>(), [&b"data/"[..], b"data/link"]);
}

#[test]
fn a_raw_header_has_the_values_that_were_written() {
    let tar = samples::tar();
    let block = &tar[3 * BLOCK_BYTES..4 * BLOCK_BYTES];
    let header = RawHeader::first(block).unwrap();
    let number = |value| Number { value, is_blank: false };

    assert_eq!(header.block(), block);
    assert!(RawHeader::is_header(block) && header.is_valid() && !header.is_zero());
    assert_eq!((header.checksum(), header.invalid_checksum_byte()), (Checksum::Unsigned, None));
    assert_eq!(header.dialect(), Dialect::Ustar);
    assert!(!header.has_odd_version() && !header.is_star());
    assert_eq!([header.name(), header.prefix(), header.link()], [&b"data/link"[..], b"", b"hello.txt"]);
    assert_eq!([header.uname(), header.gname()], [&b"ada"[..], b"users"]);
    assert_eq!(header.typeflag(), b'2');
    assert_eq!(header.size().unwrap().unsigned(), Some(0));
    assert_eq!((header.mode(), header.mtime()), (Ok(number(0o750)), Ok(number(MTIME))));
    assert_eq!((header.uid(), header.gid()), (Ok(number(1000)), Ok(number(100))));
    assert_eq!(header.device(), Ok((number(0), number(0))));
    assert!(header.real_size().unwrap().is_blank && header.volume_offset().unwrap().is_blank);
}

#[test]
fn typeflags_select_extensions() {
    use ExtensionKind::{Global, Local, LongLink, LongName};

    assert_eq!(b"xgLK0".map(ExtensionKind::of), [Some(Local), Some(Global), Some(LongName), Some(LongLink), None]);
}

#[test]
fn a_dumpdir_counts_its_names() {
    let mut dumpdir = Dumpdir::default();

    dumpdir.feed(b"Ynew\0Nold\0Nolder\0Dsub\0\0");

    assert_eq!((dumpdir.archived, dumpdir.unchanged, dumpdir.directories), (1, 2, 1));
    assert!(dumpdir.is_complete());
}

#[test]
fn a_differential_that_ends_at_an_invalid_header_is_inconsistent() {
    let ending_at = |end| Differential {
        readers: "skip the payload",
        extra: MemberNames::default(),
        missing: MemberNames::default(),
        end,
    };

    assert!(ending_at(DifferentialEnd::Rejoined(512)).is_consistent());
    assert!(!ending_at(DifferentialEnd::InvalidHeader(512)).is_consistent());
}
