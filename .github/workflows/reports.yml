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
      # With cgroup v2, the suite can limit memory only from a group that it has to itself.
      - run: |
          groups=/sys/fs/cgroup
          mkdir "$groups/job" "$groups/reports"
          members=$(cat "$groups/cgroup.procs")
          for pid in $members; do echo "$pid" > "$groups/job/cgroup.procs" || true; done
          echo +memory > "$groups/cgroup.subtree_control"
          echo $$ > "$groups/reports/cgroup.procs"
          exec .ci/reports
