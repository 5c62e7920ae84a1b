# Publishes a tag such as v0.9.0. See docs/RELEASING.md.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  checks:
    uses: ./.github/workflows/checks.yaml
    with:
      release: true

  release:
    needs: checks
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write # to create the GitHub release
      packages: write # to push the image and the chart
      id-token: write # to sign without a key
    env:
      IDENTITY: ${{ github.server_url }}/${{ github.workflow_ref }}
      ISSUER: https://token.actions.githubusercontent.com
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: azure/setup-helm@v5
      - uses: sigstore/cosign-installer@v4.0.0
      - uses: docker/setup-buildx-action@v4
      - name: Check that the tag is the version in package.json
        run: test "$GITHUB_REF_NAME" = "v$(jq --raw-output .version package.json)"
      - run: npm ci
      - name: Pack and sign the npm packages
        run: |
          mkdir release
          npm pack . ./build/client --pack-destination release
          # The packaged chart has the same name.
          mv "release/insi-${GITHUB_REF_NAME#v}.tgz" "release/insi-npm-${GITHUB_REF_NAME#v}.tgz"
          for file in release/*.tgz; do cosign sign-blob --yes --bundle "$file.bundle" "$file"; done
      - uses: docker/login-action@v4
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - name: Publish the image and the chart
        run: >-
          node scripts/release.ts --registry "ghcr.io/${GITHUB_REPOSITORY_OWNER,,}"
          --source "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" --identity "$IDENTITY" --issuer "$ISSUER"
      - name: Publish the release files
        run: >-
          gh release create "$GITHUB_REF_NAME" release/* --verify-tag
          --notes "See CHANGELOG.md. Signed by $IDENTITY, with the OIDC issuer $ISSUER."
        env:
          GH_TOKEN: ${{ github.token }}
