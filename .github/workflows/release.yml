name: Release
on:
  push:
    tags: ['v*']
  # A dry run: it builds and tests everything, and publishes nothing.
  workflow_dispatch:
permissions:
  contents: read
concurrency:
  group: release-${{ github.ref }}
env:
  PACKAGES: target/packages/${{ github.event_name == 'push' && github.ref_name || 'dry-run' }}
jobs:
  checks:
    uses: ./.github/workflows/checks.yml
    with:
      release: true
  simulations:
    uses: ./.github/workflows/simulations.yml
  upgrade:
    uses: ./.github/workflows/upgrade.yml
  table:
    uses: ./.github/workflows/clusters.yml
    with:
      suites: '["table"]'

  build:
    runs-on: ubuntu-latest
    # The packages need the C library of the oldest Debian that they are for, and buildah needs to mount.
    container:
      image: rust:1.100-bookworm
      options: --privileged
    timeout-minutes: 240
    env:
      DEBFULLNAME: ${{ github.repository_owner }}
      DEBEMAIL: ${{ vars.MAINTAINER_EMAIL || format('{0}@users.noreply.github.com', github.repository_owner) }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/setup-release
      - uses: ./.github/actions/cache
        with:
          # What is published is compiled from nothing.
          build: 'false'
      - run: deploy/packages/release ${{ github.event_name != 'push' && '--dry-run' || '' }}
        env:
          REPOSITORY_URL: ${{ github.server_url }}/${{ github.repository }}
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: packages
          path: ${{ env.PACKAGES }}
          if-no-files-found: error
          retention-days: 7

  shipped:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        machine: [ubuntu-latest, ubuntu-24.04-arm]
    runs-on: ${{ matrix.machine }}
    container:
      image: rust:1.100-bookworm
      options: --init
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          name: packages
          path: ${{ env.PACKAGES }}
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends python3-pip
      - run: python3 -m pip install --target target/tools/python --only-binary ':all:' --requirement tests/requirements.txt
      - run: PYTHONPATH=$PWD/target/tools/python tests/packages/shipped "$PACKAGES"

  publish:
    if: github.event_name == 'push'
    needs: [checks, simulations, upgrade, table, shipped]
    runs-on: ubuntu-latest
    container:
      image: rust:1.100-bookworm
      options: --privileged
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/setup-release
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          name: packages
          path: ${{ env.PACKAGES }}
      - run: .ci/publish
        env:
          GH_TOKEN: ${{ github.token }}
          IMAGE: ${{ vars.IMAGE }}
          IMAGE_LOGIN: ${{ secrets.IMAGE_LOGIN || format('{0}:{1}', github.actor, github.token) }}
