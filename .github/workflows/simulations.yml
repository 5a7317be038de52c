name: Simulations
on:
  schedule:
    - cron: '17 2 * * 1'
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  simulations:
    runs-on: ubuntu-latest
    container: rust:1.95-bookworm
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
      - run: .ci/simulations
