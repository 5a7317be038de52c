name: Explore
on:
  schedule:
    - cron: '17 2 * * 4'
  workflow_dispatch:
permissions:
  contents: read
concurrency:
  group: explore-${{ github.ref }}
jobs:
  explore:
    runs-on: ubuntu-latest
    container: rust:1.100-bookworm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/cache
      - run: .ci/explore
