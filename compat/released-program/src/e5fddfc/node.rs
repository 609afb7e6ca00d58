//! `witan-node`.

use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use witan_node::NodeError;
use witan_node::config::Config;
use witan_node::home::Home;
use witan_node::keys::PasswordSource;
use witan_node::maintenance::{self, SnapshotReport};
use witan_node::preflight::{self, Finding, Topic};
use witan_node::signer::{self, Listen, Options, Report, SignerHome};
use witan_node::tokens::{NamedToken, TokenList};
use witan_types::{ChainId, NodeId};

read!(Finding { topic: Topic, is_error: bool, message: String });
read!(Options { listen: Vec<Listen>, allowed: Vec<NodeId> });
read!(Report { chain: ChainId, signed: u64, refused: u64, clients: Vec<String> });

signatures! {
    preflight::check => fn(&Home, &Config, &PasswordSource) -> Vec<Finding>;
    signer::run => fn(&SignerHome, &Options, &PasswordSource) -> Result<(), NodeError>;
    signer::status => fn(&SignerHome) -> Result<Report, NodeError>;
    SignerHome::new => fn(PathBuf) -> SignerHome;
    SignerHome::create_state => fn(&SignerHome, ChainId) -> Result<(), NodeError>;
    Listen::Socket => fn(PathBuf) -> Listen;
    Listen::Tls => fn(SocketAddr) -> Listen;
    TokenList::read => fn(&Home) -> Result<Option<TokenList>, NodeError>;
    TokenList::tokens => fn(&TokenList) -> &[NamedToken];
    maintenance::open_snapshot => fn(&Path) -> Result<File, NodeError>;
    maintenance::restore_snapshot_from => fn(File, &Path, &Home, &dyn Fn(&str)) -> Result<SnapshotReport, NodeError>;
}
