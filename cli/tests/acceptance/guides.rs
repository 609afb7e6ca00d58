//! Runs the commands of the documentation, and compares their exit codes and output with the page.
//!
//! Pages are read at run time, so editing one needs no build. [`step`] describes their notation.

mod page;
mod pattern;
mod rust_contracts;
mod settings;
mod step;
mod syntax;
mod terminal;

use crate::harness::network::DEADLINE;
use page::Page;
use step::Step;
use terminal::Terminal;

macro_rules! guides {
    ($($test:ident: $path:literal,)*) => {
        const GUIDES: &[&str] = &[$($path),*];
        $(
            #[test]
            fn $test() {
                follow(step::transcript(&Page::read($path)));
            }
        )*
    };
}

guides! {
    the_applications_guide_runs_as_shown: "docs/applications.md",
    the_backup_guide_runs_as_shown: "docs/backup.md",
    the_changing_guide_runs_as_shown: "docs/changing.md",
    the_checking_guide_runs_as_shown: "docs/checking.md",
    the_clients_guide_runs_as_shown: "docs/clients.md",
    the_configuration_guide_runs_as_shown: "docs/configuration.md",
    the_contracts_guide_runs_as_shown: "docs/contracts.md",
    the_curl_guide_runs_as_shown: "docs/curl.md",
    the_faults_guide_runs_as_shown: "docs/faults.md",
    the_subscriptions_guide_runs_as_shown: "docs/following.md",
    the_importing_guide_runs_as_shown: "docs/importing.md",
    the_local_networks_guide_runs_as_shown: "docs/local-networks.md",
    the_recovery_guide_runs_as_shown: "docs/recovery.md",
    the_resharding_guide_runs_as_shown: "docs/resharding.md",
    the_signer_guide_runs_as_shown: "docs/signer.md",
    the_three_phase_guide_runs_as_shown: "docs/three-phase-commit.md",
    the_troubleshooting_guide_runs_as_shown: "docs/troubleshooting.md",
    the_tutorial_runs_as_shown: "docs/tutorial.md",
}

#[test]
fn the_quick_start_runs_as_shown() {
    follow(step::quick_start(&Page::read("README.md")));
}

#[test]
fn every_page_with_a_transcript_has_a_test() {
    for page in Page::all().iter().filter(|page| !GUIDES.contains(&page.path.as_str())) {
        assert!(page.blocks("console").is_empty(), "no test runs {}: add it to `guides!`", page.path);
    }
}

fn follow(steps: Result<Vec<Step>, String>) {
    let steps = steps.unwrap_or_else(|error| panic!("{error}"));
    assert!(!steps.is_empty(), "the page has no steps");
    // A step may inject a fault for a while, and then wait for the recovery.
    let terminal = Terminal::open(2 * DEADLINE);
    for step in &steps {
        step.run(&terminal)
            .unwrap_or_else(|error| panic!("{error}\nseed: {}", crate::harness::seed::setting()));
    }
}
