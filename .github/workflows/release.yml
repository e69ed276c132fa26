# Builds, tests and publishes a release when a tag vX.Y.Z is pushed. See "Publish a release" in CONTRIBUTING.md.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch: # builds and tests, but publishes nothing

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    container:
      image: gcc:16
      options: --privileged --init # buildah and the tests mount file systems
    steps:
      - name: Install ccache
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ccache
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: astral-sh/setup-uv@v10.3.2
      - name: Install the Python of .python-version
        run: UV_PYTHON_INSTALL_DIR=/opt/python UV_PYTHON_BIN_DIR=/usr/local/bin uv python install
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - name: Check that the tag is the version in meson.build
        if: github.event_name == 'push'
        run: |
          grep -Fx "  version: '${GITHUB_REF_NAME#v}'," meson.build
      - name: Build
        run: CCACHE_BASEDIR="$PWD" CCACHE_NOHASHDIR=1 sh daemon/packaging/release.sh release
      - name: Test the files that will be published
        run: RELEASE_DIR=release sh tests/run.sh release
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.runner }}
          path: release/hogwild*
          if-no-files-found: error

  publish:
    if: github.event_name == 'push'
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    environment: release
    permissions:
      contents: write # the release page
      packages: write # the image
      id-token: write # PyPI's trusted publishing
    steps:
      - uses: actions/download-artifact@v8
        with:
          path: artifacts
      - name: Collect the files of both architectures
        run: |
          mkdir release dist
          for directory in artifacts/*; do cp "$directory"/* release/; done
          cp release/*.whl dist/
          cd release
          sha256sum hogwild* >SHA256SUMS
      - name: Create the release page
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --generate-notes release/*
      - name: Push the image
        if: vars.REGISTRY != ''
        env:
          REGISTRY: ${{ vars.REGISTRY }}
          TOKEN: ${{ github.token }}
        run: |
          buildah login --username "$GITHUB_ACTOR" --password-stdin "$REGISTRY" <<<"$TOKEN"
          buildah manifest create hogwild
          for archive in release/*-image-*.tar; do buildah manifest add hogwild "docker-archive:$PWD/$archive"; done
          buildah manifest push --all hogwild "docker://$REGISTRY/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
      - name: Upload the wheels
        if: vars.PUBLISH_TO_PYPI == 'true'
        uses: pypa/gh-action-pypi-publish@v1.14.3
