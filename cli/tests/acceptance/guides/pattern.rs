//! Matches output against a page, where `...` stands for any text within a line, or alone for any lines.

pub(super) const WILDCARD: &str = "...";
/// Starts the notes that a command prints only if it is slow.
const PROGRESS: &str = "Still waiting";

/// Ignores blank lines, trailing spaces and progress notes.
pub(super) fn matches(pattern: &str, output: &str) -> bool {
    matches_lines(&lines(pattern), &lines(output))
}

pub(super) fn is_only_wildcards(pattern: &str) -> bool {
    pattern.contains(WILDCARD) && pattern.replace(WILDCARD, "").trim().is_empty()
}

fn lines(text: &str) -> Vec<&str> {
    text.lines().map(str::trim_end).filter(|line| !line.is_empty() && !line.starts_with(PROGRESS)).collect()
}

fn matches_lines(pattern: &[&str], lines: &[&str]) -> bool {
    match (pattern, lines) {
        ([], []) => true,
        ([WILDCARD, rest @ ..], _) => (0..=lines.len()).any(|skipped| matches_lines(rest, &lines[skipped..])),
        ([first, rest @ ..], [line, others @ ..]) => matches_line(first, line) && matches_lines(rest, others),
        _ => false,
    }
}

fn matches_line(pattern: &str, line: &str) -> bool {
    let Some((first, rest)) = pattern.split_once(WILDCARD) else { return pattern == line };
    let Some(mut left) = line.strip_prefix(first) else { return false };
    let mut parts: Vec<&str> = rest.split(WILDCARD).collect();
    let last = parts.pop().unwrap();
    for part in parts {
        let Some((_, after)) = left.split_once(part) else { return false };
        left = after;
    }
    left.ends_with(last)
}

#[test]
fn only_wildcards_match_other_text() {
    assert!(matches("a ... c\n...\nend", "a b c\nx\ny\n\nend \n"));
    assert!(matches("block ... of group ...\n...", "block 7 of group 1"));
    assert!(matches("a", "Still waiting: n1 is syncing.\na"));
    assert!(!matches("a ... d", "a b c"));
    assert!(!matches("a", "a\nb"));
    assert!(!matches("a\nb", "a"));
    assert!(!matches("", "a"));
}
