name: Full tests

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # kubelab needs cgroups v1, which GitHub's runners do not have. They come with Docker, kind and kubectl.
  full:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    env:
      IMAGE: hogwild:test
      KUBECONFIG: ${{ github.workspace }}/build/kubeconfig
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Build the image
        run: docker build -f manifests/Containerfile -t "$IMAGE" .
      - name: Create a cluster
        run: |
          kind create cluster --config tests/e2e/kubernetes/kind.yaml --wait 5m
          kind load docker-image "$IMAGE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
      - uses: astral-sh/setup-uv@v10.3.2
      # The tests create namespaces, mounts and control groups, and need a PID 1 that reaps orphans.
      - name: Test
        run: |
          docker run --rm --init --privileged --cgroupns=host --shm-size=1g --network host \
            --env E2E_USER=nobody --env CI --env IMAGE --env KUBECONFIG \
            --volume "$PWD:$PWD" --workdir "$PWD" --volume "$(command -v kubectl):/usr/local/bin/kubectl:ro" \
            --volume "$RUNNER_TEMP/bin/micromamba:/usr/local/bin/micromamba:ro" \
            --volume "$(command -v uv):/usr/local/bin/uv:ro" \
            gcc:16 sh -ec 'UV_PYTHON_INSTALL_DIR=/opt/python UV_PYTHON_BIN_DIR=/usr/local/bin uv python install "$(cat .python-version)" 3.15
              git config --system --add safe.directory "$PWD"; sh tests/run.sh --skip=separate full'

  separate:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: gcc:16
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Compile each file alone
        run: sh tests/run.sh separate
