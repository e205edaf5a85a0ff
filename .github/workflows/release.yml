# Publishes a release for a tag. A run by hand does the same without uploading anything.
#
# It needs a public repository, and these settings:
#
# - The repository variable NPM_NAME is the name of the npm package, because `weir` belongs to another project.
# - This workflow is a trusted publisher of that package on npm, with the allowed action `npm publish`. It does not use
#   `npm stage publish`.
# - The package exists, because npm accepts a trusted publisher only then. These commands create it:
#
#     npm run release
#     node scripts/name-package.mjs release/weir-VERSION.tgz NAME https://github.com/OWNER/REPOSITORY /tmp
#     npm login
#     npm publish --access public /tmp/NAME-VERSION.tgz
#
# - The container image is public. GitHub offers this setting after the first push of the image.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

concurrency: release

jobs:
  # Only a commit on which every shard of every suite has passed is published.
  ci:
    uses: ./.github/workflows/ci.yml
  nightly:
    uses: ./.github/workflows/nightly.yml
  weekly:
    uses: ./.github/workflows/weekly.yml

  build:
    runs-on: ubuntu-latest
    # The image contains Debian's libraries for both processors.
    container: node:26-bookworm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      # The folder belongs to another user than the container's.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          cache: npm
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - name: Compare the tag with the version
        if: github.event_name == 'push'
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: apt-get update
      - run: apt-get install --yes binutils-x86-64-linux-gnu binutils-aarch64-linux-gnu libdeflate-tools
      - run: npm ci --ignore-scripts
      - run: npm run release
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: release
          if-no-files-found: error

  test:
    needs: build
    runs-on: ${{ matrix.machine }}
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        include:
          - { machine: ubuntu-latest, tests: --shard 1/3 }
          - { machine: ubuntu-latest, tests: --shard 2/3 }
          - { machine: ubuntu-latest, tests: --shard 3/3 }
          - { machine: ubuntu-24.04-arm, tests: executable }
    steps:
      - uses: actions/checkout@v6
        with:
          # The upgrade test builds the previous release from the history.
          fetch-depth: 0
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          cache: npm
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: release
      - run: npm ci --ignore-scripts
      - run: sudo apt-get update
      - run: sudo apt-get install --yes debootstrap debian-archive-keyring systemd-container
      # Root, because the tests unpack other systems and start programs and containers in them.
      - run: sudo env "PATH=$PATH" npm run release:test -- ${{ matrix.tests }}

  publish:
    if: github.event_name == 'push'
    needs: [ci, nightly, weekly, test]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
      # Proves to npm and to the log of signatures which workflow this is.
      id-token: write
      attestations: write
    env: &env
      NPM_NAME: ${{ vars.NPM_NAME }}
      REPOSITORY: ${{ github.server_url }}/${{ github.repository }}
      IS_DRY_RUN: ${{ github.event_name != 'push' }}
      GH_TOKEN: ${{ github.token }}
    steps: &steps
      - uses: actions/checkout@v6
      - uses: actions/setup-node@v6
        with:
          # Its npm can publish without a stored token.
          node-version: 26
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: release
      - run: sha256sum --check SHA256SUMS
        working-directory: release

      - name: Name the npm package
        run: |
          test -n "$NPM_NAME" || { echo '::error::set the repository variable NPM_NAME'; exit 1; }
          mkdir npm
          package=$(find release -regex 'release/weir-[0-9.]*\.tgz')
          node scripts/name-package.mjs "$package" "$NPM_NAME" "$REPOSITORY" npm
      - name: Link the notes to the files of this version
        run: sed "s#](\(docs/\|[A-Z]*\.md\)#]($REPOSITORY/blob/$GITHUB_REF_NAME/\1#g" release/NOTES.md > notes.md

      - name: Sign the files
        if: env.IS_DRY_RUN == 'false'
        uses: actions/attest-build-provenance@v3
        with:
          subject-checksums: release/SHA256SUMS

      # Before the image, because this step depends on settings at npm.
      - name: Publish the npm package
        run: |
          version=$(node -p 'require("./package.json").version')
          # The first version is published by hand. Even a dry run refuses a version that exists.
          if [ -n "$(npm view "$NPM_NAME@$version" version)" ]; then
            echo "$NPM_NAME@$version is already published"
          elif [ "$IS_DRY_RUN" = true ]; then
            npm publish --dry-run --access public ./npm/*.tgz
          else
            npm publish --provenance --access public ./npm/*.tgz
          fi

      - name: Push the image
        id: image
        run: |
          name="ghcr.io/${GITHUB_REPOSITORY,,}"
          archive=$(find release -name 'weir-*-image.tar')
          if [ "$IS_DRY_RUN" = true ]; then
            skopeo inspect --raw "oci-archive:$archive"
            exit
          fi
          echo "$GH_TOKEN" | skopeo login --username "$GITHUB_ACTOR" --password-stdin ghcr.io
          skopeo copy --all --digestfile digest "oci-archive:$archive" "docker://$name:${GITHUB_REF_NAME#v}"
          echo "name=$name" >> "$GITHUB_OUTPUT"
          echo "digest=$(cat digest)" >> "$GITHUB_OUTPUT"
      - name: Sign the image
        if: env.IS_DRY_RUN == 'false'
        uses: actions/attest-build-provenance@v3
        with:
          subject-name: ${{ steps.image.outputs.name }}
          subject-digest: ${{ steps.image.outputs.digest }}

      - name: Create the release
        run: |
          if [ "$IS_DRY_RUN" = true ]; then
            cat notes.md
            exit
          fi
          gh release create "$GITHUB_REF_NAME" release/* --verify-tag --title "Weir ${GITHUB_REF_NAME#v}" --notes-file notes.md

  # The same steps without the rights to publish.
  dry-run:
    if: github.event_name != 'push'
    needs: [ci, nightly, weekly, test]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    env: *env
    steps: *steps
