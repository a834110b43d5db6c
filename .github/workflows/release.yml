# Publishes to npm when a version tag is pushed: docs/internals/releasing.md.
# npm trusts this workflow by its file name and environment, so it holds no token.
name: Release

on:
  push:
    tags: ["v*"]

concurrency: release

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml
    with:
      everything: true

  publish:
    needs: test
    runs-on: ubuntu-latest
    environment: npm
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v4
      # Trusted publishing needs npm 11.5.1 or later, which comes with this Node.js.
      - uses: actions/setup-node@v4
        with:
          node-version: ^24.5.0
      - name: Publish to npm's default registry
        run: bash .ci/publish "$GITHUB_REF_NAME" --provenance
