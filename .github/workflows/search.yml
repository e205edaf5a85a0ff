# New seeds. A red run is a finding, and does not mean that the last change has broken something.
name: search

on:
  schedule:
    - cron: "0 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  search:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-node@v6
        with:
          node-version-file: .nvmrc
          cache: npm
      - run: npm ci
      - run: npm run fuzz -- --minutes 5 --save failures
      - run: npm run search -- --minutes 60
        if: ${{ !cancelled() }}
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: failures
          path: failures
          if-no-files-found: ignore
