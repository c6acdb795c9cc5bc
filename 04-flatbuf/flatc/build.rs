//! Runs flatc on both schemas whenever one of them changes. `src/generated.rs` includes the output.
//!
//! Without flatc the package still builds, and `src/without_flatc.rs` replaces the code that needs it.

mod schema_rules;

use std::path::{Path, PathBuf};
use std::process::{Command, exit};
use std::{env, fs};

/// The major version of the crate `flatbuffers` in `Cargo.toml`.
const RUNTIME_VERSION: u32 = 25;

/// The oldest flatc that works. flatc 1 generates no verifier for Rust, and 2.0.0 cannot convert an optional scalar to
/// JSON or Python. `lab.toml` has the same limit.
const OLDEST_FLATC: [u32; 3] = [2, 0, 8];

fn main() {
    println!("cargo::rustc-check-cfg=cfg(has_flatc, has_flatc_2)");
    println!("cargo::rerun-if-changed=schema");
    println!("cargo::rerun-if-env-changed=PATH");
    let out_dir = PathBuf::from(env::var_os("OUT_DIR").expect("Cargo sets OUT_DIR"));

    let Some([version, ..]) = flatc_version().filter(|version| *version >= OLDEST_FLATC) else {
        // A missing file always counts as changed, so the next build looks for flatc again.
        println!("cargo::rerun-if-changed={}", out_dir.join("missing").display());
        return;
    };
    println!("cargo::rustc-cfg=has_flatc");
    if version == 2 {
        println!("cargo::rustc-cfg=has_flatc_2");
    }
    if version > RUNTIME_VERSION {
        println!(
            "cargo::warning=flatc {version} is newer than the crate flatbuffers {RUNTIME_VERSION}, so an error in \
             old_generated.rs or new_generated.rs is not your mistake; next: if there is one, install flatc \
             {RUNTIME_VERSION} as 04-flatbuf/handout/practical.md describes"
        );
    }

    for schema in ["old", "new"] {
        generate(schema, &out_dir);
        if version == 2 {
            select_runtime_2(&out_dir.join(format!("{schema}_generated.rs")));
        }
    }
}

/// Returns `[25, 12, 19]` if flatc prints `flatc version 25.12.19`, and `None` if it is not installed.
fn flatc_version() -> Option<[u32; 3]> {
    let output = Command::new("flatc").arg("--version").output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    let mut numbers = text.strip_prefix("flatc version ")?.split(|c: char| !c.is_ascii_digit());
    let mut version = [0; 3];
    for number in &mut version {
        *number = numbers.next()?.parse().ok()?;
    }
    Some(version)
}

/// Runs `flatc --rust -o OUT_DIR schema/NAME.fbs`. An error in the schema fails the build.
fn generate(name: &str, out_dir: &Path) {
    let schema = format!("schema/{name}.fbs");
    let text = fs::read(&schema).unwrap_or_else(|error| fail(&format!("cannot read {schema}: {error}")));
    if let Err(reason) = schema_rules::check(&String::from_utf8_lossy(&text)) {
        fail(&format!("{schema} is refused, because {reason}"));
    }

    let mut flatc = Command::new("flatc");
    flatc.arg("--rust").arg("-o").arg(out_dir).arg(&schema);
    let output = flatc.output().expect("flatc should start, because it has printed its version");
    if !output.status.success() {
        // Some versions of flatc print their errors to standard output.
        let message = [output.stdout, output.stderr].concat();
        fail(&format!("flatc rejects {schema}: {}", String::from_utf8_lossy(&message)));
    }
    if !out_dir.join(format!("{name}_generated.rs")).exists() {
        fail(&format!("flatc generates no code from {schema}; next: declare a table in it"));
    }
}

/// Fails the build with `message`, which Cargo needs on one line.
fn fail(message: &str) -> ! {
    let words: Vec<&str> = message.split_whitespace().collect();
    println!("cargo::error={}", words.join(" "));
    exit(0);
}

/// Makes the code from flatc 2, which Debian 12 and Ubuntu 24.04 have, use version 2 of the crate.
fn select_runtime_2(file: &Path) {
    let code = fs::read_to_string(file).expect("flatc should have written the file");
    let code = code.replace("extern crate flatbuffers;", "extern crate flatbuffers_2 as flatbuffers;");
    fs::write(file, code).expect("OUT_DIR should be writable");
}
