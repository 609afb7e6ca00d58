//! Runs the commands of `compat/surface/scenario.txt` with `--json` and collects the paths and types of their output.

use super::facts::{self, Facts};
use super::witan;
use crate::harness::command::{Said, finish};
use crate::harness::network::DEADLINE;
use crate::harness::wait::{satisfying, until};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Child;

/// Commands that accept the global `--json` and print no JSON result, with the reason.
const WITHOUT_JSON: [(&str, &str); 3] = [
    ("start", "runs a node until it is stopped, and only logs"),
    ("signer start", "runs a signer until it is stopped, and only logs"),
    ("completions", "prints a shell script, with or without --json"),
];

/// One command of the scenario, with the indented options below it. The scenario's header explains them.
pub(super) struct Step {
    line: String,
    options: Vec<(String, String)>,
}

impl Step {
    fn option(&self, name: &str) -> impl Iterator<Item = &str> {
        self.options.iter().filter(move |(key, _)| key == name).map(|(_, value)| value.as_str())
    }
}

pub(super) fn steps() -> Vec<Step> {
    let text = std::fs::read_to_string(facts::workspace().join("compat/surface/scenario.txt")).unwrap();
    let mut steps: Vec<Step> = Vec::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if !line.starts_with(' ') {
            steps.push(Step { line: line.to_owned(), options: Vec::new() });
            continue;
        }
        let (name, value) = line.trim().split_once(' ').unwrap();
        let known = ["awaits", "copy", "exit", "file", "keep", "stream", "varies", "written"];
        assert!(known.contains(&name), "unknown option in the scenario: {line}");
        steps.last_mut().unwrap().options.push((name.to_owned(), value.to_owned()));
    }
    steps
}

/// Adds the path and type of `value` and of everything in it, except at and below the paths in `varying`. A path in
/// `varying` that ends with `?` must be present, with any value. Null has no type, so a later release may fill it in.
pub(super) fn add_shape(facts: &mut Facts, source: &str, path: &str, value: &Value, varying: &[&str]) {
    if varying.contains(&path) {
        return;
    }
    let subject = format!("{source}: {path}");
    facts.add(&subject, "present");
    if varying.iter().any(|it| it.strip_suffix('?') == Some(path)) {
        return;
    }
    let kind = match value {
        Value::Null => return,
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(items) => {
            items.iter().for_each(|item| add_shape(facts, source, &format!("{path}[]"), item, varying));
            "array"
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                add_shape(facts, source, &format!("{path}.{name}"), field, varying);
            }
            "object"
        }
    };
    facts.add(&subject, kind);
}

/// Runs steps in one folder.
pub(super) struct Player {
    folder: PathBuf,
    variables: BTreeMap<String, String>,
    pub(super) facts: Facts,
}

impl Player {
    pub(super) fn new(folder: &Path, port_base: u16) -> Player {
        let variables = [("PORT".to_owned(), port_base.to_string())].into();
        Player { folder: folder.to_owned(), variables, facts: Facts::default() }
    }

    fn spawn(&self, line: &str) -> Child {
        let word = |word: &str| word.strip_prefix('$').map_or(word, |name| &self.variables[name]).to_owned();
        witan(&self.folder).arg("--json").args(line.split(' ').map(word)).spawn().unwrap()
    }

    pub(super) async fn play(&mut self, step: &Step) {
        for (name, text) in step.option("file").map(|file| file.split_once(' ').unwrap()) {
            std::fs::write(self.folder.join(name), text.replace("\\n", "\n")).unwrap();
        }
        for path in step.option("copy").map(|path| facts::workspace().join(path)) {
            std::fs::copy(&path, self.folder.join(path.file_name().unwrap())).unwrap();
        }
        let started = std::time::Instant::now();
        let documents = match step.option("stream").next() {
            Some(stimulus) => vec![self.first_line(&step.line, stimulus).await],
            None => documents_of(step, &self.run(step).await),
        };
        println!("{:>6} ms  witan {}", started.elapsed().as_millis(), step.line);
        let varying: Vec<&str> = step.option("varies").flat_map(|paths| paths.split(' ')).collect();
        for document in &documents {
            add_shape(&mut self.facts, &step.line, "$", document, &varying);
        }
        for name in step.option("written") {
            add_shape(
                &mut self.facts,
                &step.line,
                name,
                &facts::read_json(&self.folder.join(name)),
                &varying,
            );
        }
        for (name, pointer) in step.option("keep").map(|keep| keep.split_once(' ').unwrap()) {
            let value = documents[0].pointer(pointer).unwrap_or_else(|| {
                panic!("`witan {}` lost its released field {pointer}: see CONTRIBUTING.md", step.line)
            });
            self.variables
                .insert(name.into(), value.as_str().map_or_else(|| value.to_string(), str::to_owned));
        }
    }

    async fn run(&self, step: &Step) -> Said {
        let once = async || finish(self.spawn(&step.line)).await;
        match step.option("awaits").next() {
            Some(what) => until(what, async || satisfying(once().await, |said| said.code == Some(0))).await,
            None => once().await,
        }
    }

    /// The first line of a command that never ends. It can't tell when it has subscribed, so `stimulus` repeats.
    async fn first_line(&self, line: &str, stimulus: &str) -> Value {
        let mut child = self.spawn(line);
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let first = std::cell::OnceCell::new();
        let read = async { first.set(lines.next_line().await.unwrap().unwrap_or_default()).unwrap() };
        let stimulate = async {
            while first.get().is_none() {
                finish(self.spawn(stimulus)).await.json();
            }
        };
        let both = tokio::time::timeout(DEADLINE, async { tokio::join!(read, stimulate) }).await;
        both.unwrap_or_else(|_| panic!("`witan {line}` printed nothing"));
        child.kill().await.unwrap();
        let first = first.get().unwrap();
        serde_json::from_str(first).unwrap_or_else(|error| panic!("`witan {line}`: {error}: {first}"))
    }
}

fn documents_of(step: &Step, said: &Said) -> Vec<Value> {
    let codes = step.option("exit").next().unwrap_or("0");
    let is_expected = codes.split(' ').any(|code| code.parse().ok() == said.code);
    let documents: Result<Vec<Value>, _> =
        serde_json::Deserializer::from_str(&said.stdout).into_iter().collect();
    match documents {
        Ok(documents) if is_expected && !documents.is_empty() => documents,
        _ => panic!(
            "`witan {}` must print JSON and exit with {codes}: see \"The released surface\" in CONTRIBUTING.md\n{said:?}",
            step.line
        ),
    }
}

/// The commands in `parser` that take `--json`, have no output in `output`, and are not listed with a reason.
fn uncovered(parser: &Facts, output: &Facts) -> Vec<String> {
    let runs = parser.0.iter().filter(|(_, facts)| facts.contains("runs without a subcommand"));
    let with_json = runs.filter(|(command, _)| parser.0.contains_key(&format!("{command} --json")));
    let is_covered = |command: &str| {
        let starts =
            |subject: &String| subject.strip_prefix(command).is_some_and(|it| it.starts_with([' ', ':']));
        output.0.keys().any(starts) || WITHOUT_JSON.iter().any(|(name, _)| *name == command)
    };
    let commands = with_json.filter_map(|(command, _)| command.strip_prefix("witan "));
    commands.filter(|command| !is_covered(command)).map(str::to_owned).collect()
}

/// The network test fails if a recorded command leaves the scenario, so coverage by the recording is enough.
#[test]
fn every_released_command_with_json_is_covered_or_listed() {
    for release in facts::releases() {
        let [parser, output] = ["cli.json", "json-output.json"].map(|file| Facts::read(&release.join(file)));
        assert!(uncovered(&parser, &Facts::default()).contains(&"tx put".to_owned()));
        let missing = uncovered(&parser, &output);
        assert!(
            missing.is_empty(),
            "{} records no --json output of {missing:?}: add them to compat/surface/scenario.txt or to \
             WITHOUT_JSON, see \"The released surface\" in CONTRIBUTING.md",
            release.display()
        );
    }
}

#[test]
fn json_output_may_gain_fields_but_keeps_its_paths_and_types() {
    let shape = |value: Value| {
        let mut facts = Facts::default();
        add_shape(&mut facts, "c", "$", &value, &["$.rare", "$.leader?"]);
        facts
    };
    let released = shape(json!({"a": [{"b": 1}], "none": null, "rare": 1, "leader": 1}));
    let breaks = |value| released.breaks(&shape(value));
    assert!(breaks(json!({"a": [{"b": 0.5, "new": 1}], "none": "set", "leader": null})).is_empty());
    assert_eq!(breaks(json!({"a": [{"c": 1}], "none": null, "leader": 1})), ["c: $.a[].b: removed"]);
    assert_eq!(breaks(json!({"a": [{"b": "1"}], "none": null, "leader": 1})), ["c: $.a[].b: lost `number`"]);
    assert_eq!(breaks(json!({"a": [{"b": 1}]})), ["c: $.leader: removed", "c: $.none: removed"]);
}
