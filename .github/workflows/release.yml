name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions: {}

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}

jobs:
  release:
    name: Publish the image, charts and wheel
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: write # Create the GitHub release.
      packages: write # Push the image and the charts.
      id-token: write # Sign without a key, and use trusted publishing for the wheel.
      attestations: write # Store the provenance.
    env:
      ENGINE: buildah
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.11"
      - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
        with:
          init-shell: none
      - name: Check that the tag is the project's version
        run: |
          grep --quiet --line-regexp --fixed-strings "version = \"${GITHUB_REF_NAME#v}\"" pyproject.toml || {
            echo "::error::The tag $GITHUB_REF_NAME does not match the version in pyproject.toml."
            exit 1
          }
      - run: make test
      - name: Install Helm, cosign and emulation for arm64
        run: |
          make publish-tools
          printf '%s\n' "$PWD/.venv/helm/bin" "$PWD/.venv/cosign/bin" >>"$GITHUB_PATH"
          sudo apt-get update -qq
          sudo apt-get install -qq -y buildah qemu-user-static
      # The later steps reuse the layers of these builds.
      - name: Scan the dependencies and both images
        run: |
          make scan-dependencies
          make image-archive scan-image PLATFORM=linux/arm64
          make image-archive scan-image PLATFORM=linux/amd64
      - name: Log in to the registry
        # Buildah, Helm and cosign also read Docker's credentials.
        run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
        env:
          GH_TOKEN: ${{ github.token }}
      - name: Build the release files
        run: |
          make release IMAGE="ghcr.io/${GITHUB_REPOSITORY,,}/homelab-autoscaler:${GITHUB_REF_NAME#v}" \
            SOURCE="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          cosign sign-blob --yes --bundle dist/SHA256SUMS.sigstore.json dist/SHA256SUMS
      - name: Publish and sign the image and the charts
        id: publish
        run: |
          make publish REGISTRY="ghcr.io/$GITHUB_REPOSITORY" SOURCE="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            PLATFORM=linux/amd64,linux/arm64 SIGN=keyless
          cat dist/digests.txt >>"$GITHUB_OUTPUT"
      - name: Attest the provenance of the image
        uses: actions/attest-build-provenance@a2bbfa25375fe432b6a289bc6b6cd05ecd0c4c32 # v4.1.0
        with:
          subject-name: ${{ steps.publish.outputs.image-name }}
          subject-digest: ${{ steps.publish.outputs.image-digest }}
          push-to-registry: true
          create-storage-record: false
      - name: Attest the provenance of the operator's chart
        uses: actions/attest-build-provenance@a2bbfa25375fe432b6a289bc6b6cd05ecd0c4c32 # v4.1.0
        with:
          subject-name: ${{ steps.publish.outputs.homelab-autoscaler-chart-name }}
          subject-digest: ${{ steps.publish.outputs.homelab-autoscaler-chart-digest }}
      - name: Attest the provenance of the pools chart
        uses: actions/attest-build-provenance@a2bbfa25375fe432b6a289bc6b6cd05ecd0c4c32 # v4.1.0
        with:
          subject-name: ${{ steps.publish.outputs.homelab-pools-chart-name }}
          subject-digest: ${{ steps.publish.outputs.homelab-pools-chart-digest }}
      - name: Attest the provenance of the release files
        uses: actions/attest-build-provenance@a2bbfa25375fe432b6a289bc6b6cd05ecd0c4c32 # v4.1.0
        with:
          subject-path: dist/*
      - name: Create the GitHub release
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes dist/*
        env:
          GH_TOKEN: ${{ github.token }}
      - name: Upload the wheel to the Python package index
        if: vars.PUBLISH_WHEELS == 'true'
        run: .venv/bin/uv publish --trusted-publishing always dist/*.whl
