//! The files that the admin socket serves by `GET`, so that the caller stores them and not the node.

use hyper::Uri;
use std::collections::BTreeMap;
use std::path::Path;
use url::form_urlencoded;
use witan_types::{GroupId, Height};

/// The response header that describes the file in JSON.
pub(crate) const REPORT_HEADER: &str = "witan-report";

/// A request for a file.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Download {
    /// A snapshot of all hosted groups.
    Snapshot {
        /// An absolute folder that the node may use for temporary files instead of its data directory.
        scratch: Option<String>,
    },
    /// The first sealed blocks of a range, about 16 MiB of them.
    Blocks {
        /// The group.
        group: GroupId,
        /// The first height.
        first: Height,
        /// The highest height wanted.
        last: Height,
    },
}

impl Download {
    pub(crate) fn target(&self) -> String {
        match self {
            Download::Snapshot { scratch: None } => "/snapshot".into(),
            Download::Snapshot { scratch: Some(folder) } => {
                let folder: String = form_urlencoded::byte_serialize(folder.as_bytes()).collect();
                format!("/snapshot?scratch={folder}")
            }
            Download::Blocks { group, first, last } => {
                format!("/blocks?group={}&first={first}&last={last}", group.0)
            }
        }
    }

    /// Returns `None` for another path, and the expected form as the error for a wrong query.
    pub(crate) fn parse(uri: &Uri) -> Option<Result<Download, &'static str>> {
        let mut query: BTreeMap<String, String> =
            form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()).into_owned().collect();
        let (parsed, usage) = match uri.path() {
            "/snapshot" => {
                let scratch = query.remove("scratch");
                let is_valid = scratch.as_ref().is_none_or(|folder| Path::new(folder).is_absolute());
                (
                    is_valid.then_some(Download::Snapshot { scratch }),
                    "expected /snapshot[?scratch=ABSOLUTE_PATH]",
                )
            }
            "/blocks" => (Download::blocks(&mut query), "expected /blocks?group=N&first=N&last=N"),
            _ => return None,
        };
        Some(parsed.filter(|_| query.is_empty()).ok_or(usage))
    }

    fn blocks(query: &mut BTreeMap<String, String>) -> Option<Download> {
        let mut number = |name: &str| query.remove(name)?.parse::<u64>().ok();
        let group = GroupId(number("group")?.try_into().ok()?);
        Some(Download::Blocks { group, first: number("first")?, last: number("last")? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_survive_their_encoding_and_wrong_queries_are_refused() {
        let parse = |target: &str| Download::parse(&target.parse().unwrap());
        for request in [
            Download::Snapshot { scratch: None },
            Download::Snapshot { scratch: Some("/a b+c&d=é#%".into()) },
            Download::Blocks { group: GroupId(3), first: 1, last: Height::MAX },
        ] {
            assert_eq!(parse(&request.target()), Some(Ok(request)));
        }
        for wrong in
            ["/snapshot?scratch=a", "/snapshot?group=1", "/blocks", "/blocks?group=4294967296&first=1&last=1"]
        {
            assert!(parse(wrong).unwrap().is_err(), "{wrong}");
        }
        assert_eq!(parse("/"), None);
    }
}
