//! Links between Markdown pages lead to files and headings that exist.

use super::{files, none, workspace};
use std::collections::BTreeSet;
use std::path::Path;

/// Returns the numbered lines outside fenced code blocks.
fn prose(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut is_code = false;
    (1..).zip(text.lines()).filter(move |(_, line)| {
        is_code ^= line.trim_start().starts_with("```");
        !is_code
    })
}

/// Returns the anchors that GitHub gives the headings.
fn anchors(text: &str) -> BTreeSet<String> {
    let titles =
        prose(text).filter_map(|(_, line)| line.strip_prefix('#')?.trim_start_matches('#').strip_prefix(' '));
    let is_kept = |character: &char| character.is_alphanumeric() || " -_".contains(*character);
    titles
        .map(|title| title.to_lowercase().chars().filter(is_kept).collect::<String>().replace(' ', "-"))
        .collect()
}

/// Returns the relative links of a line.
fn links(line: &str) -> Vec<String> {
    let outside_code: String = line.split('`').step_by(2).collect();
    let targets = outside_code.split("](").skip(1).filter_map(|rest| rest.split_once(')'));
    targets.map(|(target, _)| target.to_owned()).filter(|target| !target.contains("://")).collect()
}

fn resolves(page: &Path, link: &str) -> bool {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = if file.is_empty() { page.to_owned() } else { page.parent().unwrap().join(file) };
    let has_anchor = || std::fs::read_to_string(&target).is_ok_and(|text| anchors(&text).contains(anchor));
    target.exists() && (anchor.is_empty() || has_anchor())
}

#[test]
fn every_link_between_pages_resolves() {
    let mut found = Vec::new();
    // The parts of docs/rpc.md link from that page's folder, and are checked there.
    let is_page = |path: &str| path.ends_with(".md") && !path.starts_with("rpc/tests/reference/");
    for (path, text) in files().into_iter().filter(|(path, _)| is_page(path)) {
        for (number, line) in prose(&text) {
            let broken = links(line).into_iter().filter(|link| !resolves(&workspace().join(&path), link));
            found.extend(broken.map(|link| format!("{path}:{number}: {link} leads nowhere")));
        }
    }
    none(&found);
}

#[test]
fn a_link_needs_both_its_file_and_its_heading() {
    assert_eq!(links("[a](x.md#b), `[c](code)` and [d](https://example.org)"), ["x.md#b"]);
    assert_eq!(anchors("## Is `it` well?\n```\n# comment\n```"), BTreeSet::from(["is-it-well".to_owned()]));
    let page = workspace().join("docs/ARCHITECTURE.md");
    assert!(resolves(&page, "../README.md") && resolves(&page, "#invariants"));
    assert!(!resolves(&page, "README.txt") && !resolves(&page, "../README.md#no-such-heading"));
}
