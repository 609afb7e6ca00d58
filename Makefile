# `make help` lists the targets. CONTRIBUTING.md describes the builds and the test tiers.

CARGO ?= cargo
export CARGO
export CARGO_TARGET_DIR ?= $(CURDIR)/target
WITAN := $(CARGO_TARGET_DIR)/release/witan
QUICK := target/quick/witan
RUN_TIER := python3 scripts/testing/run.py
ACCEPTANCE := WITAN_TEST_BINARY="$(abspath $(WITAN))" $(CARGO) test --locked --workspace --test acceptance
# Selecting an example enables the features of the tests, so that their build of the dependencies is reused.
SAME_FEATURES := --example hello
# The release that `test-upgrade`, `test-deb`, `lifecycle`, `api-check` and `bench` start from.
FROM ?= 0.1.2
# The duration of a campaign, in each of its settings.
FOR ?= 1m

.DEFAULT_GOAL := build
# No target is a file, and some have the name of a folder.
.PHONY: $(shell sed -n 's/^\([a-z][a-z -]*\):.*/\1/p' Makefile)

##@ Try

testnet: quick ## Starts four validators in the background, with the quick build
	@$(QUICK) dev --detach

import-debian: quick ## Loads the Debian package index into four validators, and verifies the result
	python3 scripts/testing/import-debian.py $(QUICK)

help: ## Shows this list
	@awk -F ':.*## ' '/^##@ / { print gap substr($$0, 5); gap = "\n" } /^[a-z].*:.*## / { printf "  %-16s %s\n", $$1, $$2 }' Makefile

##@ Build

# Only the finished binary gets a folder of its own, where it cannot replace the one that the tests run.
quick: install-dev ## Builds target/quick/witan, which compiles fast and runs slowly
	@echo "building $(QUICK), in which only the dependencies are optimized"
	@CARGO_BUILD_BUILD_DIR="$${CARGO_BUILD_BUILD_DIR:-$(CARGO_TARGET_DIR)}" $(CARGO) build --locked --config .cargo/quick.toml \
		--target-dir "$(CARGO_TARGET_DIR)/quick" --workspace --no-default-features --bin witan $(SAME_FEATURES)
	@mkdir -p $(dir $(QUICK)) && ln -sf "$$(cd "$(CARGO_TARGET_DIR)" && pwd)/quick/debug/witan" $(QUICK)

build: install ## Builds target/release/witan, which is optimized and self-contained
	$(CARGO) build --release --locked -p witan
	@if [ "$(CARGO_TARGET_DIR)" != "$(CURDIR)/target" ]; then \
		mkdir -p target/release && cp -f "$(WITAN)" target/release/witan; fi

dist: build ## Builds a tarball, a Debian package and two Python wheels in target/dist
	python3 -B deploy/dist.py "$(WITAN)" target/dist
	sh deploy/wheels.sh "$(WITAN)" target/dist

install: ## Provides RocksDB for all cargo commands
	@python3 scripts/install/rocksdb.py "$(CARGO_TARGET_DIR)" --release

install-dev: ## Provides RocksDB for cargo commands without --release, from conda-forge if possible
	@python3 scripts/install/rocksdb.py "$(CARGO_TARGET_DIR)"

##@ Test (SUITES="sim acceptance" selects suites of a tier)

check: ## The quick tier, for each edit
test: ## The tier that CI runs
test-full: ## The tier for a release, with the optimized binary
test-engines: ## The acceptance tests that the tiers run under one engine, under all five
test-searches: ## The long searches for planted faults, and the largest model of three-phase commit
retest: ## Reruns what failed in any tier, with the same settings and seed
check test test-full test-engines test-searches retest: install-dev
	@$(RUN_TIER) $@ $(SUITES)

lint: install-dev ## Formatting, clippy, rustdoc and the linters of the other languages
	@$(RUN_TIER) test format clippy doc scripts

unit: install-dev ## All Rust tests of test-full, including the acceptance tests
	@$(RUN_TIER) test-full unit doctests models sim guides acceptance

clients: install-dev ## The clients in other languages, against a local network
	@$(RUN_TIER) test clients

web-test: install-dev ## The explorer in a headless Chromium; WITAN_SCREENSHOTS=1 updates docs/images
	@$(RUN_TIER) test explorer

##@ Check compatibility and packages (FROM=0.1.1 selects another release)

# Installs cargo-semver-checks into the build folder once.
api-check: install-dev ## Compares the public Rust API with the last release
	python3 -B scripts/api-check.py "$(CARGO_TARGET_DIR)" --release $(FROM)

# Builds that release once.
test-upgrade: build ## Replaces four nodes of the last release one by one, under load
	$(CARGO) build --locked --workspace --example upgrade
	old=$$(python3 scripts/release/released.py "$(CARGO_TARGET_DIR)" --release $(FROM)) && "$(CARGO_TARGET_DIR)/debug/examples/upgrade" "$$old" "$(WITAN)"

# Compiles everything twice, and RocksDB the slow way.
test-install: install-dev ## Checks `cargo package` and `cargo install --git` on the last commit
	sh scripts/release/test-install.sh "$(CARGO_TARGET_DIR)"

test-deb: build ## Installs, upgrades and removes the Debian package under systemd; needs root or sudo
	old=$$(python3 scripts/release/released.py "$(CARGO_TARGET_DIR)" --release $(FROM)) && sh deploy/tests/debian.sh $(FROM) "$$old" "$(WITAN)"

# Needs etcd, kube-apiserver, kube-controller-manager and kubectl.
test-rollout: ## Rolls out the Kubernetes manifest on a private control plane
	WITAN="$(WITAN)" unshare --map-root-user --net --pid --mount-proc --kill-child python3 -B deploy/tests/rollout.py

##@ Search for faults (FOR=10m sets the duration)

# Each sweep spreads its seeds over engines and other features: see docs/correctness.md.
SWEEPS := epochs moves reads recovery contracts three-phase signers failover shapes
sweep-epochs = WITAN_EPOCH_SEEDS=$(or $(SEEDS),$(EPOCH_SEEDS),1..2000)
sweep-moves = WITAN_MOVE_SEEDS=$(or $(SEEDS),$(MOVE_SEEDS),1..2000)
sweep-reads = WITAN_READ_SEEDS=$(or $(SEEDS),$(READ_SEEDS),1..1000)
sweep-recovery = WITAN_RECOVERY_SEEDS=$(or $(SEEDS),$(RECOVERY_SEEDS),1..500)
sweep-contracts = WITAN_CONTRACT_SEEDS=$(or $(SEEDS),$(CONTRACT_SEEDS),1..500)
sweep-three-phase = WITAN_THREE_PHASE_SEEDS=$(or $(SEEDS),$(THREE_PHASE_SEEDS),1..500)
sweep-signers = WITAN_SIGNER_SEEDS=$(or $(SEEDS),$(SIGNER_SEEDS),1..500) \
	WITAN_SIGNER_FEATURE_SEEDS=$(or $(SEEDS),$(SIGNER_FEATURE_SEEDS),1..140)
sweep-shapes = WITAN_SHAPE_SEEDS=$(or $(SEEDS),1..1000)
sweep-failover = WITAN_FAILOVER_SEEDS=$(or $(SEEDS),$(FAILOVER_SEEDS),1..3000)

sim: ## Simulates one feature with many seeds, as in `make sim SWEEP=moves SEEDS=1..100`
	$(or $(sweep-$(SWEEP)),$(error SWEEP must be one of: $(SWEEPS))) \
		$(CARGO) test --locked --workspace --test sim sim_$(subst -,_,$(SWEEP))::campaign -- --nocapture

.PHONY: $(SWEEPS:%=sim-%)
$(SWEEPS:%=sim-%): sim-%:
	@$(MAKE) --no-print-directory sim SWEEP=$*

# With 4 and 7 nodes, with attackers under the BFT engines, and then with several shards. A failing seed is printed with
# the command that replays it.
ENGINES ?= hotstuff pbft raft paxos primary-backup
soak: build ## Simulates fresh seeds of each engine
	@set -e; \
	for engine in $(ENGINES); do for nodes in 4 7; do for attackers in "" --byzantine; do \
		case "$$engine$$attackers" in hotstuff*|pbft*) ;; *--byzantine) continue;; esac; \
		echo "$$engine, $$nodes nodes $$attackers"; \
		$(WITAN) sim run --engine $$engine -n $$nodes --for $(FOR) $$attackers; \
	done; done; done; \
	for engine in $(ENGINES); do \
		echo "$$engine, 4 nodes, 4 groups"; \
		$(WITAN) sim run --engine $$engine -n 4 --shards 4 --for $(FOR); \
	done; \
	echo "hotstuff, pbft and raft, 4 nodes, 3 groups"; \
	$(WITAN) sim run -n 4 --shards 3 --group-engines 2=pbft,3=raft --for $(FOR); \
	echo "hotstuff, pbft and raft, 4 nodes, 3 groups, with pruning and state sync"; \
	$(WITAN) sim run -n 4 --shards 3 --group-engines 2=pbft,3=raft --root --prune --for $(FOR); \
	echo "hotstuff, pbft and raft, 8 nodes, 3 groups of four nodes each"; \
	$(WITAN) sim run -n 8 --shards 3 --group-engines 2=pbft,3=raft \
		--group-nodes 1=n0+n1+n2+n3,2=n2+n3+n4+n5,3=n4+n5+n6+n7 --for $(FOR)

# Attackers need BFT engines, and exclude recoveries; added shards exclude pruning.
ALL_FEATURES := sim run -n 4 --shards 3 --contracts --three-phase --signers --for $(FOR)
soak-features: build ## Simulates fresh seeds in the largest combinations of features
	$(WITAN) $(ALL_FEATURES) --moves --prune --byzantine --group-engines 2=pbft
	$(WITAN) $(ALL_FEATURES) --reshard --byzantine --group-engines root=pbft,2=pbft
	$(WITAN) $(ALL_FEATURES) --moves --prune --group-engines 1=raft,2=paxos,3=primary-backup
	$(WITAN) $(ALL_FEATURES) --reshard --group-engines root=raft,2=paxos,3=primary-backup
	$(WITAN) $(ALL_FEATURES) --recover --prune --group-engines 2=pbft,3=raft
	$(WITAN) $(ALL_FEATURES) --recover --prune --group-engines root=paxos,2=paxos,3=primary-backup

# Release FROM creates the network; with FROM= this build does. See docs/lifecycle.md.
SEED ?= $(WITAN_TEST_SEED)
lifecycle: build ## Ages a real network under faults, and judges what its clients were told
	$(CARGO) build --locked --workspace --bin lifecycle $(SAME_FEATURES)
	$(if $(FROM),old=$$(python3 scripts/release/released.py "$(CARGO_TARGET_DIR)" --release $(FROM)) &&) \
		sh scripts/testing/lifecycle.sh "$(CARGO_TARGET_DIR)/debug/lifecycle" "$(WITAN)" --for $(FOR) \
		$(if $(SEED),--seed $(SEED)) $(if $(FROM),--from "$$old")

# Four puts a second, and until each consensus log has flushed. Reports peak memory and the slowest commit, and fails if
# a node exceeds 150 MB. Finds faults that full load hides.
QUIET_FOR ?= 90m
soak-quiet: build ## Runs every engine at low load for QUIET_FOR, 90 minutes by default
	$(CARGO) run --release --locked -p witan-testnet --example soak_quiet -- "$(WITAN)" $(QUIET_FOR)

# `make test` runs them in the simulator.
SCENARIOS ?= $(sort $(wildcard testnet/scenarios/*.toml))
scenarios: build ## Runs the bundled scenarios, or SCENARIOS, on real processes
	@failed=; \
	for scenario in $(SCENARIOS); do \
		$(WITAN) testnet run $$scenario || failed="$$failed $$scenario"; \
	done; \
	if [ -n "$$failed" ]; then echo "did not pass:$$failed"; exit 1; fi

bank: build ## Transfers across four shards for 60 s, while nodes are killed and paused
	WITAN_BANK_SECONDS=60 $(ACCEPTANCE) a_bank -- --nocapture --test-threads 1

REQUESTS ?= 100000
fuzz: build ## Sends REQUESTS random RPC requests, 100,000 by default
	WITAN_FUZZ_REQUESTS=$(REQUESTS) $(ACCEPTANCE) requests_at_random -- --nocapture --test-threads 1

# Installs cargo-fuzz once.
fuzz-parsers: install-dev ## Fuzzes each parser, or only TARGETS, guided by coverage
	$(CARGO) build --locked --workspace --example fuzz_seeds
	sh scripts/testing/fuzz-parsers.sh "$(CARGO_TARGET_DIR)" $(FOR) $(TARGETS)

METERING_SEEDS ?= 20000
test-metering: install-dev ## Compares METERING_SEEDS generated contracts with and without metering, and under Node.js
	@sh scripts/install/install-clients.sh
	. scripts/install/clients-node.sh && WITAN_METERING_NODE=node WITAN_METERING_SEEDS=$(METERING_SEEDS) \
		$(CARGO) test --locked --workspace --lib --quiet generated_modules -- --nocapture

web-soak: build ## Measures the memory and the requests of an explorer that stays open under load
	@sh scripts/install/install-clients.sh
	@sh scripts/install/install-chromium.sh
	sh scripts/testing/test-web.sh "$(WITAN)" soak $(FOR)

##@ Measure (on an idle machine)

ROUNDS ?= 5
bench: bench-etcd ## Runs every workload against the last release and etcd, in ROUNDS alternating pairs
	python3 bench/etcd.py --rounds $(ROUNDS) --clients 1
	python3 bench/etcd.py --rounds $(ROUNDS) --clients 1 --reads
	old=$$(python3 scripts/release/released.py "$(CARGO_TARGET_DIR)" --release $(FROM) --optimized) && \
		python3 bench/compare.py "$$old" "$(WITAN)" --rounds $(ROUNDS)

bench-all: build ## Takes every figure of docs/performance.md; needs valgrind, and etcd for those rows
	$(CARGO) build --release --locked -p witan-testnet --example etcd_load
	$(CARGO) build --release --locked -p witan-ledger --example contract_speed
	$(CARGO) build --locked --workspace --examples
	old=$$(python3 scripts/release/released.py "$(CARGO_TARGET_DIR)" --release $(FROM) --optimized) && \
		sh bench/all.sh "$$old" "$(WITAN)" "$(CARGO_TARGET_DIR)/debug/examples" "$(CARGO_TARGET_DIR)/release/examples"

bench-etcd: build ## Compares Raft with etcd; needs Debian's etcd-server and etcd-client
	$(CARGO) build --release --locked -p witan-testnet --example etcd_load
	python3 bench/etcd.py --rounds $(ROUNDS)

bench-count: build ## Instructions, allocations, bytes and messages per transaction; needs valgrind
	old=$$(python3 scripts/release/released.py "$(CARGO_TARGET_DIR)" --release $(FROM) --optimized) && \
		venv=$$(sh bench/install.sh) && for workload in default new-signers; do \
		"$$venv/bin/python" -B bench/count.py --workload $$workload "$$old" "$(WITAN)" || exit 1; done
	$(CARGO) build --locked --workspace --example put_cost
	"$(CARGO_TARGET_DIR)/debug/examples/put_cost"

FACTORS ?= 3 10
bench-overload: build ## Goodput, refusals and memory of ENGINES at FACTORS times their peak
	python3 bench/overload.py "$(WITAN)" --engines $(ENGINES) --factors $(FACTORS)

bench-scale: build ## Costs of 4 to 64 validators, and of shards on separate nodes
	python3 bench/scale.py "$(WITAN)"

# Ten million keys need about 15 GB of disk.
KEYS ?= 1000000 10000000
bench-snapshots: build ## Restart, snapshot and state sync times for each number of KEYS
	$(CARGO) build --locked --workspace --example snapshot_speed
	for keys in $(KEYS); do "$(CARGO_TARGET_DIR)/debug/examples/snapshot_speed" "$(WITAN)" $$keys || exit 1; done

bench-contracts: ## Memory, transfers and a full block of each kind of fuel
	$(CARGO) run --release --locked -p witan-ledger --example contract_speed

bench-epochs: build ## The pause in commits at each kind of epoch change
	$(CARGO) build --locked --workspace --example epoch_pause
	"$(CARGO_TARGET_DIR)/debug/examples/epoch_pause" "$(WITAN)"

MOVE_KEYS ?= 100000 1000000
bench-moves: build ## The speed of a slot move and its effect on clients, for each number of MOVE_KEYS
	$(CARGO) build --locked --workspace --example move_speed
	for keys in $(MOVE_KEYS); do "$(CARGO_TARGET_DIR)/debug/examples/move_speed" "$(WITAN)" $$keys || exit 1; done

EXPORT_ROWS ?= 1000000 10000000
bench-export: build ## Time and memory of an export and the analytics jobs, for each number of EXPORT_ROWS
	"$$(sh analytics/install.sh)/bin/python" bench/export.py "$(WITAN)" $(EXPORT_ROWS)
