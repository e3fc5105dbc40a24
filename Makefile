# Targets download what they need into the user's cache: see scripts/deps.

GO      ?= go
ARGS    ?=
SHARD   :=
BIN     ?= bin
VERSION := $(or $(shell bash packaging/version 2>/dev/null),v0.0.0-dev)
COMMIT  := $(shell test -e .git && git rev-parse --short=12 HEAD 2>/dev/null)
DATE    := $(shell test -e .git && TZ=UTC0 git log -1 --no-show-signature --format=%cd --date=format-local:%Y-%m-%dT%H:%M:%SZ 2>/dev/null)
PACKAGE := github.com/perigee-sched/perigee/internal/build
LDFLAGS := -s -w -X $(PACKAGE).Version=$(VERSION) -X $(PACKAGE).Commit=$(COMMIT) -X $(PACKAGE).Date=$(DATE)
ARCHITECTURES ?= amd64 arm64
PLATFORMS     ?= $(foreach a,$(ARCHITECTURES),linux/$a darwin/$a)
export GO

# Go fails where git does, as in a checkout of another user.
ifeq ($(COMMIT),)
export GOFLAGS := $(shell $(GO) env GOFLAGS 2>/dev/null) -buildvcs=false
endif

ifeq ($(shell command -v $(GO) 2>/dev/null),)
$(error Go is missing: install go$(shell sed -n 's/^go //p' go.mod) or later from https://go.dev/dl/ and put it in PATH)
endif

.PHONY: dev demo-deploy check test test-integration test-all test-cgroups-v2 test-mesos test-vm lint faults build client release site bench sim oracle hunt guarantees clean

## dev: a Mesos cluster, a scheduler and three example jobs on this machine
dev:
	@$(MAKE) --no-print-directory build
	@exec bin/perigee dev $(if $(findstring --repository,$(ARGS)),,--examples examples) $(ARGS)

## demo-deploy: a rolling deploy under load, and a bad version that is rolled back
demo-deploy:
	@scripts/deps haproxy
	@$(MAKE) --no-print-directory build
	@exec scripts/demo-deploy

# The tiers of tests. ARGS go to go test: with ARGS=-count=1, no result comes from the cache.
check: export PERIGEE_TEST_TIER = check
test: export PERIGEE_TEST_TIER = test
test-integration: export PERIGEE_TEST_TIER = integration
test-all test-cgroups-v2 test-mesos test-vm: export PERIGEE_TEST_TIER = all

## check: the tests that start no server, and lint of Go; needs only Go
check:
	@scripts/test $(ARGS)

## test: that, with ZooKeeper, the executor, the race detector and the smoke tests; needs no root
test:
	@PERIGEE_TEST_SHARD=$(SHARD) scripts/test $(ARGS)

## test-integration: the rest of what CI runs. ARGS may begin with directories; SHARD selects a part of it
test-integration:
	@PERIGEE_TEST_SHARD=$(SHARD) scripts/test $(ARGS)

## test-all: both, and packages, other platforms, repeated scenario tables and long simulations
test-all:
	@scripts/test -timeout=90m $(ARGS)
	@$(MAKE) --no-print-directory test-cgroups-v2 sim ARGS=

## test-cgroups-v2: the tests of limits, OOM kills, usage and Docker, on a kernel with cgroups v2 and swap
test-cgroups-v2: build
	@scripts/deps integration
	PERIGEE_TEST_PROGRAMS='$(abspath $(BIN))' CGO_ENABLED=0 $(GO) test -trimpath -vet=off -count 1 -timeout 60m -p 1 -parallel 2 \
		-exec "'$(CURDIR)/scripts/cgroups-v2' '$(CURDIR)/scripts/netns'" ./executor ./e2e/containers ./e2e/tasks ./e2e/browser \
		-run 'TestOOM|Cgroups|TestUsage|TestDocker_Choice|TestDockerRun|TestContainers/Memory' $(ARGS)

## test-vm: the package and the scripts of vagrant/ in a virtual machine, with the Mesos in the directory MESOS
test-vm:
	@test -d '$(MESOS)' || { echo 'Say where clusterd is installed, such as: make test-vm MESOS=/usr' >&2; exit 2; }
	@scripts/deps integration
	PERIGEE_TEST_MESOS_DIR='$(abspath $(MESOS))' CGO_ENABLED=0 $(GO) test -trimpath -count 1 -timeout 2h -v ./e2e/vm

## test-mesos: end-to-end, fault and conformance tests on the Mesos that is installed in the directory MESOS
test-mesos:
	@scripts/deps integration
	@scripts/test-mesos '$(MESOS)'

## lint: the checks of all code that test and test-integration end with
lint:
	@scripts/lint go
	@scripts/lint others

## faults: of the tests, those of the whole under faults, reported as they happen
faults:
	@scripts/deps e2e/fault
	CGO_ENABLED=0 $(GO) test -trimpath -timeout 30m -count 1 -v ./e2e/fault

## build: bin/perigee and bin/perigee-executor
build: client
	@echo 'Building $(BIN)/perigee-executor'
	@scripts/compile -tags nethttpomithttp2 ./executor/cmd/perigee-executor
	@CGO_ENABLED=0 $(GO) build -trimpath -tags nethttpomithttp2 -ldflags '$(LDFLAGS)' -o $(BIN)/perigee-executor ./executor/cmd/perigee-executor

## client: bin/perigee alone; with GOOS=darwin, the command line for macOS
client:
	@mkdir -p $(BIN) && echo 'Building $(BIN)/perigee'
	@scripts/compile .
	@CGO_ENABLED=0 $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o $(BIN)/perigee .

## release: packages, archives, container images, the Python wheel, SBOMs and checksums for PLATFORMS, in build/release
release:
	@packaging/release '$(VERSION)' $(PLATFORMS)

## site: the manual as a static site, in build/site
site:
	@rm -rf build/site
	CGO_ENABLED=0 $(GO) run -trimpath ./packaging/site build/site

## bench: the figures of docs/performance.md; MESOS and PEX are as for scripts/bench
bench:
	@scripts/deps integration
	scripts/bench "$(MESOS)" "$(PEX)"

## sim: the simulation at length; ARGS go to its test
sim:
	CGO_ENABLED=0 $(GO) test -trimpath -timeout 60m -count 1 -v -run 'TestSeeds|TestLarge' ./scheduler/sim -sim.seeds 10000 -sim.large 20 $(ARGS)
	@$(MAKE) --no-print-directory oracle hunt guarantees ARGS=

## guarantees: every phase of a deploy against a sample of three disturbances; SHARD=1/8 selects a part, ARGS go to its test
guarantees:
	CGO_ENABLED=0 $(GO) test -trimpath -timeout 4h -count 1 -v -run TestSequences ./scheduler/sim/guarantees \
		-guarantees.depth 3 -guarantees.interrupt=false -guarantees.shard $(or $(SHARD),1/1) $(ARGS)

## oracle: workflows against a model of their rules, on 10,000 seeds; ARGS go to its test
oracle:
	CGO_ENABLED=0 $(GO) test -trimpath -timeout 60m -count 1 -run TestSeeds ./scheduler/sim/oracle -oracle.seeds 10000 $(ARGS)

## hunt: the search for expensive requests at length, with counts of executed code; ARGS go to its program
hunt:
	CGO_ENABLED=0 $(GO) build -trimpath -o build/hunt/ -cover -covermode=atomic \
		-coverpkg=./api/...,./scheduler/core/admit,./scheduler/core/...,./scheduler/sim/hunt/cmd/hunt ./scheduler/sim/hunt/cmd/hunt
	GOCOVERDIR=build/hunt build/hunt/hunt $(ARGS)

clean:
	rm -rf bin build .perigee
