//! JSON Lines and JSON arrays.

use super::*;
use crate::commands::import::records::MAX_RECORD_BYTES;

#[test]
fn numbers_keep_their_text_at_any_depth() {
    for number in ["98765432109876543210987", "0.30000000000000004441", "7.50", "1E+3", "-0", "1e999"] {
        let file = format!(
            "{{\"key\":\"a\",\"value\": {number}}}\n{{\"key\":\"b\",\"value\":{{\"z\": [{number}], \"a\": \" \"}}}}"
        );
        assert_eq!(
            outcome("a.jsonl", file),
            [format!("a={number}"), format!("b={{\"z\":[{number}],\"a\":\" \"}}")]
        );
    }
}

#[test]
fn arrays_and_sequences_are_recognized_under_any_name() {
    for file in [
        r#"[{"key":"a","value":"],\"{"},{"value":2,"key":"b"}]"#,
        "\u{feff}[\r\n  {\r\n \"key\": \"a\", \"value\": \"],\\\"{\"\r\n },\r\n {\"key\": \"b\", \"value\": 2}\r\n]\r\n",
        "{\n \"key\": \"a\",\n \"value\": \"],\\\"{\"\n}\n{\n \"key\": \"b\",\n \"value\": 2\n}\n",
        r#"[["a","],\"{"],["b",2]]"#,
        "[\"a\",\"],\\\"{\"]\n[\"b\",2]\n",
        "{\"key\":\"a\",\"value\":\"],\\\"{\"}\r{\"key\":\"b\",\"value\":2}\r",
    ] {
        for name in ["a.json", "a.jsonl", "a.csv", "-"] {
            assert_eq!(outcome(name, file), ["a=],\"{", "b=2"], "{name}: {file:?}");
        }
    }
    assert!(outcome("a.json", "[ ]").is_empty());
}

#[test]
fn a_damaged_first_line_leaves_the_file_json_lines() {
    for first in ["some, text", "{\"key\": \"x\", \"value\":", "{\"key\": \"x"] {
        assert_eq!(outcome("-", format!("{first}\n{{\"key\":\"a\",\"value\":1}}\n")), ["1: BAD_JSON", "a=1"]);
    }
}

#[test]
fn records_on_one_line_have_their_own_identity() {
    let lines = lines_of(&open("a.json", r#"[{"key":"a","value":1},7,{"key":"a","value":2}]"#).unwrap());
    let ids: Vec<_> = lines.iter().flatten().map(|record| (record.id, record.line)).collect();
    assert_eq!(ids, [(1, 1), (3, 1)]);
    assert!(lines[1].as_ref().unwrap_err().detail.starts_with("record 2: "));
}

#[test]
fn a_repeated_field_is_rejected_at_any_depth() {
    for record in [r#"{"key":"a","value":1,"value":2}"#, r#"{"key":"a","value":[{"n":1,"\u006e":2}]}"#] {
        let lines = lines_of(&open("a.jsonl", record).unwrap());
        assert!(lines[0].as_ref().unwrap_err().detail.contains("duplicate field"), "{lines:?}");
    }
}

#[test]
fn flags_select_fields_and_allow_others() {
    let file = r#"{"sku":"a","stock":3,"price":1.50}"#;
    assert_eq!(outcome("a.jsonl", file), ["1: BAD_JSON"]);
    assert_eq!(outcome("a.jsonl --key-column sku --value-column price", file), ["a=1.50"]);
    assert_eq!(
        outcome("a.jsonl --key-column id", r#"{"id":12345678901234567890123,"value":"x"}"#),
        ["12345678901234567890123=x"]
    );
}

#[test]
fn a_syntax_error_in_an_array_loads_nothing() {
    let record = r#"{"key":"a","value":1}"#;
    assert_refused("a.json", format!("[{record},\n{record}"), "truncated");
    assert_refused("a.json", format!("[{record},\n{record},]"), "line 2: invalid JSON: trailing comma");
    assert_refused("a.json", format!("[{record}\n{record}]"), "line 2: invalid JSON: expected `,`");
    assert_refused("a.json", format!("[{record},,{record}]"), "invalid JSON");
    assert_refused("a.json", format!("[{record},\n{{\n\"key\":a}}]"), "line 3: invalid JSON");
    assert_refused("a.json", format!("[{record}] x"), "expected `[` or `{`");
}

#[test]
fn nesting_and_size_are_bounded() {
    let nested = |depth| format!("{{\"key\":\"a\",\"value\":{}{}}}", "[".repeat(depth), "]".repeat(depth));
    assert!(outcome("a.jsonl", nested(126))[0].starts_with("a=[["));
    assert_eq!(outcome("a.jsonl", nested(127)), ["1: BAD_JSON"]);
    assert_eq!(outcome("a.jsonl", nested(100_000)), ["1: BAD_JSON"]);
    assert_refused("a.json", "[".repeat(100_000), "limit of 127 levels");
    let large = format!("[{{\"key\":\"a\",\"value\":\"{}\"}},\n[\"b\",1]]", "x".repeat(MAX_RECORD_BYTES));
    assert_eq!(outcome("a.json", large), ["1: LINE_TOO_LONG", "b=1"]);
}
