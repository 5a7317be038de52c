name: Clusters
on:
  schedule:
    - cron: '17 2 * * 3'
  workflow_dispatch:
  workflow_call:
    inputs:
      suites:
        description: The suites to run, as a JSON list
        type: string
        required: true
permissions:
  contents: read
concurrency:
  group: clusters-${{ github.workflow }}-${{ github.ref }}
jobs:
  clusters:
    # The suites run in real time, so each gets a machine to itself.
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(inputs.suites || '["chaos", "table", "mixed", "networks", "proxies", "neighbours"]') }}
    runs-on: ubuntu-latest
    # They make namespaces, TUN devices and file systems.
    container:
      image: rust:1.100-bookworm
      options: --init --privileged
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # The table builds the previous release.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: ./.github/actions/tools
      - uses: ./.github/actions/cache
      - run: .ci/setup
      - run: .ci/clusters ${{ matrix.suite }}
