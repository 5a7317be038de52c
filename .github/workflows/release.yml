name: Release
on:
  push:
    tags: ['v*']
permissions:
  contents: read
jobs:
  checks:
    uses: ./.github/workflows/checks.yml
    with:
      release: true
  simulations:
    uses: ./.github/workflows/simulations.yml
  upgrade:
    uses: ./.github/workflows/upgrade.yml
  release:
    needs: [checks, simulations, upgrade]
    runs-on: ubuntu-latest
    # The packages need the C library of the oldest Debian that they are for, and buildah needs to mount.
    container:
      image: rust:1.95-bookworm
      options: --privileged
    timeout-minutes: 240
    permissions:
      contents: write
      packages: write
    env:
      DEBFULLNAME: ${{ github.repository_owner }}
      DEBEMAIL: ${{ vars.MAINTAINER_EMAIL || format('{0}@users.noreply.github.com', github.repository_owner) }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/setup-release
      - run: deploy/packages/release
        env:
          REPOSITORY_URL: ${{ github.server_url }}/${{ github.repository }}
      - run: .ci/publish
        env:
          GH_TOKEN: ${{ github.token }}
          IMAGE: ${{ vars.IMAGE }}
          IMAGE_LOGIN: ${{ secrets.IMAGE_LOGIN || format('{0}:{1}', github.actor, github.token) }}
