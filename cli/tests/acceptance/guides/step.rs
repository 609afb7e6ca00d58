//! A documented command and the result that its page promises.
//!
//! In a `console` block, a command follows `$ `, and the lines below it are a [`pattern`] of its output. It must exit
//! with 0, unless the page shows a failure:
//!
//! - A command that ends in `; echo "exit $?"` must exit with the code on its last line.
//! - Otherwise, a line that starts with `error: ` or `failed: ` requires exit code 1.

use super::page::{Code, Page};
use super::pattern::{self, WILDCARD};
use super::terminal::Terminal;
use crate::harness::network::DEADLINE;
use std::time::{Duration, Instant};

const PROMPT: &str = "$ ";
const ECHO_EXIT_CODE: &str = r#"; echo "exit $?""#;

pub(super) struct Step {
    location: String,
    command: String,
    exit_code: i32,
    output: String,
}

/// Returns the steps of all `console` blocks.
pub(super) fn transcript(page: &Page) -> Result<Vec<Step>, String> {
    let mut steps = Vec::new();
    for block in page.blocks("console") {
        for lines in block.chunk_by(|_, next| !next.text.starts_with(PROMPT)) {
            steps.push(Step::parse(lines).map_err(|error| format!("{}: {error}", lines[0].location))?);
        }
    }
    Ok(steps)
}

/// Returns the steps of the first `sh` block that runs `witan`, without the build commands before that.
/// The block shows no output, except in comments such as `# prints "hello"`.
pub(super) fn quick_start(page: &Page) -> Result<Vec<Step>, String> {
    let runs_witan = |line: &Code| line.text.starts_with("witan ");
    let block = page.blocks("sh").into_iter().find(|block| block.iter().any(runs_witan));
    let mut steps = Vec::new();
    for Code { location, text } in block.into_iter().flatten().skip_while(|line| !runs_witan(line)) {
        let output = match text.split_once("# prints \"").and_then(|(_, rest)| rest.split_once('"')) {
            Some((line, _)) => [WILDCARD, line, WILDCARD].join("\n"),
            None => WILDCARD.to_owned(),
        };
        steps.push(Step { location, command: text, exit_code: 0, output });
    }
    if steps.iter().all(|step| pattern::is_only_wildcards(&step.output)) {
        return Err(format!(
            "{}: no command of the quick start has a `# prints \"TEXT\"` comment",
            page.path
        ));
    }
    Ok(steps)
}

impl Step {
    fn parse(lines: &[Code]) -> Result<Step, &'static str> {
        let typed = lines[0].text.strip_prefix(PROMPT).ok_or("output without a command")?;
        let mut shown: Vec<&str> = lines[1..].iter().map(|line| line.text.as_str()).collect();
        let (command, exit_code) = if let Some(command) = typed.strip_suffix(ECHO_EXIT_CODE) {
            let code = shown.pop().and_then(|line| line.strip_prefix("exit ")?.parse::<i32>().ok());
            (command, code.ok_or("the output must end with the exit code")?)
        } else {
            let fails = shown.iter().any(|line| line.starts_with("error: ") || line.starts_with("failed: "));
            (typed, i32::from(fails))
        };
        let output = shown.join("\n");
        if pattern::is_only_wildcards(&output) {
            return Err("the step accepts any output: show some of it");
        }
        Ok(Step { location: lines[0].location.clone(), command: command.to_owned(), exit_code, output })
    }

    pub(super) fn run(&self, terminal: &Terminal) -> Result<(), String> {
        let Step { location, command, exit_code, output: shown } = self;
        let started = Instant::now();
        let (code, output) = terminal.run(command);
        println!("{:5.1} s  $ {command}", started.elapsed().as_secs_f64());
        let problem = match code {
            None => "missed its deadline or was killed".to_owned(),
            Some(code) if code != *exit_code => format!("exit code {code} instead of {exit_code}"),
            Some(_) if !pattern::matches(shown, &output) => "different output".to_owned(),
            Some(_) => return Ok(()),
        };
        Err(format!("{location}: {problem}\n$ {command}\n{output}\n--- the page shows:\n{shown}"))
    }
}

fn run_block(block: &str, deadline: Duration) -> Result<(), String> {
    let page = Page { path: "page.md".to_owned(), text: format!("```console\n{block}\n```\n") };
    let terminal = Terminal::open(deadline);
    transcript(&page)?.iter().try_for_each(|step| step.run(&terminal))
}

#[test]
fn a_wrong_step_fails_with_its_page_and_line() {
    for (block, expected) in [
        ("$ echo a \\\n  b\na b\n\n$ false", "page.md:6: exit code 1 instead of 0"),
        ("$ false | cat", "page.md:2: exit code 1 instead of 0"),
        ("$ false; true", "page.md:2: exit code 1 instead of 0"),
        ("$ echo error: no\nerror: no", "page.md:2: exit code 0 instead of 1"),
        ("$ (exit 3); echo \"exit $?\"\nexit 4", "page.md:2: exit code 3 instead of 4"),
        ("$ false; echo \"exit $?\"\nexit ...", "page.md:2: the output must end with the exit code"),
        ("$ echo a\nb", "page.md:2: different output"),
        ("$ echo a >&2", "page.md:2: different output"),
        ("$ echo a\n...\n  ...", "page.md:2: the step accepts any output"),
        ("a", "page.md:2: output without a command"),
    ] {
        let error = run_block(block, DEADLINE).expect_err(block);
        assert!(error.starts_with(expected), "{block}\n{error}");
    }
}

#[test]
fn a_step_that_hangs_fails_at_its_deadline() {
    let error = run_block("$ sleep 60 | cat", Duration::from_millis(100)).unwrap_err();
    assert!(error.starts_with("page.md:2: missed its deadline"), "{error}");
}
