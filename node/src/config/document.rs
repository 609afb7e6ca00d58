//! Access to settings by key, for the commands that show and edit a configuration.

use super::settings::KEYS;
use super::{Config, ConfigError, Findings, Source, environment, problems};
use serde::Serialize;

/// One setting of a loaded configuration.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct SettingInfo {
    /// The key, such as `rpc.listen`.
    pub key: String,
    /// The value in effect.
    pub value: toml::Value,
    /// The default value.
    pub default: toml::Value,
    /// Its description.
    pub description: String,
    /// The environment variable that overrides it.
    pub variable: String,
}

impl Config {
    /// Returns every setting, in the order of the configuration file.
    pub fn settings(&self) -> Vec<SettingInfo> {
        let defaults = Config::default();
        let info = |(section, name): (&str, &str)| {
            let (value, description) = self.describe(section, name)?;
            Some(SettingInfo {
                key: format!("{section}.{name}"),
                value: value.parse().ok()?,
                default: defaults.describe(section, name)?.0.parse().ok()?,
                description: description.trim().to_owned(),
                variable: environment::variable_of(section, name),
            })
        };
        let keys = KEYS.iter().flat_map(|(section, names)| names.iter().map(move |name| (*section, *name)));
        keys.filter_map(info).collect()
    }

    /// Returns one setting.
    ///
    /// # Errors
    /// If there is no such key.
    pub fn setting(&self, key: &str) -> Result<SettingInfo, ConfigError> {
        let found = self.settings().into_iter().find(|info| info.key == key);
        found.ok_or_else(|| ConfigError { problems: vec![problems::unknown(key, key, Source::Flag)] })
    }

    /// Returns the text of a configuration file with some values replaced, and with its comments and layout. The values
    /// are written as on the command line.
    ///
    /// # Errors
    /// If the text is not TOML, a key is unknown, or a value is invalid.
    pub fn edit(text: &str, changes: &[(String, String)]) -> Result<String, ConfigError> {
        let refuse = |message: String| ConfigError {
            problems: vec![problems::Problem { key: String::new(), message }],
        };
        let mut document: toml_edit::DocumentMut = text
            .parse()
            .map_err(|error: toml_edit::TomlError| refuse(format!("not valid TOML: {}", error.message())))?;
        let (mut config, mut findings) = (Config::default(), Findings::default());
        for (key, value) in changes {
            config.apply_text(key, value, key, Source::Flag, &mut findings);
            let (section, name) = key.split_once('.').unwrap_or((key, ""));
            let Some((shown, _)) = config.describe(section, name) else { continue };
            // A host name in a listen address stays a name.
            let is_address = name == "listen";
            let Ok(mut new) =
                (if is_address { Ok(value.as_str().into()) } else { shown.parse::<toml_edit::Value>() })
            else {
                continue;
            };
            let table = document.entry(section).or_insert_with(toml_edit::table).as_table_like_mut();
            let table = table.ok_or_else(|| refuse(format!("`{section}` is not a section")))?;
            match table.get_mut(name).and_then(toml_edit::Item::as_value_mut) {
                Some(old) => {
                    *new.decor_mut() = old.decor().clone();
                    *old = new;
                }
                None => drop(table.insert(name, new.into())),
            }
        }
        if findings.problems.is_empty() {
            Ok(document.to_string())
        } else {
            Err(ConfigError { problems: findings.problems })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edit(text: &str, key: &str, value: &str) -> Result<String, ConfigError> {
        Config::edit(text, &[(key.into(), value.into())])
    }

    #[test]
    fn every_setting_has_a_value_and_a_description() {
        let settings = Config::default().settings();
        assert_eq!(settings.len(), KEYS.iter().map(|(_, names)| names.len()).sum::<usize>());
        assert!(settings.iter().all(|info| info.value == info.default && !info.description.is_empty()));
    }

    #[test]
    fn an_edit_keeps_comments_and_other_values() {
        let text = "# mine\n[rpc]\n# why\nmax_batch = 5 # small\nhosts = [\"a\"]\n";
        assert_eq!(edit(text, "rpc.max_batch", "7").unwrap(), text.replace("= 5", "= 7"));
        let named = edit(text, "node.name", "a \"b\"\n[x]").unwrap();
        assert!(named.starts_with(text) && named.parse::<toml::Table>().unwrap().len() == 2, "{named}");
        assert!(edit(text, "rpc.max_bach", "7").unwrap_err().to_string().contains("rpc.max_batch"));
        assert!(
            edit(text, "rpc.max_batch", "many").is_err() && edit("rpc = 1", "rpc.max_batch", "1").is_err()
        );
    }
}
