//! Cargo's build script. It keeps cargo from linking a RocksDB that belongs to another version of the bindings.
//!
//! `scripts/lib/rocksdb.sh` compiles RocksDB once and names the library in `.cargo/config.toml`. After an upgrade of the bindings, that
//! library would still link, and calls between the two versions could damage data.

use std::path::Path;
use std::{env, fs};

const LOCK_FILE: &str = "../../Cargo.lock";

fn main() {
    println!("cargo::rerun-if-changed={LOCK_FILE}");
    println!("cargo::rerun-if-env-changed=ROCKSDB_LIB_DIR");
    println!("cargo::rerun-if-env-changed=ROCKSDB_COMPILE");
    let Some(library) = env::var_os("ROCKSDB_LIB_DIR") else {
        if env::var_os("ROCKSDB_COMPILE").is_none() {
            println!(
                "cargo::warning=cargo compiles RocksDB, which takes long: scripts/setup.sh does it in minutes, \
                 and ROCKSDB_COMPILE=1 silences this warning"
            );
        }
        return;
    };
    // A library from elsewhere has no such file. Its owner answers for it.
    let Ok(compiled) = fs::read_to_string(Path::new(&library).join("version")) else {
        return;
    };
    let (compiled, wanted) = (compiled.trim(), bindings());
    if wanted.as_deref() != Some(compiled) {
        println!(
            "cargo::error=RocksDB was compiled for librocksdb-sys {compiled}, and Cargo.lock has {}: run scripts/setup.sh",
            wanted.as_deref().unwrap_or("none")
        );
    }
}

/// The version of the bindings in the lock file.
fn bindings() -> Option<String> {
    let lock = fs::read_to_string(LOCK_FILE).ok()?;
    let (_, package) = lock.split_once("name = \"librocksdb-sys\"\nversion = \"")?;
    Some(package.split('"').next()?.to_owned())
}
