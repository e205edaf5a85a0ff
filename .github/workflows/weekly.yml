# The code of the benchmarks, and the gateways that take many minutes to build.
name: weekly

on:
  schedule:
    - cron: "0 4 * * 0"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    # A new machine builds Envoy Gateway for up to twenty minutes.
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2]
    steps:
      - uses: actions/checkout@v6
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
      - run: npm ci --ignore-scripts
      - run: sudo apt-get update
      # Root, because the tests install programs and create network namespaces.
      - run: sudo env "PATH=$PATH" npm run test:weekly -- --shard ${{ matrix.shard }}/2
