//! Describes what a clap parser accepts as facts. Help text and the names of Rust fields are not part of the surface.

use super::facts::Facts;
use clap::builder::ValueParser;
use clap::{Arg, Command};

/// Sample values. clap can't describe a custom value parser, so its type is the samples that it accepts. Append only.
const SAMPLES: &str = "0 1 4 100 256 100000 -1 1.5 50% 500ms 20s 2m 1h 1..5 n0 n0,n1 leader leader:2 hotstuff pbft \
    raft hotstuff,pbft 2=raft root=pbft 1=n0+n1 a=b delay=40ms,jitter=5ms,loss=1% latest sealed accepted committed \
    applied mute equivocate delay withhold replay corrupt mislead-sync false-shares twin forget withhold-batches \
    drawn real 127.0.0.1:27001 0x0101010101010101010101010101010101010101010101010101010101010101 \
    paxos primary-backup 2=paxos slow-leader .. 5.. ..5 ; tab utf-16le windows-1252";
/// A value that only a parser of free text accepts.
const FREE_TEXT: &str = "free text!";

/// With `compact`, samples are left out where any text is accepted, which keeps a recording short.
pub(super) fn facts_of(mut root: Command, compact: bool) -> Facts {
    let mut walk = Walk { facts: Facts::default(), untyped: untyped(root.clone()), compact };
    root.build();
    walk.command(&root, &[root.get_name()]);
    walk.facts
}

/// The same parser with any text as a value, to find out which arguments need each other.
fn untyped(command: Command) -> Command {
    let untype = |arg: Arg| {
        let arg = arg.env(None::<&'static str>);
        if arg.get_action().takes_values() { arg.value_parser(ValueParser::string()) } else { arg }
    };
    command.mut_args(untype).mut_subcommands(untyped)
}

/// Every way to name an argument; a positional is named by its position.
fn spellings(arg: &Arg) -> Vec<String> {
    let longs = arg.get_long().into_iter().chain(arg.get_all_aliases().unwrap_or_default());
    let shorts = arg.get_short().into_iter().chain(arg.get_all_short_aliases().unwrap_or_default());
    let flags = longs.map(|long| format!("--{long}")).chain(shorts.map(|short| format!("-{short}")));
    flags.chain(arg.get_index().map(|index| format!("<{index}>"))).collect()
}

struct Walk {
    facts: Facts,
    untyped: Command,
    compact: bool,
}

impl Walk {
    fn command(&mut self, command: &Command, words: &[&str]) {
        let path = words.join(" ");
        self.facts.add(&path, "command");
        if !command.is_subcommand_required_set() {
            self.facts.add(&path, "runs without a subcommand");
        }
        if self.parses(command, words, None) {
            self.facts.add(&path, "runs with its required arguments");
        }
        for arg in command.get_arguments() {
            if arg.is_required_set() {
                self.facts.add(&path, format!("requires {}", spellings(arg)[0]));
            }
            let mut facts = self.values(arg);
            if !arg.is_global_set() && self.parses(command, words, Some(arg)) {
                facts.push("needs no other optional argument".into());
            }
            for spelling in spellings(arg) {
                facts.iter().for_each(|fact| self.facts.add(&format!("{path} {spelling}"), fact));
            }
            for other in command.get_arg_conflicts_with(arg).into_iter().filter(|other| *other != arg) {
                let [one, other] = [arg, other].map(|arg| format!("{path} {}", spellings(arg)[0]));
                self.facts.add(&one, format!("requires the absence of {other}"));
                self.facts.add(&other, format!("requires the absence of {one}"));
            }
        }
        for child in command.get_subcommands().filter(|child| child.get_name() != "help") {
            for name in child.get_all_aliases().chain([child.get_name()]) {
                self.command(child, &[words, &[name]].concat());
            }
        }
    }

    /// Whether the required arguments and `extra` make a complete command line.
    fn parses(&mut self, command: &Command, words: &[&str], extra: Option<&Arg>) -> bool {
        let last = extra.and_then(Arg::get_index).unwrap_or(0);
        let is_given = |arg: &&Arg| {
            arg.is_required_set() || extra == Some(arg) || arg.get_index().is_some_and(|index| index < last)
        };
        let mut given: Vec<&Arg> = command.get_arguments().filter(is_given).collect();
        given.sort_by_key(|arg| arg.get_index().unwrap_or(usize::MAX));
        let mut line: Vec<String> = words.iter().map(ToString::to_string).collect();
        for arg in given {
            line.extend((!arg.is_positional()).then(|| spellings(arg).remove(0)));
            let count = arg.get_num_args().unwrap().min_values().max(arg.is_positional().into());
            line.extend(vec!["x".to_owned(); count]);
        }
        self.untyped.try_get_matches_from_mut(line).is_ok()
    }

    /// The values that an argument takes.
    fn values(&self, arg: &Arg) -> Vec<String> {
        let mut facts = Vec::from_iter(arg.get_env().map(|name| format!("env {}", name.display())));
        let count = arg.get_num_args().unwrap();
        if !count.takes_values() {
            facts.push("flag".into());
            return facts;
        }
        let counts = (0..=3).filter(|it| (count.min_values()..=count.max_values()).contains(it));
        facts.extend(counts.map(|count| format!("takes {count}")));
        facts.extend(arg.get_value_delimiter().map(|delimiter| format!("delimiter {delimiter}")));
        let defaults: Vec<_> = arg.get_default_values().iter().map(|value| value.to_string_lossy()).collect();
        let switches = [
            (!defaults.is_empty(), format!("default {}", defaults.join(","))),
            (matches!(arg.get_action(), clap::ArgAction::Append), "repeats".into()),
            (arg.is_allow_negative_numbers_set(), "negative numbers".into()),
            (arg.is_allow_hyphen_values_set(), "hyphen values".into()),
            (arg.is_require_equals_set(), "requires an equals sign".into()),
            (arg.is_last_set(), "requires -- before it".into()),
        ];
        facts.extend(switches.into_iter().filter_map(|(is_set, fact)| is_set.then_some(fact)));
        for value in arg.get_possible_values() {
            facts.extend(value.get_name_and_aliases().map(|name| format!("accepts {name}")));
        }
        let only = Arg::new("value").long("value").value_parser(arg.get_value_parser().clone());
        let mut parser = Command::new("sample").arg(only);
        let mut accepts =
            |text: &&str| parser.try_get_matches_from_mut(["", &format!("--value={text}")]).is_ok();
        let is_free = accepts(&FREE_TEXT);
        facts.extend(is_free.then(|| "accepts any text".into()));
        if !(is_free && self.compact) {
            facts.extend(SAMPLES.split(' ').filter(accepts).map(|text| format!("accepts {text}")));
        }
        facts
    }
}
