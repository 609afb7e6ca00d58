//! Writes the seeds of the named targets, or of all, to `FOLDER/<target>`, and prints each name with its input limit.
#![expect(clippy::print_stdout, reason = "the script reads this output")]

use std::error::Error;
use std::path::PathBuf;
use witan_fuzz::{TARGETS, Target};

fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = std::env::args().skip(1);
    let corpus = PathBuf::from(arguments.next().ok_or("usage: fuzz_seeds FOLDER [TARGET...]")?);
    let mut targets = arguments.map(|name| Target::named(&name)).collect::<Result<Vec<_>, _>>()?;
    if targets.is_empty() {
        targets.extend(&TARGETS);
    }
    for target in targets {
        let folder = corpus.join(target.name);
        std::fs::create_dir_all(&folder)?;
        for (index, seed) in (target.seeds)().iter().enumerate() {
            std::fs::write(folder.join(format!("seed-{index}")), seed)?;
        }
        println!("{} {}", target.name, target.max_input);
    }
    Ok(())
}
