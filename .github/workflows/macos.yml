name: macOS
on:
  schedule:
    - cron: '17 2 * * 6'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  demo:
    runs-on: macos-latest
    timeout-minutes: 60
    env:
      RUSTUP_TOOLCHAIN: '1.95'
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: brew install openssl@3
      - run: .ci/macos
