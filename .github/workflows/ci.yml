name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # tests/run.sh installs what each tier needs. GitHub sets CI=true, which turns warnings and skipped tests into failures.
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    container:
      image: gcc:16
      # The tests create namespaces, mounts and control groups, and need a PID 1 that reaps orphans.
      options: --privileged --cgroupns=host --init --shm-size=1g
    env:
      CCACHE_DIR: /var/cache/ccache
      CCACHE_MAXSIZE: 1G
    steps:
      - name: Trust the checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: astral-sh/setup-uv@v10.3.2
      - name: Install the Python of .python-version, and the newest
        run: UV_PYTHON_INSTALL_DIR=/opt/python UV_PYTHON_BIN_DIR=/usr/local/bin uv python install "$(cat .python-version)" 3.15
      - uses: actions/cache@v6
        with:
          path: ${{ env.CCACHE_DIR }}
          key: ccache-${{ github.sha }}
          restore-keys: ccache-
      - name: Test
        run: .ci/run

  # The README's two commands, on a system that takes everything from apt.
  debian-14:
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    container:
      image: debian:forky
      options: --init --shm-size=1g
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Build, and train the example
        run: UPLOAD=none sh run.sh async 4 1
      - name: Test
        run: sh tests/run.sh default extended

  conda-forge:
    runs-on: ubuntu-24.04
    timeout-minutes: 50
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
      - name: Build, and train the example
        # CI=false: the environment has the newest compiler, whose new warnings must not fail unrelated changes.
        run: PATH="$RUNNER_TEMP/bin:$PATH" CI=false TOOLCHAIN=conda UPLOAD=none sh run.sh async 4 1
      - name: Test
        run: CI=false sh tests/run.sh default extended
      - name: Install with pip
        run: |
          build/conda/bin/python3 -m venv .venv
          .venv/bin/pip install .
          .venv/bin/hogwild train --train 'synth:rcv1?n=20000'

  workflows:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          environment-name: actionlint
          create-args: actionlint
      - run: actionlint
        shell: bash -el {0}
