//! Files as people bring them, through the binary: imports, transactions, genesis and proofs.

use crate::harness::command::{feed, run, text, witan};
use crate::harness::network::{Testnet, from_nothing, runtime};
use crate::harness::slots::Slot;
use serde_json::{Value, json};
use witan_types::EngineKind;

/// Returns a text as Windows PowerShell saves it: UTF-16 with a byte order mark and CRLF.
fn windows(text: &str) -> Vec<u8> {
    format!("\u{feff}{}", text.replace('\n', "\r\n")).encode_utf16().flat_map(u16::to_le_bytes).collect()
}

fn write(testnet: &Testnet, name: &str, bytes: impl AsRef<[u8]>) -> String {
    std::fs::write(testnet.path(name), bytes).unwrap();
    text(&testnet.path(name)).to_owned()
}

fn counts(report: &Value) -> [u64; 4] {
    ["read", "loaded", "rejected", "skipped"].map(|name| report[name].as_u64().unwrap())
}

#[test]
fn a_dry_run_needs_no_network_and_lists_every_rejection() {
    runtime().block_on(async {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("parts.csv");
        std::fs::write(&file, format!("Parts\nKey;Value\np/1;7,25\n{}", ";no key\n".repeat(30))).unwrap();
        let said = run(&["import", text(&file), "--dry-run", "--json", "--dir", text(folder.path())]).await;
        let report = said.json_after(1);
        assert_eq!(counts(&report), [32, 1, 30, 1]);
        assert_eq!(report["records"], json!([{"line": 3, "key": "p/1", "value": "7,25"}]));
        assert_eq!(
            (&report["detected"]["delimiter"], &report["rejections"][29]["line"]),
            (&json!(";"), &json!(33))
        );
        assert!(
            said.stderr.contains("separator ';'") && said.stderr.contains("line 33 rejected: KEY_EMPTY"),
            "{said:?}"
        );
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1, "it writes nothing");
        let piped = feed(&mut witan(&["import", "/dev/stdin", "--dry-run"]), "p/1\tx\n").await;
        assert!(piped.code == Some(0) && piped.stdout.contains("line 1: \"p/1\" = \"x\""), "{piped:?}");
    });
}

#[test]
fn files_from_other_tools_reach_the_ledger_as_written() {
    from_nothing(EngineKind::HotStuff, async |_| {
        let slot = Slot::take();
        let (testnet, _) = Testnet::up(&slot, &["-n", "1"]).await;
        imports_store_what_the_file_says(&testnet).await;
        an_import_resumes_without_a_journal_beside_its_file(&testnet).await;
        a_transaction_and_its_proof_are_read_in_any_encoding(&testnet).await;
        a_genesis_is_checked_whole(&testnet).await;
    });
}

async fn imports_store_what_the_file_says(testnet: &Testnet) {
    let sheet = write(testnet, "sheet.txt", windows("Parts\t\nValue\tKey\n7,25\tprice\n2\" pipe\tpipe\n"));
    assert_eq!(counts(&testnet.run(&["import", &sheet, "--json"]).await.json()), [3, 2, 0, 1]);
    assert_eq!(testnet.text_at("n0", "price").await.as_deref(), Some("7,25"));
    assert_eq!(testnet.text_at("n0", "pipe").await.as_deref(), Some("2\" pipe"));

    let ambiguous = write(testnet, "ambiguous.csv", "Article,Count\nbolt/1,5\n");
    let said = testnet.run(&["import", &ambiguous]).await;
    assert!(said.code == Some(1) && said.stderr.contains("--header yes"), "{said:?}");
    assert_eq!(testnet.text_at("n0", "bolt/1").await, None);
}

/// The array is on one line, so its records cannot be identified by line.
async fn an_import_resumes_without_a_journal_beside_its_file(testnet: &Testnet) {
    let records: Vec<String> =
        (0..200).map(|n| format!(r#"{{"key":"n/{}","value":1000000000000000000000{n}}}"#, n % 150)).collect();
    let array = write(testnet, "array.json", format!("[{}]", records.join(",")));
    // Root may write into a read-only folder, but not open a folder as a file.
    std::fs::create_dir(format!("{array}.witan-import")).unwrap();
    for loaded_before in [0, 200] {
        let mut command = testnet.command(&["import", &array, "--json"]);
        let report = feed(command.env("XDG_STATE_HOME", testnet.path("state")), "").await.json();
        assert_eq!((counts(&report), &report["loadedBefore"]), ([200, 200, 0, 0], &json!(loaded_before)));
    }
    assert_eq!(testnet.text_at("n0", "n/7").await.as_deref(), Some("1000000000000000000000157"));
    assert_eq!(testnet.text_at("n0", "n/149").await.as_deref(), Some("1000000000000000000000149"));
}

async fn a_transaction_and_its_proof_are_read_in_any_encoding(testnet: &Testnet) {
    let put = r#""ops": [{"op": "put", "key": "door", "value": "öffnen"}]"#;
    let twice = write(
        testnet,
        "twice.json",
        format!(r#"{{"checks": [{{"check": "exists", "key": "door"}}], {put}, "checks": []}}"#),
    );
    let said = testnet.run(&["tx", "send", "--file", &twice]).await;
    assert!(said.code == Some(1) && said.stderr.contains("duplicate field `checks`"), "{said:?}");
    assert_eq!(testnet.text_at("n0", "door").await, None);

    let file = write(testnet, "put.json", windows(&format!("{{\n{put}\n}}")));
    testnet.run(&["tx", "send", "--file", &file, "--json"]).await.json();
    let proof = testnet.run(&["state", "get", "door", "--prove", "--json"]).await;
    assert_eq!(proof.json()["value"], "öffnen");
    let file = write(testnet, "proof.json", windows(&proof.stdout));
    assert_eq!(testnet.run(&["verify", &file, "--json"]).await.json()["verified"], true);
    // A reader would see the first value, and the verifier the last.
    let file = write(testnet, "forged.json", proof.stdout.replacen('{', "{\"value\": \"forged\",", 1));
    let said = testnet.run(&["verify", &file]).await;
    assert!(said.code == Some(1) && said.stderr.contains("duplicate field `value`"), "{said:?}");
}

async fn a_genesis_is_checked_whole(testnet: &Testnet) {
    let init = async |name: &str, genesis: &Value| {
        let file = write(testnet, &format!("{name}.json"), windows(&format!("{genesis:#}")));
        run(&["init", "--home", text(&testnet.path(name)), "--chain", &file, "--json"]).await
    };
    let mut genesis = serde_json::to_value(testnet.genesis()).unwrap();
    let said = init("same", &genesis).await;
    assert_eq!(said.json()["chain"], testnet.genesis().chain().to_string());
    assert!(said.stderr.matches("warning").count() == 1 && said.stderr.contains("devnet"), "{said:?}");
    let copy = std::fs::read(testnet.path("same/genesis.json")).unwrap();
    assert_eq!(serde_json::from_slice::<Value>(&copy).unwrap(), genesis, "the copy is plain UTF-8");

    genesis["timeMs"] = json!(1_790_000_000);
    let said = init("seconds", &genesis).await;
    assert!(
        said.code == Some(0) && said.stderr.contains("January 1970, so it looks like seconds"),
        "{said:?}"
    );

    genesis["groups"][1]["members"] = json!([9]);
    genesis["balances"][1] = genesis["balances"][0].clone();
    genesis["parameters"]["idleIntervalMs"] = json!(1);
    genesis["parameters"]["maxBlockBytes"] = json!(1);
    let said = init("broken", &genesis).await;
    let error = said.json_after(1)["error"].to_string();
    assert!(error.contains("4 problems"), "{error}");
    let line = format!("{genesis:#}").lines().position(|line| line.contains("maxBlockBytes")).unwrap() + 1;
    assert!(error.contains(&format!("line {line}, column 5: parameter maxBlockBytes")), "{said:?}");
}
