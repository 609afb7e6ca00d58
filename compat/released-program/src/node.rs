//! `witan-node`.

use std::path::{Path, PathBuf};
use witan_node::config::{Config, ConfigError, Overrides, Problem, Setting};
use witan_node::home::{self, Home, Keys};
use witan_node::keys::{self, Password, PasswordSource};
use witan_node::{NodeError, run};
use witan_types::{Genesis, PublicKey, SecretKey};

read!(Keys { node: SecretKey, validator: Option<SecretKey> });

signatures! {
    run => fn(&Path, &Overrides, &PasswordSource) -> Result<(), NodeError>;
    Config::load => fn(Option<&Path>, &Overrides) -> Result<Config, ConfigError>;
    Config::check => fn(&Config) -> Vec<Problem>;
    Overrides::set => fn(&mut Overrides, String, String);
    Home::new => fn(PathBuf) -> Home;
    Home::create => fn(&Home) -> Result<(), NodeError>;
    Home::data_path => fn(&Home) -> PathBuf;
    Home::config => fn(&Home, &Overrides) -> Result<Config, NodeError>;
    Home::genesis => fn(&Home) -> Result<Genesis, NodeError>;
    Home::keys => fn(&Home, &PasswordSource) -> Result<Keys, NodeError>;
    home::read_genesis => fn(&Path) -> Result<Genesis, NodeError>;
    PasswordSource::File => fn(PathBuf) -> PasswordSource;
    keys::generate => fn() -> SecretKey;
    keys::write_plain => fn(&Path, &SecretKey) -> Result<(), NodeError>;
    keys::write_encrypted => fn(&Path, &SecretKey, &Password) -> Result<(), NodeError>;
    keys::read_public => fn(&Path) -> Result<PublicKey, NodeError>;
    keys::load => fn(&Path, &PasswordSource) -> Result<SecretKey, NodeError>;
}

struct OwnSetting(String);

impl Setting for OwnSetting {
    fn read(value: &toml::Value) -> Result<OwnSetting, String> {
        Ok(OwnSetting(value.to_string()))
    }
    fn show(&self) -> String {
        self.0.clone()
    }
}
