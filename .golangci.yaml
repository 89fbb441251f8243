# The configuration of `make lint`. .ci/phrases has the phrases that it rejects.
version: "2"
run:
  build-tags: [system, jepsen, clients, nextlevel, freeze]
linters:
  default: none
  enable: [govet, lll, misspell, revive, staticcheck, unused]
  settings:
    # lll limits comments (see the exclusions), and revive limits code.
    lll:
      line-length: 100
      tab-width: 4
    misspell:
      locale: US
    revive:
      rules:
        - name: line-length-limit
          arguments: [120]
        - name: package-comments
        - name: receiver-naming
        - name: error-naming
        - name: var-naming
    staticcheck:
      # staticcheck's own defaults, without golangci-lint's quick fixes.
      checks: [all, -QF*, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022]
  exclusions:
    rules:
      # Code, and the examples and directives in comments, may exceed 100 columns.
      - linters: [lll]
        source: '^\s*([^/\s]|/[^/]|//\S|//\t)'
formatters:
  enable: [gofmt]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
