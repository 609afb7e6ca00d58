"""A client for the Witan ledger. The names exported here are its public interface."""

from .address import address_of, public_key_of
from .blocking import Client, Lease, Scan, Subscription
from .calls import CallResult, FailedCall
from .client import AsyncClient
from .contracts import ContractDescriptor, ContractEvent, ContractInfo, ContractKeys, QueryResult, contract_address
from .entry import Entry
from .errors import (
    ClockSkewError,
    ConflictError,
    MalformedError,
    MissingEpochError,
    OutcomeUnknownError,
    ProofError,
    QueryFailedError,
    RpcError,
    ScanExpiredError,
    SigningError,
    TransactionFailedError,
    TransportError,
    WitanError,
)
from .keys import SecretKey, Signer, verify_signature
from .lease import AsyncLease
from .ops import (
    Absent,
    Add,
    AddBounded,
    Append,
    Approve,
    AtLeast,
    AtMost,
    BalanceAtLeast,
    Call,
    Check,
    Delete,
    Deploy,
    Exists,
    Force,
    ForceContract,
    Get,
    Op,
    Put,
    PutExpiring,
    Renew,
    ThreePhase,
    Transfer,
    Upgrade,
    ValueIs,
    VersionIs,
)
from .outcome import Outcome
from .positions import Position
from .proofs.merkle import slot_of
from .proofs.results import VerifiedBlock, VerifiedEntry, VerifiedOutcome, VerifiedSlot
from .proofs.verifier import Verifier
from .proofs.wire import EpochRecord
from .scan import AsyncScan
from .submission import Wait
from .subscription import AsyncSubscription, Change
from .transaction import SignedTransaction, Transaction

__all__ = [
    "Absent",
    "Add",
    "AddBounded",
    "Append",
    "Approve",
    "AsyncClient",
    "AsyncLease",
    "AsyncScan",
    "AsyncSubscription",
    "AtLeast",
    "AtMost",
    "BalanceAtLeast",
    "Call",
    "CallResult",
    "Change",
    "Check",
    "Client",
    "ClockSkewError",
    "ConflictError",
    "ContractDescriptor",
    "ContractEvent",
    "ContractInfo",
    "ContractKeys",
    "Delete",
    "Deploy",
    "Entry",
    "EpochRecord",
    "Exists",
    "FailedCall",
    "Force",
    "ForceContract",
    "Get",
    "Lease",
    "MalformedError",
    "MissingEpochError",
    "Op",
    "Outcome",
    "OutcomeUnknownError",
    "Position",
    "ProofError",
    "Put",
    "PutExpiring",
    "QueryFailedError",
    "QueryResult",
    "Renew",
    "RpcError",
    "Scan",
    "ScanExpiredError",
    "SecretKey",
    "SignedTransaction",
    "Signer",
    "SigningError",
    "Subscription",
    "ThreePhase",
    "Transaction",
    "TransactionFailedError",
    "Transfer",
    "TransportError",
    "Upgrade",
    "ValueIs",
    "VerifiedBlock",
    "VerifiedEntry",
    "VerifiedOutcome",
    "VerifiedSlot",
    "Verifier",
    "VersionIs",
    "Wait",
    "WitanError",
    "address_of",
    "contract_address",
    "public_key_of",
    "slot_of",
    "verify_signature",
]
