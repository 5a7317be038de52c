name: Reports
on:
  schedule:
    - cron: '17 2 * * 2'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  reports:
    runs-on: ubuntu-latest
    # The cases make network namespaces, file systems and cgroups.
    container:
      image: rust:1.95-bookworm
      options: --init --privileged --shm-size=1g
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/tools
      - run: .ci/setup
      - run: .ci/reports
