//! Checks the subcommands, options and values of the `witan` commands in `sh` blocks and in prose.
//!
//! Many of them need other hosts or never end, so a final `--help` stops each one once its arguments are parsed. That
//! does not detect a missing required argument, which prose may omit.

use super::page::Page;
use crate::harness::command::{finish, witan};

/// Replaces a placeholder whose type the parser checks.
fn example(word: &str) -> &str {
    match word {
        "G" | "HEIGHT" | "N" | "RATE" => "1",
        "ADDRESS" => "witan1574hxmy7jwyjgwz9e9q358jz36drutp3q3ac5sfjra0jeerccc9spe37ys",
        "ID" | "NEW_KEY" | "NODE_KEY" | "VALIDATOR_KEY" => {
            "0x5866666666666666666666666666666666666666666666666666666666666666"
        }
        "URL" => "http://node.invalid",
        _ => word,
    }
}

/// Splits a shell line into commands, and those into words. Expands nothing.
fn commands(line: &str) -> Vec<Vec<String>> {
    let mut commands: Vec<Vec<String>> = vec![Vec::new()];
    let mut word = String::new();
    let mut quote: Option<char> = None;
    for character in line.chars().chain([' ']) {
        match (quote, character) {
            (Some(open), _) if open == character => quote = None,
            (None, '"' | '\'') => quote = Some(character),
            (None, '#') if word.is_empty() => break,
            (None, ' ' | ';' | '&' | '|' | '(' | ')' | '<' | '>') => {
                if !word.is_empty() {
                    commands.last_mut().unwrap().push(std::mem::take(&mut word));
                }
                if character != ' ' {
                    commands.push(Vec::new());
                }
            }
            _ => word.push(character),
        }
    }
    commands
}

/// Returns the arguments of a command that runs `witan`, up to `--`.
fn arguments(words: &[String]) -> Option<Vec<String>> {
    let mut words = words.iter().map(String::as_str).skip_while(|word| word.contains('=') || *word == "do");
    if words.next()? != "witan" {
        return None;
    }
    let own = words.take_while(|word| *word != "--");
    Some(own.map(|word| word.split(',').map(example).collect::<Vec<_>>().join(",")).collect())
}

async fn errors(page: &Page) -> Vec<String> {
    let folder = tempfile::tempdir().unwrap();
    let mut errors = Vec::new();
    for code in page.blocks("sh").into_iter().flatten().chain(page.spans()) {
        for words in commands(&code.text) {
            let Some(arguments) = arguments(&words) else { continue };
            let child = witan(&[]).args(arguments).arg("--help").current_dir(folder.path()).spawn().unwrap();
            let result = finish(child).await;
            if result.code != Some(0) {
                errors.push(format!("{}: {}\n{}", code.location, code.text, result.stderr));
            }
        }
    }
    errors
}

#[tokio::test]
async fn every_documented_command_parses() {
    let mut found = Vec::new();
    for page in Page::all() {
        found.extend(errors(&page).await);
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[tokio::test]
async fn an_unknown_command_option_or_value_is_reported() {
    let lines = [
        "```sh",
        "witan tx put 'a key' \"a; value\" > file # a comment",
        "true && A=b witan status --no-such-option",
        "witan testnet up --nodes many",
        "witan state get one two",
        "```",
        "Run `witan tx status ID` or `witan no-such-command`.",
    ];
    let found = errors(&Page { path: "page.md".to_owned(), text: lines.join("\n") }).await;
    let locations: Vec<&str> = found.iter().map(|error| error.split_once(": ").unwrap().0).collect();
    assert_eq!(locations, ["page.md:3", "page.md:4", "page.md:5", "page.md:7"], "{found:#?}");
}
