name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    # The third-party clients and servers are Debian's packages. The tests create network namespaces
    # and loop devices.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init --volume /dev:/dev
    strategy:
      fail-fast: false
      matrix:
        group: [platforms, kubernetes, clients, hosts, modules, adapters, race, system, simulations, placement, week,
          jepsen, faults, fuzz, bench, soak, release, repeat]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5 # Debian 12 has Node.js 18
        with:
          node-version: 22
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2 # for programs from conda-forge
      - run: .ci/nightly ${{ matrix.group }}
