//! `witan-light`.

use witan_ledger::Directory;
use witan_light::{LightError, VerifiedOutcome, Verifier};

read!(VerifiedOutcome { failed_check: Option<u8> });

signatures! {
    Verifier::of_directory => fn(&Directory) -> Result<Verifier, LightError>;
}
