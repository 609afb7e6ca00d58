use super::*;
use witan_ledger::EpochRecord;
use witan_types::Genesis;
use witan_types::genesis::{GenesisGroup, GenesisValidator};

const NODE: NodeId = NodeId(Hash([9; 32]));

fn key() -> SecretKey {
    SecretKey::from_seed([1; 32])
}

fn genesis() -> Genesis {
    Genesis {
        name: "signing".into(),
        time_ms: 1,
        devnet: true,
        permissioned: false,
        validators: vec![GenesisValidator { name: "n0".into(), key: key().public(), node: NODE }],
        followers: Vec::new(),
        operators: Default::default(),
        groups: [0, 1].map(|id| GenesisGroup::of_all(GroupId(id), EngineKind::HotStuff)).into(),
        balances: Vec::new(),
        parameters: Default::default(),
    }
}

fn terms(epoch: u64, log: LogId) -> Terms {
    let record =
        EpochRecord { epoch: Epoch(epoch), ..EpochRecord::first(&genesis(), GroupId::ROOT).unwrap() };
    Terms { record, protocol: 2, logs: vec![log] }
}

fn credentials(head: Option<LogHead>, lost: Option<Seq>) -> Credentials {
    let directory = Arc::new(Directory::first(&genesis()));
    Credentials { keys: vec![key()], head, lost, screens: true, entropy: [5; 32], directory }
}

fn open(credentials: Credentials, records: &[Seq]) -> SigningLog {
    let records = Records { list: records.iter().map(|seq| (*seq, vec![0xff])).collect(), stable: 0 };
    SigningLog::open(NODE, credentials, records, &terms(1, LogId::GENESIS), Mutant::default())
}

/// The number of records that the epoch's engine gets, if this node may sign.
fn enter(log: &mut SigningLog, terms: &Terms, height: Height) -> Option<usize> {
    let base = Header { height, ..genesis().base_header(GroupId::ROOT) };
    log.enter(terms, &base, &mut Effects::default()).map(|(_, records)| records.list.len())
}

/// A reopened log with two records of epoch 5, which follows block 50.
fn in_epoch_five(encode: fn(&LogHead) -> Vec<u8>) -> SigningLog {
    let mut log = open(credentials(None, None), &[1]);
    assert_eq!(enter(&mut log, &terms(5, LogId::GENESIS), 50), Some(0));
    open(credentials(Some(LogHead::decode(&encode(log.head())).unwrap()), None), &[2, 3])
}

#[test]
fn records_reach_only_the_epoch_with_their_terms_and_base() {
    let (same, mut other) = (terms(5, LogId::GENESIS), terms(5, LogId::GENESIS));
    other.record.engine = EngineKind::Pbft;
    assert_eq!(enter(&mut in_epoch_five(LogHead::encode), &same, 50), Some(2));
    for (terms, base) in [(&same, 40), (&other, 50)] {
        let mut log = in_epoch_five(LogHead::encode);
        assert_eq!(enter(&mut log, terms, base), None);
        assert_eq!(log.standing(terms, &Directory::first(&genesis())), Standing::Lost);
    }
}

#[test]
fn an_old_head_withholds_records_that_the_engine_cannot_decode() {
    assert_eq!(enter(&mut in_epoch_five(LogHead::encode_short), &terms(5, LogId::GENESIS), 50), None);
}

#[test]
fn a_log_ahead_of_its_ledger_starts_afresh_under_any_number_and_never_returns() {
    assert_eq!(in_epoch_five(LogHead::encode).offered_id(Epoch(5)), Some(LogId::GENESIS));
    let offered = in_epoch_five(LogHead::encode).offered_id(Epoch(2)).unwrap();
    for epoch in [3, 5, 66] {
        let mut log = in_epoch_five(LogHead::encode);
        assert_eq!(enter(&mut log, &terms(epoch, offered), 20), Some(0));
        assert_eq!(log.head().highest_epoch(), Epoch(epoch.max(5)));
        assert_eq!(enter(&mut log, &terms(5, LogId::GENESIS), 50), None);
        assert_ne!(log.offered_id(Epoch(2)), Some(offered), "a second restore needs another ID");
    }
}

#[test]
fn an_unscreened_member_votes_under_the_id_that_it_offered() {
    for passes_screening in [false, true] {
        let mut log = open(credentials(None, None), &[]);
        let offered = log.offered_id(Epoch(1)).unwrap();
        if passes_screening {
            log.confirm();
        }
        assert_eq!(enter(&mut log, &terms(2, offered), 20), Some(0));
    }
}

/// The ID that a founder offered during screening, and its log after a restart.
fn restarted_founder(passes_screening: bool, lost: Option<Seq>) -> (LogId, SigningLog) {
    let (mut log, mut effects) = (open(credentials(None, None), &[]), Effects::default());
    let offered = log.offered_id(Epoch(1)).unwrap();
    log.reserve(1, &Directory::first(&genesis()));
    log.store_head(&mut effects);
    if passes_screening {
        log.confirm();
        log.store_head(&mut effects);
    }
    let head = LogHead::decode(&effects.head.unwrap().encode()).unwrap();
    assert_eq!((head.id == LogId::GENESIS, head.position()), (passes_screening, None));
    (offered, open(Credentials { entropy: [6; 32], ..credentials(Some(head), lost) }, &[]))
}

#[test]
fn the_id_that_a_founder_offered_survives_a_restart_but_not_lost_records() {
    for passes_screening in [false, true] {
        for lost in [None, Some(3)] {
            let (offered, mut log) = restarted_founder(passes_screening, lost);
            assert_eq!(enter(&mut log, &terms(2, offered), 20).is_some(), lost.is_none());
        }
    }
}

#[test]
fn a_restart_neither_passes_nor_fails_screening() {
    for passes_screening in [false, true] {
        let (_, mut log) = restarted_founder(passes_screening, None);
        assert_eq!(enter(&mut log, &terms(1, LogId::GENESIS), 0), Some(0));
        assert_eq!(enter(&mut log, &terms(2, LogId::GENESIS), 20).is_some(), passes_screening);
    }
}

#[test]
fn a_newcomer_stores_its_id_before_it_enrols() {
    let keys = vec![SecretKey::from_seed([2; 32])];
    let (mut log, mut effects) =
        (open(Credentials { keys, ..credentials(None, None) }, &[]), Effects::default());
    log.store_head(&mut effects);
    assert_eq!(Some(effects.head.unwrap().id), log.offered_id(Epoch(1)));
}

#[test]
fn a_lost_log_leaves_no_gap_and_reports_the_epoch_of_its_marker() {
    let (mut log, mut effects) =
        (open(credentials(None, Some(9)).after_epoch(Epoch(7)), &[1, 2]), Effects::default());
    log.request_rejoin(&mut effects);
    log.store_head(&mut effects);
    assert_eq!((effects.persist, effects.truncate.unwrap().before), (vec![(10, FILLER.to_vec())], 10));
    assert_eq!(effects.head.unwrap().highest_epoch(), Epoch(7));
}

#[test]
fn records_are_lost_only_to_the_shard_that_they_were_written_for() {
    let (dropped, current) = (Hash([1; 32]), Hash([2; 32]));
    let lost = |stored: Option<Hash>, lost, marked: &[Hash]| {
        let mut head = LogHead::first();
        head.lineage.founding = stored;
        credentials(stored.map(|_| head), lost).of_founding(current, marked).lost
    };
    assert_eq!(lost(None, Some(9), &[dropped]), None);
    assert_eq!(lost(None, Some(9), &[]), Some(9), "a marker of release 0.1.1");
    assert_eq!(lost(None, Some(9), &[dropped, current]), Some(9));
    assert_eq!(lost(Some(current), Some(9), &[dropped]), Some(9), "an old copy of the markers");
    assert_eq!(lost(Some(dropped), None, &[dropped, current]), Some(0), "the shard has returned");
    assert_eq!(lost(Some(current), None, &[dropped, current]), None);
}

#[test]
fn a_first_epoch_above_1_seats_a_founder_only_with_its_own_records() {
    let first = terms(1 << 20, LogId::GENESIS);
    let open = |head, lost, records: &[Seq]| {
        let records = Records { list: records.iter().map(|seq| (*seq, vec![0xff])).collect(), stable: 0 };
        SigningLog::open(NODE, credentials(head, lost), records, &first, Mutant::default())
    };
    let mut log = open(None, None, &[]);
    assert_eq!(enter(&mut log, &first, 0), Some(0));
    assert_eq!(log.unbroken_since(), None, "screening has yet to confirm the ID");
    assert_eq!(enter(&mut open(Some(log.head().clone()), None, &[1, 2]), &first, 0), Some(2));
    assert_eq!(enter(&mut open(None, Some(2), &[]), &first, 0), None);
    assert_eq!(
        enter(&mut open(Some(LogHead::first()), None, &[1, 2]), &first, 0),
        Some(0),
        "a dropped shard's"
    );
}
