# Every job of the project is here; `make` alone lists them. Some targets have several: a line TARGET/NAME is what
# `make TARGET WITH=NAME` runs, and TARGET/all what `make TARGET` does.
SHELL       := bash
.SHELLFLAGS := -euo pipefail -c
GO          ?= go
MODULE      := github.com/lockd-io/lockd
COVERED     := fsm lockapi cluster
COVER_MIN   := 85
CONCURRENT  := ./cluster/... ./lockapi/... ./transport/... ./cmd/... ./jepsen/scenarios ./jepsen/workload
FUZZTIME    ?= 1m
GOLANGCI    ?= $(GO) run github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.12.2
TOOL        := $(GO) tool -modfile=.ci/tools/go.mod
CACHE       := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/lockd-clients
export PATH := $(PATH):$(CACHE)/etcd
# The detector has each process sleep for a second before it exits, and tests start hundreds.
GORACE      = atexit_sleep_ms=10 suppressions=$(CURDIR)/.ci/races

.PHONY: help run test test-rest test-race test-system test-with jepsen faults mutants fuzz bench lint proto deps release bin/lockd
help:
	@awk -F ' *[:=].*## ' '/^[a-z/-]+ *[:=].*## / { \
	  sub("/all$$", "", $$1); sub("/", " WITH=", $$1); printf "make %-37s %s\n", $$1, $$2 }' Makefile
	@echo 'Targets that have a WITH= take further variables as flags: SEED=5 is -seed=5, RUN=TestX is -run=TestX.'

run: bin/lockd ## a three-node cluster in this terminal; Ctrl-C ends it
	@exec bin/lockd dev

bin/lockd:
	@GO="$(GO)" .ci/built $@ ./cmd/lockd

# Most tests wait, so that more of them run at a time than there are processors. The packages that build fast come first,
# so that there is something to read soon, then those that take long. The last ones build programs, from what is built by then.
# `make lint` has go vet.
test: ## every test
	@echo "Every test: two to three minutes with two cores; the first time about seven, since all is compiled. Modules that are not here are downloaded."
	@echo "Each package is told of when it ends."
	@$(GO) mod download
	@$(GO) test -vet=off -p 4 -parallel 8 -json -v=false ./fsm/... ./cmd/... ./cluster/... ./lockapi/... ./transport/... ./jepsen/... ./... | .ci/tested
	@$(GO) test -vet=off -tags nextlevel -run 'Level|Finalize|Raise' -json -v=false ./fsm ./cluster ./cluster/internal/membership/bootstrap ./cluster/internal/disk/datadir | .ci/tested

# Of storage, one test cannot run with the race detector.
test-rest: ## the tests that test-race leaves out, so that the two together run each test once
	@packages=$$($(GO) list ./... | grep -vxF "$$($(GO) list ./fsm $(CONCURRENT))"); \
	  $(GO) list -test -deps -export -f '{{if 0}}{{end}}' $$packages; \
	  $(GO) test -vet=off -p 4 -parallel 8 -json -v=false $$packages ./cluster/internal/disk/storage | .ci/tested

# Of fsm, only the views are used by several goroutines; with the detector, the rest would take three minutes.
test-race: ## the tests of packages with goroutines, with the race detector; fails under 85 % coverage of fsm, lockapi or cluster
	@export GORACE="$(GORACE)"; { r=0; \
	  $(GO) test -race -json -v=false -run Beside ./fsm || r=1; \
	  $(GO) test -cover -json -v=false ./fsm || r=1; \
	  $(GO) test -race -cover -p 2 -parallel 4 -timeout 30m -json -v=false $(CONCURRENT) || r=1; exit $$r; } | .ci/tested $(COVER_MIN) $(addprefix $(MODULE)/,$(COVERED))

test-system: deps/etcd ## real processes, kills and pauses (root): go test -tags system ./jepsen/systemtest
	@mkdir -p bin
	$(GO) test -tags system -count=1 -parallel 5 -timeout 40m -v ./jepsen/systemtest/... | tee bin/system.log || { .ci/failures bin/system.log; exit 1; }

mutants: ## gremlins' mutants of the packages PKG, or of the lines that differ from main; fails if under 90 % are killed: HELP=1
	@$(GO) run ./jepsen/faults mutants $(flags)

fuzz: ## every fuzz target for FUZZTIME (1m)
	@for p in $$($(GO) list ./...); do \
	  for f in $$($(GO) test -list '^Fuzz' $$p | grep '^Fuzz' || true); do \
	    $(GO) test -run '^$$' -fuzz "^$$f\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1x $$p; done; done

lint: ## golangci-lint (vet, staticcheck, line lengths, spelling) and the phrases of .ci/phrases; GOLANGCI is an installed golangci-lint
	.ci/phrases
	$(GOLANGCI) run

proto: ## generate transport/wire/lockdv1 from its .proto
	cd transport/wire && $(GO) generate ./...

release: ## archives and packages in bin/release, of this commit's tag or as a snapshot, unpublished; TWICE=1 builds twice, and compares the sums
	packaging/release $(TWICE)

# What the command line sets is a flag of the tests, or of the program.
set      = $(foreach v,$(filter-out GO% WITH WORKLOAD,$(.VARIABLES)),$(if $(findstring command,$(origin $v)),$v))
flags    = $(foreach v,$(set),-$(shell tr A-Z_ a-z- <<<$v)="$$$v")
tests    = $(GO) test -tags=$(1) -count=1 -timeout=$(if $(HOURS),0,3h) -v $(2) $(flags)
modules  = for m in $(1); do $(GO) test -C $$m -mod=mod -vet=all -count=1 $(2) . $(flags); done
program  = $(GO) run -C $(1) -mod=mod . $(2) $(flags)

test-with/redis              = $(call tests,system,./lockapi/redis/... ./transport/resp/...) ## lockapi/redis and its mirror with redis-server: alone, as a cluster, with sentinels, and as a Redlock; random commands and scripts for it and for lockd
test-with/scripts            = $(call tests,system,./transport/resp/script -run=TestGenerated) ## Lua scripts that nobody has written, for lockd and redis-server: LASTS (10s)
test-with/etcd               = $(call tests,system,./lockapi/etcd) ## lockapi/etcd with three etcd servers, and etcdctl; ETCD is another server program
test-with/sql                = $(call modules,lockapi/fence/sqlitetest examples/payment,-race) ## lockapi/fence and examples/payment with SQLite, in modules of their own
test-with/monitoring         = $(call modules,packaging/monitoring,) ## that Prometheus can read the alerts and the dashboard, and nodes have the metrics
test-with/kubernetes         = $(call modules,packaging/kubernetes,) ## that Kubernetes knows each field of the manifests, and a node their arguments
test-with/image              = $(call modules,tools/image,-v) ## the container image, built from the source and run by crun with a read-only root and little memory (root; make deps WITH=image)
test-with/local              = $(call tests,,./lockapi/local -run=Each -thorough) ## locks of one machine: processes count to 100,000, and die at each step of each command (two minutes)
test-with/snapshot           = $(call tests,system,./jepsen/systemtest -run=TestSnapshotWhileANodeIsDown -state=200) ## a snapshot of 200 MB is installed while a node is down (root): about a minute
test-with/hostile            = $(call tests,system,./jepsen/systemtest -run=TestHostileClients) ## 16 clients that lock and count, while another one sends the most expensive requests of every protocol (root): LASTS (20s)
test-with/sim                = $(call tests,,./fsm/sim -run=^TestSimulation$$ -seeds=10000) ## SEEDS (10000) histories of the replicated lock machine under faults, from seed FIRST (1)
test-with/clients            = $(call tests,clients,./jepsen/systemtest/redisclients -run=TestClients) ## Redis lock clients of other projects with lockd and redis-server: RUN=TestClients/NAME, REDIS_ONLY=1
test-with/clients-quick      = $(call tests,clients,./jepsen/systemtest/redisclients -short -run='TestClients/^(redsync-goredis|redis-py|symfony-phpredis|redlock-5)$$') ## the same for one client of each language, with fewer faults: one to two minutes
test-with/failover           = $(call tests,clients,./jepsen/systemtest/redisclients -run=TestFailover) ## Redis clients that know several nodes, while leaders are killed (seven minutes): prints the table of docs/redis-clients.md, and UPDATE=1 writes it: RUN=TestFailover/NAME
test-with/etcd-clients       = $(call tests,clients,./jepsen/systemtest/etcdclients) ## etcd's lock clients, and edge cases, with etcd 3.4, 3.7 and lockd: RUN=TestClients//NAME, ETCD_ONLY=1, PATRONI (full path of other sources)
test-with/etcd-clients-quick = $(call tests,clients,./jepsen/systemtest/etcdclients -short -run='TestClients/lockd/^(etcdctl 3.4|Go concurrency|etcd3gw)') ## three of the clients with lockd alone, and one killed leader: at most 90 s
test-with/browser            = $(call modules,transport/web/ui/uitest,-tags=browser -v) ## the dashboard in Chromium (make deps WITH=browser): clicks, updates, accessibility, and what a foreign page can do
test-with/pictures           = $(call modules,transport/web/ui/uitest,-tags=pictures -v) ## takes pictures of the dashboard, light and dark, for a screen and a phone: PICTURES=DIRECTORY (bin; full path)
test-with/bench              = $(call modules,jepsen/harness/compare,./...); $(call tests,system,./jepsen/harness/speed) ## that bench and jepsen WITH=others work, in seconds; it measures nothing

jepsen/all    = $(call tests,jepsen,./jepsen -run='Test(Suite|Pauses|Local)/$(WORKLOAD)' $(if $(WORKLOAD)$(ONLY)$(LASTS),,-enough)) ## clients and faults on real processes (root): WORKLOAD, LASTS (2m30s) for each, SEED, ONLY, REPORT, LOCKD (full path of another build), HOURS (seed after seed)
jepsen/clock  = $(call tests,jepsen,./jepsen -run=TestWallClock -clock) ## clients while this machine's clock is stepped forward and back (root); it is corrected at the end
jepsen/others = $(call program,jepsen/harness/compare/faults,-out=$(CURDIR)/docs/comparison.md) ## which faults break Redis, Redlock, etcd and lockd: writes docs/comparison.md (20 minutes)

faults/all    = $(GO) run ./jepsen/faults planted $(flags) ## each fault that is marked in the source must make its tests fail: ONLY, PARALLEL
faults/jepsen = $(call tests,planted,./jepsen -run='TestPlanted(Local)?$$') ## mutation tests of the suite in jepsen: PLANTED (all) faults in lockd, each to be detected TRIES (3) times (root)

bench/all    = $(GO) test -run='^$$' -bench=. -benchmem ./... $(flags) ## every benchmark once, with allocations
bench/before = $(GO) run ./jepsen/harness/speed before $(flags) ## an earlier commit (BEFORE, or that of .ci/baseline) and this tree in turn; fails if a ratio is below 0.7: ROUNDS, TIME, ONLY, JSON=1, HELP=1
bench/local  = $(call program,jepsen/harness/compare/local) ## local:// beside flock, a robust mutex and SQLite: medians of five rounds (5 minutes): HELP=1 lists its variables
bench/redis  = $(call program,jepsen/harness/compare/redis,-lockd=$(CURDIR)/bin/lockd) ## the Redis protocol beside redis-server, lockapi/redis beside other libraries: HELP=1
bench/etcd   = $(GO) run ./jepsen/harness/speed etcd $(flags) ## lockd beside etcd, with etcd's own client (5 minutes): HELP=1
bench/secure = $(GO) run ./jepsen/harness/speed secure $(flags) ## TLS, and a policy, beside plain text: HELP=1

deps/all     = .ci/deps system ## modules, and (by apt) what test-system and test-with WITH=redis run
deps/etcd    = mkdir -p $(CACHE)/etcd && $(GO) build -C jepsen/systemtest/etcdclients/etcd -o $(CACHE)/etcd ./etcd ./etcdctl ## etcd and etcdctl 3.7.1, built in a cache directory
deps/browser = .ci/deps browser $(CACHE) ## Chromium, by apt, and an npm package (in a cache directory), for test-with WITH=browser
deps/image   = .ci/deps image ## crun and skopeo, by apt, for test-with WITH=image
deps/clients = .ci/deps clients $(CACHE) ## what test-with WITH=clients and etcd-clients run: by apt, Go modules, and npm packages (in a cache directory)

jobs := $(filter test-with/% jepsen/% faults/% bench/% deps/%,$(.VARIABLES))
.PHONY: $(jobs)
$(jobs):
	$($@)
test-with jepsen faults bench deps: %: %/$(or $(WITH),all)
test-with/etcd test-with/bench bench/etcd deps/clients: deps/etcd
test-with/bench bench/before bench/redis bench/etcd bench/secure: bin/lockd
.DEFAULT:
	$(error $(if $(filter $(@D)/%,$(jobs)),make $(@D): WITH is one of $(patsubst $(@D)/%,%,$(sort $(filter $(@D)/%,$(jobs)))),There is no target $@: make lists them))
