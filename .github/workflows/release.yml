# A tag publishes a release. Starting the workflow manually is a trial run, which publishes no version.
# See docs/contributing/releasing.md.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+", "v[0-9]+.[0-9]+.[0-9]+-rc.[0-9]+"]
  workflow_dispatch:

permissions: {}

concurrency:
  group: ${{ github.workflow }}

env:
  TAG: ${{ github.event_name == 'push' && github.ref_name || '' }}

jobs:
  # The tests and the site's generator run many dependencies, so this job can neither sign nor publish.
  test:
    name: Test and build the documentation site
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read # Check out the code.
    outputs:
      # A deployment fails if its run has two artifacts with the same name.
      site: site-${{ github.run_attempt }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version-file: .python-version
      - run: make test docs
      - uses: actions/upload-pages-artifact@fc324d3547104276b827a68afc52ff2a11cc49c9 # v5.0.0
        with:
          name: site-${{ github.run_attempt }}
          path: build/site
          retention-days: 30

  stage:
    name: Build, scan and sign
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: write # Create the draft release.
      packages: write # Push the image and the charts.
      id-token: write # Sign without a key.
      attestations: write # Store the provenance.
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version-file: .python-version
      - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
        with:
          init-shell: none
      - name: Install Buildah and emulation for arm64
        run: |
          sudo apt-get update -qq
          sudo apt-get install -qq -y buildah qemu-user-static
      - name: Log in to the registry
        # Buildah, Helm, cosign and crane also read Docker's credentials.
        run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
        env:
          GH_TOKEN: ${{ github.token }}
      # This step has no outputs if an earlier run has begun to publish the version.
      - run: make release-stage REGISTRY="ghcr.io/$GITHUB_REPOSITORY"
        id: stage
        env:
          SOURCE: ${{ github.server_url }}/${{ github.repository }}
      - name: Attest the provenance of the image
        if: steps.stage.outputs.commit
        uses: actions/attest-build-provenance@a2bbfa25375fe432b6a289bc6b6cd05ecd0c4c32 # v4.1.0
        with:
          subject-name: ${{ steps.stage.outputs.image-name }}
          subject-digest: ${{ steps.stage.outputs.image-digest }}
          push-to-registry: true
          create-storage-record: false
      - name: Attest the provenance of the operator's chart
        if: steps.stage.outputs.commit
        uses: actions/attest-build-provenance@a2bbfa25375fe432b6a289bc6b6cd05ecd0c4c32 # v4.1.0
        with:
          subject-name: ${{ steps.stage.outputs.homelab-autoscaler-chart-name }}
          subject-digest: ${{ steps.stage.outputs.homelab-autoscaler-chart-digest }}
      - name: Attest the provenance of the pools chart
        if: steps.stage.outputs.commit
        uses: actions/attest-build-provenance@a2bbfa25375fe432b6a289bc6b6cd05ecd0c4c32 # v4.1.0
        with:
          subject-name: ${{ steps.stage.outputs.homelab-pools-chart-name }}
          subject-digest: ${{ steps.stage.outputs.homelab-pools-chart-digest }}
      - name: Attest the provenance of the release files
        if: steps.stage.outputs.commit
        uses: actions/attest-build-provenance@a2bbfa25375fe432b6a289bc6b6cd05ecd0c4c32 # v4.1.0
        with:
          subject-path: build/release/*
      - run: make release-draft REGISTRY="ghcr.io/$GITHUB_REPOSITORY"
        if: steps.stage.outputs.commit
        env:
          GH_TOKEN: ${{ github.token }}

  finish:
    name: Publish
    needs: stage
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write # Publish the draft release.
      packages: write # Tag the charts and the image.
      id-token: write # Upload the wheel with trusted publishing.
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version-file: .python-version
      - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
        with:
          init-shell: none
      - name: Log in to the registry
        # crane also reads Docker's credentials.
        run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
        env:
          GH_TOKEN: ${{ github.token }}
      - run: make release-finish REGISTRY="ghcr.io/$GITHUB_REPOSITORY"
        env:
          GH_TOKEN: ${{ github.token }}
          PUBLISH_WHEELS: ${{ vars.PUBLISH_WHEELS }}

  docs:
    name: Publish the documentation site
    needs: [test, finish]
    if: github.event_name == 'push' && !contains(github.ref_name, '-')
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      pages: write # Deploy the site.
      id-token: write # Prove the origin of the deployment.
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - uses: actions/deploy-pages@cd2ce8fcbc39b97be8ca5fce6e763baed58fa128 # v5.0.0
        id: deploy
        with:
          artifact_name: ${{ needs.test.outputs.site }}
