//! `witan-replica`.

use crate::ledger::OwnStore;
use std::sync::Arc;
use witan_ledger::{Directory, LedgerError};
use witan_replica::{Credentials, LogHead, Now, Open, Opened, open_group_screened, open_member};
use witan_types::SecretKey;

built!(Credentials {
    keys: Vec<SecretKey>, head: Option<LogHead>, lost: Option<u64>, screens: bool, entropy: [u8; 32],
    directory: Arc<Directory>,
});

signatures! {
    open_group_screened::<OwnStore> => fn(Open<'_, OwnStore>, Now) -> Result<Opened, LedgerError>;
    open_member::<OwnStore> => fn(Open<'_, OwnStore>, Credentials, Now) -> Result<Opened, LedgerError>;
}
