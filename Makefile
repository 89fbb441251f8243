# `make` alone lists all targets. Some have variants: the variable TARGET/NAME is what `make TARGET
# WITH=NAME` runs, and TARGET/all is what `make TARGET` runs.
SHELL       := bash
.SHELLFLAGS := -euo pipefail -c
GO          ?= go
MODULE      := github.com/lockd-io/lockd
COVERED     := fsm lockapi internal/session cluster
COVER_MIN   := 85
CONCURRENT  := ./cluster/... ./internal/... ./lockapi/... ./transport/... ./cmd/... ./test/scenarios ./jepsen/workload
UNIT         = $(GO) test -vet=off -parallel 8 -json -v=false
# The longest packages, ordered so that those that mostly sleep run next to those that compute.
LONGEST     := fsm cmd/lockd/internal/child test/scenarios cluster cmd/lockd/internal/serve examples jepsen lockapi/remote lockapi/local \
               transport/resp/internal/script cmd/lockd test/rules transport/etcd transport/resp internal/session fsm/keyspace cluster/...
FUZZTIME    ?= 1m
GOLANGCI    ?= $(GO) run github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.12.2
TOOL        := $(GO) tool -modfile=.ci/tools/go.mod
CACHE       := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/lockd-clients
export PATH := $(PATH):$(CACHE)/etcd
# By default the race detector sleeps for a second at each exit, and tests start hundreds of
# processes.
GORACE      = atexit_sleep_ms=10 suppressions=$(CURDIR)/.ci/races

.PHONY: help run test test-rest test-race test-system test-with jepsen faults mutants fuzz bench lint proto deps package release bin/lockd
help:
	@awk -F ' *[:=].*## ' '/^[a-z/-]+ *[:=].*## / { \
	  sub("/all$$", "", $$1); sub("/", " WITH=", $$1); printf "make %-37s %s\n", $$1, $$2 }' Makefile
	@echo 'Targets with variants pass other variables on as flags: SEED=5 becomes -seed=5, RUN=TestX becomes -run=TestX.'

run: bin/lockd ## run a three-node cluster in this terminal until Ctrl-C
	@exec bin/lockd dev

bin/lockd:
	@GO="$(GO)" .ci/built $@ ./cmd/lockd

# With a warm cache, a third of the time goes to linking. -trimpath lets all clones share that
# cache, and the go commands that tests run inherit it. Most tests wait, so more run in parallel
# than there are CPUs. go vet is part of `make lint`.
test: export GOFLAGS = $(shell $(GO) env GOFLAGS) -trimpath -gcflags=all=-dwarf=false
test: export GOGC ?= 400
test: ## unit and in-process tests, the randomized ones with fewer inputs; needs no root or other servers
	@echo "Running the unit and in-process tests. The first run also downloads modules and compiles everything."
	@echo "Each package is reported as it finishes."
	@$(GO) mod download
	@$(UNIT) -short -p 6 $(addprefix ./,$(LONGEST)) ./... | .ci/tested

# One storage test cannot run under the race detector.
test-rest: ## the tests that test-race omits; together they run each test once, at full size
	@packages=$$($(GO) list ./... | grep -vxF "$$($(GO) list ./fsm $(CONCURRENT))"); \
	  $(GO) list -test -deps -export -f '{{if 0}}{{end}}' $$packages; \
	  $(UNIT) -p 4 $$packages ./cluster/internal/disk/storage | .ci/tested

# In fsm only the views are used concurrently; the rest would take three minutes under the race
# detector.
test-race: ## concurrent packages under the race detector; fails below 85% coverage of the core packages
	@export GORACE="$(GORACE)"; { r=0; \
	  $(GO) test -race -json -v=false -run Beside ./fsm || r=1; \
	  $(GO) test -cover -json -v=false ./fsm || r=1; \
	  $(GO) test -race -cover -p 2 -parallel 4 -timeout 30m -json -v=false $(CONCURRENT) || r=1; exit $$r; } | .ci/tested $(COVER_MIN) $(addprefix $(MODULE)/,$(COVERED))

test-system: deps/etcd ## real processes under kills and pauses (root)
	@mkdir -p bin
	$(GO) test -tags system -count=1 -parallel 5 -timeout 40m -v ./test/system/... ./internal/netns ./jepsen/internal/blackbox | tee bin/system.log || { .ci/failures bin/system.log; exit 1; }

mutants: ## gremlins' mutants of the packages PKG, or of the lines that differ from main; fails if under 90 % are killed: HELP=1
	@$(GO) run ./tools/mutate mutants $(flags)

fuzz: ## every fuzz target for FUZZTIME (1m)
	@for p in $$($(GO) list ./...); do \
	  for f in $$($(GO) test -list '^Fuzz' $$p | grep '^Fuzz' || true); do \
	    $(GO) test -run '^$$' -fuzz "^$$f\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1x $$p; done; done

lint: ## golangci-lint (vet, staticcheck, line lengths, spelling) and the phrases of .ci/phrases; GOLANGCI is an installed golangci-lint
	.ci/phrases
	$(GOLANGCI) run

proto: ## generate internal/wire/lockdv1 from its .proto
	cd internal/wire && $(GO) generate ./...

release: ## build all platforms' archives and packages in bin/release (many minutes), for this commit's tag or as a snapshot; TWICE=1 checks reproducibility
	packaging/release $(TWICE)

# Variables from the command line become flags of the tests or the program.
set      = $(foreach v,$(filter-out GO% WITH WORKLOAD,$(.VARIABLES)),$(if $(findstring command,$(origin $v)),$v))
flags    = $(foreach v,$(set),-$(shell tr A-Z_ a-z- <<<$v)="$$$v")
tests    = $(GO) test -tags=$(1) -count=1 -timeout=$(if $(HOURS),0,3h) -v $(2) $(flags)
modules  = for m in $(1); do $(GO) test -C $$m -mod=mod -vet=all -count=1 $(2) . $(flags); done
program  = $(GO) run -C $(1) -mod=mod . $(2) $(flags)

test-with/redis              = $(call tests,system,./lockapi/redis/... ./transport/resp/...) ## lockapi/redis and the mirror against redis-server (standalone, cluster, Sentinel, Redlock); random commands and scripts against it and lockd
test-with/scripts            = $(call tests,system,./transport/resp/internal/script -run=TestGenerated) ## generated Lua scripts against lockd and redis-server: LASTS (10s)
test-with/etcd               = $(call tests,system,./lockapi/etcd) ## lockapi/etcd against three etcd servers and etcdctl: ETCD (another server binary)
test-with/sql                = $(call modules,lockapi/fence/sqlitetest examples/payment,-race) ## lockapi/fence and examples/payment with SQLite (separate modules)
test-with/monitoring         = $(call modules,packaging/monitoring,) ## check that Prometheus parses the alerts and the dashboard, and that nodes export their metrics
test-with/kubernetes         = $(call modules,packaging/kubernetes,) ## check the manifests against Kubernetes' types, and their arguments against a node
test-with/image              = $(call modules,tools/image,-v) ## build the container image and run it with crun, read-only and with little memory (root; make deps WITH=image)
test-with/upstream           = $(call tests,system,./test/rules -run=TestUpstream) ## check with the module proxy that embedding programs still need the replace directive in docs/guide/embedding.md
test-with/local              = $(call tests,,./lockapi/local -run=Each -thorough) ## host-local locks: processes count to 100,000 and die at every step of every command (two minutes)
test-with/snapshot           = $(call tests,system,./test/system -run=TestSnapshotWhileANodeIsDown -state=200) ## install a 200 MB snapshot while a node is down (root; about a minute)
test-with/hostile            = $(call tests,system,./test/system -run=TestHostileClients) ## 16 clients lock and count while another sends each protocol's most expensive requests (root): LASTS (20s)
test-with/week               = $(GO) test -tags=system,week -count=1 -timeout=0 -v ./test/system -run=TestWeek $(flags) ## ten cron jobs on three hosts, with failures, an upgrade and a freeze (root): WEEK (1h)
test-with/sim                = $(call tests,,./fsm/sim -run=^TestSimulation$$ -seeds=10000) ## simulate the replicated state machine under faults: SEEDS (10000) histories, starting at seed FIRST (1)
test-with/clients            = $(call tests,clients,./test/redisclients -run=TestClients) ## third-party Redis lock clients against lockd and redis-server: RUN=TestClients/NAME, REDIS_ONLY=1
test-with/clients-quick      = $(call tests,clients,./test/redisclients -short -run='TestClients/^(redsync-goredis|redis-py|symfony-phpredis|redlock-5)$$') ## the same with one client per language and fewer faults (one to two minutes)
test-with/failover           = $(call tests,clients,./test/redisclients -run=TestFailover) ## multi-node Redis clients while leaders are killed (seven minutes); prints the table of docs/guide/redis-clients.md: UPDATE=1 writes it, RUN=TestFailover/NAME
test-with/etcd-clients       = $(call tests,clients,./test/etcdclients) ## etcd lock clients and edge cases against etcd 3.4, 3.7 and lockd: RUN=TestClients//NAME, ETCD_ONLY=1, PATRONI (absolute path of other sources)
test-with/etcd-clients-quick = $(call tests,clients,./test/etcdclients -short -run='TestClients/lockd/^(etcdctl 3.4|Go concurrency|etcd3gw)') ## three of those clients against lockd only, with one leader kill (at most 90 s)
test-with/browser            = $(call modules,test/dashboard,-tags=browser -v) ## the dashboard in Chromium (make deps WITH=browser): clicks, updates, accessibility, cross-origin attacks
test-with/pictures           = $(call modules,test/dashboard,-tags=pictures -v) ## take dashboard screenshots, light and dark, desktop and phone: PICTURES (absolute directory; default bin)
test-with/adapters           = $(GO) test -C jepsen/adapters -mod=mod -vet=all -count=1 -parallel=6 -timeout=30m -v ./... $(flags) ## each adapter of docs/reference/comparison.md for a few seconds, and the page against its results (root; make deps WITH=others)
test-with/bench              = $(call modules,tools/bench/compare,./...); $(call tests,system,./tools/bench) ## smoke test of the benchmark harness; measures nothing

jepsen/all    = $(call tests,jepsen,./jepsen -run='Test(Suite|Pauses|Local)/$(WORKLOAD)' $(if $(WORKLOAD)$(ONLY)$(LASTS),,-enough)) ## clients and faults on real processes (root): WORKLOAD, LASTS (2m30s each), SEED, ONLY, REPORT, LOCKD (absolute path of another build), HOURS (successive seeds)
jepsen/clock  = $(call tests,jepsen,./jepsen -run=TestWallClock -clock) ## clients while the host's clock jumps forward and back (root); restores the clock afterwards
jepsen/others = $(GO) run -C jepsen/adapters -mod=mod ./compare -bin=$(CACHE)/adapters $(flags) ## many lock services under the same faults (root; an hour; make deps WITH=others); updates docs/reference/comparison.md: ONLY, SEED, RESUME=1

faults/all    = $(GO) run ./tools/mutate planted $(flags) ## each fault that is marked in the source must make its tests fail: ONLY, PARALLEL
faults/jepsen = $(call tests,planted,./jepsen -run='TestPlanted(Local)?$$') ## mutation tests of the suite in jepsen: PLANTED (all) faults in lockd, each to be detected TRIES (3) times (root)

bench/all    = $(GO) test -run='^$$' -bench=. -benchmem ./... $(flags) ## every Go benchmark once, with allocations
bench/before = $(GO) run ./tools/bench before $(flags) ## this tree against an earlier commit (BEFORE, or .ci/baseline); fails if a ratio is below 0.7: ROUNDS, TIME, ONLY, JSON=1, HELP=1
bench/cached = $(GO) run ./tools/bench cached $(flags) ## cached locks against ordinary ones, on a cluster (3 minutes): HELP=1
bench/python = $(GO) run ./tools/bench python $(flags) ## the Python client against redis-py's Lock (4 minutes; make deps WITH=clients): HELP=1
bench/local  = $(call program,tools/bench/compare/local) ## local:// against flock, a robust mutex and SQLite (5 minutes): HELP=1
bench/redis  = $(call program,tools/bench/compare/redis,-lockd=$(CURDIR)/bin/lockd) ## the Redis port against redis-server, and lockapi/redis against other libraries: HELP=1
bench/etcd   = $(GO) run ./tools/bench etcd $(flags) ## lockd against etcd, using etcd's own client (5 minutes): HELP=1
bench/secure = $(GO) run ./tools/bench secure $(flags) ## the cost of TLS and of a policy, compared with plaintext: HELP=1

package/all     = @[[ -x bin/lockd ]] || GO="$(GO)" .ci/built bin/lockd ./cmd/lockd; packaging/package bin/lockd bin/package ## package the existing bin/lockd for this host in bin/package: an archive, and a .deb or .rpm (seconds)
package/clients = @packaging/clients bin/package ## package the Python and JavaScript clients in bin/package: a wheel, an sdist, a .deb and an npm tarball (seconds)

deps/all     = .ci/deps system ## Go modules, and the apt packages for test-system, release, package WITH=clients and test-with WITH=redis
deps/etcd    = mkdir -p $(CACHE)/etcd && $(GO) build -C test/etcdclients/etcd -o $(CACHE)/etcd ./etcd ./etcdctl ## build etcd and etcdctl 3.7.1 in a cache directory
deps/browser = .ci/deps browser $(CACHE) ## Chromium (apt) and an npm package (cached), for test-with WITH=browser
deps/image   = .ci/deps image ## crun and skopeo (apt), for test-with WITH=image
deps/others  = .ci/deps others $(CACHE) ## other lock services (apt, and kube-apiserver from conda-forge), for jepsen WITH=others and test-with WITH=adapters
deps/clients = .ci/deps clients $(CACHE) ## apt packages, Go modules and npm packages (cached), for test-with WITH=clients and etcd-clients

jobs := $(filter test-with/% jepsen/% faults/% bench/% package/% deps/%,$(.VARIABLES))
.PHONY: $(jobs)
$(jobs):
	$($@)
test-with jepsen faults bench package deps: %: %/$(or $(WITH),all)
test-with/etcd test-with/bench bench/etcd deps/clients: deps/etcd
test-with/bench bench/before bench/cached bench/python bench/redis bench/etcd bench/secure: bin/lockd
.DEFAULT:
	$(error $(if $(filter $(@D)/%,$(jobs)),make $(@D): WITH is one of $(patsubst $(@D)/%,%,$(sort $(filter $(@D)/%,$(jobs)))),There is no target $@: make lists them))
