name: Reports
on:
  schedule:
    - cron: '17 2 * * 2'
  workflow_dispatch:
permissions:
  contents: read
concurrency:
  group: reports-${{ github.ref }}
jobs:
  reports:
    runs-on: ubuntu-latest
    # The cases make network namespaces, file systems and cgroups.
    container:
      image: rust:1.100-bookworm
      options: --init --privileged --shm-size=1g
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/tools
      - uses: ./.github/actions/cache
      - run: .ci/setup
      # With cgroup v2, the suite can limit memory only from a group that it has to itself.
      - run: |
          groups=/sys/fs/cgroup
          mkdir "$groups/job" "$groups/reports"
          members=$(cat "$groups/cgroup.procs")
          for pid in $members; do echo "$pid" > "$groups/job/cgroup.procs" || true; done
          echo +memory > "$groups/cgroup.subtree_control"
          echo $$ > "$groups/reports/cgroup.procs"
          exec .ci/reports
