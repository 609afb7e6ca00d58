//! The registration of engines: the one mapping from an [`EngineKind`] to its implementation.

pub use witan_types::EngineKind;

/// Evaluates an expression in which a type name stands for the engine of an [`EngineKind`].
///
/// ```
/// use witan_consensus::{engine::Engine, with_engine};
/// use witan_types::EngineKind;
///
/// for kind in EngineKind::ALL {
///     assert_eq!(with_engine!(kind, E => (E::KIND, E::FAULTS)), (kind, kind.faults()));
/// }
/// ```
#[macro_export]
macro_rules! with_engine {
    ($kind:expr, $alias:ident => $body:expr) => {
        $crate::with_engine!(@each $kind, $alias, $body,
            HotStuff = hotstuff::HotStuff,
            Pbft = pbft::Pbft,
            Raft = raft::Raft,
            Paxos = paxos::Paxos,
            PrimaryBackup = primary_backup::PrimaryBackup
        )
    };
    (@each $kind:expr, $alias:ident, $body:expr, $($variant:ident = $module:ident::$engine:ident),+) => {
        match $kind {
            $($crate::registry::EngineKind::$variant => {
                type $alias = $crate::$module::$engine;
                $body
            })+
        }
    };
}
