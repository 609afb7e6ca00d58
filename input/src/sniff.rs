//! Detection of a file's encoding, or of its binary format, from its first bytes.

/// The first bytes of a gzip stream.
pub const GZIP: &[u8] = b"\x1f\x8b";
/// The number of bytes that are examined for UTF-16 without a byte order mark.
const SAMPLE_BYTES: usize = 4096;

/// Signatures of files that are not text, each with a description and the fix.
const NOT_TEXT: [(&[u8], &str); 11] = [
    (GZIP, "gzip data: decompress it first"),
    (b"PK\x03\x04", "a ZIP archive or a spreadsheet (.xlsx, .ods): extract it, or save it as text"),
    (b"\xd0\xcf\x11\xe0", "an Office document (.xls, .doc): save it as text"),
    (b"\x28\xb5\x2f\xfd", "zstd data: decompress it first"),
    (b"\xfd7zXZ\0", "xz data: decompress it first"),
    (b"7z\xbc\xaf\x27\x1c", "a 7-Zip archive: extract it first"),
    (b"SQLite format 3\0", "an SQLite database: export it as text"),
    (b"%PDF-", "a PDF document, not text"),
    (b"{\\rtf", "rich text (RTF): save it as plain text"),
    (b"\xff\xfe\0\0", "UTF-32: save it as UTF-8"),
    (b"\0\0\xfe\xff", "UTF-32: save it as UTF-8"),
];

/// An encoding that can be recognized without guessing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unicode {
    /// UTF-8.
    Utf8,
    /// UTF-16, little-endian, as Windows writes it.
    Utf16Le,
    /// UTF-16, big-endian.
    Utf16Be,
}

/// Returns the encoding that a byte order mark declares, and the mark's length.
pub fn byte_order_mark(head: &[u8]) -> Option<(Unicode, usize)> {
    match head {
        [0xef, 0xbb, 0xbf, ..] => Some((Unicode::Utf8, 3)),
        [0xff, 0xfe, ..] => Some((Unicode::Utf16Le, 2)),
        [0xfe, 0xff, ..] => Some((Unicode::Utf16Be, 2)),
        _ => None,
    }
}

/// Returns the encoding of a text and the length of its byte order mark.
///
/// Without a mark, a text is UTF-16 if at least a third of its code units have a zero in the same half, as ASCII does there.
pub fn unicode(head: &[u8]) -> (Unicode, usize) {
    byte_order_mark(head).unwrap_or_else(|| {
        let units = head.as_chunks::<2>().0.iter().take(SAMPLE_BYTES / 2);
        let little = units.clone().filter(|[low, high]| *low != 0 && *high == 0).count();
        let big = units.clone().filter(|[high, low]| *low != 0 && *high == 0).count();
        // A file that starts as ASCII had UTF-16 appended to it.
        let starts_as_ascii =
            head.first_chunk::<4>().is_some_and(|start| start.iter().all(u8::is_ascii_graphic));
        let dominates =
            |ours: usize, theirs: usize| !starts_as_ascii && ours * 3 >= units.len() && ours > theirs * 4;
        match (dominates(little, big), dominates(big, little)) {
            (true, _) => (Unicode::Utf16Le, 0),
            (_, true) => (Unicode::Utf16Be, 0),
            _ => (Unicode::Utf8, 0),
        }
    })
}

/// Describes a file whose signature shows that it is not readable text, in words that complete "the file is".
pub fn not_text(head: &[u8]) -> Option<&'static str> {
    let has_at = |offset: usize, bytes: &[u8]| head.get(offset..).is_some_and(|rest| rest.starts_with(bytes));
    if has_at(0, b"BZh") && has_at(4, b"1AY&SY") {
        return Some("bzip2 data: decompress it first");
    }
    if has_at(257, b"ustar\0") || has_at(257, b"ustar  \0") {
        return Some("a tar archive: extract it first");
    }
    NOT_TEXT.iter().find(|(signature, _)| head.starts_with(signature)).map(|(_, description)| *description)
}
