# Shows the score for THE-LAB on every push. Students can edit this file, so final scores come from `cargo course grade`.
name: Points of THE-NAME
on:
  push:
    # Without this filter, every pushed tag would start a job too.
    branches: ["**"]
    paths: ["THE-LAB/**"]
  workflow_dispatch:
permissions:
  contents: read
# A newer push cancels the running job, which saves billed minutes.
concurrency:
  group: points-THE-NAME-${{ github.ref }}
  cancel-in-progress: true
jobs:
  points:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      # The runner's own Rust can be older than the course requires.
      - run: rustup update stable --no-self-update
      - id: rust
        run: echo "version=$(rustc --version | cut -d ' ' -f 2)" >> "$GITHUB_OUTPUT"
      # The key does not depend on the student's code, so that a repository stores one cache per lab, not per push.
      - id: cache
        uses: actions/cache/restore@v6
        with:
          path: |
            ~/.cargo/registry
            target
          key: THE-LAB-${{ steps.rust.outputs.version }}-${{ hashFiles('Cargo.lock', 'simnet/**', 'course/**', 'workspace-hack/**', '.given/**', '!.given/.checksums') }}
      # Cargo rebuilds files that are newer than the cache, and a checkout makes all files new. The cache key covers
      # these directories, so they are unchanged if a cache was restored.
      - run: git ls-files -z simnet course workspace-hack | xargs -0 touch -d 2000-01-01
      - id: lab
        run: python3 .github/points-THE-NAME.py
      # Save the build before the job fails, because most pushes of an unfinished lab fail some tests.
      - if: steps.cache.outputs.cache-hit != 'true'
        uses: actions/cache/save@v6
        with:
          path: |
            ~/.cargo/registry
            target
          key: ${{ steps.cache.outputs.cache-primary-key }}
      - name: Fail unless all tests pass
        if: steps.lab.outputs.status != 'pass'
        run: exit 1
