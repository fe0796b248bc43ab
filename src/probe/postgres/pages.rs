//! The probe `postgres-pages` verifies the page checksums in the files of tables and indexes
//! (`src/include/storage/checksum_impl.h`). It also collects the rows of system tables from these pages.
//!
//! The system tables list a server's databases and tables. Their rows later show which files a backup must have.

use veritar_core::{Pages, base_name, bytes_at, code, parent_path, to_u64};

use super::catalog::CatalogReader;
use super::data_file::DataFile;
use crate::evidence::Evidence;
use crate::kind::{Probe, ProbeInput, ProbeKind};
use crate::result::ProbeResult;

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "postgres-pages",
    about: "verifies the checksum of each page of a PostgreSQL table or index. The probe checks only the files that \
            store tables and indexes, which have names like `16384` or `16384.1`. It can verify the pages only if \
            both of these conditions are met:\n\
            \n\
            - The server has data checksums enabled.\n\
            - The server was stopped for the backup.\n\
            \n\
            The probe also reads the system tables, which list all databases and tables. A `[[checksums]]` rule then \
            checks that the files of these databases and tables exist",
    ..ProbeKind::new(|input: &ProbeInput<'_>| {
        let directory = parent_path(input.path).to_vec();
        Box::new(PagesProbe {
            next_page: first_page(base_name(input.path)),
            catalog: CatalogReader::in_directory(base_name(&directory)),
            directory,
            partial_page: Pages::default(),
            pages: 0,
            wrong_pages: 0,
            first_wrong_offset: None,
        })
    })
};

const PAGE_BYTES: usize = 8_192;
/// The offset of the two-byte checksum in a page.
const CHECKSUM_AT: usize = 8;
/// The number of pages in a full file. A larger table is split into several files.
const FILE_PAGES: u32 = 1 << 17;

struct PagesProbe {
    /// The address of the next page, or `None` if the file is not checked.
    next_page: Option<PageAddress>,
    directory: Vec<u8>,
    catalog: CatalogReader,
    /// The part of a page that has arrived.
    partial_page: Pages,
    pages: u64,
    wrong_pages: u64,
    first_wrong_offset: Option<u64>,
}

#[derive(Clone, Copy)]
struct PageAddress {
    /// The number in the name of the table's files.
    file: u32,
    /// The index of the page in the whole table. It is an input of the checksum.
    block: u32,
}

/// Returns the address of the first page in a file with a name such as `16384` or `16384.1`.
///
/// Other files are not checked. That includes free space maps and visibility maps, which the server rebuilds if they
/// are damaged.
fn first_page(name: &[u8]) -> Option<PageAddress> {
    let name = std::str::from_utf8(name).ok()?;
    let (file, part) = name.split_once('.').unwrap_or((name, "0"));
    let block = part.parse::<u32>().ok()?.checked_mul(FILE_PAGES)?;
    Some(PageAddress { file: file.parse().ok()?, block })
}

impl PagesProbe {
    fn check(&mut self, page: &[u8]) {
        let Some(PageAddress { file, block }) = self.next_page else { return };
        self.next_page = block.checked_add(1).map(|block| PageAddress { file, block });
        self.catalog.page(page);
        let offset = self.pages.saturating_mul(to_u64(PAGE_BYTES));
        self.pages = self.pages.saturating_add(1);

        let stored = bytes_at(page, CHECKSUM_AT).map(u16::from_le_bytes);
        // The field `pd_upper` is zero in a page that was never initialised. Such a page has no checksum.
        let is_new = page.get(14..16) == Some(&[0, 0]);
        if !is_new && stored != Some(checksum(page, block)) {
            self.wrong_pages = self.wrong_pages.saturating_add(1);
            self.first_wrong_offset.get_or_insert(offset);
        }
    }
}

impl Probe for PagesProbe {
    fn update(&mut self, bytes: &[u8]) {
        let mut rest = bytes;
        let mut pages = std::mem::take(&mut self.partial_page);
        while self.next_page.is_some()
            && let Some(page) = pages.next(&mut rest, PAGE_BYTES)
        {
            self.check(page);
        }
        self.partial_page = pages;
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        if self.wrong_pages > 0 {
            let message = format!("{} of {} pages do not match their checksums", self.wrong_pages, self.pages);
            result.add_fault(&code::POSTGRES_PAGE, self.first_wrong_offset, message);
        }
        if let Some(address) = self.next_page
            && !self.catalog.rows.is_empty()
        {
            let file = Box::new(DataFile::Catalog { number: address.file, rows: self.catalog.rows });
            result.evidence.push(Evidence::DataFile { directory: self.directory, file });
        }
        result
    }
}

/// The algorithm treats a page as rows of 32 numbers, and computes a separate sum for each column.
const LANES: usize = 32;
/// The initial value of each sum (`checksumBaseOffsets`).
const FIRST_SUMS: [u32; LANES] = [
    0x5B1F_36E9,
    0xB852_5960,
    0x02AB_50AA,
    0x1DE6_6D2A,
    0x79FF_467A,
    0x9BB9_F8A3,
    0x217E_7CD2,
    0x83E1_3D2C,
    0xF8D4_474F,
    0xE39E_B970,
    0x42C6_AE16,
    0x9932_16FA,
    0x7B09_3B5D,
    0x98DA_FF3C,
    0xF718_902A,
    0x0B1C_9CDB,
    0xE58F_764B,
    0x1876_36BC,
    0x5D7B_3BB1,
    0xE73D_E7DE,
    0x92BE_C979,
    0xCCA6_C0B2,
    0x304A_0979,
    0x85AA_43D4,
    0x7831_25BB,
    0x6CA8_EAA2,
    0xE407_EAC6,
    0x4B5C_FC3E,
    0x9FBF_8C76,
    0x15CA_20BE,
    0xF2CA_9FD3,
    0x959B_D756,
];

/// One round of PostgreSQL's variant of the FNV-1a hash.
fn mix(sum: u32, value: u32) -> u32 {
    let mixed = sum ^ value;
    mixed.wrapping_mul(16_777_619) ^ (mixed >> 17)
}

fn checksum(page: &[u8], block: u32) -> u16 {
    let mut sums = FIRST_SUMS;
    let mut add = |row: &[u8; LANES * 4]| {
        for (sum, value) in sums.iter_mut().zip(row.as_chunks::<4>().0) {
            *sum = mix(*sum, u32::from_le_bytes(*value));
        }
    };
    let Some((first, rest)) = page.split_first_chunk::<{ LANES * 4 }>() else { return 0 };
    // The checksum field is treated as zero.
    let mut first = *first;
    for byte in first.iter_mut().skip(CHECKSUM_AT).take(2) {
        *byte = 0;
    }
    add(&first);
    rest.as_chunks().0.iter().for_each(add);

    // Each sum gets two more rounds. The sums and the block number are then folded into a number from 1 to 65,535.
    let combined = sums.iter().fold(block, |combined, sum| combined ^ mix(mix(*sum, 0), 0));
    u16::try_from(combined % 65_535).unwrap_or_default().saturating_add(1)
}
