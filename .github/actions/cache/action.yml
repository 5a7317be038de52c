name: Cache
description: Keeps the downloaded libraries, and their build, between the runs of a job.
inputs:
  build:
    description: Whether to keep the build too.
    default: 'true'
runs:
  using: composite
  steps:
    - uses: Swatinem/rust-cache@d1527c8f67ef9af357290475d4af4b0fab8f12e0 # v2.9.3
      with:
        cache-targets: ${{ inputs.build }}
        # The container's toolchain is in Cargo's folder of programs.
        cache-bin: false
