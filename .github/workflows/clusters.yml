name: Clusters
on:
  schedule:
    - cron: '17 2 * * 3'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  clusters:
    # The suites run in real time, so each gets a machine to itself.
    strategy:
      fail-fast: false
      matrix:
        suite: [chaos, mixed]
    runs-on: ubuntu-latest
    # They make namespaces, TUN devices and file systems.
    container:
      image: rust:1.95-bookworm
      options: --init --privileged
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/tools
      - run: .ci/setup
      - run: .ci/clusters ${{ matrix.suite }}
