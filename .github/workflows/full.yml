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
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Build the image
        run: docker build -f manifests/Containerfile -t "$IMAGE" .
      - name: Create a cluster
        run: |
          kind create cluster --config tests/e2e/kubernetes/kind.yaml --wait 5m
          kind load docker-image "$IMAGE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
      # The tests create namespaces, mounts and control groups, and need a PID 1 that reaps orphans.
      - name: Test
        run: |
          docker run --rm --init --privileged --cgroupns=host --shm-size=1g --network host \
            --env E2E_USER=nobody --env CI --env IMAGE --env KUBECONFIG \
            --volume "$PWD:$PWD" --workdir "$PWD" --volume "$(command -v kubectl):/usr/local/bin/kubectl:ro" \
            --volume "$RUNNER_TEMP/bin/micromamba:/usr/local/bin/micromamba:ro" \
            debian:12 sh -ec 'apt-get update; apt-get install -y ca-certificates git
              git config --system --add safe.directory "$PWD"; sh tests/run.sh --skip=separate full'

  separate:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:12
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Compile each file alone
        run: sh tests/run.sh separate
