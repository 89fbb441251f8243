# The configuration of `make lint`.
version: "2"
run:
  build-tags: [root, external, long, spin, previous]
linters:
  default: none
  enable: [depguard, errcheck, exhaustive, forbidigo, funlen, gochecknoglobals, gochecknoinits, gocritic, govet, lll,
    misspell, revive, staticcheck, unused]
  settings:
    depguard:
      rules:
        # The layers of docs/ARCHITECTURE.md: each rule keeps one out of those below it.
        fsm:
          files: ["${base-path}/internal/**", "!$test"]
          deny: [{pkg: github.com/lockd-io/lockd/fsm, desc: &up a folder imports only from those below it}]
        lockapi:
          files: ["${base-path}/{internal,fsm}/**", "!$test"]
          deny: [{pkg: github.com/lockd-io/lockd/lockapi, desc: *up}]
        transport:
          files: ["${base-path}/{internal,fsm,lockapi}/**", "!$test"]
          deny: [{pkg: github.com/lockd-io/lockd/transport, desc: *up}]
        cluster:
          files: ["${base-path}/{internal,fsm,lockapi,transport}/**", "!$test"]
          deny: [{pkg: github.com/lockd-io/lockd/cluster, desc: *up}]
        test:
          files: ["${base-path}/{internal,fsm,lockapi,transport,cluster}/**", "!$test"]
          deny: [{pkg: github.com/lockd-io/lockd/test, desc: *up}]
        jepsen:
          files: ["${base-path}/{internal,fsm,lockapi,transport,cluster,test}/**", "!$test"]
          deny: [{pkg: github.com/lockd-io/lockd/jepsen, desc: *up}]
        cmd:
          files: ["${base-path}/{internal,fsm,lockapi,transport,cluster,test,jepsen}/**", "!$test"]
          deny: [{pkg: github.com/lockd-io/lockd/cmd, desc: *up}]
        pure:
          files: ["${base-path}/fsm/**", "!$test"]
          allow: [$gostd, github.com/google/btree, github.com/lockd-io/lockd/fsm]
        raft:
          files: [$all, "!${base-path}/cluster/**"]
          deny:
            - {pkg: github.com/hashicorp/raft, desc: &cluster only cluster knows how a node replicates and stores}
            - {pkg: github.com/hashicorp/memberlist, desc: *cluster}
            - {pkg: go.etcd.io/bbolt, desc: *cluster}
        # Scripts are untrusted, so only a worker process has an interpreter, and only a program starts one.
        interpreter:
          files: ["!${base-path}/transport/resp/internal/script/{executor,interpreter}/**", "!$test"]
          deny:
            - {pkg: github.com/yuin/gopher-lua, desc: &untrusted scripts run outside the node}
            - {pkg: github.com/lockd-io/lockd/transport/resp/internal/script/interpreter, desc: *untrusted}
        worker:
          files: ["!**/main.go", "!**/scripttest/**", "!**/resp/worker/**", "!$test"]
          deny:
            - {pkg: github.com/lockd-io/lockd/transport/resp/worker, desc: *untrusted}
            - {pkg: github.com/lockd-io/lockd/transport/resp/internal/script/executor, desc: *untrusted}
            - {pkg: github.com/lockd-io/lockd/transport/resp/internal/script/scripttest, desc: *untrusted}
    exhaustive:
      default-signifies-exhaustive: true
      # A constant such as opEnd marks the end of its enumeration and is never a value.
      ignore-constants: '\.([a-z]\w*|Behalf)End$'
    forbidigo:
      forbid:
        - pattern: ^(t|b|tb)\.Skip(f|Now)?$
          msg: a skipped test looks like a pass; install what it needs in .ci/deps, or give it a build tag
    # 70 lines with the signature and the closing brace.
    funlen: {lines: 68, statements: -1, ignore-comments: false}
    # One statement per line: if and switch do not begin with a side effect.
    gocritic: {disable-all: true, enabled-checks: [initClause]}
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
        - name: file-length-limit
          arguments: [{max: 800}]
          exclude: [TEST]
        # Every exported error has a comment.
        - name: exported
          arguments: [disable-stuttering-check, disable-checks-on-constants, disable-checks-on-functions,
            disable-checks-on-methods, disable-checks-on-types]
        - name: package-comments
        - name: package-naming
          arguments: [{skip-collision-with-common-std: true}]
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
      - linters: [funlen, gochecknoglobals]
        path: _test\.go$
      # A package variable with a value is a constant table. One without exists to be changed.
      - linters: [gochecknoglobals]
        source: ' = '
      # A backend registers its URL schemes, as a driver of database/sql does.
      - linters: [gochecknoinits]
        path: ^lockapi/(etcd|local|mem|redis|remote)/(open|open_other|register)\.go$
      # A helper process of lockd run skips the initialization of the rest of the program.
      - linters: [gochecknoinits]
        path: ^cmd/lockd/internal/child/helper\.go$
      # The developer's environment is gone before any test code runs.
      - linters: [gochecknoinits]
        path: ^test/kit/isolate/
      # A test's defer and go statements have no caller to return an error to.
      - linters: [errcheck]
        path: _test\.go$
        source: '^\s*(defer|go) [\w.]+\(.*[),]( //.*)?$'
      # These tests are older than errcheck's check of the errors that a channel or an iterator yields.
      - linters: [errcheck]
        path: (storage/storage|peers/(peers|rival)|raftpatch/backoff|bootstrap/driver|lockapi/(inspect|job_run)|locktest/locktest|operator/quota|redis/trouble|remote/status|transport/handshake|web/(overview|subhandler|web))_test\.go$
        source: '<-|for .*range'
      # Job.Run logs every error that is not a shutdown.
      - linters: [errcheck]
        text: 'lockapi\.Job\)\.Run'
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
        path: (report/page|testbed/log_timeline_test|system/badinput_test|example_locker_test|access/policy_test|script/script_test)\.go$
formatters:
  enable: [gofmt]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
