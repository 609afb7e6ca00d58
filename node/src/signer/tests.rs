mod vectors;

use super::client::{Endpoint, describe};
use super::server::Server;
use super::wire::{self, Call, MAX_CLIENTS, Reply};
use super::*;
use crate::config::{Setting as _, SignerAddress};
use crate::runtime::groups::tests::genesis;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::runtime::Runtime;
use witan_consensus::engine::{Instance, Unsigned};
use witan_consensus::guard::{MAX_REQUESTS, Refusal, Request};
use witan_consensus::hotstuff::Kind;
use witan_types::{BlockId, ChainId, Epoch, GroupId, Hash, NodeId, SecretKey, Signature, Wire as _};

const VALIDATOR: u8 = 1;
const SIGNER: u8 = 2;
const NODE: u8 = 3;
const STRANGER: u8 = 4;

fn key(seed: u8) -> SecretKey {
    SecretKey::from_seed([seed; 32])
}

fn id(seed: u8) -> NodeId {
    NodeId(Hash(key(seed).public().0))
}

fn vote(round: u64, block: u8) -> Request {
    let instance = Instance { chain: genesis().chain(), group: GroupId(1), epoch: Epoch(1) };
    let bytes = Kind::Vote.signing_bytes(&instance, &(round, BlockId(Hash([block; 32]))));
    Request { key: key(VALIDATOR).public(), statement: bytes.into() }
}

struct Fixture {
    _folder: tempfile::TempDir,
    home: SignerHome,
}

impl Fixture {
    /// The socket's path is too long for a socket address.
    fn new() -> Fixture {
        let folder = tempfile::tempdir().unwrap();
        let home = SignerHome::new(folder.path().join("long".repeat(30)));
        home.files().create().unwrap();
        std::fs::write(home.files().genesis_path(), serde_json::to_string(&genesis()).unwrap()).unwrap();
        home.create_state(genesis().chain()).unwrap();
        Fixture { _folder: folder, home }
    }

    /// Dropping the runtime stops the signer.
    fn start(&self, listen: Vec<Listen>) -> Result<Runtime, String> {
        let (runtime, options) = (Runtime::new().unwrap(), Options { listen, allowed: vec![id(NODE)] });
        let started = runtime
            .block_on(Server::start(&self.home, &options, vec![key(VALIDATOR)], &key(SIGNER)))
            .map(drop);
        started.map(|()| runtime).map_err(|error| error.to_string())
    }

    fn start_tls(&self) -> (Runtime, SocketAddr) {
        let address = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        (self.start(vec![Listen::Tls(address)]).unwrap(), address)
    }

    fn local(&self, chain: ChainId) -> Endpoint {
        Endpoint::new("/".as_ref(), &SignerAddress::Socket(self.home.socket_path()), &key(NODE), chain)
            .unwrap()
    }

    fn sign(&self, runtime: &Runtime, requests: &[Request]) -> Vec<Result<Signature, Refusal>> {
        let endpoint = self.local(genesis().chain());
        runtime.block_on(async { endpoint.connect().await?.sign(requests).await }).unwrap()
    }
}

fn over_tls(address: SocketAddr, node: u8, signer: u8) -> Endpoint {
    let address = SignerAddress::read_text(&format!("{}@{address}", id(signer))).unwrap();
    Endpoint::new("/".as_ref(), &address, &key(node), genesis().chain()).unwrap()
}

fn report(runtime: &Runtime, endpoint: &Endpoint) -> Result<Report, String> {
    runtime
        .block_on(async { endpoint.status(&mut endpoint.connect().await?).await })
        .map_err(|error| describe(&error))
}

#[test]
fn a_restarted_signer_repeats_its_answers_and_refuses_conflicts() {
    let fixture = Fixture::new();
    let first = fixture.sign(&fixture.start(vec![]).unwrap(), &[vote(5, 1)])[0];
    let (runtime, unknown) =
        (fixture.start(vec![]).unwrap(), Request { key: key(STRANGER).public(), ..vote(6, 1) });
    let answers = fixture.sign(&runtime, &[vote(5, 2), vote(5, 1), unknown]);
    assert_eq!(answers, [Err(Refusal::Conflict), Ok(first.unwrap()), Err(Refusal::UnknownKey)]);
    let report = status(&fixture.home).unwrap();
    assert_eq!((report.signed, report.refused), (1, 2));
    assert_eq!(report.view.epochs, [(key(VALIDATOR).public(), GroupId(1), Epoch(1))]);
}

#[test]
fn a_signer_starts_neither_without_its_state_nor_on_a_copy() {
    let fixture = Fixture::new();
    let (state, kept) = (fixture.home.state_path(), fixture.home.files().root().join("kept"));
    assert!(fixture.home.create_state(genesis().chain()).is_err());
    std::fs::rename(&state, &kept).unwrap();
    assert!(fixture.start(vec![]).unwrap_err().contains("is missing"));
    assert!(!state.exists());
    std::fs::create_dir(&state).unwrap();
    for file in kept.read_dir().unwrap().flatten() {
        std::fs::copy(file.path(), state.join(file.file_name())).unwrap();
    }
    assert!(fixture.start(vec![]).unwrap_err().contains("is a copy"));
    std::fs::remove_file(state.join("ORIGINAL")).unwrap();
    fixture.start(vec![]).unwrap();
}

#[test]
fn both_sides_of_tls_accept_only_the_listed_id() {
    let fixture = Fixture::new();
    let (runtime, address) = fixture.start_tls();
    let listed = over_tls(address, NODE, SIGNER);
    assert!(
        runtime.block_on(async { listed.connect().await?.sign(&[vote(1, 1)]).await }).unwrap()[0].is_ok()
    );
    assert!(report(&runtime, &over_tls(address, STRANGER, SIGNER)).unwrap_err().contains("--allow"));
    assert!(report(&runtime, &over_tls(address, NODE, STRANGER)).unwrap_err().contains("another ID"));
    assert_eq!(report(&runtime, &fixture.local(ChainId::default())).unwrap_err(), "it serves another chain");
}

#[test]
fn silent_connections_do_not_lock_a_node_out() {
    let fixture = Fixture::new();
    let (runtime, address) = fixture.start_tls();
    let _silent: Vec<_> = (0..100).map(|_| std::net::TcpStream::connect(address).unwrap()).collect();
    report(&runtime, &over_tls(address, NODE, SIGNER)).unwrap();
}

#[test]
fn a_call_or_a_client_beyond_the_limits_is_disconnected() {
    let fixture = Fixture::new();
    let (runtime, endpoint) = (fixture.start(vec![]).unwrap(), fixture.local(genesis().chain()));
    let framed = |body: Vec<u8>| [u32::try_from(body.len()).unwrap().to_le_bytes().to_vec(), body].concat();
    let long = Request { statement: vec![0; Unsigned::MAX_BYTES + 1].into(), ..vote(1, 1) };
    let calls = [vec![vote(1, 1); MAX_REQUESTS + 1], vec![long]].map(|it| framed(Call::Sign(it).encode()));
    runtime.block_on(async {
        for bytes in
            calls.into_iter().chain([u32::MAX.to_le_bytes().to_vec(), framed(vec![9]), framed(vec![])])
        {
            let mut stream = socket::connect(&fixture.home.socket_path()).await.unwrap();
            stream.write_all(&bytes).await.unwrap();
            assert!(stream.read_u8().await.is_err());
        }
        let mut connections = Vec::new();
        for others in 0..=MAX_CLIENTS {
            let mut connection = endpoint.connect().await.unwrap();
            let clients = endpoint.status(&mut connection).await.ok().map(|it| (it.signed, it.clients.len()));
            assert_eq!(clients, (others < MAX_CLIENTS).then_some((0, others)));
            connections.push(connection);
        }
    });
}

#[tokio::test]
async fn a_node_accepts_no_wrong_answer() {
    let fixture = Fixture::new();
    let listener = socket::bind(&fixture.home.socket_path()).await.unwrap();
    let other = key(VALIDATOR).sign_bytes(&vote(1, 2).statement.bytes);
    for answers in [vec![Ok(Signature::BLANK)], vec![Ok(other)], vec![]] {
        let mut connection = fixture.local(genesis().chain()).connect().await.unwrap();
        let (mut signer, _) = listener.accept().await.unwrap();
        wire::write(&mut signer, &Reply::Signed(answers)).await.unwrap();
        assert_eq!(connection.sign(&[vote(1, 1)]).await.unwrap_err().kind(), std::io::ErrorKind::InvalidData);
    }
}

#[test]
fn a_socket_replaces_no_file_and_no_running_signer() {
    let (fixture, other) = (Fixture::new(), Fixture::new());
    let _runtime = fixture.start(vec![]).unwrap();
    for taken in [fixture.home.socket_path(), fixture.home.files().genesis_path()] {
        assert!(other.start(vec![Listen::Socket(taken)]).unwrap_err().contains("cannot listen"));
    }
    status(&fixture.home).unwrap();
    fixture.home.files().genesis().unwrap();
}
