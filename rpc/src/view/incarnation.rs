//! The ID by which the nodes of a local network recognize positions and cursors from before a revert or a reset.

use std::fmt;
use std::num::NonZeroU64;
use std::str::FromStr;

/// Precedes an incarnation at the end of a generation or a cursor.
const SEPARATOR: char = '@';
const DIGITS: usize = 16;

/// Identifies one run of a local network. A revert or a reset starts another, whose heights repeat the earlier ones.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Incarnation(NonZeroU64);

impl Incarnation {
    /// Splits off the incarnation that `text` ends with. An invalid one stays in the rest, which then does not parse.
    pub(crate) fn split(text: &str) -> (&str, Option<Incarnation>) {
        let parts = text.split_once(SEPARATOR).and_then(|(rest, end)| Some((rest, Some(end.parse().ok()?))));
        parts.unwrap_or((text, None))
    }

    /// The text that [`Incarnation::split`] removes.
    pub(crate) fn suffix(incarnation: Option<Incarnation>) -> String {
        incarnation.map_or_else(String::new, |it| format!("{SEPARATOR}{it}"))
    }

    /// Whether both are known and differ. A node that joined by hand may have none, and neither have its positions then.
    pub(crate) fn differ(one: Option<Incarnation>, other: Option<Incarnation>) -> bool {
        one.zip(other).is_some_and(|(one, other)| one != other)
    }
}

impl From<NonZeroU64> for Incarnation {
    fn from(number: NonZeroU64) -> Incarnation {
        Incarnation(number)
    }
}

impl fmt::Display for Incarnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:0DIGITS$x}", self.0)
    }
}

impl FromStr for Incarnation {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Incarnation, Self::Err> {
        let number = u64::from_str_radix(text, 16).ok().filter(|_| text.len() == DIGITS);
        number.and_then(NonZeroU64::new).map(Incarnation).ok_or("expected 16 hex digits, not all zero")
    }
}
