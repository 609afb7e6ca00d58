//! The workload of protocol version 5: contended leases, and counters with bounds.
//!
//! A transaction writes a lease only as its first key, so that the reference model knows the block of that write.

use super::clients::Body;
use crate::checkers::model::PREFIX;
use crate::random::Random;
use witan_types::{Check, Key, Op};

pub(super) fn key(kind: &str, random: &mut Random) -> Key {
    Key(format!("{PREFIX}{kind}-{}", random.below(4)).into_bytes())
}

pub(super) fn body(random: &mut Random) -> Body {
    let (lease, stock, other) = (key("lease", random), key("stock", random), key("stock", random));
    let (value, ttl_ms) = (random.below(2).to_le_bytes().to_vec(), random.within(20..=3_000));
    let (delta, bound) = (i128::from(random.below(7)) - 3, i128::from(random.below(5)));
    let holds = Check::Value { key: lease.clone(), value: value.clone() };
    let acquire = Op::PutExpiring { key: lease.clone(), value, ttl_ms };
    let renew = Op::Renew { key: lease.clone(), ttl_ms };
    let add = |key: &Key, delta: i128| Op::AddBounded { key: key.clone(), delta, min: 0, max: 2 + bound };
    match random.below(12) {
        0..=2 => (vec![Check::Absent { key: lease.clone() }], vec![acquire, Op::Get { key: lease }]),
        3 => (vec![], vec![acquire, add(&stock, delta)]),
        4 => (vec![holds], vec![renew]),
        5 => (vec![], vec![renew, Op::Get { key: stock }]),
        6 => (vec![holds], vec![Op::Delete { key: lease }]),
        7 => {
            (vec![Check::AtMost { key: stock.clone(), bound }, holds], vec![Op::Add { key: stock, delta: 1 }])
        }
        8 => (vec![Check::AtLeast { key: stock, bound }], vec![Op::Get { key: lease }]),
        9 => (vec![], vec![Op::Add { key: stock, delta: delta.signum() }]),
        10 => (vec![], vec![add(&stock, delta)]),
        _ => (vec![], vec![add(&stock, delta), add(&other, -delta)]),
    }
}
