# Runs .ci/run for every change, with the tests beside the newest libraries and the release
# rehearsal for a tag or when started by hand. Every test and the Windows job run nightly.
name: Test

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      everything: { type: boolean, default: false, description: "Run the nightly tests" }
  workflow_call:

permissions:
  contents: read

jobs:
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 240
    env:
      IS_NIGHTLY: ${{ inputs.everything || github.event_name == 'schedule' }}
    # The scripts need root on Debian. The Docker Engine that they start needs privileges, the
    # host's cgroups, and a folder that is not on an overlay file system.
    container:
      image: node:26-bookworm
      options: --privileged --cgroupns=host --init --shm-size=1g
      volumes: [/tmp]
    steps:
      - uses: actions/checkout@v7
        with:
          # Tests read earlier releases from their commits.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v3
      - name: Give the checkout to root, as Git requires
        run: chown -R root:root .
      - if: env.IS_NIGHTLY == 'false'
        run: bash .ci/run
      - name: Test beside the newest libraries, and rehearse the release
        if: env.IS_NIGHTLY == 'false' && (github.ref_type == 'tag' || github.event_name == 'workflow_dispatch')
        shell: bash
        run: |
          . .ci/tools
          provide_bun_and_deno
          npm run test:newest
          npm run release:rehearse
      - if: env.IS_NIGHTLY == 'true'
        run: npm run test:all

  windows:
    if: inputs.everything || github.event_name == 'schedule'
    runs-on: windows-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version-file: .node-version
      - run: npm run test:portable
