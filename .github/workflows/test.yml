name: Test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

# The event is part of the group, so that a push does not cancel the slow tests.
concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    # .ci/run needs root and Debian 12's packages.
    container: &container
      image: buildpack-deps:bookworm
      # The cleanup tests need an init process that reaps orphans. An unprivileged container forbids personality(2),
      # with which the native runtime turns off ASLR, and the namespaces and mounts of private networks and small disks.
      options: --init --privileged
      env:
        LANG: C.UTF-8
      # The disk tests get the runner's ordinary file system instead of overlayfs.
      volumes:
        - /tmp
    steps:
      - &checkout
        uses: actions/checkout@v5
        with:
          persist-credentials: false
      - &trust-checkout
        name: Let root run git in the runner's checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      # Debian 12's toolchains are too old. The Python of setup-python is built for Ubuntu, and does not run here.
      - &micromamba
        uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
          # Some tests run programs as another user, who cannot read the home directory.
          micromamba-root-path: /opt/micromamba
          environment-name: toolchains
          create-args: --channel conda-forge python=3.15 gcc=16 gxx=16 nodejs=26 openjdk=25
      - &toolchains-on-path
        name: Put the toolchains on PATH
        run: echo /opt/micromamba/envs/toolchains/bin >>"$GITHUB_PATH"
      - &go
        uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - &rust
        uses: dtolnay/rust-toolchain@master
        with:
          toolchain: "1.100"
      - &allow-namespaces
        name: Let ordinary users create namespaces, which Ubuntu restricts
        run: |
          setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          if [ -e "$setting" ]; then echo 0 >"$setting"; fi
      - run: .ci/run

  slow:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        shard: [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11]
    container: *container
    steps:
      - *checkout
      - *trust-checkout
      - *micromamba
      - *toolchains-on-path
      - *go
      - *rust
      - *allow-namespaces
      - run: .ci/run --shard ${{ strategy.job-index }}/${{ strategy.job-total }}

  macos:
    runs-on: macos-latest
    timeout-minutes: 120
    steps:
      - *checkout
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "25"
      - *go
      - *rust
      # Tests that need Linux, or a program from tests/programs.py that the runner lacks, are skipped. PostgreSQL is
      # not linked into PATH, but its server files search Homebrew's folder.
      - run: brew install etcd mosquitto postgresql@17 redis tmux
      - run: ./faultline test --exhaustive
