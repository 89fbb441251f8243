# The configuration of `make lint`. .ci/phrases has the phrases that it rejects.
version: "2"
run:
  build-tags: [root, external, long]
linters:
  default: none
  enable: [errcheck, exhaustive, govet, lll, misspell, revive, staticcheck, unused]
  settings:
    exhaustive:
      default-signifies-exhaustive: true
      # A constant such as opEnd marks the end of its enumeration and is never a value.
      ignore-enum-members: '\.([a-z]\w*|Behalf)End$'
    # lll limits code. revive limits comments (see the exclusions), and counts a tab as four columns.
    lll:
      line-length: 120
    misspell:
      locale: US
      # Lua scripts get the errors of Redis, which spells "serialise".
      ignore-rules: [statuser, serialise]
    revive:
      rules:
        - name: line-length-limit
          arguments: [100]
        - name: package-comments
        - name: receiver-naming
        - name: error-naming
        - name: var-naming
    staticcheck:
      # staticcheck's own defaults, without golangci-lint's quick fixes.
      checks: [all, -QF*, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022]
  exclusions:
    # Close, Flush, printing and os.Remove. Still check Close or Sync after writing a file.
    presets: [std-error-handling]
    rules:
      # A test's defer and go statements have no caller to return an error to.
      - linters: [errcheck]
        path: _test\.go$
        source: '^\s*(defer|go) [\w.]+\(.*[),]( //.*)?$'
      # Code, and the examples and directives in comments, may exceed 100 columns.
      - linters: [revive]
        text: line-length-limit
        source: '^\s*([^/\s]|/[^/]|//\S|//\t)'
      # Raw strings and struct tags cannot be broken.
      - linters: [lll]
        source: '`'
      # These files have long lines inside multi-line strings, expected output, or aligned tables.
      - linters: [lll, revive]
        text: line-length-limit|characters long
        path: (report/page|testbed/log_timeline_test|system/badinput_test|example_locker_test|access/policy_test|interpreter/generated_test|script/script_test)\.go$
formatters:
  enable: [gofmt]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
