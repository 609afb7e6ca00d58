//! Encodings, compression, and the identity of a file in its journal.

use super::*;

#[test]
fn utf16_is_detected_with_and_without_its_mark() {
    for text in ["\u{feff}key\tvalue\r\np/1\tné 😀\r\n", "key\tvalue\r\np/1\tné 😀\r\n"] {
        for unit in [u16::to_le_bytes, u16::to_be_bytes] {
            assert_eq!(outcome("a.txt", utf16(text, unit)), ["p/1=né 😀"]);
            assert_eq!(outcome("a.txt --encoding utf-16", utf16(text, unit)), ["p/1=né 😀"]);
        }
    }
}

#[test]
fn a_malformed_sequence_rejects_its_row_instead_of_being_replaced() {
    let part = |text| utf16(text, u16::to_le_bytes);
    let file = [part("\u{feff}p/1,"), vec![0x00, 0xd8], part("x\np/2,y\np/3,z"), vec![0x41]].concat();
    assert_eq!(outcome("a.csv", file), ["1: NOT_UTF8", "p/2=y", "3: NOT_UTF8"]);
}

#[test]
fn utf16_appended_to_utf8_is_refused() {
    let file = [b"key,value\r\n".to_vec(), utf16("p/1,x\r\np/2,y\r\np/3,z\r\n", u16::to_le_bytes)].concat();
    assert_refused("a.csv", file, "UTF-16 appended to UTF-8");
}

#[test]
fn a_code_page_is_never_guessed() {
    let file = b"p/1,plain\np/2,cr\xe8me \x80\n";
    assert_refused("a.csv", file, "line 2 is not UTF-8");
    assert_eq!(outcome("a.csv --encoding cp1252", file), ["p/1=plain", "p/2=crème €"]);
    assert_eq!(outcome("a.csv --encoding utf-8", file), ["p/1=plain", "2: NOT_UTF8"]);
    assert_eq!(outcome("a.csv --encoding Shift_JIS", b"p/1,\x83\x5c\x83\x7c\n"), ["p/1=ソポ"]);
    assert_refused("a.csv --encoding latin-1", "\u{feff}p/1,x\n", "byte order mark says UTF-8");
}

#[test]
fn gzip_is_detected_by_content_and_read_through_all_members() {
    assert_eq!(outcome("a.csv", [gzip(b"p/1,x\n"), gzip(b"p/2,y\n")].concat()), ["p/1=x", "p/2=y"]);
    assert_eq!(outcome("a.TSV.gz", gzip(b"p/1\tx,y\n")), ["p/1=x,y"]);
}

#[test]
fn damaged_gzip_loads_nothing_even_if_the_damage_is_beyond_the_sample() {
    let whole = gzip(format!("p/1,{}\n", "x".repeat(1000)).repeat(2000).as_bytes());
    assert_refused("a.csv.gz", &whole[..whole.len() - 20], "damaged or truncated");
}

#[test]
fn gzip_expansion_is_bounded() {
    assert_refused(
        "a.jsonl.gz",
        gzip(&vec![b'x'; 1 << 20]).repeat(129),
        "expands beyond the limit of 134217728 bytes",
    );
}

#[test]
fn other_binary_formats_are_named() {
    assert_refused("a.xlsx", b"PK\x03\x04\x14\0", "spreadsheet");
    assert_refused("a.csv", b"\xff\xfe\0\0a\0\0\0", "UTF-32");
    assert_refused("a.gz", gzip(&gzip(b"p/1,x\n")), "gzip data");
}

#[test]
fn a_journal_is_shared_only_between_equal_readings() {
    let fingerprint = |command, file: &str| open(command, file).unwrap().fingerprint().unwrap();
    let released =
        |file: &str, format| format!("{} {format} hex=false", witan_types::sha256(&[file.as_bytes()]));
    for (name, file) in
        [("a.csv", "key,value\np/1,\"x\"\n"), ("a.jsonl", "{\"key\":\"a\",\"value\":\"1\"}\nbad\n")]
    {
        assert_eq!(fingerprint(name, file), released(file, &name[2..]));
    }
    // The release lost or changed records of these.
    for (name, file) in [
        ("a.csv", "p/1,2\" pipe\np/2,x\n"),
        ("a.csv", "p/1,x,\n"),
        ("a.csv", "p/1,x\r\r\n"),
        ("a.jsonl", "{\"key\":\"a\",\"value\":1.50}"),
    ] {
        assert_ne!(fingerprint(name, file), released(file, &name[2..]));
    }
    let file = "p/1,x\np/2,y\n";
    let flags = [
        "a.csv",
        "a.csv --header yes",
        "a.csv --key-column 2",
        "a.csv --skip-lines 1",
        "a.csv --encoding cp1252",
    ];
    let distinct: std::collections::BTreeSet<_> =
        flags.into_iter().map(|command| fingerprint(command, file)).collect();
    assert_eq!(distinct.len(), flags.len());
}
