name: Upgrade
on:
  schedule:
    - cron: '17 2 * * 5'
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  upgrade:
    runs-on: ubuntu-latest
    container:
      image: rust:1.95-bookworm
      options: --init
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/upgrade
