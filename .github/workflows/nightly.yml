# CONTRIBUTING.md describes the workflows. They only call scripts that also run in a checkout.
name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    name: ${{ matrix.part || matrix.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        include:
          - part: 'upgrade-*'
          - part: 'canaries-*'
          - part: 'long-*'
          - part: 'hosts-*'
          - part: 'drills-*'
          - part: all-cases
          - part: install
          # Without --seed, the simulator starts at a random one.
          - name: Fresh seeds of the simulator
            run: npm run sim -- --minutes 60 --out failed-seeds
          - name: Fresh seeds of the property tests
            run: PROPERTY_SEED=${{ github.run_number }} npm run test:unit
          # Containment relies on Node's internals, which any release of Node may change.
          - name: Quick tests and containment on the newest Node
            node: current
            run: npm test && npm test -- test/e2e/functions/{containment,late-code,lazy-bodies,out-of-memory,watched-entry}
    container:
      image: node:${{ matrix.node || '26' }}-bookworm
      # The test hosts need namespaces, mounts and cgroups.
      options: --init --privileged --shm-size=4g
    steps:
      - uses: actions/checkout@v5
        with:
          # Earlier releases are built from their commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - if: matrix.part
        run: .ci/run '${{ matrix.part }}'
      - if: matrix.run
        run: ${{ matrix.run }}
        shell: bash
      - if: failure()
        uses: actions/upload-artifact@v5
        with:
          name: failed-seeds
          path: failed-seeds
          if-no-files-found: ignore

  image:
    name: Image
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: docker build -f deploy/docker/Dockerfile -t kimberlite .
      - run: docker run --rm kimberlite --version
