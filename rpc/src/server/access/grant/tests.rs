use super::*;
use crate::example;
use witan_types::genesis::Operators;
use witan_types::{Account, ChainId, Change, ChangeKind, Check, SecretKey};

fn within(prefixes: &[&[u8]]) -> Grant {
    Grant::new([Scope::Read, Scope::Submit], Some(prefixes.iter().map(|prefix| prefix.to_vec()).collect()))
}

fn allows(grant: &Grant, checks: Vec<Check>, op: Op) -> bool {
    let (chain, signer) = (ChainId::default(), example::account());
    let ops = vec![Op::Delete { key: "a/first".into() }, op];
    grant.require_transaction(&Transaction { chain, signer, salt: 0, expires_at_ms: 0, checks, ops }).is_ok()
}

/// All byte strings up to a length, over the bytes at which the end of a prefix carries.
fn keys(length: usize) -> Vec<Vec<u8>> {
    let Some(shorter) = length.checked_sub(1) else { return vec![Vec::new()] };
    let extend = |rest: Vec<u8>| [0, 0xfd, 0xfe, 0xff].map(|byte| [vec![byte], rest.clone()].concat());
    keys(shorter).into_iter().flat_map(extend).chain([Vec::new()]).collect()
}

#[test]
fn an_allowed_range_has_no_key_outside_the_prefix() {
    let (short, all) = (keys(2), keys(3));
    for (prefix, start) in short.iter().flat_map(|prefix| short.iter().map(move |start| (prefix, start))) {
        let grant = within(&[prefix]);
        assert_eq!(grant.require_range(&ScanRange::prefix(start.clone())).is_ok(), start.starts_with(prefix));
        for end in short.iter().cloned().map(Some).chain([None]) {
            let range = ScanRange { start: start.clone(), end };
            let mut read =
                all.iter().filter(|key| *key >= start && range.end.as_ref().is_none_or(|end| *key < end));
            let is_safe = grant.require_range(&range).is_err() || read.all(|key| key.starts_with(prefix));
            assert!(is_safe, "{prefix:?} {range:?}");
        }
    }
}

#[test]
fn a_range_cannot_span_the_gap_between_two_prefixes() {
    let range = ScanRange { start: b"a/1".to_vec(), end: Some(b"c/1".to_vec()) };
    assert!(within(&[b"a/", b"c/"]).require_range(&range).is_err());
}

#[test]
fn every_op_and_check_stays_inside_the_prefix_and_conditions_need_the_read_scope() {
    let (grant, blind) = (within(&[b"a/"]), Grant::new([Scope::Submit], None));
    for (name, is_inside) in [("a/1", true), ("a/", true), ("a", false), ("b/a/", false)] {
        let key = || Key::from(name);
        for (op, reads) in [
            (Op::Put { key: key(), value: vec![] }, false),
            (Op::PutExpiring { key: key(), value: vec![], ttl_ms: 1 }, false),
            (Op::Renew { key: key(), ttl_ms: 1 }, false),
            (Op::Delete { key: key() }, false),
            (Op::Append { key: key(), item: vec![] }, false),
            (Op::Add { key: key(), delta: 1 }, false),
            (Op::AddBounded { key: key(), delta: 0, min: 0, max: 1 }, true),
            (Op::Get { key: key() }, true),
        ] {
            let allowed = [&grant, &blind].map(|grant| allows(grant, vec![], op.clone()));
            assert_eq!(allowed, [is_inside, !reads], "{op:?}");
        }
        let (check, op) = (Check::AtLeast { key: key(), bound: 1 }, Op::Delete { key: "a/2".into() });
        let allowed = [&grant, &blind].map(|grant| allows(grant, vec![check.clone()], op.clone()));
        assert_eq!(allowed, [is_inside, false], "{check:?}");
    }
}

#[test]
fn balances_are_keys_and_approvals_are_outside_every_prefix() {
    let to = Account(SecretKey::from_seed([1; 32]).public());
    let (payer, payee) = (Key::balance_of(&example::account()).0, Key::balance_of(&to).0);
    for (prefix, may_pay, may_check) in
        [(payer, false, false), (payee, false, true), (vec![b'@'], true, true)]
    {
        let grant = within(&[b"a/", &prefix]);
        assert_eq!(allows(&grant, vec![], Op::Transfer { to, amount: 1 }), may_pay);
        let checks = vec![Check::Balance { account: to, at_least: 1 }];
        assert_eq!(allows(&grant, checks, Op::Delete { key: "a/2".into() }), may_check);
    }
    let approve =
        Op::Approve { change: Change { version: 2, kind: ChangeKind::Operators(Operators::default()) } };
    assert!(!allows(&within(&[b"a/"]), vec![], approve.clone()));
    assert!(allows(&Grant::new([Scope::Submit], None), vec![], approve));
}

#[test]
fn a_contract_op_needs_the_descriptor_and_the_other_keys_that_it_changes() {
    let (contract, signer) = (example::contract(), Key::balance_of(&example::account()));
    let descriptor = descriptor_key(&contract);
    let call =
        |deposit| Op::Call { contract, method: "run".into(), input: vec![], fuel: 1, deposit, withdraw: 0 };
    let deploy = Op::Deploy { salt: 1, code: vec![], admin: None, input: vec![], fuel: 1 };
    let allowed = |grant: Grant| [call(0), call(1), deploy.clone()].map(|op| allows(&grant, vec![], op));
    assert_eq!(allowed(within(&[b"a/", &descriptor.0])), [true, false, false]);
    assert_eq!(allowed(within(&[b"a/", &descriptor.0, &signer.0, b"@/code/"])), [true; 3]);
    assert_eq!(allowed(within(&[b"a/", &signer.0, b"@/code/"])), [false; 3]);
    assert_eq!(allowed(Grant::new([Scope::Submit], None)), [false; 3]);
}
