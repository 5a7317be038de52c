name: Upgrade
on:
  schedule:
    - cron: '17 2 * * 5'
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
concurrency:
  group: upgrade-${{ github.workflow }}-${{ github.ref }}
jobs:
  upgrade:
    runs-on: ubuntu-latest
    container:
      image: rust:1.100-bookworm
      options: --init
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: ./.github/actions/cache
      - run: .ci/upgrade
