name: Deep checks

on:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:
    inputs:
      names:
        description: The slices or suites to run, from `.ci/deep --list`, or nothing for all
      budget:
        description: The factor by which campaigns, fuzzing and samples of mutants are enlarged
        default: "1"

permissions:
  contents: read

jobs:
  deep:
    # A private repository pays for its minutes, so there the schedule needs the Actions variable DEEP_SCHEDULE=true.
    if: github.event_name != 'schedule' || github.event.repository.visibility == 'public' || vars.DEEP_SCHEDULE == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        names: >-
          ${{ fromJSON(inputs.names && format('[{0}]', toJSON(inputs.names)) ||
          '["releases", "machines", "programs", "starters", "grading", "mutation", "campaigns", "figures", "third-party", "real-worlds"]') }}
    steps:
      - uses: actions/checkout@v7
        with:
          # Some suites build earlier releases.
          fetch-depth: 0
      - name: Install Rust
        run: |
          rustup toolchain install 1.100.1 --profile minimal --component clippy,rustfmt
          rustup default 1.100.1
      # Some suites install Kubernetes or other programs with micromamba.
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
      - name: Run the suites
        env:
          NAMES: ${{ matrix.names }}
          BUDGET: ${{ inputs.budget }}
        run: |
          read -ra arguments <<<"$NAMES"
          sudo --preserve-env env "PATH=$RUNNER_TEMP/bin:$PATH" "HOME=$HOME" .ci/deep "${arguments[@]}"

  # Users install the current Rust, whereas the other jobs keep one version.
  stable:
    if: ${{ !inputs.names && (github.event_name != 'schedule' || github.event.repository.visibility == 'public' || vars.DEEP_SCHEDULE == 'true') }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - name: Install Rust
        run: |
          rustup toolchain install stable --profile minimal --component rustfmt
          rustup default stable
      - name: Build without warnings
        shell: bash
        run: |
          cargo test --no-run 2>&1 | tee "$RUNNER_TEMP/build.log"
          if grep '^warning' "$RUNNER_TEMP/build.log"; then exit 1; fi
      - name: Run the README's commands as an ordinary user
        run: .ci/run readme starter-fmt
      - name: Run the tool's slow tests
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" .ci/run tool

  # Many students have a Mac, whose terminals run zsh and allow 256 open files.
  macos:
    if: ${{ !inputs.names && (github.event_name != 'schedule' || github.event.repository.visibility == 'public' || vars.DEEP_SCHEDULE == 'true') }}
    runs-on: macos-15
    timeout-minutes: 120
    defaults:
      run:
        shell: zsh -e -o pipefail {0}
    steps:
      - uses: actions/checkout@v7
      - name: Install Rust
        run: |
          rustup toolchain install 1.100.1 --profile minimal --component rustfmt
          rustup default 1.100.1
      - name: Run the README's two commands
        run: |
          ulimit -Sn 256
          cargo course run 07-paxos
          cargo test
      - name: Check that each test of a starter's lab 00 passes or fails as declared
        if: ${{ !cancelled() }}
        run: |
          ulimit -Sn 256
          cargo course check 00 --starter
      - name: Test a solved lab 00 in a starter, as a student would
        if: ${{ !cancelled() }}
        run: |
          ulimit -Sn 256
          cargo course starter "$RUNNER_TEMP/my-labs" --lab 00 --solved 00
          cd "$RUNNER_TEMP/my-labs"
          cargo course test 00
