# What `make release` builds. packaging/release can replace the lines dist and targets. Builds are
# reproducible: every timestamp is the commit's, and every file is owned by root.
version: 2
project_name: lockd
dist: bin/release

before:
  hooks: [packaging/texts]

builds:
  - &build
    id: lockd
    main: ./cmd/lockd
    binary: lockd
    env: [CGO_ENABLED=0]
    flags: [-trimpath, -buildvcs=true]
    tags: [grpcnotrace] # gRPC's trace pages would link 10 MB of unused methods
    ldflags: [-s -w]
    mod_timestamp: "{{ .CommitTimestamp }}"
    targets: [linux_amd64, linux_arm64, darwin_amd64, darwin_arm64, freebsd_amd64, freebsd_arm64, windows_amd64]
  - <<: *build
    id: lockd-jepsen
    main: ./cmd/lockd-jepsen
    binary: lockd-jepsen

archives:
  - formats: [tar.gz]
    format_overrides: [{goos: windows, formats: [zip]}]
    name_template: "lockd_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    wrap_in_directory: true
    builds_info: {owner: root, group: root, mode: 0755, mtime: "{{ .CommitDate }}"}
    files:
      - src: "{LICENSE,packaging/lockd.{yaml,service},bin/texts/{LICENSES,lockd.1,lockd-jepsen.1}}"
        strip_parent: true
        info: &text {owner: root, group: root, mode: 0644, mtime: "{{ .CommitDate }}"}
      - src: bin/texts/pages
        dst: .
        info: *text
      - src: bin/texts/completion/*
        dst: completion
        strip_parent: true
        info: *text
      - src: packaging/systemd/*
        dst: examples
        strip_parent: true
        info: *text

nfpms:
  - formats: [deb, rpm]
    file_name_template: "{{ .ConventionalFileName }}"
    vendor: lockd
    homepage: https://github.com/lockd-io/lockd
    maintainer: lockd maintainers <maintainers@lockd.io>
    license: Apache-2.0
    section: net
    description: |-
      distributed lock service
      lockd is both a node of a replicated lock service and its command-line client.
      It provides mutexes, read-write locks and semaphores with fencing tokens to
      shell scripts, Go programs, and Redis and etcd clients. lockd-jepsen tests
      whether it, or any other lock service, keeps its guarantees.
    mtime: "{{ .CommitDate }}"
    recommends: [systemd]
    rpm: {buildhost: reproducible} # instead of the host name
    contents:
      - {src: packaging/lockd.service, dst: /usr/lib/systemd/system/lockd.service}
      - {src: packaging/sysusers.conf, dst: /usr/lib/sysusers.d/lockd.conf}
      - {src: packaging/lockd.yaml, dst: /etc/lockd/lockd.yaml, type: config|noreplace}
      - {src: packaging/copyright, dst: /usr/share/doc/lockd/copyright}
      - {src: packaging/systemd/myapp.service, dst: /usr/share/doc/lockd/examples/myapp.service}
      - {src: packaging/systemd/nightly.service, dst: /usr/share/doc/lockd/examples/nightly.service}
      - {src: packaging/systemd/nightly.timer, dst: /usr/share/doc/lockd/examples/nightly.timer}
      - {src: bin/texts/pages, dst: /usr/share/doc/lockd, file_info: {mode: 0644}}
      - {src: bin/texts/LICENSES.gz, dst: /usr/share/doc/lockd/LICENSES.gz}
      - {src: bin/texts/lockd.1.gz, dst: /usr/share/man/man1/lockd.1.gz}
      - {src: bin/texts/completion/lockd.bash, dst: /usr/share/bash-completion/completions/lockd}
      - {src: bin/texts/completion/lockd.fish, dst: /usr/share/fish/vendor_completions.d/lockd.fish}
      - {src: bin/texts/completion/lockd.zsh, dst: /usr/share/zsh/vendor-completions/_lockd, packager: deb}
      - {src: bin/texts/completion/lockd.zsh, dst: /usr/share/zsh/site-functions/_lockd, packager: rpm}
      - {src: bin/texts/lockd-jepsen.1.gz, dst: /usr/share/man/man1/lockd-jepsen.1.gz}
      - {src: bin/texts/completion/lockd-jepsen.bash, dst: /usr/share/bash-completion/completions/lockd-jepsen}
      - {src: bin/texts/completion/lockd-jepsen.fish, dst: /usr/share/fish/vendor_completions.d/lockd-jepsen.fish}
      - {src: bin/texts/completion/lockd-jepsen.zsh, dst: /usr/share/zsh/vendor-completions/_lockd-jepsen, packager: deb}
      - {src: bin/texts/completion/lockd-jepsen.zsh, dst: /usr/share/zsh/site-functions/_lockd-jepsen, packager: rpm}
    scripts:
      postinstall: packaging/scripts/postinstall
      preremove: packaging/scripts/preremove
      postremove: packaging/scripts/postremove

snapshot:
  version_template: "{{ .Env.VERSION }}"

checksum:
  name_template: SHA256SUMS

sboms:
  - id: lockd
    documents: ["lockd_{{ .Version }}_sbom.cdx.json"]
    artifacts: any
    env: [GOFLAGS=-tags=grpcnotrace]
    cmd: go
    args: [run, -C, ../.., &cyclonedx github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0, app, -json, -licenses, -std, -noserial, -notimestamp, -main, cmd/lockd, -output, "bin/release/$document", .]
  - id: lockd-jepsen
    documents: ["lockd-jepsen_{{ .Version }}_sbom.cdx.json"]
    artifacts: any
    env: [GOFLAGS=-tags=grpcnotrace]
    cmd: go
    args: [run, -C, ../.., *cyclonedx, app, -json, -licenses, -std, -noserial, -notimestamp, -main, cmd/lockd-jepsen, -output, "bin/release/$document", .]

release:
  disable: true
changelog:
  disable: true
