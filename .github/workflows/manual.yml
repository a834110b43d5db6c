# Publishes a release's manual to GitHub Pages: docs/internals/releasing.md.
# It follows the workflow Release, so the site describes the version that is on npm. As a separate
# workflow it runs on the default branch, which alone may deploy to github-pages by default.
name: Manual

on:
  workflow_run:
    workflows: [Release]
    types: [completed]
  workflow_dispatch:
    inputs:
      tag: { type: string, required: true, description: "The tag of the newest version on npm" }

permissions: {}

concurrency: manual

jobs:
  build:
    # A pull request can also run a workflow that is named Release.
    if: >-
      github.event_name == 'workflow_dispatch' ||
      (github.event.workflow_run.event == 'push' && github.event.workflow_run.conclusion == 'success')
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: read
      pages: read
    env:
      # For a pushed tag, head_branch is the tag's name.
      TAG: ${{ inputs.tag || github.event.workflow_run.head_branch }}
    steps:
      - uses: actions/checkout@v7
        with:
          ref: refs/tags/${{ env.TAG }}
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version-file: .node-version
          package-manager-cache: false
      - id: pages
        uses: actions/configure-pages@v6
      - name: Build the site, and check its links
        env:
          # base_path is /NAME, or empty for OWNER.github.io and for a custom domain.
          DOCS_BASE: ${{ steps.pages.outputs.base_path }}/
          DOCS_SOURCE_URL: ${{ github.server_url }}/${{ github.repository }}/blob/${{ env.TAG }}/
        run: |
          npm --prefix docs run build
          npm --prefix docs run links
      - uses: actions/upload-pages-artifact@v5
        with:
          path: docs/.vitepress/dist

  deploy:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - id: deployment
        uses: actions/deploy-pages@v5
