//! The names of the environment variables that set configuration.

use super::{ENVIRONMENT_PREFIX, problems, settings};

/// Returns the variable that sets `section.name`.
pub(super) fn variable_of(section: &str, name: &str) -> String {
    format!("{ENVIRONMENT_PREFIX}{}__{}", section.to_uppercase(), name.to_uppercase())
}

/// Returns the key that a variable names, which may not exist; `None` without the prefix or two underscores.
pub(super) fn key_of_variable(name: &str) -> Option<String> {
    let rest = name.strip_prefix(ENVIRONMENT_PREFIX)?;
    let (section, name) = rest.split_once("__")?;
    Some(format!("{}.{}", section.to_ascii_lowercase(), name.to_ascii_lowercase()))
}

/// Whether the variable sets an existing configuration key.
pub fn is_setting_variable(variable: &str) -> bool {
    let key = key_of_variable(variable);
    let key = key.as_deref().and_then(|key| key.split_once('.'));
    settings::keys().any(|known| Some(known) == key)
}

/// Suggests a replacement for a misspelled variable, among the settings and `others`. Case, separators and a missing
/// section are ignored.
pub fn similar_variable(variable: &str, others: &[String]) -> Option<String> {
    let letters = |name: &str| {
        let name = name.to_ascii_uppercase().replace(|letter: char| !letter.is_alphanumeric(), "");
        name.strip_prefix(ENVIRONMENT_PREFIX.trim_end_matches('_')).unwrap_or(&name).to_owned()
    };
    let settings = || settings::keys().map(|(section, name)| (name, variable_of(section, name)));
    let known: Vec<(String, String)> =
        (others.iter().cloned().chain(settings().map(|(_, variable)| variable)))
            .map(|variable| (letters(&variable), variable))
            .chain(settings().map(|(name, variable)| (letters(name), variable)))
            .collect();
    let closest = problems::closest(&letters(variable), known.iter(), |(letters, _)| letters.as_str());
    closest.map(|(_, variable)| variable.clone())
}
