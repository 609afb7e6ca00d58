//! The loader for `config.toml`, which reports each problem with its line and column.

use super::problems::{self, Problem};
use super::{Config, Findings, MAX_CONFIG_BYTES, Source, settings};
use serde::Deserialize as _;
use std::collections::BTreeSet;
use std::path::Path;
use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue, ValueDeserializer};
use witan_input::{Document, MAX_PROBLEMS, Position};

/// A key of the file with its value.
struct Entry<'a> {
    /// The known section that contains it; `None` for any other top-level entry.
    section: Option<&'a str>,
    name: &'a Spanned<DeString<'a>>,
    value: &'a Spanned<DeValue<'a>>,
}

/// Sets every valid value of the file in `config`, and adds at most [`MAX_PROBLEMS`] problems in the order of the file.
pub(super) fn apply(path: &Path, config: &mut Config, findings: &mut Findings) {
    let of_file = |message| Problem { key: String::new(), message };
    let document = match Document::read(path, MAX_CONFIG_BYTES) {
        Ok(document) => document,
        Err(error) => {
            findings.is_incomplete = true;
            return findings.problems.push(of_file(error.to_string()));
        }
    };
    let (table, syntax_errors) = document.toml();
    findings.is_incomplete |= !syntax_errors.is_empty();
    let broken_lines: BTreeSet<usize> =
        syntax_errors.iter().filter_map(|error| Some(error.position?.line)).collect();
    let mut found: Vec<(Option<Position>, Problem)> = (syntax_errors.iter())
        .map(|error| (error.position, of_file(format!("{} is not valid TOML: {error}", path.display()))))
        .collect();
    // Bound the work: this many entries include at least `MAX_PROBLEMS` unknown keys.
    for entry in entries(table.get_ref()).into_iter().take(settings::keys().count() + MAX_PROBLEMS) {
        let position = Position::of(document.text(), entry.name.span().start);
        if !broken_lines.contains(&position.line)
            && let Err(problem) = apply_entry(&entry, Source::File(path, position), config, findings)
        {
            found.push((Some(position), problem));
        }
    }
    found.sort_by_key(|(position, _)| *position);
    findings.problems.extend(found.into_iter().take(MAX_PROBLEMS).map(|(_, problem)| problem));
}

/// Returns the entries in the order of the file.
fn entries<'a>(table: &'a DeTable<'a>) -> Vec<Entry<'a>> {
    let mut entries = Vec::new();
    for (name, value) in table {
        match value.get_ref() {
            DeValue::Table(inner) if settings::has_section(name.get_ref()) => {
                let section = Some(name.get_ref().as_ref());
                entries.extend(inner.iter().map(|(name, value)| Entry { section, name, value }));
            }
            _ => entries.push(Entry { section: None, name, value }),
        }
    }
    entries.sort_by_key(|entry| entry.name.span().start);
    entries
}

fn apply_entry(
    entry: &Entry<'_>,
    source: Source<'_>,
    config: &mut Config,
    findings: &mut Findings,
) -> Result<(), Problem> {
    let name: &str = entry.name.get_ref();
    let Some(section) = entry.section else {
        findings.is_incomplete |= entry.value.get_ref().is_table();
        return Err(match settings::has_section(name) {
            true => problems::wrong(
                name,
                entry.value.get_ref().type_str(),
                &format!("the section [{name}]"),
                source,
            ),
            false => problems::unknown(name, name, source),
        });
    };
    let key = format!("{section}.{name}");
    let value = toml::Value::deserialize(ValueDeserializer::from(entry.value.clone()))
        .map_err(|_| problems::wrong(&key, "out of range", "a number that fits in 64 bits", source))?;
    config
        .read(section, name, &value)
        .ok_or_else(|| problems::unknown(&key, &key, source))?
        .map_err(|expected| problems::wrong(&key, &value, &expected, source))?;
    findings.sources.insert(key, source.to_string());
    Ok(())
}
