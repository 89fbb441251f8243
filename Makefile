# docs/internals/testing.md describes the tiers of tests. .ci/nightly has the slow suites.

GO_TEST ?= go test
FUZZTIME ?= 1m
export GOFLAGS := $(shell .ci/goflags)

# make test is bound by the CPU, but the larger tests wait for leases and processes, so more of them
# run at a time than there are CPUs. The timeout means a hang, even on a busy host. make lint runs
# go vet.
TESTFLAGS := -vet=off -p=4 -parallel=8 -timeout=20m
IF_TESTED := '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}'
ADAPTERS := lockapi/otellockd lockapi/manager/prometheus
PACKAGES = $(patsubst github.com/lockd-io/lockd%,.%,$(shell go list ./...))
# Their tests run the compiler, and have no real leases.
COMPILING := ./test/kit/slew ./test/limits ./test/rules
CONCURRENT := ./cluster/... ./cmd/... ./internal/... ./lockapi/... ./transport/... \
	./test/backendtest ./test/kit/... ./jepsen/workload
# Each history of the simulation runs on one goroutine.
RACED = $$(go list $(CONCURRENT) | grep -v /internal/sim$$)
# The previous release's source comes from the git history, unless TEST_PREVIOUS has it.
PREVIOUS = $(if $(TEST_PREVIOUS),,needs-clone)

.PHONY: build run install test test-full test-race test-upgrade test-previous test-redis test-system jepsen spec
.PHONY: bench nightly coverage lint apidiff fmt proto deps package release clean help
.PHONY: faults fuzz docs api needs-clone compile-programs compile-previous

build: ## build bin/lockd and bin/lockd-jepsen
	@.ci/build ./cmd/lockd ./cmd/lockd-jepsen

run: ## run a three-node cluster in this terminal until Ctrl-C
	@.ci/build ./cmd/lockd
	@exec bin/lockd dev

install: ## install both programs in Go's bin directory
	go install ./cmd/lockd ./cmd/lockd-jepsen

test test-full test-race test-previous test-redis test-system coverage: export TEST_LOCKD = $(CURDIR)/bin/lockd

# The tests' heaps are small, so by default they collect garbage too often. GOGC also turns off the
# tuning of lockd serve, which the other targets therefore keep.
test: export GOGC ?= 400
test: ## unit and in-process tests; needs no root and no other servers
	@.ci/build ./cmd/lockd
	tested=$$(go list -f $(IF_TESTED) ./...) && .ci/test -short $(TESTFLAGS) $$tested $(ARGS)
	@test "$$(uname)" = Linux || echo 'WARNING: THE PYTHON AND JAVASCRIPT CLIENTS ARE TESTED ONLY ON LINUX'
	@python3 -c 'import sys; sys.exit(sys.version_info < (3, 9))' 2>/dev/null || \
		echo 'WARNING: THE PYTHON CLIENT WAS NOT TESTED: install Python 3.9 or later'
	@node -e 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)' 2>/dev/null || \
		echo 'WARNING: THE JAVASCRIPT CLIENT WAS NOT TESTED: install Node.js 26 or later'

# The conformance suite judges when a client dials, which it cannot while simulations starve its node.
test-full: build compile-programs ## what make test skips or scales down
	@rest=$$(go run ./tools/fullsize $(COMPILING)) && $(GO_TEST) $(TESTFLAGS) $$rest $(ARGS)
	@rest=$$(go run ./tools/fullsize $(filter-out $(COMPILING) ./test/conformance,$(PACKAGES))) && \
		.ci/test $(TESTFLAGS) $$rest $(ARGS)
	@rest=$$(go run ./tools/fullsize ./test/conformance) && $(GO_TEST) $(TESTFLAGS) $$rest $(ARGS)
	for adapter in $(ADAPTERS); do go test -C $$adapter -vet=off || exit; done

coverage: build ## the statement coverage of the product's Go code, at least 80 %; ARGS=-short is make test's
	@.ci/coverage $(TESTFLAGS) $(ARGS)

# By default, the race detector sleeps for a second whenever a process exits.
test-race: export GORACE = atexit_sleep_ms=10 suppressions=$(CURDIR)/.ci/races
test-race: build ## the concurrent packages under the race detector; needs a C compiler
	CGO_ENABLED=1 $(GO_TEST) -race -vet=off -run=Beside ./fsm $(ARGS)
	CGO_ENABLED=1 .ci/test -race -vet=off -p=3 -parallel=6 -timeout=30m $(RACED) $(ARGS)

test-upgrade: $(PREVIOUS) ## compare the state machine with the previous release's, and test levels; needs git history
	$(GO_TEST) -tags=previous -vet=off -count=1 -timeout=30m -run=TestPreviousRelease ./fsm $(ARGS)
	.ci/test -tags=nextlevel $(TESTFLAGS) -run='Upgrade|Golden|InitialLevel' \
		./fsm ./cluster ./cluster/internal/disk/datadir ./cluster/internal/membership/bootstrap \
		./cluster/internal/replication/forward ./lockapi/local

# make test-system has this test too.
test-previous: compile-previous ## roll the previous release's cluster to this tree and back, under its clients (root)
	@.ci/build ./cmd/lockd
	go test -tags=root -vet=off -count=1 -v -run='^TestFromPreviousReleaseAndBack$$' ./test/system $(ARGS)

# Some tests build programs while others run. After these two targets, they only have to link them.
compile-programs:
	@go list -export ./... >/dev/null

compile-previous: $(PREVIOUS)
	source=$$(go run ./test/kit/revision/previous) && \
		go list -C "$$source" -deps -export ./cmd/lockd ./test/kit/godriver >/dev/null

# Their parallel tests wait for leases to end.
test-redis: build ## the Redis backend, mirror and protocol, with a real redis-server (make deps)
	@rest=$$(go run ./tools/fullsize -tags=external ./lockapi/redis ./transport/serving/mirror \
		./test/external/differential ./test/forgetting) && .ci/test -tags=external -vet=off -count=1 -parallel=32 $$rest $(ARGS)

# ARGS can select tests that need no history.
test-system: $(if $(ARGS),,compile-previous) build compile-programs
test-system: ## real processes under upgrades, kills, pauses and partitions (root; make deps)
	@$(if $(ARGS),,go list -tags=nextlevel -export ./cmd/lockd >/dev/null)
	@rest=$$(go run ./tools/fullsize -tags=root ./test/system ./test/kit/netns ./test/kit/volume \
		./jepsen/internal/blackbox ./lockapi/local) && \
		.ci/test -tags=root -vet=off -count=1 -parallel=8 -timeout=40m $$rest $(ARGS)

jepsen: build ## lockd-jepsen run: check histories under real faults, as in ARGS='--workload fleet --time 1m'
	bin/lockd-jepsen run $(ARGS)

spec: ## model-check the lease argument with Spin (make deps); ARGS=-large takes minutes
	$(GO_TEST) -tags=spin -vet=off -count=1 -timeout=30m -v -run='TestModels|TestTraces' \
		./cluster/internal/spec $(ARGS)

faults: ## check that the tests detect each fault that is marked in the source
	go run ./tools/mutate planted $(ARGS)
	$(if $(ARGS),,go test -tags=long -vet=off -count=1 -timeout=30m -v -run=TestPlanted ./clients)

fuzz: ## run each fuzz target for FUZZTIME
	.ci/fuzz $(FUZZTIME)

bench: needs-clone build ## compare this tree's speed with that of .ci/baseline, or ARGS=-before=COMMIT
	go run -C tools/bench . before $(ARGS)

nightly: $(if $(ARGS),,needs-clone) ## all suites that are too slow for .ci/run (root; hours); see .ci/nightly --help
	.ci/nightly $(ARGS)

lint: needs-clone ## run the linters and type checkers for Go, Python, JavaScript and the shell
	.ci/clients lint
	.ci/lint-new
	.ci/golangci-lint run

apidiff: ## check that no stable name has changed; ARGS=-rewrite lists new ones in test/stable
	.ci/apidiff $(ARGS)

fmt: ## format the Go, Python and JavaScript source
	gofmt -w .
	.ci/clients format

docs: ## build the documentation's site in bin/site, and check its links; needs npm
	@tools/site/build

api: ## regenerate the clients' pages in docs/reference/api, which make lint checks
	.ci/clients api

proto: ## regenerate the protobuf code
	go generate ./...

deps: ## install what test-redis, test-system, jepsen, spec and release need (Debian)
	.ci/deps system
	.ci/deps spin
	.ci/deps debian-etcd
	.ci/deps etcd

package: needs-clone ## package both programs for this host in bin/package
	packaging/release host

release: needs-clone ## build the archives and packages for all platforms in bin/release
	packaging/release

# The first prerequisite of each target that reads the git history.
needs-clone:
	@test -e .git || { echo 'make $(MAKECMDGOALS) needs a clone of the repository: this tree has no git history' >&2; exit 1; }

clean: ## delete everything that was built
	rm -rf bin

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "%-13s %s\n", $$1, $$2 }' Makefile
