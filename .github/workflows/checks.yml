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
concurrency:
  # A called workflow has its caller's name, and must not share a group with the others that are called.
  group: checks-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  checks:
    runs-on: ubuntu-latest
    container:
      image: rust:1.100-bookworm
      options: --init --shm-size=1g
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/tools
      - uses: ./.github/actions/cache
      - run: .ci/run
        env:
          # Debian's newest Alertmanager may change on any day, which must not block a release.
          CARILLON_WITHOUT_PEER: ${{ inputs.release && '1' || '' }}
          CARILLON_RELEASE: ${{ inputs.release && '1' || '' }}
