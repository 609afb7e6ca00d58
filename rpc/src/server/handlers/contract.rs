//! Contracts: their descriptors, queries and estimates.

use super::{Handle, Service, write_as};
use crate::error::RpcError;
use crate::methods::{EstimateContracts, GetContract, QueryContract};
use crate::server::ContractQuery;
use crate::transaction_json::unsigned_from_json;
use crate::view::{ContractView, EstimateView, QueryView, ScanItem, ValueView};
use witan_types::contract::{
    Descriptor, MAX_INPUT_BYTES, MAX_METHOD_BYTES, descriptor_key, event_count_key, is_method_name,
};
use witan_types::{Account, Key, Op, PublicKey, Transaction, Wire as _};

fn bytes_of(item: &ScanItem) -> Option<&[u8]> {
    if let Some(ValueView::Bytes(bytes)) = &item.value { Some(bytes) } else { None }
}

impl Handle for GetContract {
    async fn handle(self, service: &Service) -> Result<ContractView, RpcError> {
        let contract = self.contract.0;
        let keys = vec![descriptor_key(&contract), Key::balance_of(&contract), event_count_key(&contract)];
        let values = service.backend.states(keys, self.at.unwrap_or_default()).await?;
        let ([descriptor, balance, events], Some(&at)) = (values.items.as_slice(), values.at.first()) else {
            return Err(RpcError::internal("the backend returned fewer values than keys"));
        };
        let decoded = bytes_of(descriptor).and_then(|bytes| Descriptor::decode(bytes).ok());
        let Descriptor { abi, code_hash, code_bytes, admin } =
            decoded.ok_or_else(|| RpcError::not_found(format!("contract {contract}")))?;
        Ok(ContractView {
            contract,
            abi,
            code_hash,
            code_bytes,
            admin,
            version: descriptor.version,
            balance: if let Some(ValueView::Balance(balance)) = balance.value { balance } else { 0 },
            events: bytes_of(events).and_then(<[u8]>::first_chunk).copied().map_or(0, u64::from_le_bytes),
            at,
            out_of_touch: service.backend.is_out_of_touch(at.group),
        })
    }
}

impl Handle for QueryContract {
    async fn handle(self, service: &Service) -> Result<QueryView, RpcError> {
        let QueryContract { contract, method, input, signer, at, encoding } = self;
        if !is_method_name(&method) {
            let expected = format!("up to {MAX_METHOD_BYTES} letters, digits and _, not starting with _");
            return Err(RpcError::parameter_got("method", expected, crate::text::shorten(&method)));
        }
        let given = encoding.unwrap_or_default();
        let input = input.map_or(Ok(Vec::new()), |text| given.read(&text));
        let input = input.map_err(|error| RpcError::parameter_got("input", given.expected_bytes(), error))?;
        if input.len() > MAX_INPUT_BYTES {
            return Err(RpcError::parameter_got(
                "input",
                format!("at most {MAX_INPUT_BYTES} bytes"),
                input.len(),
            ));
        }
        let signer = signer.map_or(Account(PublicKey([0; 32])), |it| it.0);
        let query = ContractQuery { contract: contract.0, method, input, signer };
        let mut answer = service.backend.query_contract(query, at.unwrap_or_default()).await?;
        answer.out_of_touch = service.backend.is_out_of_touch(answer.at.group);
        Ok(write_as(answer, encoding))
    }
}

impl EstimateContracts {
    /// The transaction, with no fuel declared.
    pub(in crate::server) fn transaction(&self) -> Result<Transaction, RpcError> {
        let mut transaction =
            unsigned_from_json(&self.unsigned, "unsigned", self.encoding.unwrap_or_default())?;
        for op in &mut transaction.ops {
            if let Op::Deploy { fuel, .. } | Op::Upgrade { fuel, .. } | Op::Call { fuel, .. } = op {
                *fuel = 0;
            }
        }
        transaction.check_form()?;
        Ok(transaction)
    }
}

impl Handle for EstimateContracts {
    async fn handle(self, service: &Service) -> Result<EstimateView, RpcError> {
        service.backend.estimate_contracts(self.transaction()?).await
    }
}
