//! Transactions: decoded and judged by form here, by meaning in the backend.

use super::{Handle, HandleFrom, Origin, Service, authorize, write_as};
use crate::any_json::AnyJson;
use crate::encoding::Encoding;
use crate::error::RpcError;
use crate::methods::{
    DEFAULT_WAIT_MS, GetTransaction, MAX_WAIT_MS, PrepareTransaction, SubmitBatch, SubmitTransaction,
};
use crate::parameter::{Parameter as _, TxInput};
use crate::transaction_json::{signed_from_json, unsigned_from_json, unsigned_to_json};
use crate::view::{self, BatchItem, PreparedView};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};
use witan_types::transaction::MAX_TRANSACTION_BYTES;
use witan_types::{SignedTransaction, TransactionError, Wire, codec, sha256};

/// The client libraries' default lifetime of a transaction, before the network's parameters adjust it.
const LIFETIME: Duration = Duration::from_secs(60);

/// The transaction in either form, if its form is right. `name` is the parameter's, for errors.
pub(super) fn read_signed(
    input: &TxInput,
    name: &str,
    encoding: Encoding,
) -> Result<SignedTransaction, RpcError> {
    let signed = match input {
        TxInput::Bytes(bytes) => SignedTransaction::decode(bytes)?,
        TxInput::Neither(why) => return Err(RpcError::parameter_got(name, TxInput::expected(), why)),
        TxInput::Json(json) => {
            let signed = signed_from_json(json, name, encoding)?;
            check_size(signed.size())?;
            signed
        }
    };
    signed.transaction.check_form()?;
    Ok(signed)
}

pub(super) fn check_size(size: usize) -> Result<(), RpcError> {
    if size > MAX_TRANSACTION_BYTES { Err(TransactionError::TooLarge(size).into()) } else { Ok(()) }
}

/// Fills in the absent fields as a client library would.
fn complete(mut draft: Map<String, Value>, service: &Service) -> Map<String, Value> {
    let network = LazyCell::new(|| service.backend.genesis());
    draft.entry("chain").or_insert_with(|| network.chain.to_string().into());
    draft.entry("salt").or_insert_with(|| rand::random::<u64>().to_string().into());
    draft.entry("expiresAtMs").or_insert_with(|| {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let expiry = now.saturating_add(network.genesis.parameters.lifetime(LIFETIME));
        u64::try_from(expiry.as_millis()).unwrap_or(u64::MAX).into()
    });
    draft
}

impl Handle for PrepareTransaction {
    async fn handle(self, service: &Service) -> Result<PreparedView, RpcError> {
        let encoding = self.encoding.unwrap_or_default();
        let transaction = unsigned_from_json(&complete(self.unsigned, service), "unsigned", encoding)?;
        transaction.check_form()?;
        let signing_bytes = transaction.signing_bytes();
        check_size(signing_bytes.len())?;
        let tx_id = witan_types::TxId(sha256(&[&signing_bytes]));
        let mut json = unsigned_to_json(&transaction, encoding);
        // The submission then means the same bytes, whatever its own `encoding` is.
        json.entry("encoding").or_insert_with(|| encoding.name().into());
        let encoded = codec::encode(&transaction);
        Ok(PreparedView { signing_bytes, tx_id, transaction: AnyJson(json.into()), encoded })
    }
}

impl HandleFrom for SubmitTransaction {
    async fn handle_from(self, service: &Service, origin: Origin) -> Result<view::TxStatusView, RpcError> {
        let timeout_ms = self.timeout_ms.unwrap_or(DEFAULT_WAIT_MS);
        if timeout_ms > MAX_WAIT_MS {
            return Err(RpcError::parameter_got("timeoutMs", format!("at most {MAX_WAIT_MS}"), timeout_ms));
        }
        let signed = read_signed(&self.tx, "tx", self.encoding.unwrap_or_default())?;
        origin.grant.require_transaction(&signed.transaction)?;
        let (wait, timeout) = (self.wait.unwrap_or_default(), Duration::from_millis(timeout_ms));
        Ok(write_as(
            service.backend.submit_from(origin.source.address(), signed, wait, timeout).await?,
            self.encoding,
        ))
    }
}

/// The parameters of `tx_submitBatch`, by name or position, with the transactions skipped.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct UnreadBatch {
    txs: Vec<IgnoredAny>,
    #[serde(default, rename = "encoding")]
    _encoding: IgnoredAny,
}

impl HandleFrom for SubmitBatch {
    /// Refuses each transaction and not the call, because callers look for `MEMPOOL_FULL` in the items.
    fn answer_early(service: &Service, origin: &Origin, params: &str) -> Option<impl Serialize> {
        authorize(&SubmitBatch { txs: Vec::new(), encoding: None }, &origin.grant).ok()?;
        let count = LazyCell::new(|| {
            let count = serde_json::from_str::<UnreadBatch>(params).ok()?.txs.len();
            (count <= service.config.max_batch as usize).then_some(count)
        });
        let error = service.backend.refuse_batch_from(origin.source.address(), params.len(), &|| *count)?;
        let refusal = serde_json::value::to_raw_value(&item(Err(error))).ok()?;
        Some(BTreeMap::from([("items", vec![refusal; (*count)?])]))
    }

    async fn handle_from(self, service: &Service, origin: Origin) -> Result<view::BatchAnswer, RpcError> {
        let limit = service.config.max_batch;
        if self.txs.len() > limit as usize {
            return Err(RpcError::parameter_got(
                "txs",
                format!("at most {limit} transactions"),
                self.txs.len(),
            ));
        }
        let encoding = self.encoding.unwrap_or_default();
        let mut right = Vec::with_capacity(self.txs.len());
        let mut wrong = Vec::with_capacity(self.txs.len());
        let allowed = |signed: SignedTransaction| {
            origin.grant.require_transaction(&signed.transaction).map(|()| signed)
        };
        for (place, input) in self.txs.iter().enumerate() {
            match read_signed(input, "txs", encoding).and_then(allowed) {
                Ok(signed) => {
                    right.push(signed);
                    wrong.push(None);
                }
                Err(error) => wrong.push(Some(at_place(error, place))),
            }
        }
        let mut answers = service.backend.submit_batch_from(origin.source.address(), right).await.into_iter();
        let missing = || Err(RpcError::internal("the backend returned fewer results than transactions"));
        let answer = |wrong: Option<RpcError>| match wrong {
            Some(error) => Err(error),
            None => answers.next().unwrap_or_else(missing),
        };
        Ok(view::BatchAnswer { items: wrong.into_iter().map(answer).map(item).collect() })
    }
}

/// Puts the transaction's place into a path that starts with the list's name.
fn at_place(error: RpcError, place: usize) -> RpcError {
    match error {
        RpcError::BadParameter { parameter, expected, found } => {
            let parameter = parameter.replacen("txs", &format!("txs[{place}]"), 1);
            RpcError::BadParameter { parameter, expected, found }
        }
        error => error,
    }
}

fn item(answer: Result<view::TxStatusView, RpcError>) -> BatchItem {
    match answer {
        Ok(status) => BatchItem::Taken { tx_id: status.tx_id, status: status.status },
        Err(error) => BatchItem::Refused { error: error.into() },
    }
}

impl HandleFrom for GetTransaction {
    async fn handle_from(self, service: &Service, origin: Origin) -> Result<view::TxStatusView, RpcError> {
        let (id, backend) = (self.tx_id.0, &service.backend);
        let status = match self.prove {
            Some(true) => backend.proved_transaction(id).await?,
            Some(false) | None => backend.transaction(id).await?,
        };
        origin.grant.require_status(&status)?;
        Ok(write_as(status, self.encoding))
    }
}
