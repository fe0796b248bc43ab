//! Detects stray text, such as an error message, inside a `CREATE TABLE` statement of a MySQL dump.
//!
//! MySQL writes each column definition on its own line, which ends with a comma. If a line has no such comma, the next
//! line must continue the same definition, so it must begin with one of the words in [`CONTINUATIONS`]. Any other word
//! there is stray text.

/// The types and attributes with which a hand-written column definition may continue on the next line.
const CONTINUATIONS: &str = " ALWAYS AND AS ASCII AUTO_INCREMENT BIGINT BINARY BIT BLOB BOOL BOOLEAN BTREE BY BYTE CASCADE CASE CHAR CHARACTER \
    CHARSET CHECK COLLATE COLUMN_FORMAT COMMENT COMPRESSED CONSTRAINT CURRENT_TIMESTAMP DATE DATETIME DEC DECIMAL DEFAULT DELETE DOUBLE DYNAMIC \
    ELSE END ENFORCED ENGINE_ATTRIBUTE ENUM FALSE FIXED FLOAT FOREIGN FOR GENERATED GEOMCOLLECTION GEOMETRY GEOMETRYCOLLECTION HASH \
    IGNORED INET4 INET6 INT INTEGER INVISIBLE JSON KEY KEY_BLOCK_SIZE LINESTRING LONG LONGBLOB LONGTEXT MATCH MEDIUMBLOB MEDIUMINT \
    MEDIUMTEXT MULTILINESTRING MULTIPOINT MULTIPOLYGON NATIONAL NCHAR NO NOT NOW NULL NUMERIC NVARCHAR ON OR PARSER PERSISTENT POINT POLYGON \
    PRECISION PRIMARY REAL REFERENCES REF_SYSTEM_ID RESTRICT ROW SECONDARY_ENGINE_ATTRIBUTE SERIAL SET SIGNED SMALLINT SRID START STORAGE STORED \
    SYSTEM TEXT THEN TIME TIMESTAMP TINYBLOB TINYINT TINYTEXT TRUE UNICODE UNIQUE UNSIGNED UPDATE USING UUID VALUE VARBINARY VARCHAR VARYING \
    VECTOR VERSIONING VIRTUAL VISIBLE WHEN WITH WITHOUT YEAR ZEROFILL ";

/// Words after which a name may be on the next line.
const BEFORE_NAMES: &str = " CHARSET COLLATE CONSTRAINT FULLTEXT INDEX KEY REFERENCES SET SPATIAL UNIQUE ";

const MAX_WORD_BYTES: usize = 32;

#[derive(Default)]
pub(super) struct DefinitionLines {
    /// Whether the statement is a `CREATE TABLE`.
    is_active: bool,
    /// The number of open brackets. The column definitions are at depth 1.
    depth: u64,
    /// The last byte other than white space.
    last: u8,
    /// The current or most recent word, in upper case.
    word: Vec<u8>,
    is_in_word: bool,
    /// Whether the current line must continue a definition, and its first word has not been checked yet.
    expects_continuation: bool,
    is_wrong: bool,
}

impl DefinitionLines {
    /// Takes a piece of the statement outside of quotes.
    pub(super) fn add_code(&mut self, text: &[u8]) {
        if !self.is_active {
            return;
        }
        for byte in text {
            if byte.is_ascii_alphanumeric() || *byte == b'_' {
                if !self.is_in_word {
                    self.is_in_word = true;
                    self.word.clear();
                }
                if self.word.len() < MAX_WORD_BYTES {
                    self.word.push(byte.to_ascii_uppercase());
                }
                self.last = *byte;
                continue;
            }
            self.end_word();
            match byte {
                b'(' => self.depth = self.depth.saturating_add(1),
                b')' => self.depth = self.depth.saturating_sub(1),
                b'\n' => self.expects_continuation = self.depth == 1 && !matches!(self.last, b',' | b'('),
                _ => {}
            }
            if !byte.is_ascii_whitespace() {
                self.last = *byte;
                self.expects_continuation = false;
            }
        }
    }

    /// Handles the opening `quote` of a string or name. `statement` is the start of the current statement. The check
    /// begins at the first quote of a `CREATE TABLE`, which opens the name of the table.
    pub(super) fn add_quote(&mut self, quote: u8, statement: &[u8]) {
        self.is_active |= statement.starts_with(b"CREATE TABLE ");
        if !self.is_active {
            return;
        }
        self.end_word();
        // A line that begins with a quoted name defines a new column, unless the previous word asks for a name.
        if self.expects_continuation && quote == b'`' {
            self.is_wrong |= !is_listed(BEFORE_NAMES, &self.word);
        }
        self.expects_continuation = false;
        self.last = quote;
    }

    /// Handles the start of a comment. Any line may follow a comment, so the reader continues as it does after a comma.
    pub(super) fn forget_last(&mut self) {
        self.last = b',';
        self.expects_continuation = false;
    }

    /// Ends the current word, and checks it if it is the first word of a line that must continue a definition.
    fn end_word(&mut self) {
        if !self.is_in_word {
            return;
        }
        self.is_in_word = false;
        if self.expects_continuation {
            self.expects_continuation = false;
            let is_number = self.word.first().is_some_and(u8::is_ascii_digit);
            self.is_wrong |= !is_number && !is_listed(CONTINUATIONS, &self.word);
        }
    }

    /// Whether some line neither began a definition nor continued one.
    pub(super) fn is_wrong(&self) -> bool {
        self.is_wrong
    }
}

/// Whether `word` is in `words`, a list in which each word has a space on both sides.
fn is_listed(words: &str, word: &[u8]) -> bool {
    memchr::memmem::find(words.as_bytes(), &[b" ", word, b" "].concat()).is_some()
}
