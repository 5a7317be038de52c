name: Checks
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      release:
        type: boolean
permissions:
  contents: read
jobs:
  checks:
    runs-on: ubuntu-latest
    container:
      image: rust:1.95-bookworm
      options: --init --shm-size=1g
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/tools
      - run: .ci/run
        env:
          # Debian's newest Alertmanager may change on any day, which must not block a release.
          CARILLON_WITHOUT_PEER: ${{ inputs.release && '1' || '' }}
