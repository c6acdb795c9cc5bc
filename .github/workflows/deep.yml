name: Deep checks

on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:
    inputs:
      names:
        description: The slices or suites to run, from `.ci/deep --list`
        required: true

permissions:
  contents: read

jobs:
  deep:
    # A private repository pays for its minutes, so there the schedule needs the Actions variable DEEP_SCHEDULE=true.
    if: github.event_name != 'schedule' || github.event.repository.visibility == 'public' || vars.DEEP_SCHEDULE == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v5
        with:
          # Some suites build earlier releases.
          fetch-depth: 0
      - name: Install Rust
        run: |
          rustup toolchain install 1.95.0 --profile minimal --component clippy,rustfmt
          rustup default 1.95.0
      # The suites `old-rust` and `macos` install their toolchains with micromamba.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
      - name: Run the named suites, or today's slice
        env:
          NAMES: ${{ inputs.names }}
        run: |
          day=$(($(date +%s) / 86400))
          read -ra arguments <<<"${NAMES:---turn $day}"
          sudo --preserve-env env "PATH=$RUNNER_TEMP/bin:$PATH" "HOME=$HOME" .ci/deep "${arguments[@]}"
