//! `witan contract new`: writes the project that `contracts/template/FILES` lists.

use crate::context::Context;
use crate::error::CliError;
use serde_json::json;
use std::io::ErrorKind;
use std::path::Path;

/// `cli/embedded` links to the sources, because a packaged crate has only the files below its own folder.
macro_rules! embedded {
    ($($source:literal => $target:literal,)*) => {
        &[$(($target, include_str!(concat!("../../../embedded/", $source)))),*]
    };
}

const FILES: &[(&str, &str)] = embedded! {
    "template/Cargo.toml.in" => "Cargo.toml",
    "template/README.md.in" => "README.md",
    "template/config.toml.in" => ".cargo/config.toml",
    "template/gitignore.in" => ".gitignore",
    "template/src/lib.rs" => "src/lib.rs",
    "template/sdk.toml.in" => "witan-contract/Cargo.toml",
    "sdk/codec.rs" => "witan-contract/src/codec.rs",
    "sdk/env.rs" => "witan-contract/src/env.rs",
    "sdk/error.rs" => "witan-contract/src/error.rs",
    "sdk/export.rs" => "witan-contract/src/export.rs",
    "sdk/lib.rs" => "witan-contract/src/lib.rs",
    "sdk/names.rs" => "witan-contract/src/names.rs",
    "sdk/op.rs" => "witan-contract/src/op.rs",
    "sdk/runtime.rs" => "witan-contract/src/runtime.rs",
    "sdk/storage.rs" => "witan-contract/src/storage.rs",
    "sdk/sys.rs" => "witan-contract/src/sys.rs",
    "sdk/testing.rs" => "witan-contract/src/testing.rs",
    "sdk/testing/failure.rs" => "witan-contract/src/testing/failure.rs",
    "sdk/testing/state.rs" => "witan-contract/src/testing/state.rs",
    "sdk/testing/sys.rs" => "witan-contract/src/testing/sys.rs",
};
/// Packages that the project depends on, and names that Cargo reserves.
const TAKEN_NAMES: [&str; 7] = ["alloc", "borsh", "build", "core", "std", "test", "witan_contract"];

pub(super) fn create(folder: &Path, context: &Context) -> Result<(), CliError> {
    let name = write(folder)?;
    let module = format!("target/wasm32-unknown-unknown/release/{}.wasm", name.replace('-', "_"));
    let files: Vec<&str> = FILES.iter().map(|(path, _)| *path).collect();
    let document = json!({"path": folder.to_string_lossy(), "name": name, "module": module, "files": files});
    context.output.result(&document, || {
        format!(
            "Created the contract {name} in {}. Edit src/lib.rs, and run these commands there:\n  cargo test\n  \
             rustup target add wasm32-unknown-unknown\n  cargo wasm\n  witan contract deploy {module}",
            folder.display()
        )
    });
    Ok(())
}

/// Returns the name of the package.
fn write(folder: &Path) -> Result<String, CliError> {
    let refuse =
        |error| CliError::failed(format!("cannot create a project in {}: {error}", folder.display()));
    match std::fs::read_dir(folder).map(|mut entries| entries.next()) {
        Ok(None) => {}
        Ok(Some(_)) => {
            return Err(CliError::failed(format!("{} is not empty: name a new directory", folder.display())));
        }
        Err(error) if error.kind() == ErrorKind::NotFound => {
            std::fs::create_dir_all(folder).map_err(refuse)?
        }
        Err(error) => return Err(refuse(error)),
    }
    let absolute = folder.canonicalize().map_err(refuse)?;
    let name = package_name(&absolute.file_name().unwrap_or_default().to_string_lossy());
    for (path, text) in FILES {
        let path = absolute.join(path);
        std::fs::create_dir_all(path.parent().unwrap_or(&absolute)).map_err(refuse)?;
        std::fs::write(path, text.replace("{{name}}", &name)).map_err(refuse)?;
    }
    Ok(name)
}

/// A name that Cargo accepts, close to that of the folder.
fn package_name(folder: &str) -> String {
    let words = folder.split(|char: char| !char.is_ascii_alphanumeric() && char != '_');
    let mut words: Vec<String> = words.filter(|word| !word.is_empty()).map(str::to_ascii_lowercase).collect();
    let name = words.join("_");
    if !name.starts_with(|char: char| char.is_ascii_alphabetic()) || TAKEN_NAMES.contains(&name.as_str()) {
        words.insert(0, "contract".to_owned());
    }
    words.join("-")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::read_to_string;

    #[test]
    fn a_project_has_the_files_that_the_template_lists() {
        let (root, folder) = (Path::new(env!("CARGO_MANIFEST_DIR")).join(".."), tempfile::tempdir().unwrap());
        let project = folder.path().join("new/My Shop");
        assert_eq!(write(&project).unwrap(), "my-shop");
        let list = read_to_string(root.join("contracts/template/FILES")).unwrap();
        assert_eq!(list.lines().count(), FILES.len());
        for (source, target) in list.lines().map(|line| line.split_once(' ').unwrap()) {
            let expected = read_to_string(root.join(source)).unwrap().replace("{{name}}", "my-shop");
            assert_eq!(read_to_string(project.join(target)).expect(target), expected, "{target}");
        }
    }

    #[test]
    fn only_an_empty_directory_is_used() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path()).unwrap();
        let source = folder.path().join("src/lib.rs");
        std::fs::write(&source, "edited").unwrap();
        assert!(write(folder.path()).unwrap_err().to_string().contains("is not empty"));
        assert!(write(&source).unwrap_err().to_string().starts_with("cannot create a project"));
        assert_eq!(read_to_string(source).unwrap(), "edited");
    }

    #[test]
    fn any_folder_gives_a_valid_package_name() {
        for (folder, name) in [
            ("my_token", "my_token"),
            (".a\"b", "a-b"),
            ("1st", "contract-1st"),
            ("witan-contract", "contract-witan-contract"),
            ("語", "contract"),
        ] {
            assert_eq!(package_name(folder), name);
        }
    }
}
