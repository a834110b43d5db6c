# Tests each pull request, and each release before it is published. `.ci/run` runs more.
name: Test

on:
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  packages:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version-file: .node-version
      - run: npm test
      - run: npm run test:slow
      - run: npm run publish-check
      - run: npm run pack
      - run: npm run docs:check

  postgres:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade tests build earlier releases from the history.
          fetch-depth: 0
      - uses: actions/setup-node@v4
        with:
          node-version-file: .node-version
      - uses: mamba-org/setup-micromamba@v2
      - run: sudo apt-get update && sudo apt-get install --yes pgbouncer postgresql
      - name: Test the scheduler on the oldest and the newest PostgreSQL
        run: npm run test:matrix
      - name: Run the scheduler's other system tests
        working-directory: packages/scheduler
        run: node ../../apps/lab/dist/with-postgres.js npx vitest run --config vitest.system.config.ts
        env:
          MESH_SUITE: rest
      - name: Test the fleet on PostgreSQL
        working-directory: packages/fleet
        run: node ../../apps/lab/dist/with-postgres.js npx vitest run --config vitest.system.config.ts
