//! Macros that turn async functions into tests. Each function is listed under the function of `network` that starts its
//! network, such as `on_four_validators`.

/// Defines `ENGINE::CASE` for every engine. For behaviour that each engine implements, such as recovery from a crash.
macro_rules! every_engine {
    ($($setup:ident: [$($case:ident),+ $(,)?]);+ $(;)?) => {
        every_engine!(hotstuff HotStuff $($setup: [$($case),+]);+);
        every_engine!(pbft Pbft $($setup: [$($case),+]);+);
        every_engine!(raft Raft $($setup: [$($case),+]);+);
        every_engine!(paxos Paxos $($setup: [$($case),+]);+);
        every_engine!(primary_backup PrimaryBackup $($setup: [$($case),+]);+);
    };
    ($module:ident $engine:ident $($setup:ident: [$($case:ident),+]);+) => {
        mod $module {
            $($(
                #[test]
                fn $case() {
                    crate::harness::network::$setup(witan_types::EngineKind::$engine, super::$case);
                }
            )+)+
        }
    };
}

/// Defines `one_engine::CASE` under the given engine, for behaviour that does not depend on it, and
/// `matrix::ENGINE::CASE` for `make test-engines`.
macro_rules! one_engine {
    ($($setup:ident: [$($case:ident = $engine:ident),+ $(,)?]);+ $(;)?) => {
        mod one_engine {
            $($(
                #[test]
                fn $case() {
                    crate::harness::network::$setup(witan_types::EngineKind::$engine, super::$case);
                }
            )+)+
        }
        mod matrix {
            $($(use super::$case;)+)+
            every_engine!($($setup: [$($case),+]);+);
        }
    };
}

/// Runs cases one after another on one network, and names each in the output. They must leave the network healthy, and
/// only read or use their own keys.
macro_rules! sharing {
    ($testnet:ident: $($case:path),+ $(,)?) => {$(
        println!("case {}", stringify!($case));
        let started = std::time::Instant::now();
        $case(&mut *$testnet).await;
        println!("    passed in {:.1?}", started.elapsed());
    )+};
}
