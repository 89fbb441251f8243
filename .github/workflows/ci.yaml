name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        part: [lint, unit, race, system]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build the previous release
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      # The system tests create network namespaces and mount file systems.
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run ${{ matrix.part }}

  modules:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
      - name: Check that every module is tidy
        run: |
          for file in $(git ls-files '*go.mod'); do
            go -C "$(dirname "$file")" mod tidy -diff
          done
      - name: Check that the nested modules compile
        run: |
          for file in $(git ls-files '*/go.mod' ':!.ci'); do
            go -C "$(dirname "$file")" vet -tags=root,external,long ./...
          done
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.10.0 ./...
      - run: go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
