//! Adapters handle undecodable input.

use super::*;
#[test]
fn undecodable_messages_are_shown_and_allowed() {
    for adapter in EngineKind::ALL.map(adapter) {
        assert!(!adapter.message(&[255; 3]).is_empty() && !adapter.timer(&[255; 3]).is_empty());
        assert_eq!(adapter.disk().allows(&[255; 3]), Ok(()));
    }
}
