# Runs the parts of .ci/run for every change, with the tests beside the newest libraries and the release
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
  parts:
    if: ${{ !inputs.everything && github.event_name != 'schedule' }}
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part:
          - quick
          - slow
          - system 1/10
          - system 2/10
          - system 3/10
          - system 4/10
          - system 5/10
          - system 6/10
          - system 7/10
          - system 8/10
          - system 9/10
          - system 10/10
    runs-on: ubuntu-latest
    timeout-minutes: 45
    # The scripts need root on Debian. The Docker Engine that they start needs privileges, the
    # host's cgroups, and a folder that is not on an overlay file system.
    container: &debian
      image: node:26-bookworm
      options: --privileged --cgroupns=host --init --shm-size=1g
      volumes: [/tmp]
    steps:
      - &checkout
        uses: actions/checkout@v7
        with:
          # Tests read earlier releases from their commits.
          fetch-depth: 0
      - &micromamba
        uses: mamba-org/setup-micromamba@v3
      - &own
        name: Give the checkout to root, as Git requires
        run: chown -R root:root .
      - run: bash .ci/run ${{ matrix.part }}

  release:
    if: ${{ !inputs.everything && (github.ref_type == 'tag' || github.event_name == 'workflow_dispatch') }}
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container: *debian
    steps:
      - *checkout
      - *micromamba
      - *own
      - name: Test beside the newest libraries, and rehearse the release
        shell: bash
        run: |
          . .ci/tools
          provide_services
          provide_redis
          provide_bun_and_deno
          npm run test:newest
          npm run release:rehearse

  nightly:
    if: inputs.everything || github.event_name == 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 240
    container: *debian
    steps:
      - *checkout
      - *micromamba
      - *own
      - run: npm run test:all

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
