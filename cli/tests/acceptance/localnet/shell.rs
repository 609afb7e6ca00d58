//! A shell that took what `witan testnet env` says goes on after its node has stopped.

use crate::harness::command::{Said, feed, finish, witan};
use crate::harness::network::Testnet;

one_engine! {
    on_four_validators: [commands_work_in_a_shell = Paxos];
}

async fn commands_work_in_a_shell(testnet: &mut Testnet) {
    ops_are_read_from_stdin(testnet).await;
    a_shell_whose_node_has_stopped_is_served_by_another(testnet).await;
}

async fn a_shell_whose_node_has_stopped_is_served_by_another(testnet: &mut Testnet) {
    let variables = testnet.run(&["testnet", "env", "--json"]).await.json();
    assert_eq!(variables["WITAN_RPC"], testnet.network.node("n0").unwrap().rpc);
    testnet.run(&["testnet", "stop", "n0", "--json"]).await.json();
    let in_shell = async |arguments: &[&str]| -> Said {
        let variables = variables.as_object().unwrap().iter();
        let mut command = witan(arguments);
        command.envs(variables.map(|(name, value)| (name, value.as_str().unwrap())));
        finish(command.spawn().unwrap()).await
    };
    for arguments in
        [&["tx", "put", "greeting", "hello"][..], &["state", "get", "greeting"], &["chain", "blocks"]]
    {
        let said = in_shell(arguments).await;
        assert_eq!(said.code, Some(0), "{said:?}");
        assert!(said.stderr.contains("is not running: using n1 instead"), "{said:?}");
    }
    let explained = in_shell(&["explain"]).await;
    assert!(explained.code == Some(0) && explained.stdout.contains("n0"), "{explained:?}");
}

async fn ops_are_read_from_stdin(testnet: &mut Testnet) {
    let ops = r#"[{"op": "put", "key": "piped", "value": "yes"}, {"op": "get", "key": "piped"}]"#;
    let sent = feed(&mut testnet.command(&["tx", "send", "--file", "-", "--json"]), ops).await.json();
    assert_eq!(sent["result"]["reads"][0]["value"], "yes", "{sent}");
}
