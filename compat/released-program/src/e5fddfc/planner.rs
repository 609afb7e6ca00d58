//! `witan-planner`.

use witan_ledger::configuration::Roster;
use witan_planner::{
    Assumption, GroupChange, GroupReport, Local, RecoveryPlan, Refusal, Report, Request, Review, Shape, Step,
    Uptake, ValidatorReport,
};
use witan_types::genesis::GenesisValidator;
use witan_types::{Action, BlockId, EngineKind, Epoch, GroupId, Hash, NodeId, PublicKey, Recovery};

built!(Report {
    name: String, node: NodeId, keys: Option<Vec<PublicKey>>, now_ms: Option<u64>,
    root_recoveries: Option<Vec<(u64, Hash)>>, version: u64, roster: Roster, validators: Vec<ValidatorReport>,
    groups: Vec<GroupReport>,
});
built!(Request {
    now_ms: u64, members: Vec<String>, engine: Option<EngineKind>, epoch: Option<Epoch>,
    replacements: Vec<GenesisValidator>, upgrade: bool, force: bool, may_omit_nodes: bool, silent: Vec<String>,
    proposed: Vec<Action>,
});
read!(Review { roster: Roster, groups: Vec<GroupChange>, notes: Vec<String>, pauses: Vec<GroupId> });
read!(GroupChange { group: GroupId, before: Shape, after: Shape });
read!(Shape { engine: EngineKind, members: Vec<String>, quorum: usize, tolerates: usize });
read!(RecoveryPlan { action: Action, recovery: Recovery, generation: Option<u32>, holder: NodeId });
read!(Assumption { node: String, group: GroupId, height: u64, block_id: BlockId, refusal: Refusal });

signatures! {
    Report::new => fn(Local<'_>) -> Report;
    Step::Recover => fn(Box<RecoveryPlan>) -> Step;
    Step::Wait => fn(String) -> Step;
    Uptake::of => fn(&Report, &Recovery) -> Option<Uptake>;
    witan_planner::review => fn(&Report, &[Report], &Action, bool) -> Result<Review, Refusal>;
    witan_planner::recover_group => fn(&[Report], GroupId, &Request) -> Result<Step, Refusal>;
    witan_planner::recover_all => fn(&[Report], &Request) -> Result<Step, Refusal>;
    witan_planner::preview => fn(&[Report], GroupId, &Request) -> Result<RecoveryPlan, Refusal>;
    witan_planner::assumptions => fn(&[Report], GroupId) -> Vec<Assumption>;
    witan_planner::stalled_groups => fn(&[Report]) -> Vec<GroupId>;
}
