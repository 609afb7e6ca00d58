//! The certificate that all nodes serve. `tls` is a link to its folder, and the run's script has created the CA.

use crate::Fallible;
use crate::cluster::{Cluster, DEADLINE, POLL};
use std::fs;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::{Duration, Instant};
use tokio::process::Command;

pub(crate) const SETTINGS: &str = "rpc.tls=../../tls/certificate.pem rpc.tls_key=../../tls/key.pem";
/// Long enough for a node to read a half-replaced pair twice.
const HALF_REPLACED: Duration = Duration::from_secs(3);

/// Installs a new pair by swapping the link, as Kubernetes does, and returns the certificate.
pub(crate) async fn install(cluster: &Cluster) -> Fallible<String> {
    let folder = issue(cluster).await?;
    std::os::unix::fs::symlink(&folder, cluster.path("../tls.next"))?;
    fs::rename(cluster.path("../tls.next"), cluster.path("../tls"))?;
    Ok(fs::read_to_string(folder.join("certificate.pem"))?)
}

/// Renews the certificate twice, without a restart.
pub(crate) async fn renew(cluster: &Cluster) -> Fallible<String> {
    let old = install(cluster).await?;
    require_served(cluster, &old).await?;
    let folder = issue(cluster).await?;
    let overwrite = |name: &str| fs::copy(folder.join(name), cluster.path("../tls").join(name));
    overwrite("certificate.pem")?;
    tokio::time::sleep(HALF_REPLACED).await;
    require_served(cluster, &old).await?;
    overwrite("key.pem")?;
    require_served(cluster, &fs::read_to_string(folder.join("certificate.pem"))?).await?;
    Ok("by a link swap, then file by file".into())
}

async fn issue(cluster: &Cluster) -> Fallible<PathBuf> {
    let name = format!("tls.{:x}", rand::random::<u64>());
    let folder = cluster.path("..").canonicalize()?.join(&name);
    fs::create_dir(&folder)?;
    let line = format!(
        "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout {name}/key.pem \
         -out {name}/certificate.pem -subj /CN=node -CA ca.pem -CAkey ca.key -addext subjectAltName=IP:127.0.0.1 \
         -addext basicConstraints=CA:FALSE"
    );
    openssl(cluster, &line).await?;
    Ok(folder)
}

/// Waits until every node presents this certificate. No handshake may fail meanwhile.
async fn require_served(cluster: &Cluster, certificate: &str) -> Fallible {
    let started = Instant::now();
    for node in cluster.nodes() {
        let address = cluster.network()?.node(&node.name)?.rpc.replace("https://", "");
        let line = format!("s_client -connect {address} -CAfile ca.pem -verify_return_error");
        while !openssl(cluster, &line).await?.contains(certificate) {
            if started.elapsed() > DEADLINE {
                return Err(format!("{} serves another certificate", node.name).into());
            }
            tokio::time::sleep(POLL).await;
        }
    }
    Ok(())
}

async fn openssl(cluster: &Cluster, line: &str) -> Fallible<String> {
    let mut command = Command::new("openssl");
    command.args(line.split(' ')).current_dir(cluster.path("..")).stdin(Stdio::null()).kill_on_drop(true);
    let output = tokio::time::timeout(DEADLINE, command.output()).await??;
    if !output.status.success() {
        return Err(format!("`openssl {line}` failed: {}", String::from_utf8_lossy(&output.stderr)).into());
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
