//! Syntax tree of valid JSON with the offset of each value. It is built only to report problems.

use super::tokens::{field_name, tokens};
use super::{Flaw, MAX_DEPTH, repeated};
use crate::MAX_PROBLEMS;
use serde_path_to_error::{Path, Segment};
use std::collections::BTreeSet;
use std::fmt::Write as _;

/// The most tokens in a tree, which bounds its memory. A larger text is reported by its first problem only.
const MAX_TOKENS: usize = 1_000_000;

/// A value, or a field with its value.
#[derive(Default)]
pub(crate) struct Node<'a> {
    /// The offset of the field's name, or else of the value.
    offset: usize,
    /// The field's name as written, with its quotes.
    name: Option<&'a str>,
    /// The index among its siblings in the original text.
    index: usize,
    /// A scalar, or the opening bracket.
    token: &'a str,
    children: Vec<Node<'a>>,
    /// The names of removed children; empty names for the elements of an array.
    removed: Vec<String>,
}

/// A value that [`Node::remove`] found.
pub(super) struct Removed {
    pub(super) offset: usize,
    /// Its path in the original text, such as `validators[2].key`.
    pub(super) path: String,
    removed_children: Vec<String>,
    is_root: bool,
}

impl Removed {
    pub(super) fn is_root(&self) -> bool {
        self.is_root
    }

    /// Whether the error only follows from the removal of a child, whose own problem is already reported.
    pub(super) fn is_explained_by_earlier_removal(&self, message: &str) -> bool {
        match message.strip_prefix("missing field `").and_then(|rest| rest.strip_suffix('`')) {
            Some(missing) => self.removed_children.iter().any(|name| name == missing),
            None => !self.removed_children.is_empty(),
        }
    }
}

impl<'a> Node<'a> {
    /// Builds the tree. A text that is too deep or too large becomes one node without children.
    pub(crate) fn parse(text: &'a str) -> Node<'a> {
        let mut open: Vec<Node<'a>> = Vec::new();
        let mut name = None;
        let mut tokens = tokens(text).filter(|(_, token)| *token != ",").take(MAX_TOKENS).peekable();
        while let Some((offset, token)) = tokens.next().filter(|_| open.len() <= MAX_DEPTH) {
            if tokens.next_if(|(_, next)| *next == ":").is_some() {
                name = Some((offset, token));
                continue;
            }
            let (offset, name) = name.take().map_or((offset, None), |(offset, name)| (offset, Some(name)));
            let node = Node { offset, name, token, ..Node::default() };
            let complete = match token {
                "{" | "[" => {
                    open.push(node);
                    continue;
                }
                "}" | "]" => open.pop().unwrap_or_default(),
                _ => node,
            };
            match open.last_mut() {
                Some(parent) => parent.children.push(Node { index: parent.children.len(), ..complete }),
                None => return complete,
            }
        }
        Node { token: "null", removed: vec![String::new()], ..Node::default() }
    }

    /// Returns the offset of the value at a path such as `validators[2].key`, or of its closest existing ancestor.
    pub(crate) fn offset_of(&self, path: &str) -> usize {
        let mut node = self;
        for step in path.split(['.', '[', ']']).filter(|step| !step.is_empty()) {
            let child = match node.token {
                "[" => step.parse().ok(),
                _ => node.position_of(step),
            };
            let Some(child) = child.and_then(|index: usize| node.children.get(index)) else { break };
            node = child;
        }
        node.offset
    }

    /// Appends the tree as JSON.
    pub(super) fn write(&self, text: &mut String) {
        text.extend(self.name.into_iter().flat_map(|name| [name, ":"]));
        text.push_str(self.token);
        for (position, child) in self.children.iter().enumerate() {
            if position > 0 {
                text.push(',');
            }
            child.write(text);
        }
        match self.token {
            "{" => text.push('}'),
            "[" => text.push(']'),
            _ => {}
        }
    }

    /// Reports and removes every field whose name occurred earlier in its object.
    pub(super) fn remove_repeated_fields(&mut self, flaws: &mut Vec<Flaw>) {
        let mut seen = BTreeSet::new();
        self.children.retain_mut(|child| {
            let repeat = child.name.map(field_name).filter(|name| !seen.insert(name.clone()));
            match &repeat {
                Some(_) if flaws.len() >= MAX_PROBLEMS => {}
                Some(name) => flaws.push(Flaw { offset: child.offset, message: repeated(name) }),
                None => child.remove_repeated_fields(flaws),
            }
            repeat.is_none()
        });
    }

    /// Removes the value at `path`, or its closest existing ancestor. The root stays.
    pub(super) fn remove(&mut self, path: &Path) -> Removed {
        let segments: Vec<&Segment> = path.iter().collect();
        self.remove_below(&segments, String::new()).unwrap_or_else(|| self.describe(String::new(), true))
    }

    fn remove_below(&mut self, segments: &[&Segment], mut path: String) -> Option<Removed> {
        let (segment, deeper) = segments.split_first()?;
        let position = match segment {
            Segment::Seq { index } => *index,
            Segment::Map { key: name } | Segment::Enum { variant: name } => self.position_of(name)?,
            Segment::Unknown => return None,
        };
        let child = self.children.get_mut(position)?;
        let name = child.name.map(field_name);
        match &name {
            Some(name) if path.is_empty() => path.push_str(name),
            Some(name) => write!(path, ".{name}").ok()?,
            None => write!(path, "[{}]", child.index).ok()?,
        }
        child.remove_below(deeper, path.clone()).or_else(|| {
            self.removed.push(name.unwrap_or_default().into_owned());
            Some(self.children.remove(position).describe(path, false))
        })
    }

    fn describe(&self, path: String, is_root: bool) -> Removed {
        Removed { offset: self.offset, path, removed_children: self.removed.clone(), is_root }
    }

    fn position_of(&self, name: &str) -> Option<usize> {
        self.children.iter().position(|child| child.name.is_some_and(|token| field_name(token) == name))
    }
}
