//! Write permissions by key prefix. The root group decides them, and every shard enforces its own copy.

use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::codec::{bounded, bounded_bytes};
use witan_types::contract::{code_keys, descriptor_key};
use witan_types::transaction::MAX_KEY_BYTES;
use witan_types::{Account, Action, Key, Op, Transaction, Wire};

/// The maximum number of protected prefixes.
pub const MAX_WRITE_RULES: usize = 256;
/// The maximum number of grants over all prefixes. All rules fit into one message to a new shard.
pub const MAX_WRITE_GRANTS: usize = 2_048;

/// A protected prefix.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct WriteRule {
    /// The prefix. An empty one covers all keys.
    #[borsh(deserialize_with = "bounded_bytes::<MAX_KEY_BYTES, _>")]
    pub prefix: Vec<u8>,
    /// The accounts that may write under it, in ascending order.
    #[borsh(deserialize_with = "bounded::<MAX_WRITE_GRANTS, _, _>")]
    pub writers: Vec<Account>,
}

/// All protected prefixes, in ascending order. A key under one or more of them needs a grant on one of those.
#[derive(Clone, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct WriteRules(#[borsh(deserialize_with = "bounded::<MAX_WRITE_RULES, _, _>")] pub Vec<WriteRule>);

impl Wire for WriteRules {
    const MAX_BYTES: usize = 4 + MAX_WRITE_RULES * (8 + MAX_KEY_BYTES) + MAX_WRITE_GRANTS * 32;
}

impl WriteRules {
    /// The first key that a transaction writes without permission.
    pub fn forbidden_key<'a>(&self, transaction: &'a Transaction) -> Option<&'a Key> {
        transaction.ops.iter().filter_map(Op::written_key).find(|key| !self.permits(&transaction.signer, key))
    }

    /// Whether a transaction lacks a grant. A deploy or an upgrade needs one for the contract's code, and a call for its
    /// descriptor. Forced writes need none.
    pub(crate) fn forbids(&self, transaction: &Transaction) -> bool {
        let lacks_grant = |op: &Op| {
            op.contract(&transaction.signer).is_some_and(|contract| {
                let [code, _] = code_keys(&contract);
                let key = if op.code().is_some() { code } else { descriptor_key(&contract) };
                !self.permits(&transaction.signer, &key)
            })
        };
        !self.0.is_empty()
            && !transaction.is_forced()
            && (self.forbidden_key(transaction).is_some() || transaction.ops.iter().any(lacks_grant))
    }

    /// The longest protected prefix of a key.
    pub(crate) fn prefix_of(&self, key: &Key) -> Option<&[u8]> {
        self.0.iter().map(|rule| rule.prefix.as_slice()).rfind(|prefix| key.0.starts_with(prefix))
    }

    /// Whether an account may write a key, as far as these rules go.
    pub fn permits(&self, account: &Account, key: &Key) -> bool {
        let mut rules = self.0.iter().filter(|rule| key.0.starts_with(&rule.prefix)).peekable();
        rules.peek().is_none() || rules.any(|rule| rule.writers.binary_search(account).is_ok())
    }

    /// Returns the rules after an action. Revoking the last grant leaves its prefix protected.
    ///
    /// # Errors
    /// The limit that they would exceed, as a sentence for users.
    pub fn after(&self, action: &Action) -> Result<WriteRules, String> {
        let mut rules = self.0.clone();
        match action {
            Action::AllowWriter { prefix, account, allowed } => {
                if *allowed && let Err(at) = rules.binary_search_by_key(&prefix, |rule| &rule.prefix) {
                    rules.insert(at, WriteRule { prefix: prefix.clone(), writers: Vec::new() });
                }
                if let Some(rule) = rules.iter_mut().find(|rule| rule.prefix == *prefix) {
                    rule.writers.retain(|writer| writer != account);
                    rule.writers.extend(allowed.then_some(*account));
                    rule.writers.sort_unstable();
                }
            }
            Action::OpenPrefix { prefix } => rules.retain(|rule| rule.prefix != *prefix),
            _ => {}
        }
        if rules.iter().any(|rule| rule.prefix.len() > MAX_KEY_BYTES) {
            Err(format!("a prefix has at most {MAX_KEY_BYTES} bytes"))
        } else if rules.len() > MAX_WRITE_RULES {
            Err(format!("at most {MAX_WRITE_RULES} prefixes may be protected"))
        } else if rules.iter().map(|rule| rule.writers.len()).sum::<usize>() > MAX_WRITE_GRANTS {
            Err(format!("all prefixes together have at most {MAX_WRITE_GRANTS} grants"))
        } else {
            Ok(WriteRules(rules))
        }
    }
}
