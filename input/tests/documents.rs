//! Documents in every tolerated form, and the problems reported for invalid ones.

#![expect(clippy::unwrap_used, reason = "a failed test should stop")]

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde::Deserialize;
use serde::de::IgnoredAny;
use witan_input::{Document, MAX_PROBLEMS};

#[derive(Debug, Deserialize, PartialEq)]
#[serde(deny_unknown_fields)]
struct Team {
    name: String,
    members: Vec<Member>,
}

#[derive(Debug, Deserialize, PartialEq)]
#[serde(deny_unknown_fields)]
struct Member {
    id: u8,
    address: std::net::IpAddr,
}

fn read(bytes: &[u8]) -> Result<String, String> {
    let document = Document::from_reader("file", bytes, 1024).map_err(|error| error.to_string())?;
    Ok(document.text().to_owned())
}

fn problems(text: &str) -> Vec<String> {
    let error = Document::from_text("file", text).json::<Team>().unwrap_err();
    error.problems.iter().map(ToString::to_string).collect()
}

#[test]
fn the_size_limit_holds_for_an_endless_stream() {
    assert_eq!(read(&[b'x'; 1024]).unwrap().len(), 1024);
    let error = Document::from_reader("pipe", std::io::repeat(b'x'), 1024).unwrap_err();
    assert_eq!(error.to_string(), "pipe: its size is above the limit of 1024 bytes");
}

#[test]
fn a_missing_file_and_a_folder_are_named() {
    let folder = tempfile::tempdir().unwrap();
    for path in [folder.path().to_owned(), folder.path().join("missing")] {
        let error = Document::read(&path, 1024).unwrap_err().to_string();
        assert!(error.starts_with(&format!("{}: can't read it", path.display())), "{error}");
    }
}

#[test]
fn invalid_text_is_located_and_not_quoted() {
    assert_eq!(
        read(b"first\r\nsecret\xe9").unwrap_err(),
        "file: line 2, column 7: the text is not valid UTF-8: save the file as UTF-8"
    );
    assert!(
        read(b"\xff\xfea\0\0\xd8b\0").unwrap_err().contains("line 1, column 2: the text is not valid UTF-16")
    );
    assert!(read(b"\x1f\x8b\x08").unwrap_err().contains("gzip"));
    assert!(!format!("{:?}", Document::from_text("file", "secret")).contains("secret"));
}

#[test]
fn all_problems_are_reported_once_with_their_original_paths() {
    let text = r#"{
  "nmae": "red",
  "members": [
    {"id": 256, "address": "nowhere"},
    {"id": 1, "address": "::1"},
    7,
    {"id": 2, "id": 3}
  ]
}"#;
    let expected = [
        "line 1, column 1: missing field `name`",
        "line 2, column 3: nmae: unknown field `nmae`, expected `name` or `members`",
        "line 4, column 6: members[0].id: invalid value: integer `256`, expected u8",
        "line 4, column 17: members[0].address: invalid IP address syntax",
        "line 6, column 5: members[2]: invalid type: integer `7`, expected struct Member",
        "line 7, column 5: members[3]: missing field `address`",
        "line 7, column 15: duplicate field `id`",
    ];
    assert_eq!(problems(text), expected);
}

#[test]
fn a_syntax_error_names_its_likely_cause() {
    for (text, cause) in [
        ("{\n // note\n}", "line 2, column 2: invalid JSON: key must be a string: JSON has no comments"),
        ("{\"name\": “red”}", "typographic quote"),
        ("{\"name\":\u{a0}1}", "non-breaking space"),
        ("{\"name\": \"C:\\dir\"}", "backslash"),
        ("{\"name\": 1,}", "trailing comma"),
        ("{\"name\": ", "ends too early"),
        ("{\"name\": NaN}", "no NaN"),
        ("", "empty"),
    ] {
        let found = problems(text);
        assert!(found.len() == 1 && found.concat().contains(cause), "{text:?}: {found:?}");
    }
}

#[test]
fn nesting_and_the_report_are_bounded() {
    let nested =
        |depth| Document::from_text("file", &("[".repeat(depth) + &"]".repeat(depth))).json::<IgnoredAny>();
    assert!(nested(127).is_ok());
    assert!(nested(1_000_000).unwrap_err().to_string().contains("column 128: nested deeper than the limit"));
    let many = format!("{{\"name\": \"red\", \"members\": [{}]}}", ["0"; 500].join(","));
    assert_eq!(problems(&many).len(), MAX_PROBLEMS);
    let long = problems(&format!("{{\"\\u001b{}\": 1}}", "x".repeat(10_000))).concat();
    assert!(long.len() < 1000 && !long.contains('\u{1b}'));
}

#[test]
fn a_text_too_large_for_a_full_report_still_gets_its_first_problem() {
    let text = format!("{{\"name\": 1, \"members\": [{}0]}}", "0,".repeat(1_100_000));
    assert_eq!(problems(&text), ["line 1, column 10: invalid type: integer `1`, expected a string"]);
}

#[test]
fn a_broken_rule_is_located_by_its_path_or_closest_ancestor() {
    let document = Document::from_text("file", "{\"é\": 1, \"list\": [\n{\"a\": 1},\n{\"a\": 2}]}");
    let error =
        document.json_error(["list[1].a", "list[0].absent", "list"].map(|path| (path.into(), path.into())));
    let expected = "file: 3 problems:\n  line 1, column 10: list\n  line 2, column 1: list[0].absent\n  line 3, column 2: list[1].a";
    assert_eq!(error.to_string(), expected);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn every_encoding_and_line_end_gives_the_same_text(
        lines in proptest::collection::vec("setting = \\PC{0,5}", 1..8),
        line_end in "\n|\r\n|\r",
        mark in "\u{feff}?",
    ) {
        let text = mark + &lines.join(&line_end);
        let utf16 = |unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
        for bytes in [text.clone().into_bytes(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
            prop_assert_eq!(read(&bytes), Ok(lines.join("\n")));
        }
    }
}

#[test]
fn a_text_of_tiny_containers_is_refused_before_it_becomes_a_tree() {
    let list = |item: &str| format!("[{}0]", item.repeat(100_000));
    for item in [r#"{"a":0},"#, "{},", "[[0]],"] {
        let error = Document::from_text("file", &list(item)).json::<IgnoredAny>().unwrap_err();
        assert!(error.to_string().contains("too many values"), "{item}: {error}");
    }
    // The densest op, numbers, and brackets that are only text.
    for item in [r#"{"op":"get","key":"a"},"#, "0,", r#""\"{[{[{[","#] {
        Document::from_text("file", &list(item)).json::<IgnoredAny>().unwrap();
    }
}

#[test]
fn padding_does_not_raise_the_limit_of_tokens() {
    let text = format!(r#"[{{"a":0}},1]{}"#, " ".repeat(100));
    assert_eq!(witan_input::json::check_tokens(&text, 22), Ok(()));
    assert_eq!(witan_input::json::check_tokens(&text, 21).unwrap_err().offset, 8);
}

#[test]
fn untrusted_text_is_escaped_and_keeps_its_ends() {
    use witan_input::text::{clip, escape};
    assert_eq!(escape("é\n\r\x1b\u{9b}\u{2028}\u{202e}\\"), r"é\n\r\u{1b}\u{9b}\u{2028}\u{202e}\");
    assert_eq!([clip("é\ncd", 4), clip("é\ncdé", 4)], [r"é\ncd", r"é\n…dé"]);
}

#[test]
fn a_string_that_an_error_would_inflate_is_refused_before_it_is_parsed() {
    for character in ["\x7f", "\u{80}", "\u{300}", r"\b", r"\f"] {
        let text = format!("\"{}\"", character.repeat((1 << 20) + 1));
        let error = Document::from_text("file", &text).json::<u8>().unwrap_err();
        assert!(error.to_string().contains("outside printable ASCII"), "{character:?}: {error}");
    }
    // A long proof in hex, and many values of the largest size.
    let value = format!("\"{}\",", "\x7f".repeat(1 << 16));
    let text = format!("[{}\"{}\"]", value.repeat(20), "bf".repeat(1 << 20));
    Document::from_text("file", &text).json::<Vec<String>>().unwrap();
}

#[test]
fn a_problem_keeps_only_an_excerpt_of_a_long_value() {
    let text = format!("\"{}\"", "x".repeat(100_000));
    let message = Document::from_text("file", &text).json::<u8>().unwrap_err().problems.remove(0).message;
    assert!(message.len() < 1_000 && message.ends_with("expected u8"), "{message:.1000}");
}

#[test]
fn an_excerpt_is_the_clipped_message() {
    use witan_input::text::{MAX_EXCERPT_CHARS, clip, excerpt};
    for length in [0, 149, 299, 300, 301, 5_000] {
        let half: String = "é\nabcde".chars().cycle().take(length).collect();
        assert_eq!(excerpt(format_args!("{half}{half}")), clip(&half.repeat(2), MAX_EXCERPT_CHARS));
    }
}
