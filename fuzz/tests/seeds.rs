//! Keeps the targets working between campaigns.

use witan_fuzz::TARGETS;

#[test]
fn every_target_accepts_a_seed_and_survives_their_truncation() {
    for target in &TARGETS {
        let seeds = (target.seeds)();
        assert!(
            seeds.iter().all(|seed| seed.len() <= target.max_input),
            "{}: a seed is too long",
            target.name
        );
        let accepted = seeds.iter().filter(|seed| target.check(seed)).count();
        println!("{}: {accepted} of {} seeds accepted", target.name, seeds.len());
        assert!(accepted > 0, "{}", target.name);
        for seed in &seeds {
            target.check(seed.split_at(seed.len() / 2).0);
        }
    }
}
