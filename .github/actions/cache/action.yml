name: Cache
description: Keeps the downloaded libraries, and their build, between the runs of a job.
inputs:
  build:
    description: Whether to keep the build too.
    default: 'true'
runs:
  using: composite
  steps:
    - uses: Swatinem/rust-cache@6323deb102c322ba6fcbdcafc7e3dddab59af2b6 # v2.9.2
      with:
        cache-targets: ${{ inputs.build }}
        # The container's toolchain is in Cargo's folder of programs.
        cache-bin: false
