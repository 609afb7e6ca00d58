//! `witan-types`.

use witan_types::genesis::{GenesisBalance, GenesisGroup, GenesisValidator, Parameters};
use witan_types::merkle_list::{self, ListProof};
use witan_types::{
    Account, Batch, Block, BlockId, CertificateError, ChainId, Change, ChangeKind, Check, CodecError,
    Committee, Contents, Domain, EngineKind, Envelope, Epoch, FaultModel, Genesis, GenesisError, GroupId,
    Hash, Header, IdentifiedTransaction, Key, NodeId, Op, Operators, Outcome, Payload, PublicKey,
    QuorumSignatures, Role, Scheme, Seal, SealShare, SealedBlock, SealedHeader, SecretKey, Signature, Signed,
    SignedTransaction, SignerSet, Transaction, TransactionError, TxId, ValidatorIndex, Wire, sha256,
};

built!(Transaction {
    chain: ChainId, signer: Account, salt: u64, expires_at_ms: u64, checks: Vec<Check>, ops: Vec<Op>,
});
built!(SignedTransaction { transaction: Transaction, signature: Signature });
built!(Genesis {
    name: String, time_ms: u64, devnet: bool, permissioned: bool, validators: Vec<GenesisValidator>,
    followers: Vec<NodeId>, operators: Operators, groups: Vec<GenesisGroup>, balances: Vec<GenesisBalance>,
    parameters: Parameters,
});
built!(GenesisValidator { name: String, key: PublicKey, node: NodeId });
built!(GenesisGroup { id: GroupId, engine: EngineKind, members: Option<Vec<u16>> });
built!(GenesisBalance { account: Account, balance: u128 });
built!(Operators { accounts: Vec<Account>, threshold: u16 });
built!(Parameters {
    block_time_ms: u64,
    idle_interval_ms: u64,
    base_timeout_ms: u64,
    max_timeout_ms: u64,
    max_tx_lifetime_ms: u64,
    max_drift_ms: u64,
    max_block_bytes: u64,
    prepare_timeout_ms: u64,
    read_timeout_ms: u64,
});
built!(Change { version: u64, kind: ChangeKind });
built!(Header {
    chain: ChainId,
    group: GroupId,
    epoch: Epoch,
    height: u64,
    tag: u64,
    parent: BlockId,
    proposer: ValidatorIndex,
    time_ms: u64,
    payload_root: Hash,
});
built!(Payload { batches: Vec<Batch>, envelopes: Vec<Envelope> });
built!(Block { header: Header, payload: Payload });
built!(Outcome {
    chain: ChainId, group: GroupId, epoch: Epoch, height: u64, block_id: BlockId, state_root: Hash,
    receipts_root: Hash, outbox_root: Hash, next_epoch: Option<Hash>,
});
built!(QuorumSignatures { signers: SignerSet, signatures: Vec<Signature> });
built!(SealShare { outcome: Outcome, validator: ValidatorIndex, signature: Signature });
built!(Seal { outcome: Outcome, signatures: QuorumSignatures });
built!(SealedHeader { header: Header, seal: Seal });
built!(SealedBlock { block: Block, seal: Seal });
built!(Contents { destination: GroupId, first: u64, consumed: u64, messages: Vec<Vec<u8>> });
built!(Envelope { seal: Seal, contents: Contents, proof: ListProof });
built!(Domain { chain: ChainId, group: GroupId, epoch: Epoch, role: Role });
built!(Signed { key: PublicKey, message: Vec<u8>, signature: Signature });

signatures! {
    Hash => fn([u8; 32]) -> Hash;
    PublicKey => fn([u8; 32]) -> PublicKey;
    Signature => fn([u8; 64]) -> Signature;
    Account => fn(PublicKey) -> Account;
    Key => fn(Vec<u8>) -> Key;
    ChainId => fn(Hash) -> ChainId;
    BlockId => fn(Hash) -> BlockId;
    TxId => fn(Hash) -> TxId;
    NodeId => fn(Hash) -> NodeId;
    GroupId => fn(u32) -> GroupId;
    Epoch => fn(u64) -> Epoch;
    ValidatorIndex => fn(u16) -> ValidatorIndex;
    ChangeKind::Parameters => fn(Parameters) -> ChangeKind;
    ChangeKind::Operators => fn(Operators) -> ChangeKind;
    Batch::Inline => fn(Vec<IdentifiedTransaction>) -> Batch;
    sha256 => fn(&[&[u8]]) -> Hash;
    merkle_list::root => fn(&[Hash]) -> Hash;
    merkle_list::prove => fn(&[Hash], usize) -> Option<ListProof>;
    ListProof::root => fn(&ListProof, &Hash) -> Option<Hash>;
    SecretKey::from_seed => fn([u8; 32]) -> SecretKey;
    SecretKey::public => fn(&SecretKey) -> PublicKey;
    SecretKey::sign_bytes => fn(&SecretKey, &[u8]) -> Signature;
    Scheme::verify => fn(Scheme, &PublicKey, &[u8], &Signature) -> bool;
    Scheme::verify_batch => fn(Scheme, &[Signed]) -> Vec<usize>;
    Key::balance_of => fn(&Account) -> Key;
    Transaction::id => fn(&Transaction) -> TxId;
    Transaction::signing_bytes => fn(&Transaction) -> Vec<u8>;
    Transaction::sign => fn(Transaction, &SecretKey) -> SignedTransaction;
    Transaction::check_form => fn(&Transaction) -> Result<(), TransactionError>;
    SignedTransaction::verify => fn(&SignedTransaction, Scheme) -> bool;
    SignedTransaction::encode => fn(&SignedTransaction) -> Vec<u8>;
    SignedTransaction::decode => fn(&[u8]) -> Result<SignedTransaction, CodecError>;
    IdentifiedTransaction::each => fn(Vec<SignedTransaction>) -> Vec<IdentifiedTransaction>;
    Change::hash => fn(&Change) -> Hash;
    Change::check => fn(&Change, &Parameters) -> Result<(), String>;
    Genesis::chain => fn(&Genesis) -> ChainId;
    Genesis::check => fn(&Genesis) -> Result<(), GenesisError>;
    Genesis::engine => fn(&Genesis, GroupId) -> Option<EngineKind>;
    Genesis::members => fn(&Genesis, GroupId) -> Vec<&GenesisValidator>;
    Genesis::committee => fn(&Genesis, GroupId) -> Option<Committee>;
    Genesis::base_header => fn(&Genesis, GroupId) -> Header;
    EngineKind::faults => fn(EngineKind) -> FaultModel;
    Committee::new => fn(Vec<PublicKey>, FaultModel) -> Committee;
    Committee::quorum => fn(&Committee) -> usize;
    Committee::place_of => fn(&Committee, &PublicKey) -> Option<ValidatorIndex>;
    Header::id => fn(&Header) -> BlockId;
    Payload::root => fn(&Payload) -> Hash;
    SealShare::sign => fn(Outcome, ValidatorIndex, &SecretKey) -> SealShare;
    Seal::verify => fn(&Seal, &Committee) -> Result<(), CertificateError>;
}

fn every_op(key: Key, to: Account, change: Change) -> [Op; 7] {
    [
        Op::Put { key: key.clone(), value: vec![0u8] },
        Op::Delete { key: key.clone() },
        Op::Append { key: key.clone(), item: vec![0u8] },
        Op::Add { key: key.clone(), delta: 1i128 },
        Op::Transfer { to, amount: 1u128 },
        Op::Get { key },
        Op::Approve { change },
    ]
}

fn every_check(key: Key, account: Account) -> [Check; 5] {
    [
        Check::Absent { key: key.clone() },
        Check::Exists { key: key.clone() },
        Check::Value { key: key.clone(), value: vec![0u8] },
        Check::Version { key, version: 1u128 },
        Check::Balance { account, at_least: 1u128 },
    ]
}
