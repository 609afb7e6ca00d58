//! `witan-input`.

use std::path::Path;
use witan_input::{Document, InputError, Position, Problem};

built!(Position { line: usize, column: usize });
built!(Problem { position: Option<Position>, message: String });
read!(InputError { name: String, problems: Vec<Problem> });

signatures! {
    Document::read => fn(&Path, u64) -> Result<Document, InputError>;
    Document::from_text => fn(String, &str) -> Document;
    Document::text => fn(&Document) -> &str;
    Document::json::<u64> => fn(&Document) -> Result<u64, InputError>;
}
