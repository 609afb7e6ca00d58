//! Backups as an administrator takes them: through pipes, and as another user than the node's.

use super::{home, spec};
use crate::harness::command::{finish, witan};
use crate::harness::network::{Testnet, binary, tell_story};
use crate::harness::slots::Slot;
use crate::harness::traffic::{fill, write};
use std::process::Stdio;
use tokio::io::AsyncReadExt as _;
use witan_testnet::local::Spec;

/// Runs a script that must succeed, with the binary in `$W`, the home in `$H` and the genesis in `$G`.
async fn script(testnet: &Testnet, text: &str) {
    let mut bash = tokio::process::Command::new("bash");
    bash.args(["-euxo", "pipefail", "-c", text]).current_dir(testnet.path("."));
    bash.env("W", binary()).env("H", home(testnet, "n0")).env("G", testnet.network.genesis_path());
    bash.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let said = finish(bash.spawn().unwrap()).await;
    assert_eq!(said.code, Some(0), "{}\n{}", said.stdout, said.stderr);
}

const PIPES: &str = r#"
    "$W" snapshot create --home "$H" --out file
    cat file | "$W" snapshot verify /dev/stdin --genesis "$G"
    "$W" snapshot create --home "$H" --stdout --json 2> report | "$W" snapshot verify - --genesis "$G" --network
    grep stateRoot report
    rm -f fifo; mkfifo fifo
    "$W" snapshot create --home "$H" --out fifo & "$W" snapshot verify fifo --genesis "$G"; wait $!
    "$W" snapshot create --home "$H" --out /dev/stdout > redirected
    "$W" snapshot verify - --genesis "$G" < redirected
"#;

#[test]
fn snapshots_pass_through_pipes_and_a_stalled_reader_blocks_nothing() {
    let slot = Slot::take();
    tell_story(Spec { validators: 1, ..spec(&slot) }, async |testnet| {
        fill(testnet, "n0", 40).await;
        write(testnet, "n0", "kept").await;
        testnet.agreement(&testnet.names()).await;
        let home = home(testnet, "n0");
        for is_running in [true, false] {
            let mut stalled =
                witan(&["snapshot", "create", "--stdout", "--home"]).arg(&home).spawn().unwrap();
            let mut pipe = stalled.stdout.take().unwrap();
            pipe.read_u8().await.unwrap();
            script(testnet, PIPES).await;
            std::fs::remove_file(home.join("data/LAST-SNAPSHOT")).unwrap();
            drop(pipe);
            let said = finish(stalled).await;
            assert!(said.code == Some(1) && said.stderr.contains("Broken pipe"), "{said:?}");
            assert!(!home.join("data/LAST-SNAPSHOT").exists(), "a failed backup was recorded");
            if is_running {
                testnet.network.stop("n0").await.unwrap();
            }
        }
        let restore = r#"
            "$W" export --snapshot <(cat file) --genesis "$G" --out export
            cat file | "$W" snapshot restore /dev/stdin --home "$H"
            "$W" db verify --home "$H"
        "#;
        script(testnet, restore).await;
    });
}

#[test]
fn a_snapshot_that_reports_success_is_where_the_caller_asked_and_verifies() {
    let slot = Slot::take();
    tell_story(Spec { validators: 1, ..spec(&slot) }, async |testnet| {
        write(testnet, "n0", "kept").await;
        testnet.agreement(&testnet.names()).await;
        let commands = r#"
            create() { "$W" snapshot create --home "$H" "$@"; }
            # Like /var/tmp under PrivateTmp, this path names another folder in the node's process.
            mkdir caller; cd caller; here=$(test -d /proc/self/cwd && echo /proc/self/cwd || echo .)
            create --out "$here/backup"
            "$W" snapshot verify backup --genesis "$G"
            create --out /dev/fd/3 3>&1 | "$W" snapshot verify - --genesis "$G"
            create --out "$H/data/LAST-SNAPSHOT"; test -s "$H/data/LAST-SNAPSHOT"
            rm "$H/data/LAST-SNAPSHOT"
            "$W" snapshot create --home "$H" --stdout > mixed 2>&1 && exit 1
            grep 'stderr goes to the same place' mixed
            create --stdout >> backup && exit 1
            "$W" snapshot verify backup --genesis "$G"
            create --stdout > /dev/null 2>&1
            test ! -e "$H/data/LAST-SNAPSHOT"
        "#;
        script(testnet, commands).await;
    });
}

/// Without root, the home stays the caller's, and the same commands must work.
#[test]
fn commands_leave_a_home_to_its_owner_and_a_backup_to_the_caller() {
    let slot = Slot::take();
    tell_story(Spec { validators: 1, ..spec(&slot) }, async |testnet| {
        write(testnet, "n0", "kept").await;
        testnet.agreement(&testnet.names()).await;
        testnet.network.stop("n0").await.unwrap();
        let commands = r#"
            chmod 755 .; cp -R "$H" node; cp "$G" chain.json; chmod 644 chain.json; mkdir -m 700 new private
            owner=$(chown -R 65534:65534 node new && echo 65534 || id -u)
            owned() { "$W" "$@"; test -z "$(find node new ! -user "$owner")"; }
            umask 022; chmod 644 node/data/ledger/CURRENT
            owned snapshot create --home node --out node/backup
            test -n "$(find node/backup -perm 644)"
            mv node/backup earlier; chmod 640 earlier
            owned snapshot create --home node --out earlier
            test -n "$(find earlier -perm 640 -user "$owner")"
            chmod 600 node/data/ledger/CURRENT
            owned snapshot create --home node --out private/backup
            owned export --home node --out private/export --blocks ..
            test -z "$(find private ! -user "$(id -u)")"
            test -n "$(find private/backup -perm 600)"
            owned snapshot restore private/backup --home node
            owned db prune --keep-blocks 1 --home node
            owned validator rejoin --home node
            owned keys new --plain --out node/keys/validator-next.key
            owned token add app --home node
            owned config set node.name=a --home node
            owned init --plain --home new --chain chain.json
        "#;
        script(testnet, commands).await;
    });
}
