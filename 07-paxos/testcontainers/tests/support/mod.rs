//! Observes Docker through its command line, independently of the code under test.

use std::process::Command;

/// Runs `docker`, and returns its trimmed output.
///
/// # Panics
/// Panics if the command fails.
pub fn docker(arguments: &[&str]) -> String {
    let output = Command::new("docker").args(arguments).output().expect("`docker` should be installed");
    assert!(output.status.success(), "docker {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}
