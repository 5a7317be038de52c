name: Tools
description: Installs what the project's scripts expect, in a Debian container with Rust.
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        apt-get update -qq
        apt-get install -y -qq --no-install-recommends python3-pip npm iproute2
        rustup component add clippy rustfmt
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
