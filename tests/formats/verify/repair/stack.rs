//! Generates backups with several frames in each layer, and damages them before, between or after the layers.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::ops::Range;
use std::process::Stdio;

use flate2::Compression;
use flate2::write::{DeflateEncoder, GzEncoder};
use support::launch::tool;
use support::program;
use support::random::Random;
use veritar_testkit::mangled::crlf;
use veritar_testkit::openpgp::{Chunks, Message};
use veritar_testkit::openpgp_encrypted::{AeadFormat, AeadMessage, literal, packet};
use veritar_testkit::tarball::Tarball;

use super::PASSPHRASE;

pub type Members = BTreeMap<String, Vec<u8>>;

const GREETING: &[u8] = b"Welcome to backup-host. Last login: Mon Dec 21\n";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Layer {
    Gzip,
    /// A compressor and its options.
    Program(&'static str),
    Cfb,
    Ocb,
    DeflateInOcb,
}

impl Layer {
    /// The layers for which the programs are installed.
    pub fn available() -> Vec<Self> {
        let commands = ["zstd -q", "xz -0 --block-size=20000", "bzip2 -1", "lzip -0", "lz4 -q -B4 -BX"];
        let installed = commands.into_iter().filter(|command| program(command.split(' ').next().unwrap()));
        installed.map(Self::Program).chain([Self::Gzip, Self::Cfb, Self::Ocb, Self::DeflateInOcb]).collect()
    }

    fn encode(self, content: &[u8]) -> Vec<u8> {
        let ocb = AeadMessage { passphrase: PASSPHRASE, format: AeadFormat::Gnupg, mode: 2, cipher: 9, chunk_size: 6 };
        match self {
            Self::Gzip => {
                let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
                encoder.write_all(content).unwrap();
                encoder.finish().unwrap()
            }
            Self::Program(command) => filter(command, content),
            Self::Cfb => {
                let chunks = Chunks::Since2020;
                Message { passphrase: PASSPHRASE, chunks, mode: b'b', without_check: false, tag: 18, literals: 1 }
                    .encrypt(content)
            }
            Self::Ocb => ocb.encrypt(&literal(content)),
            Self::DeflateInOcb => {
                let zip_algorithm = vec![1];
                let mut encoder = DeflateEncoder::new(zip_algorithm, Compression::default());
                encoder.write_all(&literal(content)).unwrap();
                ocb.encrypt(&packet(8, &encoder.finish().unwrap()))
            }
        }
    }
}

fn filter(command: &str, input: &[u8]) -> Vec<u8> {
    let mut words = command.split(' ');
    let mut program = tool(words.next().unwrap());
    let mut child = program.args(words).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    std::thread::scope(|scope| {
        scope.spawn(move || stdin.write_all(input).unwrap());
        child.wait_with_output().unwrap().stdout
    })
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Damage {
    Zeroed(Range<usize>),
    Removed(Range<usize>),
    Repeated(Range<usize>),
    /// Random bytes at the start of the range, as many as it has.
    Inserted(Range<usize>),
    Appended(usize),
    LineFeeds,
    Greeting,
}

impl Damage {
    /// Half of the ranges begin or end at one of the `boundaries` of frames or members, the last of which is the end.
    fn random(random: &mut Random, boundaries: &[usize]) -> Self {
        let length = *boundaries.last().unwrap();
        let boundary = |random: &mut Random| boundaries[random.below(boundaries.len())];
        let start = if random.below(2) == 0 { boundary(random) } else { random.below(length) }.min(length - 1);
        let end = match random.below(6) {
            0 | 1 => boundary(random),
            2 => length,
            3 => start + 512 * (1 + random.below(8)),
            4 => start + 1 + random.below(16),
            _ => start + 1 + random.below(3000),
        };
        let range = start.min(end)..start.max(end).clamp(1, length);
        match random.below(12) {
            0..3 => Self::Zeroed(range),
            3..6 => Self::Removed(range),
            6 | 7 => Self::Repeated(range),
            8 => Self::Inserted(range),
            9 => Self::Appended(range.len()),
            10 => Self::LineFeeds,
            _ => Self::Greeting,
        }
    }

    /// Moves the start of zeros to the next boundary if the bytes up to it are zeros anyway.
    fn aligned(self, data: &[u8], boundaries: &[usize]) -> Self {
        let Self::Zeroed(range) = &self else { return self };
        let next = boundaries.iter().find(|boundary| range.contains(boundary));
        next.filter(|next| data[range.start..**next].iter().all(|byte| *byte == 0))
            .map_or(self.clone(), |next| Self::Zeroed(*next..range.end))
    }

    fn apply(&self, data: &[u8], random: &mut Random) -> Vec<u8> {
        match self.clone() {
            Self::Zeroed(range) => [&data[..range.start], &vec![0; range.len()], &data[range.end..]].concat(),
            Self::Removed(range) => [&data[..range.start], &data[range.end..]].concat(),
            Self::Repeated(range) => [&data[..range.end], &data[range.start..]].concat(),
            Self::Inserted(range) => [&data[..range.start], &random.bytes(range.len()), &data[range.start..]].concat(),
            Self::Appended(bytes) => [data, &random.bytes(bytes)].concat(),
            Self::LineFeeds => crlf(data),
            Self::Greeting => [GREETING, data].concat(),
        }
    }

    /// The same damage to the input of a layer, if it only concerns whole frames and so leaves every checksum right.
    /// Frames that are zeroed up to the end look like padding.
    fn in_whole_frames(&self, frames: &Frames) -> Option<Self> {
        let in_input = |range: &Range<usize>| {
            let offset = |offset: usize| frames.output.iter().position(|end| *end == offset).map(|at| frames.input[at]);
            Some(offset(range.start)?..offset(range.end)?)
        };
        match self {
            Self::Removed(range) => in_input(range).map(Self::Removed),
            Self::Repeated(range) => in_input(range).map(Self::Repeated),
            Self::Zeroed(range) if Some(&range.end) == frames.output.last() => in_input(range).map(Self::Removed),
            _ => None,
        }
    }
}

/// The boundaries of the frames of one layer, in its input and in its output.
struct Frames {
    input: Vec<usize>,
    output: Vec<usize>,
}

/// A damaged backup, and the truth about it.
pub struct Case {
    pub members: Members,
    pub layers: Vec<Layer>,
    /// Each damage with the number of layers that were applied before it.
    pub damages: Vec<(usize, Damage)>,
    pub file: Vec<u8>,
    /// The damaged tar, if no checksum of any layer can show its damage.
    pub unchecked_tar: Option<Vec<u8>>,
}

impl Case {
    pub fn generate(seed: u64, available: &[Layer]) -> Self {
        let random = &mut Random::new(seed);
        let (members, tar, mut boundaries) = tar(random);
        let layer_count = [0, 1, 1, 1, 1, 1, 2, 2, 2][random.below(9)];
        let layers: Vec<Layer> = (0..layer_count).map(|_| available[random.below(available.len())]).collect();
        let damaged_stage = if random.below(2) == 0 { layer_count } else { random.below(layer_count + 1) };

        let mut case = Self { members, layers, damages: Vec::new(), file: tar.clone(), unchecked_tar: None };
        let mut frames: Vec<Frames> = Vec::new();
        for stage in 0..=layer_count {
            if stage == damaged_stage {
                let damage = Damage::random(random, &boundaries).aligned(&case.file, &boundaries);
                let in_tar =
                    frames.iter().rev().try_fold(damage.clone(), |damage, frames| damage.in_whole_frames(frames));
                case.file = damage.apply(&case.file, random);
                case.unchecked_tar =
                    in_tar.map(|damage| if stage == 0 { case.file.clone() } else { damage.apply(&tar, random) });
                case.damages.push((stage, damage));
            }
            if let Some(layer) = case.layers.get(stage).copied() {
                frames.push(case.encode(layer, &boundaries, random));
                boundaries.clone_from(&frames[stage].output);
            }
        }

        if layer_count > 0 && !case.file.is_empty() && random.below(5) == 0 {
            let damage = match Damage::random(random, &[case.file.len()]) {
                // These could hit whole frames.
                Damage::Zeroed(range) | Damage::Removed(range) if range.end == case.file.len() => Damage::Appended(100),
                damage => damage,
            };
            case.file = damage.apply(&case.file, random);
            case.damages.push((layer_count, damage));
        }
        case
    }

    /// Encodes the file in up to four frames, which may begin at `boundaries` of the data inside.
    fn encode(&mut self, layer: Layer, boundaries: &[usize], random: &mut Random) -> Frames {
        let length = self.file.len();
        let mut input = vec![0, length];
        for _ in 0..random.below(4) {
            let anywhere = random.below(length + 1);
            input.push(if random.below(3) > 0 {
                boundaries[random.below(boundaries.len())].min(length)
            } else {
                anywhere
            });
        }
        input.sort_unstable();
        input.dedup();

        let (mut encoded, mut output) = (Vec::new(), vec![0]);
        for frame in input.windows(2) {
            encoded.extend(layer.encode(&self.file[frame[0]..frame[1]]));
            output.push(encoded.len());
        }
        self.file = encoded;
        Frames { input, output }
    }
}

/// One tar, or two that were appended to each other. The boundaries are those of the members and of the archives.
fn tar(random: &mut Random) -> (Members, Vec<u8>, Vec<usize>) {
    let (mut members, mut bytes, mut boundaries) = (Members::new(), Vec::new(), vec![0]);
    let has_equal_sizes = random.below(6) == 0;
    for day in ["monday", "tuesday"].into_iter().take(1 + usize::from(random.below(3) == 0)) {
        let start = bytes.len();
        for number in 0..4 + random.below(8) {
            let size = if has_equal_sizes {
                1500
            } else {
                [0, 512, random.below(300), random.below(9000)][random.below(7).min(3)]
            };
            let content = content(random, size);
            let mut name = format!("{day}/{number}");
            let mut member = Tarball::default();
            if random.below(8) == 0 {
                name += &"-long".repeat(25);
                member = member.extension(b'L', format!("{name}\0").as_bytes());
            }
            let member = member.file(&name[..name.len().min(100)], &content).end();
            bytes.extend(&member[..member.len() - 1024]);
            boundaries.push(bytes.len());
            members.insert(name, content);
        }
        let record = [512, 10_240][random.below(2)];
        bytes.resize(start + (bytes.len() - start + 1024).next_multiple_of(record), 0);
        // Frames often end with an archive.
        boundaries.extend([bytes.len(); 4]);
    }
    (members, bytes, boundaries)
}

fn content(random: &mut Random, size: usize) -> Vec<u8> {
    let mut content = match random.below(5) {
        0 | 1 => (0..size)
            .flat_map(|_| format!("volume-{} {}\n", random.below(30), random.below(5)).into_bytes())
            .take(size)
            .collect(),
        2 | 3 => random.bytes(size),
        _ => random.bytes(size / 2),
    };
    content.resize(size, 0);
    content
}
