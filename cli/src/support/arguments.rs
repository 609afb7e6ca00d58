//! Parsers of the flag values that several commands take.

use serde_json::{Map, Value};
use witan_rpc::At;
use witan_types::genesis::{Parameters, UnknownEngine};
use witan_types::{EngineKind, GroupId};

pub(crate) fn setting(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE, such as rpc.max_batch=50")?;
    Ok((key.to_owned(), value.to_owned()))
}

pub(crate) fn parse_at(text: &str) -> Result<At, String> {
    text.parse().map_err(|why| format!("{text:?}: {why}"))
}

/// An engine for one group.
pub(crate) fn group_engine(text: &str) -> Result<(GroupId, EngineKind), String> {
    let (group, engine) = text.split_once('=').ok_or("expected a group and its engine, such as 1=pbft")?;
    let group = match group {
        "root" => Ok(0),
        number => number.parse().map_err(|_| format!("invalid group {number:?}: expected root or a number")),
    };
    Ok((GroupId(group?), engine.parse().map_err(|error: UnknownEngine| error.to_string())?))
}

/// The members of one group, by the places of their nodes, ascending.
pub(crate) fn group_nodes(text: &str) -> Result<(GroupId, Vec<u16>), String> {
    let expected = "expected a group and its nodes, such as 1=n0+n1+n2+n3";
    let (group, nodes) = text.split_once('=').ok_or(expected)?;
    let group = group.parse().map_err(|_| format!("invalid group {group:?}: expected a number"))?;
    let place = |name: &str| {
        let place = name.strip_prefix('n').and_then(|number| number.parse().ok());
        place.ok_or_else(|| format!("invalid node {name:?}: {expected}"))
    };
    let mut places = nodes.split('+').map(place).collect::<Result<Vec<u16>, String>>()?;
    places.sort_unstable();
    match places.iter().zip(places.iter().skip(1)).find(|(one, next)| one == next) {
        Some((twice, _)) => Err(format!("n{twice} is listed twice in group {group}")),
        None => Ok((GroupId(group), places)),
    }
}

/// Parameters with some values set, such as `idleIntervalMs=2000`.
pub(crate) fn parameters_with(now: &Parameters, set: &[String]) -> Result<Parameters, String> {
    let Ok(Value::Object(mut values)) = serde_json::to_value(now) else {
        return Err("can't encode the node's parameters as JSON".into());
    };
    for assignment in set {
        let (name, value) = assignment
            .split_once('=')
            .ok_or_else(|| format!("--set {assignment}: expected NAME=VALUE, such as idleIntervalMs=2000"))?;
        let value: u64 =
            value.parse().map_err(|_| format!("--set {assignment}: {value:?} is not a whole number"))?;
        let names = names(&values);
        let held = values.get_mut(name).ok_or_else(|| {
            format!("--set {assignment}: unknown parameter {name:?}; expected one of {names}")
        })?;
        *held = value.into();
    }
    serde_json::from_value(Value::Object(values)).map_err(|error| error.to_string())
}

fn names(values: &Map<String, Value>) -> String {
    values.keys().map(String::as_str).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests;
