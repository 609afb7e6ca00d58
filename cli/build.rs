//! Records the commit for `witan --version`. A build without git history can pass it in `SOURCE_COMMIT`.

use std::process::Command;

fn git(arguments: &[&str]) -> Option<String> {
    let output =
        Command::new("git").args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}

fn commit() -> Option<String> {
    if let Some(commit) = std::env::var("SOURCE_COMMIT").ok().filter(|commit| !commit.is_empty()) {
        return Some(commit);
    }
    // Sources without their own history may be unpacked inside another repository.
    git(&["ls-files", "--error-unmatch", "build.rs"])?;
    // The reflog changes whenever the checked-out commit does.
    let files = ["HEAD", "logs/HEAD"].into_iter().filter_map(|name| git(&["rev-parse", "--git-path", name]));
    for file in files.filter(|file| std::path::Path::new(file).exists()) {
        println!("cargo::rerun-if-changed={file}");
    }
    git(&["rev-parse", "--short=12", "HEAD"])
}

fn main() {
    println!("cargo::rerun-if-env-changed=SOURCE_COMMIT");
    // A development build would otherwise be recompiled after every commit. `profile.rs` looks for this text.
    let is_release = std::env::var("PROFILE").is_ok_and(|profile| profile == "release");
    let commit = if is_release { commit() } else { Some("not recorded in a development build".into()) };
    println!("cargo::rustc-env=BUILD_COMMIT={}", commit.as_deref().unwrap_or("unknown"));
}
