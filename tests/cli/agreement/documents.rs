//! `find` sees what a spreadsheet shows. The markup follows ECMA-376, part 1.

use support::program;
use support::shell::Shell;

const PARTS: [(&str, &str); 6] = [
    (
        "xl/worksheets/sheet1.xml",
        r#"<row><c><v>19.989999999999998</v></c><c s="1"><v>36526</v></c><c s="2"><v>36527.5</v></c><c s="3"><v>36528</v></c></row>"#,
    ),
    (
        "xl/styles.xml",
        r#"<s><numFmt numFmtId="164" formatCode="dd.mm.yy"/><cellXfs><xf numFmtId="0"/><xf numFmtId="14"/><xf numFmtId="164"/><xf numFmtId="2"/></cellXfs></s>"#,
    ),
    ("xl/workbook.xml", r#"<workbook><sheet name="Profit &amp; loss" sheetId="1"/></workbook>"#),
    ("xl/sheet1.xml.rels", r#"<Relationship Target="https://example.org/offer" TargetMode="External"/>"#),
    ("docProps/core.xml", "<core><dc:creator>Accounting</dc:creator></core>"),
    ("visio/page1.xml", "<Shape><Text>Core router</Text></Shape>"),
];

#[test]
fn amounts_dates_names_and_links_are_found() {
    if !program("zip") {
        return;
    }
    let shell = Shell::new("mkdir -p xl/worksheets docProps visio");
    for (path, xml) in PARTS {
        shell.write(path, xml.as_bytes());
    }
    shell.ok(&format!("zip -q a.xlsx {}; tar -cf a.tar a.xlsx", PARTS.map(|(path, _)| path).join(" ")));

    // Day 36526 is 1 January 2000.
    for shown in [r"^19\.99$", "2000-01-01", "2000-01-02", "Profit & loss", "org/offer", "Accounting", "Core router"] {
        shell.ok(&format!("veritar find --nested --content '{shown}' a.tar"));
    }
    for hidden in ["2000-01-03", "2004-01", "99999", "sheetId"] {
        shell.fails(&format!("veritar find --nested --content {hidden} a.tar"), 1, &[]);
    }
}
