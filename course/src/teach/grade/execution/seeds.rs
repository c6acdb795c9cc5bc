//! Reads the instructor's secret seed file. It holds one number: the first seed of every graded test that
//! runs many seeds.

use anyhow::{Context, Result, bail};
use course_run::seed;
use std::fs;
use std::path::Path;

/// The environment variable that sets the first seed of a `simnet` campaign (a test that runs many seeds).
pub const VARIABLE: &str = "SIMNET_FIRST_SEED";

/// Reads the first seed from `path`, ignoring blank lines and `#` comments.
pub fn read(path: &Path) -> Result<u64> {
    let next = format!("next: head -c 8 /dev/urandom | od -An -tu8 > {}", path.display());
    let text = fs::read_to_string(path)
        .with_context(|| format!("cannot read the seed file {}; {next}", path.display()))?;
    let lines: Vec<&str> =
        text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
    match lines.as_slice() {
        [line] => seed::parse(line).map_err(|error| anyhow::anyhow!("{}: {error}", path.display())),
        _ => bail!(
            "{} has {} lines with seeds, expected 1 line with the first seed; {next}",
            path.display(),
            lines.len()
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seed_file_must_contain_exactly_one_seed() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("seeds.txt");
        assert!(format!("{:#}", read(&path).unwrap_err()).contains("next: head -c 8 /dev/urandom"));
        fs::write(&path, "# autumn\n 0x10 \n").unwrap();
        assert_eq!(read(&path).unwrap(), 16);
        fs::write(&path, "1\n2\n").unwrap();
        assert!(read(&path).unwrap_err().to_string().contains("has 2 lines with seeds, expected 1"));
        fs::write(&path, "x\n").unwrap();
        assert!(read(&path).unwrap_err().to_string().contains("`x`"));
    }
}
