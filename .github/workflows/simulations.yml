name: Simulations
on:
  schedule:
    - cron: '17 2 * * 1'
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
concurrency:
  group: simulations-${{ github.workflow }}-${{ github.ref }}
jobs:
  simulations:
    runs-on: ubuntu-latest
    container: rust:1.100-bookworm
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/cache
      - run: .ci/simulations
