//! Exports in JSON, XML and CSV, which must be accepted if they are complete, and reported if they are truncated.

use veritar_archive::SingleFile;
use veritar_probe::damage_probe;

use crate::pieces::Random;
use crate::prober::{Prober, check_faults};
use crate::seeds::{self, Seeds};

/// Checks the input as an export, and then as the text inside an XML and a CSV file.
pub(crate) fn exports(data: &[u8]) {
    check_faults(&export_probe().run_in_any_split(data), data);

    let trimmed = data.trim_ascii();
    if matches!(trimmed, [b'{' | b'[', ..]) && serde_json::from_slice::<serde_json::Value>(trimmed).is_ok() {
        check_document(trimmed);
    }

    let text = String::from_utf8_lossy(data).replace('\0', "");
    check_document(xml_with(&text).as_bytes());
    check_csv_value(&text);
}

pub(crate) fn seeds() -> Seeds {
    seeds::own("exports")
}

fn export_probe() -> Prober<'static> {
    Prober::new(|input| damage_probe(SingleFile::Export, input), b"data.export")
}

fn is_accepted(export: &[u8]) -> bool {
    export_probe().run(&[export]).faults().is_empty()
}

/// `document` must be well-formed, and must end with its last closing bracket.
fn check_document(document: &[u8]) {
    assert!(is_accepted(document), "refused {}", document.escape_ascii());
    let truncated = &document[..=Random::from(document).below(document.len() - 1)];
    assert!(!is_accepted(truncated), "accepted {}", truncated.escape_ascii());
}

/// Writes an XML document with a node for each line of `text`. The length of the line selects the kind of node.
fn xml_with(text: &str) -> String {
    let mut xml = "<?xml version=\"1.0\"?>\n<root>".to_owned();
    let mut open_items: usize = 0;
    for line in text.lines() {
        let escaped = line.replace('&', "&amp;").replace('<', "&lt;");
        let node = match line.len() % 7 {
            0 => {
                open_items += 1;
                format!("<item a=\"{}\">", escaped.replace('"', "&quot;"))
            }
            1 if open_items > 0 => {
                open_items -= 1;
                "</item>".to_owned()
            }
            2 => format!("<item a='{}'/>", escaped.replace('\'', "&apos;")),
            3 => format!("<!--{}-->", line.replace('-', "_")),
            4 => format!("<![CDATA[{}]]>", line.replace("]]>", "]] >")),
            5 => format!("<?app {}?>", line.replace("?>", "? >")),
            _ => escaped.replace('>', "&gt;"),
        };
        xml.push_str(&node);
    }
    format!("{xml}{}</root>", "</item>".repeat(open_items))
}

/// Checks a file whose last value is `text` in quotes, with and without the closing quote.
fn check_csv_value(text: &str) {
    let truncated = format!("id,text\n1,\"{}", text.replace('"', "\"\""));
    assert!(is_accepted(format!("{truncated}\"").as_bytes()), "refused {text:?}");
    // Writers quote in different ways, so the probe accepts every file that ends with a line break.
    assert!(truncated.ends_with('\n') || !is_accepted(truncated.as_bytes()), "accepted {truncated:?}");
}
