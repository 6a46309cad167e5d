# CONTRIBUTING.md describes the workflows. They only call scripts that also run in a checkout.
name: Push

on: [push, pull_request]

permissions:
  contents: read

concurrency:
  group: push-${{ github.ref }}
  cancel-in-progress: true

jobs:
  part:
    name: ${{ matrix.part }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        include:
          - part: quick
          - part: packages
          - part: clusters
          - part: tools
          - part: first-day
          - part: no-fast-paths
    container:
      image: node:26-bookworm
      # Without an init process, a killed node would remain as a zombie. The tests of faults mount file systems, and
      # Chromium needs the shared memory.
      options: --init --privileged --shm-size=4g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: .ci/run ${{ matrix.part }}
