name: Firefox
on:
  schedule:
    - cron: '17 4 * * 3'
  workflow_dispatch:
permissions:
  contents: read
concurrency:
  group: firefox-${{ github.ref }}
jobs:
  firefox:
    runs-on: ubuntu-latest
    container:
      image: rust:1.100-bookworm
      options: --init --shm-size=1g
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/tools
      - uses: ./.github/actions/cache
      - run: .ci/setup firefox
      - run: .ci/firefox
