name: nightly

on:
  schedule:
    - cron: "0 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    # The suite takes at most 45 minutes. A new machine first builds Helm and other programs.
    timeout-minutes: 75
    strategy:
      fail-fast: false
      matrix:
        node: [20, 22, 24, 26]
    steps:
      - uses: actions/checkout@v6
        with:
          # The upgrade test builds the previous release from the history.
          fetch-depth: 0
      - uses: actions/setup-node@v6
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.x"
      - run: npm run test:nightly

  # All libraries are in the bundle, so `npm audit` of a user sees none of them.
  advisories:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-node@v6
        with:
          node-version-file: .nvmrc
          cache: npm
      - run: npm ci --ignore-scripts
      - run: node scripts/bundle.mjs
      - run: npm run advisories

  # Shows that the simulator detects violations.
  defects:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-node@v6
        with:
          node-version-file: .nvmrc
          cache: npm
      - run: npm ci
      - run: npm run defects

  new-seeds:
    runs-on: ubuntu-latest
    timeout-minutes: 165
    env:
      # The first seed: each night has its own 100,000, and a second attempt repeats them.
      SEED: ${{ github.run_number }}00000
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-node@v6
        with:
          node-version-file: .nvmrc
          cache: npm
      - run: npm ci
      - run: echo "first seed $SEED" | tee -a "$GITHUB_STEP_SUMMARY"
      - run: npm run fuzz -- --minutes 5 --seed "$SEED" --save failures
      - run: npm run sim -- swarm --minutes 10 --seconds 20 --seed "$SEED" --save failures
        if: ${{ !cancelled() }}
        timeout-minutes: 45
      # Large clusters have other heartbeats and fewer copies.
      - run: npm run sim -- swarm --minutes 5 --nodes 10 --seed "$SEED" --save failures
        if: ${{ !cancelled() }}
        timeout-minutes: 45
      - run: npm run sim -- swarm --minutes 10 --seed "$SEED" --save failures
        if: ${{ !cancelled() }}
        # Shrinking the failures takes most of this time.
        timeout-minutes: 45
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: failures
          path: failures
          if-no-files-found: ignore
