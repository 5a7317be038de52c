name: Tools
description: Installs what the project's scripts expect, in a Debian container with Rust.
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        apt-get update -qq
        apt-get install -y -qq --no-install-recommends python3-pip iproute2
        rustup component add clippy rustfmt
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      with:
        init-shell: none
