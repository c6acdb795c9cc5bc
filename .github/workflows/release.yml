name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  simtest:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - name: Install Rust
        run: |
          rustup toolchain install 1.100.1 --profile minimal
          rustup default 1.100.1
      - name: Build and test a static simtest
        run: .ci/package-simtest
      - name: Publish it
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes target/package-simtest/*.tar.gz*
