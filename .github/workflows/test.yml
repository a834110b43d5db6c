# Runs .ci/run for every change, and everything nightly and before a release.
name: Test

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      everything: { type: boolean, default: true, description: "Run every test" }
  workflow_call:
    inputs:
      everything: { type: boolean, default: false }

permissions:
  contents: read

jobs:
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 200
    # The scripts need root on Debian. The Docker Engine that they start needs privileges, the
    # host's cgroups, and a folder that is not on an overlay file system.
    container:
      image: node:20-bookworm
      options: --privileged --cgroupns=host --init --shm-size=1g
      volumes: [/tmp]
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade tests build earlier releases from the history.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
      - name: Give the checkout to root, as Git requires
        run: chown -R root:root .
      - if: ${{ !inputs.everything && github.event_name != 'schedule' }}
        run: bash .ci/run
      - if: ${{ inputs.everything || github.event_name == 'schedule' }}
        run: npm run test:all

  windows:
    runs-on: windows-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version-file: .node-version
      - run: npm run test:portable
