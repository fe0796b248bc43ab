//! Builds bbolt databases page by page, valid and invalid ones.

/// The usual page size.
pub const PAGE: usize = 4096;
pub const NO_FREELIST: u64 = u64::MAX;

/// A page header.
pub fn header(id: u64, flags: u16, count: u16, overflow: u32) -> Vec<u8> {
    let mut bytes = id.to_le_bytes().to_vec();
    bytes.extend(flags.to_le_bytes());
    bytes.extend(count.to_le_bytes());
    bytes.extend(overflow.to_le_bytes());
    bytes
}

/// The fields of a meta page.
#[derive(Debug, Clone, Copy)]
pub struct Meta {
    pub page_size: u32,
    pub root: u64,
    pub freelist: u64,
    pub pages: u64,
    pub txid: u64,
}

/// A meta page with a valid checksum, filled up to the page size.
pub fn meta(index: u64, meta: Meta) -> Vec<u8> {
    let mut body = 0xED0C_DAED_u32.to_le_bytes().to_vec();
    body.extend(2_u32.to_le_bytes());
    body.extend(meta.page_size.to_le_bytes());
    body.extend([0; 4]);
    body.extend(meta.root.to_le_bytes());
    body.extend([0; 8]);
    for number in [meta.freelist, meta.pages, meta.txid] {
        body.extend(number.to_le_bytes());
    }
    let hash = body
        .iter()
        .fold(0xCBF2_9CE4_8422_2325_u64, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01B3));
    let mut page = header(index, 4, 0, 0);
    page.extend(body);
    page.extend(hash.to_le_bytes());
    page.resize(usize::try_from(meta.page_size).unwrap().clamp(page.len(), 1 << 20), 0);
    page
}

/// Fills up the last page with zeros, and sets the number of overflow pages.
fn padded(mut page: Vec<u8>) -> Vec<u8> {
    let pages = page.len().div_ceil(PAGE);
    page.resize(pages * PAGE, 0);
    page[12..16].copy_from_slice(&u32::try_from(pages - 1).unwrap().to_le_bytes());
    page
}

/// An element of a leaf page.
#[derive(Debug, Clone)]
pub struct Element {
    pub key: Vec<u8>,
    pub value: Vec<u8>,
    pub is_bucket: bool,
}

pub fn pair(key: &[u8], value: &[u8]) -> Element {
    Element { key: key.to_vec(), value: value.to_vec(), is_bucket: false }
}

/// A bucket with pages of its own.
pub fn bucket(key: &[u8], root: u64) -> Element {
    let value = [root.to_le_bytes(), [0; 8]].concat();
    Element { key: key.to_vec(), value, is_bucket: true }
}

/// A bucket that is stored in its leaf.
pub fn inline_bucket(key: &[u8], elements: &[Element]) -> Element {
    let value = [vec![0; 16], leaf_bytes(0, elements)].concat();
    Element { key: key.to_vec(), value, is_bucket: true }
}

fn leaf_bytes(id: u64, elements: &[Element]) -> Vec<u8> {
    let mut page = header(id, 2, u16::try_from(elements.len()).unwrap(), 0);
    let mut at = 16 * elements.len();
    for (index, element) in elements.iter().enumerate() {
        let sizes = [at - 16 * index, element.key.len(), element.value.len()];
        page.extend(u32::from(element.is_bucket).to_le_bytes());
        sizes.iter().for_each(|size| page.extend(u32::try_from(*size).unwrap().to_le_bytes()));
        at += element.key.len() + element.value.len();
    }
    for element in elements {
        page.extend(&element.key);
        page.extend(&element.value);
    }
    page
}

/// A leaf page with its overflow pages.
pub fn leaf(id: u64, elements: &[Element]) -> Vec<u8> {
    padded(leaf_bytes(id, elements))
}

pub fn branch(id: u64, children: &[(&[u8], u64)]) -> Vec<u8> {
    let mut page = header(id, 1, u16::try_from(children.len()).unwrap(), 0);
    let mut at = 16 * children.len();
    for (index, (key, child)) in children.iter().enumerate() {
        page.extend(u32::try_from(at - 16 * index).unwrap().to_le_bytes());
        page.extend(u32::try_from(key.len()).unwrap().to_le_bytes());
        page.extend(child.to_le_bytes());
        at += key.len();
    }
    children.iter().for_each(|(key, _)| page.extend(*key));
    padded(page)
}

/// A freelist. From 65,535 pages on, the count is its first number.
pub fn freelist(id: u64, pages: &[u64]) -> Vec<u8> {
    let mut page = header(id, 16, u16::try_from(pages.len()).unwrap_or(u16::MAX), 0);
    if pages.len() >= 0xFFFF {
        page.extend((pages.len() as u64).to_le_bytes());
    }
    pages.iter().for_each(|number| page.extend(number.to_le_bytes()));
    padded(page)
}

/// A database with these pages after its two meta pages.
pub fn database(root: u64, freelist: u64, pages: &[Vec<u8>]) -> Vec<u8> {
    let rest = pages.concat();
    let count = 2 + (rest.len() / PAGE) as u64;
    let fields = |txid| Meta { page_size: PAGE as u32, root, freelist, pages: count, txid };
    [meta(0, fields(8)), meta(1, fields(7)), rest].concat()
}

/// A database of nine pages: two meta pages, a freelist, the root with an inline bucket and a bucket of three pages,
/// and two free pages, one of them an old leaf.
pub fn sample() -> Vec<u8> {
    database(3, 2, &sample_pages())
}

/// The pages of [`sample`] after the meta pages.
pub fn sample_pages() -> Vec<Vec<u8>> {
    vec![
        freelist(2, &[7, 8]),
        leaf(3, &[inline_bucket(b"inline", &[pair(b"a", b"1"), pair(b"b", b"2")]), bucket(b"tree", 4)]),
        branch(4, &[(b"k0", 5), (b"k2", 6)]),
        leaf(5, &[pair(b"k0", b"zero"), pair(b"k1", &[7; 1000])]),
        leaf(6, &[pair(b"k2", b"two"), pair(b"k3", b"")]),
        leaf(7, &[pair(b"z", b"old"), pair(b"y", b"and out of order")]),
        vec![0; PAGE],
    ]
}
