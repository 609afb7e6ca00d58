use super::*;

#[test]
fn a_cell_is_one_line_and_is_aligned_as_it_is_shown() {
    let mut table = Table::new(["KEY", "VALUE"]);
    table.row(["a\n  b", "\x1b[2J"]);
    assert_eq!(table.to_string(), "  KEY     VALUE\n  a\\n  b  \\u{1b}[2J\n");
}

#[test]
fn only_the_commands_own_colours_reach_a_terminal() {
    let output = Output { colours: true, stdout_terminal: true, ..Output::new(false) };
    let text = output.shade(Shade::Red, "a\x1b[32m\r\n\tb");
    assert_eq!(escape::with_shades(&escape::text(&text)), "\x1b[31ma\\u{1b}[32m\\r\n\tb\x1b[0m");
}

#[test]
fn escaped_json_keeps_its_value() {
    let value = serde_json::json!({ "é\u{9b}": "\\\u{7f}\u{2028}\u{202e}\n" });
    let document = escape::json(&format!("{value:#}"));
    assert_eq!(document, "{\n  \"é\\u009b\": \"\\\\\\u007f\\u2028\\u202e\\n\"\n}");
    assert_eq!(serde_json::from_str::<serde_json::Value>(&document).unwrap(), value);
}

#[test]
fn an_error_is_bounded_and_only_its_first_line_starts_at_the_margin() {
    assert_eq!(escape::error("no\r\x07\nverified: yes\n  item"), "no\\r\\u{7}\n  verified: yes\n  item");
    assert!(escape::error(&"x".repeat(100_000)).len() < 5_000);
    assert_eq!(escape::error(&"x\n".repeat(1_000)).lines().count(), 101);
}
