//! Write permissions by key prefix.

use super::state::write_item;
use super::{Encoded, TextAccount};
use crate::encoding::{Blob, Encoding};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The result of `chain_listWriteRules`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WriteRuleList {
    /// The protected prefixes, in ascending order. A key under one or more of them needs a grant on one of those.
    pub items: Vec<WriteRuleView>,
}

/// A protected prefix.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WriteRuleView {
    /// The prefix.
    pub prefix: Blob,
    /// The accounts that may write under it.
    pub writers: Vec<TextAccount>,
    /// The prefix's encoding, if it could not be represented in the requested one.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub encoding: Option<Encoding>,
}

impl Encoded for WriteRuleList {
    fn write_as(&mut self, encoding: Encoding) {
        self.items
            .iter_mut()
            .for_each(|rule| rule.encoding = write_item(Some(&mut rule.prefix), None, encoding));
    }
}
