//! The format and the rules of `tokens.json`.

use crate::error::NodeError;
use crate::home::Home;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::os::unix::fs::PermissionsExt as _;
use witan_input::Document;
use witan_rpc::Encoding;
use witan_rpc::server::{Grant, Scope, Token};
use witan_types::Hash;
use witan_types::transaction::MAX_KEY_BYTES;

const MAX_FILE_BYTES: u64 = 1024 * 1024;
const MAX_TOKENS: usize = 1000;
const MAX_PREFIXES: usize = 64;
const MAX_NAME_BYTES: usize = 64;
/// The write permission of the group and of all others. Reading is harmless, because the file has no secret.
const SHARED_WRITE: u32 = 0o022;

/// A named token, without its secret.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NamedToken {
    /// The name, which is unique in a home.
    pub name: String,
    /// The hash of the secret. It is parsed separately, so that no error quotes a secret that was pasted here.
    hash: String,
    /// What it may do.
    pub scopes: BTreeSet<Scope>,
    /// `None` for all keys. The field is required, so that a lost line cannot widen a token.
    #[serde(deserialize_with = "Option::deserialize")]
    pub prefixes: Option<Vec<String>>,
    /// The encoding of the prefixes.
    #[serde(default = "utf8")]
    pub encoding: Encoding,
}

fn utf8() -> Encoding {
    Encoding::Utf8
}

impl NamedToken {
    /// Describes the token with this `secret`.
    pub fn new(
        name: &str,
        secret: &Token,
        scopes: BTreeSet<Scope>,
        prefixes: Option<&[Vec<u8>]>,
    ) -> NamedToken {
        let encoding = Encoding::Utf8.for_all(prefixes.unwrap_or_default().iter().map(Vec::as_slice));
        let prefixes = prefixes.map(|all| all.iter().map(|prefix| encoding.write(prefix)).collect());
        NamedToken { name: name.into(), hash: secret.digest().to_string(), scopes, prefixes, encoding }
    }

    /// Returns the hash and the grant, or else an invalid field with its problem.
    fn parse(&self) -> Result<(Hash, Grant), (&'static str, String)> {
        let is_plain = self.name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        if !is_plain || !(1..=MAX_NAME_BYTES).contains(&self.name.len()) {
            return Err((
                "name",
                format!("a name must have 1 to {MAX_NAME_BYTES} ASCII letters, digits, `-`, `_` or `.`"),
            ));
        }
        let Ok(hash) = self.hash.parse() else {
            return Err((
                "hash",
                "expected the hash that `witan token add` wrote: 0x and 64 hex digits".into(),
            ));
        };
        if self.scopes.is_empty() {
            return Err(("scopes", "a token needs a scope: read, submit or both".into()));
        }
        let prefixes =
            self.prefixes.as_deref().map(|texts| decode_prefixes(texts, self.encoding)).transpose();
        Ok((hash, Grant::new(self.scopes.clone(), prefixes.map_err(|why| ("prefixes", why))?)))
    }
}

fn decode_prefixes(texts: &[String], encoding: Encoding) -> Result<Vec<Vec<u8>>, String> {
    if texts.is_empty() {
        return Err("expected at least one prefix, or null for all keys".into());
    }
    if texts.len() > MAX_PREFIXES {
        return Err(format!("a token may have at most {MAX_PREFIXES} prefixes"));
    }
    let decode = |text: &String| match encoding.read(text).map_err(|error| error.to_string())? {
        bytes if bytes.len() <= MAX_KEY_BYTES && bytes.first().is_some_and(|first| *first != 0) => Ok(bytes),
        _ => Err(format!("a prefix must have 1 to {MAX_KEY_BYTES} bytes, and not start with a zero byte")),
    };
    texts.iter().map(decode).collect()
}

/// The named tokens of a home.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TokenList {
    tokens: Vec<NamedToken>,
}

impl TokenList {
    /// Reads a home's list, if it has one.
    ///
    /// # Errors
    /// If the file is unreadable or invalid, or other users can change it.
    pub fn read(home: &Home) -> Result<Option<TokenList>, NodeError> {
        let path = home.tokens_path();
        let refuse = |why: String| NodeError::TokenList { path: path.clone(), why };
        let metadata = match path.metadata() {
            // A dangling link must not turn authentication off.
            Err(error) if error.kind() == ErrorKind::NotFound && !path.is_symlink() => return Ok(None),
            metadata => metadata.map_err(NodeError::file("read", &path))?,
        };
        if !metadata.is_file() {
            return Err(refuse("it is not a regular file".into()));
        }
        if metadata.permissions().mode() & SHARED_WRITE != 0 {
            return Err(refuse(format!("other users can change it: run `chmod 600 {}`", path.display())));
        }
        let document = Document::read(&path, MAX_FILE_BYTES).map_err(|error| refuse(error.details()))?;
        let list: TokenList = document.json().map_err(|error| refuse(error.details()))?;
        let problems = list.problems();
        if problems.is_empty() {
            Ok(Some(list))
        } else {
            Err(refuse(document.json_error(problems).details()))
        }
    }

    /// The tokens, oldest first.
    pub fn tokens(&self) -> &[NamedToken] {
        &self.tokens
    }

    /// Appends a token, which [`TokenList::render`] validates.
    pub fn push(&mut self, token: NamedToken) {
        self.tokens.push(token);
    }

    /// Removes a token, and returns whether it existed.
    pub fn remove(&mut self, name: &str) -> bool {
        self.tokens.extract_if(.., |token| token.name == name).count() > 0
    }

    /// Returns the text of the file.
    ///
    /// # Errors
    /// The first reason for which a node would reject it.
    pub fn render(&self) -> Result<String, String> {
        if let Some((_, why)) = self.problems().into_iter().next() {
            return Err(why);
        }
        let text = serde_json::to_string_pretty(self).map_err(|error| error.to_string())? + "\n";
        if text.len() as u64 > MAX_FILE_BYTES {
            return Err(format!("the list of tokens would exceed {MAX_FILE_BYTES} bytes"));
        }
        Ok(text)
    }

    pub(super) fn grants(&self) -> impl Iterator<Item = (Hash, Grant)> {
        self.tokens.iter().filter_map(|token| token.parse().ok())
    }

    /// Each problem, with its path in the JSON document.
    fn problems(&self) -> Vec<(String, String)> {
        if self.tokens.len() > MAX_TOKENS {
            return vec![("tokens".into(), format!("a node may have at most {MAX_TOKENS} named tokens"))];
        }
        let (mut names, mut hashes, mut problems) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
        for (index, token) in self.tokens.iter().enumerate() {
            let (field, why) = match token.parse() {
                Err(problem) => problem,
                Ok(_) if !names.insert(&token.name) => {
                    ("name", format!("a token named {} already exists", token.name))
                }
                // Revoking one name would leave the secret valid.
                Ok((hash, _)) if !hashes.insert(hash) => ("hash", "another token has the same secret".into()),
                Ok(_) => continue,
            };
            problems.push((format!("tokens[{index}].{field}"), why));
        }
        problems
    }
}
