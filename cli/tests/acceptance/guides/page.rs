//! Reads Markdown pages and finds the code in them.

use std::path::Path;
use std::sync::LazyLock;

/// The folders whose pages describe the present.
const FOLDERS: [&str; 6] = ["", "analytics/", "clients/python/", "clients/typescript/", "compat/", "docs/"];

pub(super) struct Page {
    /// Relative to the repository.
    pub(super) path: String,
    pub(super) text: String,
}

/// A line of a code block with its continuation lines, or an inline code span.
pub(super) struct Code {
    /// `page:line`.
    pub(super) location: String,
    pub(super) text: String,
}

/// Found at run time, because checkouts that share a build folder also share this program.
pub(super) fn repository() -> &'static Path {
    static PACKAGE: LazyLock<String> = LazyLock::new(|| std::env::var("CARGO_MANIFEST_DIR").unwrap());
    Path::new(&*PACKAGE).parent().unwrap()
}

impl Page {
    pub(super) fn read(path: &str) -> Page {
        let text = std::fs::read_to_string(repository().join(path));
        Page { path: path.to_owned(), text: text.unwrap_or_else(|error| panic!("{path}: {error}")) }
    }

    pub(super) fn all() -> Vec<Page> {
        let mut pages = Vec::new();
        for folder in FOLDERS {
            for entry in std::fs::read_dir(repository().join(folder)).unwrap() {
                let name = entry.unwrap().file_name().into_string().unwrap();
                if name.ends_with(".md") && name != "CHANGELOG.md" {
                    pages.push(Page::read(&format!("{folder}{name}")));
                }
            }
        }
        pages
    }

    /// Returns the non-blank lines of each fenced block in this language.
    pub(super) fn blocks(&self, language: &str) -> Vec<Vec<Code>> {
        let mut blocks = Vec::new();
        let mut open: Option<Vec<Code>> = None;
        for (index, line) in self.text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
            if let Some(label) = line.trim().strip_prefix("```") {
                blocks.extend(open.take());
                open = (label == language).then(Vec::new);
            } else if let Some(block) = &mut open {
                if let Some(last) = block.last_mut().filter(|last| last.text.ends_with('\\')) {
                    last.text.pop();
                    last.text.push_str(line);
                } else {
                    block.push(self.code(index, line));
                }
            }
        }
        assert!(open.is_none(), "{}: a code block is not closed", self.path);
        blocks
    }

    /// Returns the inline code spans.
    pub(super) fn spans(&self) -> Vec<Code> {
        let mut spans = Vec::new();
        for (index, line) in self.text.lines().enumerate() {
            spans.extend(line.split('`').skip(1).step_by(2).map(|span| self.code(index, span)));
        }
        spans
    }

    fn code(&self, index: usize, text: &str) -> Code {
        Code { location: format!("{}:{}", self.path, index + 1), text: text.to_owned() }
    }
}
