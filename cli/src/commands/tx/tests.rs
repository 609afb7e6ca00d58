//! A command line becomes the ops and checks that it says.

use super::*;
use crate::context::tests::{context, network};
use crate::support::outcome::describe;
use clap::Parser as _;
use serde_json::json;
use witan_rpc::{Phase, PhaseView, TransactionState, TxStatusView};
use witan_types::{Account, ChainId, Check, SecretKey};

#[derive(clap::Parser)]
struct Line {
    #[command(flatten)]
    args: Args,
}

fn ops_from_json(given: serde_json::Value, frame: &Transaction, hex: bool) -> Result<Transaction, String> {
    let document = witan_input::Document::from_text("ops.json", &given.to_string());
    file::parse(&document, frame, hex).map_err(|error| error.to_string())
}

fn filled_in(dir: &std::path::Path, words: &[&str]) -> Result<Transaction, CliError> {
    let line = Line::try_parse_from(std::iter::once(&"tx").chain(words)).expect("a command line");
    let mut transaction = frame();
    line.args.fill(&mut transaction, &context(dir, None, false))?;
    Ok(transaction)
}

fn filled(words: &[&str]) -> Result<Transaction, CliError> {
    filled_in(tempfile::tempdir().unwrap().path(), words)
}

#[test]
fn a_value_file_is_stored_byte_for_byte_up_to_the_limit() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("value");
    let put = |bytes: &[u8]| {
        std::fs::write(&path, bytes).unwrap();
        filled(&["put", "--hex", "6b", "--value-file", path.to_str().unwrap()]).map(|it| it.ops)
    };
    for bytes in [&b""[..], b"\xef\xbb\xbfa\r\n\x00\xff\n", &[7; 65_536]] {
        assert_eq!(put(bytes).unwrap(), [Op::Put { key: "k".into(), value: bytes.into() }]);
    }
    assert!(put(&[7; 65_537]).unwrap_err().to_string().contains("65536 bytes"));
    assert!(filled(&["append", "k", "--value-file", "/dev/zero"]).is_err());
    for line in ["tx put k", "tx put k v --value-file f", "tx force k", "tx force k v --admin 0"] {
        assert!(Line::try_parse_from(line.split(' ')).is_err(), "{line}");
    }
}

#[test]
fn a_recipient_and_a_balance_check_take_a_development_account() {
    let folder = tempfile::tempdir().unwrap();
    let network = network(folder.path(), witan_testnet::local::Spec::default(), &[]);
    let [one, two] = [1, 2].map(|index| network.description().accounts[index].address.parse().unwrap());
    let words = ["transfer", "--to", "1", "--amount", "5", "--check", "@2=balance:7"];
    let transaction = filled_in(folder.path(), &words).unwrap();
    assert_eq!(transaction.ops, [Op::Transfer { to: one, amount: 5 }]);
    assert_eq!(transaction.checks, [Check::Balance { account: two, at_least: 7 }]);
    let unknown = filled(&["transfer", "--to", "alice", "--amount", "5"]).unwrap_err();
    assert!(unknown.to_string().contains("neither an address"), "{unknown}");
}

#[test]
fn the_commit_flag_overrides_the_protocol_of_a_file() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("ops.json");
    let file = json!({"ops": [{"op": "delete", "key": "k"}], "checks": [{"check": "threePhase"}]});
    std::fs::write(&path, file.to_string()).unwrap();
    let checks = |flags: &[&str]| {
        filled(&[&["send", "--file", path.to_str().unwrap()], flags].concat()).unwrap().checks
    };
    assert_eq!(checks(&[]), [Check::ThreePhase]);
    assert_eq!(checks(&["--commit", "three-phase"]), [Check::ThreePhase]);
    assert_eq!(checks(&["--commit", "two-phase"]), []);
}

fn frame() -> Transaction {
    Transaction {
        chain: ChainId::default(),
        signer: Account(SecretKey::from_seed([1; 32]).public()),
        salt: 1,
        expires_at_ms: 2,
        checks: Vec::new(),
        ops: Vec::new(),
    }
}

fn ops(words: &[&str]) -> Vec<Op> {
    filled(words).unwrap().ops
}

#[test]
fn each_command_is_its_op() {
    let key = || Key::from("k");
    assert_eq!(ops(&["put", "k", "-5"]), [Op::Put { key: key(), value: b"-5".to_vec() }]);
    assert_eq!(ops(&["put", "0x6b", "0x00", "--hex"]), [Op::Put { key: key(), value: vec![0] }]);
    assert_eq!(ops(&["delete", "k"]), [Op::Delete { key: key() }]);
    assert_eq!(ops(&["append", "k", "v"]), [Op::Append { key: key(), item: b"v".to_vec() }]);
    assert_eq!(ops(&["add", "k", "-3"]), [Op::Add { key: key(), delta: -3 }]);
    assert_eq!(ops(&["get", "k", "l"]), [Op::Get { key: key() }, Op::Get { key: Key::from("l") }]);
    let to = Account(SecretKey::from_seed([2; 32]).public());
    let transfer = ops(&["transfer", "--to", &to.to_string(), "--amount", "7"]);
    assert_eq!(transfer, [Op::Transfer { to, amount: 7 }]);
}

#[test]
fn checks_come_with_any_command_and_more_than_once() {
    let transaction = filled(&["put", "k", "v", "--check", "k=absent", "--check", "l=version:3"]).unwrap();
    let expected =
        [Check::Absent { key: Key::from("k") }, Check::Version { key: Key::from("l"), version: 3 }];
    assert_eq!(transaction.checks, expected);
    let wrong = filled(&["put", "k", "v", "--check", "k=never"]);
    assert!(matches!(wrong, Err(CliError::Usage(_))));
}

#[test]
fn a_file_holds_ops_or_ops_and_checks() {
    let put = json!({"op": "put", "key": "a", "value": "1"});
    let expected = Op::Put { key: Key::from("a"), value: b"1".to_vec() };
    let list = ops_from_json(json!([put]), &frame(), false).unwrap();
    assert_eq!(list.ops, std::slice::from_ref(&expected));
    let check = json!({"check": "version", "key": "a", "version": "3"});
    let both = ops_from_json(json!({"ops": [put], "checks": [check]}), &frame(), false).unwrap();
    assert_eq!(both.ops, [expected]);
    assert_eq!(both.checks, [Check::Version { key: Key::from("a"), version: 3 }]);
    assert_eq!((both.salt, both.signer), (frame().salt, frame().signer), "the rest is not the file's to say");
}

#[test]
fn a_file_that_is_no_list_of_ops_is_refused_with_the_place() {
    for (wrong, place) in [
        (json!("x"), "array"),
        (json!({"op": "put"}), "op"),
        (json!({"ops": [], "salt": "1"}), "salt"),
        (json!([{"op": "put", "key": "a"}]), "ops[0].value"),
        (json!([{"op": "fly"}]), "ops[0].op"),
    ] {
        let why = ops_from_json(wrong, &frame(), false).unwrap_err();
        assert!(why.contains(place), "{why}");
    }
}

#[test]
fn acceptance_is_told_as_no_promise() {
    let id = TxId(witan_types::Hash([7; 32]));
    let told = |state| describe(&TxStatusView::outside_blocks(id, state), false);
    assert!(told(TransactionState::Accepted).contains("not durable"));
    assert!(!told(TransactionState::Committed).contains("not durable"));
}

#[test]
fn a_transaction_across_groups_is_told_group_by_group_in_words() {
    let id = TxId(witan_types::Hash([7; 32]));
    let phase = |group, phase, height| PhaseView { group: witan_types::GroupId(group), phase, height };
    let status = TxStatusView {
        group: Some(witan_types::GroupId(1)),
        height: Some(9),
        sealed: true,
        phases: vec![phase(1, Phase::Committed, Some(9)), phase(2, Phase::Applied, None)],
        applied: true,
        ..TxStatusView::outside_blocks(id, TransactionState::Committed)
    };
    let told = describe(&status, false);
    let lines: Vec<&str> = told.lines().collect();
    assert_eq!(lines[0], "committed in block 9 of group 1, sealed, and finished in every group");
    assert_eq!(lines[2], "  group 1: committed in block 9 (as the coordinator)");
    assert_eq!(lines[3], "  group 2: applied (visible)", "a height that is forgotten is left out");
}

#[test]
fn a_file_reports_every_invalid_op_and_check_with_its_line() {
    let problems = |text: &str| {
        let error =
            file::parse(&witan_input::Document::from_text("ops.json", text), &frame(), false).unwrap_err();
        error.problems.iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    let found = problems(
        r#"{"ops": [{"op": "get", "key": "a"},
 {"op": "put", "key": "a"},
 {"op": "get", "kye": "a"}],
 "check": [],
 "checks": 7}"#,
    );
    let starts = [
        "line 2, column 2: ops[1].value: expected text",
        "line 3, column 16: ops[2].kye: expected no such field; ops[2] has op, key",
        "line 4, column 2: unknown field \"check\"",
        "line 5, column 2: checks: expected an array",
    ];
    assert_eq!(found.len(), starts.len(), "{found:?}");
    assert!(found.iter().zip(starts).all(|(found, start)| found.starts_with(start)), "{found:?}");
    assert!(problems("[\n{\"op\": \"fly\"}]")[0].starts_with("line 2, column 2: ops[0].op"));
    assert_eq!(
        problems(r#"{"checks": [], "ops": [], "checks": []}"#),
        ["line 1, column 27: duplicate field `checks`"]
    );
}

#[test]
fn a_file_may_leave_fuel_and_withdrawals_to_the_estimate() {
    let contract = frame().signer;
    let ops = json!([
        {"op": "call", "contract": contract.to_string(), "method": "m", "input": "text", "withdraw": "0"},
        {"op": "call", "contract": contract.to_string(), "method": "m", "input": "0x00ff", "fuel": 7},
        {"op": "call", "contract": contract.to_string(), "method": "m", "input": null, "deposit": null, "withdraw": null},
    ]);
    let call = |input: &[u8], fuel| Op::Call {
        contract,
        method: "m".into(),
        input: input.to_vec(),
        fuel,
        deposit: 0,
        withdraw: 0,
    };
    for given in [json!({ "ops": ops }), ops] {
        let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        std::fs::write(&path, given.to_string()).unwrap();
        let (transaction, open_withdrawals) = file::read(&path, &frame(), false).unwrap();
        assert_eq!(transaction.ops, [call(b"text", 0), call(&[0, 255], 7), call(b"", 0)]);
        assert_eq!(open_withdrawals, [1, 2]);
    }
    let wrong =
        json!([{"op": "get", "key": "a"}, {"op": "deploy", "salt": "1", "code": "0x", "input": "0xz"}]);
    let error = ops_from_json(wrong, &frame(), false).unwrap_err();
    assert!(error.contains("ops[1].input: the input starts with 0x"), "{error}");
}
