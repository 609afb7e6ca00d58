//! Links the RocksDB library that `scripts/install/rocksdb.py` provides for this profile. If no library is configured,
//! `librocksdb-sys` compiles RocksDB itself.

use std::path::PathBuf;

fn main() {
    let is_release = std::env::var("PROFILE").is_ok_and(|profile| profile == "release");
    let variable = if is_release { "ROCKSDB_RELEASE_LIBRARY" } else { "ROCKSDB_DEV_LIBRARY" };
    println!("cargo::rerun-if-env-changed={variable}");
    let Some(library) = std::env::var_os(variable).map(PathBuf::from) else { return };
    let Some(folder) = library.parent().filter(|_| library.exists()) else {
        return println!("cargo::error=RocksDB is not built for this profile: run `make install`");
    };
    println!("cargo::rustc-link-search=native={}", folder.display());
    println!("cargo::rustc-link-lib=rocksdb");
    // Only a static library needs the C++ runtime linked here. A shared library loads the runtime itself.
    if library.extension().is_some_and(|extension| extension == "a") {
        println!("cargo::rustc-link-lib=stdc++");
    }
}
