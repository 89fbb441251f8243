name: Nightly

on:
  schedule:
    - cron: "17 2 * * 1-6"
    - cron: "17 2 * * 0" # with the long sizes
  workflow_dispatch:
    inputs:
      long:
        description: Use the long durations and counts
        type: boolean

permissions:
  contents: read

jobs:
  groups:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      hosted: ${{ steps.list.outputs.hosted }}
      kubelet: ${{ steps.list.outputs.kubelet }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: |
          .ci/nightly --list | jq -Rnr '[inputs | [splits(" +")]] |
            "hosted=\(map(select(.[2] != "kubelet")[0]))",
            "kubelet=\(map(select(.[2] == "kubelet")[0]))"' >>"$GITHUB_OUTPUT"
      - if: ${{ !vars.KUBELET_RUNNER }}
        run: echo "**NOT RUN:** $NAMES. Set KUBELET_RUNNER to a runner with cgroup v1." >>"$GITHUB_STEP_SUMMARY"
        env:
          NAMES: ${{ join(fromJSON(steps.list.outputs.kubelet), ', ') }}

  nightly:
    needs: groups
    runs-on: ubuntu-latest
    timeout-minutes: &minutes ${{ (inputs.long || github.event.schedule == '17 2 * * 0') && 300 || 55 }}
    # The third-party clients and servers are Debian's packages. The tests create network namespaces
    # and loop devices.
    container: &container
      image: golang:1.27-bookworm
      options: --privileged --init --volume /dev:/dev
    strategy:
      fail-fast: false
      matrix:
        group: ${{ fromJSON(needs.groups.outputs.hosted) }}
    steps: &steps
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5 # Debian 12 has Node.js 18
        with:
          node-version: 26
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2 # for programs from conda-forge
      - run: .ci/nightly ${SIZE:+"$SIZE"} ${{ matrix.group }}
        env:
          SIZE: ${{ (inputs.long || github.event.schedule == '17 2 * * 0') && '--long' || '' }}

  # GitHub's runners have cgroup v2. Unless the repository's variable names another runner, this job
  # is shown as skipped. It fails on a runner that cannot run it.
  kubelet:
    needs: groups
    if: ${{ vars.KUBELET_RUNNER }}
    runs-on: ${{ vars.KUBELET_RUNNER }}
    timeout-minutes: *minutes
    container: *container
    strategy:
      fail-fast: false
      matrix:
        group: ${{ fromJSON(needs.groups.outputs.kubelet) }}
    steps: *steps
