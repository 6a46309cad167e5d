# CONTRIBUTING.md describes the workflows. They only call scripts that also run in a checkout.
name: Push

on: [push, pull_request]

permissions:
  contents: read

concurrency:
  group: push-${{ github.ref }}
  cancel-in-progress: true

jobs:
  quick:
    name: Quick tests on Node ${{ matrix.node }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        node: [20, 24]
    container:
      image: node:${{ matrix.node }}-bookworm
      # Without an init process, a killed node would remain as a zombie.
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: npm test

  rest:
    name: Other tests, shard ${{ matrix.shard }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    container:
      image: node:24-bookworm
      # The tests of faults mount file systems, and Chromium needs the shared memory.
      options: --init --privileged --shm-size=4g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: npm run test:rest -- --shard=${{ matrix.shard }}/4
