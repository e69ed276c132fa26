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
    name: ${{ matrix.tier || 'default' }}
    strategy:
      fail-fast: false
      matrix:
        tier: ["", lint, sanitizers, system, release]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: debian:12
      # The tests create namespaces, mounts and control groups, and need a PID 1 that reaps orphans.
      options: --privileged --cgroupns=host --init --shm-size=1g
    env:
      CCACHE_DIR: /var/cache/ccache
      CCACHE_MAXSIZE: 1G
      E2E_USER: nobody
      TIER: ${{ matrix.tier }}
    steps:
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/cache@v4
        if: matrix.tier != 'lint'
        with:
          path: ${{ env.CCACHE_DIR }}
          key: ccache-${{ matrix.tier || 'default' }}-${{ github.sha }}
          restore-keys: ccache-${{ matrix.tier || 'default' }}-
      - name: Test
        run: sh tests/run.sh ${TIER:+"$TIER"}

  # kubelab needs cgroups v1, which GitHub's runners do not have. They come with Docker, kind and kubectl.
  kubernetes:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      IMAGE: hogwild:test
      KUBECONFIG: ${{ github.workspace }}/build/kubeconfig
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Build the image
        run: docker build -f manifests/Containerfile -t "$IMAGE" .
      - name: Create a cluster
        run: |
          kind create cluster --config tests/e2e/kubernetes/kind.yaml --wait 5m
          kind load docker-image "$IMAGE"
      - name: Test
        run: |
          docker run --rm --init --network host --env CI --env IMAGE --env KUBECONFIG \
            --volume "$PWD:$PWD" --workdir "$PWD" --volume "$(command -v kubectl):/usr/local/bin/kubectl:ro" \
            debian:12 sh -ec 'apt-get update; apt-get install -y ca-certificates; sh tests/run.sh kubernetes'

  conda-forge:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
      - name: Build, and train the example
        # CI=false: the environment has the newest compiler, whose new warnings must not fail unrelated changes.
        run: PATH="$RUNNER_TEMP/bin:$PATH" CI=false TOOLCHAIN=conda UPLOAD=none sh run.sh async 4 1
      - name: Install with pip
        run: |
          python3 -m venv .venv
          .venv/bin/pip install .
          .venv/bin/hogwild train --train 'synth:rcv1?n=20000'

  workflows:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          environment-name: actionlint
          create-args: actionlint
      - run: actionlint
        shell: bash -el {0}
