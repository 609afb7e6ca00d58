//! The output of an import: progress, rejections and the final counts.

use super::input::Input;
use super::pipeline::{Counts, Listener};
use crate::output::Output;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, VecDeque};

/// The most rejections in the JSON report. Standard error lists all of them.
const MAX_LISTED_REJECTIONS: usize = 10_000;
const MAX_REMEMBERED_TROUBLES: usize = 64;

/// The errors that were shown since the last progress. Retries rotate through the nodes, each with its own error.
#[derive(Default)]
struct Troubles(VecDeque<String>);

impl Troubles {
    fn is_new(&mut self, what: &str) -> bool {
        let is_new = self.0.iter().all(|shown| shown != what);
        if is_new {
            self.0.push_front(what.to_owned());
            self.0.truncate(MAX_REMEMBERED_TROUBLES);
        }
        is_new
    }
}

/// The progress bar, and the remarks above it.
pub(super) struct Screen {
    output: Output,
    bar: ProgressBar,
    rejections: Vec<Value>,
    troubles: Troubles,
}

impl Screen {
    pub(super) fn new(output: Output) -> Screen {
        let target = if output.stderr_is_terminal() {
            ProgressDrawTarget::stderr()
        } else {
            ProgressDrawTarget::hidden()
        };
        let bar = ProgressBar::with_draw_target(None, target);
        let screen = Screen { output, bar, rejections: Vec::new(), troubles: Troubles::default() };
        screen.set_style("{elapsed_precise} checking the file: {human_pos} rows");
        screen
    }

    pub(super) fn show_rows(&self, rows: u64) {
        self.bar.set_position(rows);
    }

    /// Switches the bar from checking the file to loading this many records.
    pub(super) fn start_loading(&self, records: u64) {
        self.bar.reset();
        self.bar.set_length(records);
        self.set_style("{elapsed_precise} [{bar:40}] {human_pos}/{human_len} records  {per_sec}  {eta} left");
    }

    /// Prints a line on standard error, above the bar if there is one.
    pub(super) fn say(&self, text: &str) {
        self.bar.suspend(|| self.output.note(text));
    }

    /// Hides the bar while `action` runs, which may ask for a password.
    pub(super) fn pause<T>(&self, action: impl FnOnce() -> T) -> T {
        self.bar.suspend(action)
    }

    pub(super) fn clear(&self) {
        self.bar.finish_and_clear();
    }

    /// Prints the result. `extra` holds further JSON fields, `loaded` the remark on that count, and `last` a closing line.
    pub(super) fn summarize(&self, counts: &Counts, input: &Input, extra: Value, [loaded, last]: [&str; 2]) {
        let Input { dialect, survey, .. } = input;
        let skipped: BTreeMap<&str, u64> =
            survey.skipped.iter().map(|(skip, found)| (skip.name(), found.count)).collect();
        let (read, rejected) = (counts.read + survey.skipped_rows(), counts.rejected.values().sum::<u64>());
        let common = json!({
            "detected": dialect.to_json(),
            "read": read,
            "loaded": counts.loaded,
            "rejected": rejected,
            "rejectedByReason": counts.rejected,
            "rejections": self.rejections,
            "skipped": survey.skipped_rows(),
            "skippedByReason": skipped,
        });
        let fields = [common, extra].into_iter().filter_map(|part| match part {
            Value::Object(fields) => Some(fields),
            _ => None,
        });
        self.output.result(&fields.flatten().collect::<Map<_, _>>(), || {
            let mut lines =
                vec![format!("read      {read}"), format!("loaded    {}  ({loaded})", counts.loaded)];
            lines.push(format!("rejected  {rejected}"));
            lines.extend(counts.rejected.iter().map(|(reason, count)| format!("  {reason}  {count}")));
            lines.push(format!("skipped   {}", survey.skipped_rows()));
            lines.extend(skipped.iter().map(|(reason, count)| format!("  {reason}  {count}")));
            lines.push(last.to_owned());
            lines.join("\n")
        });
    }

    fn set_style(&self, template: &str) {
        if let Ok(style) = ProgressStyle::with_template(template) {
            self.bar.set_style(style.progress_chars("=> "));
        }
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        self.clear();
    }
}

impl Listener for Screen {
    fn progress(&mut self, counts: &Counts) {
        self.bar.set_position(counts.loaded + counts.rejected.values().sum::<u64>());
        self.troubles.0.clear();
    }

    fn rejected(&mut self, line: u64, reason: &str, detail: &str) {
        self.say(&format!("line {line} rejected: {reason}: {detail}"));
        if self.rejections.len() < MAX_LISTED_REJECTIONS {
            self.rejections.push(json!({"line": line, "reason": reason, "detail": detail}));
        }
    }

    fn trouble(&mut self, what: &str) {
        if self.troubles.is_new(what) {
            self.say(&format!("retrying: {what}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alternating_errors_are_shown_once() {
        let mut troubles = Troubles::default();
        assert_eq!(["a", "b", "a", "b"].map(|it| troubles.is_new(it)), [true, true, false, false]);
    }
}
