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
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: echo "names=$(.ci/groups | jq -Rnc '[inputs | split(" ")[0]]')" >>"$GITHUB_OUTPUT"

  nightly:
    needs: groups
    runs-on: ubuntu-latest
    timeout-minutes: ${{ (inputs.long || github.event.schedule == '17 2 * * 0') && 300 || 55 }}
    # The third-party clients and servers are Debian's packages. The tests create network namespaces
    # and loop devices.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init --volume /dev:/dev
    strategy:
      fail-fast: false
      matrix:
        group: ${{ fromJSON(needs.groups.outputs.names) }}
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
      - run: rm -rf .ci/results # so that only this run's result is uploaded
      # A group that this host cannot run exits with 3. It leaves a warning, and is not accepted.
      - run: .ci/nightly $SIZE ${{ matrix.group }} || test $? = 3
        env:
          SIZE: ${{ (inputs.long || github.event.schedule == '17 2 * * 0') && '--long' || '' }}
      - if: ${{ always() }}
        uses: actions/upload-artifact@v4
        with:
          name: result-${{ matrix.group }}
          path: .ci/results
          include-hidden-files: true

  # To keep the results, extract the artifact "results" into .ci/results, and commit them.
  status:
    needs: nightly
    if: ${{ always() }}
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
      - uses: actions/download-artifact@v4
        with:
          pattern: result-*
          merge-multiple: true
          path: .ci/results
      - uses: actions/upload-artifact@v4
        with:
          name: results
          path: .ci/results
          include-hidden-files: true
      - name: Print the status
        run: (.ci/nightly --status || test $? = 1) | sed 's/^/    /' >>"$GITHUB_STEP_SUMMARY"
        shell: bash
