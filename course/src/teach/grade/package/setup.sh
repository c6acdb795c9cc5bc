#!/usr/bin/env bash
# Builds the assignment's image with everything that submissions share, then grades an empty submission as a smoke test.
set -eu
export RUSTUP_HOME="${RUSTUP_HOME:-/usr/local/rustup}" CARGO_HOME="${CARGO_HOME:-/usr/local/cargo}"
export PATH="$CARGO_HOME/bin:$PATH"
if ! command -v cc >/dev/null || ! command -v curl >/dev/null; then
  apt-get update
  apt-get install --yes build-essential curl
fi
if ! command -v cargo >/dev/null; then
  curl --proto '=https' --tlsv1.2 --fail --silent --show-error https://sh.rustup.rs | sh -s -- -y --profile minimal --no-modify-path
fi
cd /autograder/source/course
# The sandbox shows only the interpreters in /usr. Install any others that you allow here too.
if grep -qs '^external_limit' ./*/lab.toml && [ ! -x /usr/bin/python3 ]; then
  apt-get update
  apt-get install --yes python3
fi
cargo build --package course
empty=$(mktemp -d)
bash /autograder/source/run_autograder "$empty" "$empty"
cat "$empty/results.json"
