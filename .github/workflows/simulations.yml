name: Simulations
on:
  schedule:
    - cron: '17 2 * * 1'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  simulations:
    runs-on: ubuntu-latest
    container: rust:1-bookworm
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
      - run: .ci/simulations
