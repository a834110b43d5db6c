# Publishes to npm when a version tag is pushed: docs/internals/releasing.md.
# npm trusts this workflow by its file name and environment, so it holds no token.
# manual.yml follows it by the name below.
name: Release

on:
  push:
    tags: ["v*"]

concurrency: release

permissions:
  contents: read

jobs:
  # For a tag, this runs .ci/run, the tests beside the newest libraries and the rehearsal.
  test:
    uses: ./.github/workflows/test.yml

  publish:
    needs: test
    runs-on: ubuntu-latest
    environment: npm
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v7
      # Trusted publishing needs npm 11.5.1 or later, which comes with this Node.js.
      - uses: actions/setup-node@v7
        with:
          node-version-file: .node-version
          # A job that may publish must not restore a cache that another job could have written.
          package-manager-cache: false
      - name: Publish to npm's default registry
        run: bash .ci/publish "$GITHUB_REF_NAME" --provenance
