# `make testnet` starts a local network. `make check`, `make test` and `make test-full` are the test tiers: see CONTRIBUTING.md.

CARGO ?= cargo
export CARGO
export CARGO_TARGET_DIR ?= $(CURDIR)/target
WITAN := $(CARGO_TARGET_DIR)/release/witan
RUN_TIER := python3 scripts/testing/run.py
ACCEPTANCE := WITAN_TEST_BINARY="$(abspath $(WITAN))" $(CARGO) test --locked --workspace --test acceptance
CAMPAIGN := $(CARGO) test --locked --workspace --test sim
# Selecting an example enables the features of the tests, so that their build of the dependencies is reused.
SAME_FEATURES := --example hello
# The release that `test-upgrade`, `test-deb`, `lifecycle`, `api-check` and `bench` start from.
FROM ?= 0.1.1

.PHONY: build dist testnet check test test-full lint unit clients web-test web-soak test-upgrade test-install api-check
.PHONY: install sim-epochs soak soak-quiet scenarios fuzz bank clean-testnet import-debian bench-etcd bench-snapshots bench-epochs
.PHONY: sim-contracts sim-failover sim-moves sim-reads sim-recovery bench-moves bench-export bench test-engines retest lifecycle
.PHONY: test-deb test-rollout bench-count bench-scale test-metering bench-contracts sim-three-phase sim-signers fuzz-parsers soak-features
.PHONY: bench-all test-searches

## Builds target/release/witan.
build: install
	$(CARGO) build --release --locked -p witan
	@if [ "$(CARGO_TARGET_DIR)" != "$(CURDIR)/target" ]; then \
		mkdir -p target/release && cp -f "$(WITAN)" target/release/witan; fi

## Builds a tarball and a Debian package in target/dist.
dist: build
	python3 -B deploy/dist.py "$(WITAN)" target/dist

## Starts four validators here and shows them until Ctrl-C.
testnet: build
	$(WITAN) testnet up -n 4 --protocol latest

## The test tiers, from short to long; CI runs `make test`. SUITES names some of a tier's suites, such as SUITES="sim acceptance".
check test test-full: install
	@$(RUN_TIER) $@ $(SUITES)

## The acceptance tests that the tiers run under one engine, under each of the five.
test-engines: install
	@$(RUN_TIER) $@

## The long searches for planted faults, and the largest model of three-phase commit.
test-searches: install
	@$(RUN_TIER) $@ $(SUITES)

## Reruns what failed in any tier, with the same settings and seed.
retest: install
	@$(RUN_TIER) $@ $(SUITES)

## Formatting, clippy, rustdoc and the linters of the other languages.
lint: install
	@$(RUN_TIER) test format clippy doc scripts

## The Rust tests of `make test-full`.
unit: install
	@$(RUN_TIER) test-full unit doctests models sim guides acceptance

## The clients in other languages, and the examples of docs/clients.md, against a local network.
clients: install
	@$(RUN_TIER) test clients

## The explorer in a headless Chromium against a local network: every tab, searches, a transaction across groups, proofs, a fault.
## WITAN_SCREENSHOTS=1 puts pictures of it into docs/images.
web-test: install
	@$(RUN_TIER) test explorer

## The explorer left open under load, for FOR, such as 30m: what it takes of the browser's memory and of the node.
web-soak: build
	@sh scripts/install-clients.sh
	@sh scripts/install-chromium.sh
	sh scripts/test-web.sh "$(WITAN)" soak $(FOR)

## Replaces four nodes of release FROM with this build, one by one, under load. Builds that release once.
test-upgrade: build
	$(CARGO) build --locked --workspace --example upgrade
	old=$$(python3 scripts/released.py "$(CARGO_TARGET_DIR)" --release $(FROM)) && "$(CARGO_TARGET_DIR)/debug/examples/upgrade" "$$old" "$(WITAN)"

## Ages a network under faults for at least FOR, and judges what its clients were told: see docs/lifecycle.md. Release FROM
## creates the network; with FROM= this build does.
SEED ?= $(WITAN_TEST_SEED)
lifecycle: build
	$(CARGO) build --locked --workspace --bin lifecycle $(SAME_FEATURES)
	$(if $(FROM),old=$$(python3 scripts/released.py "$(CARGO_TARGET_DIR)" --release $(FROM)) &&) \
		sh scripts/lifecycle.sh "$(CARGO_TARGET_DIR)/debug/lifecycle" "$(WITAN)" --for $(FOR) \
		$(if $(SEED),--seed $(SEED)) $(if $(FROM),--from "$$old")

## Checks `cargo package` and `cargo install --git` on the last commit. Compiles everything twice, and RocksDB the slow way.
test-install: install
	sh scripts/test-install.sh "$(CARGO_TARGET_DIR)"

## Installs the Debian package of release FROM under systemd in a debootstrap root, upgrades it and removes it. Needs root or sudo.
test-deb: build
	old=$$(python3 scripts/released.py "$(CARGO_TARGET_DIR)" --release $(FROM)) && sh deploy/tests/debian.sh $(FROM) "$$old" "$(WITAN)"

## Rolls out the Kubernetes manifest on a private control plane. Needs etcd, kube-apiserver, kube-controller-manager and kubectl.
test-rollout:
	WITAN="$(WITAN)" unshare --map-root-user --net --pid --mount-proc --kill-child python3 -B deploy/tests/rollout.py

## Compares the public Rust API with release FROM. Installs cargo-semver-checks into the build folder once.
api-check: install
	python3 -B scripts/api-check.py "$(CARGO_TARGET_DIR)" --release $(FROM)

## The simulator at length: FOR is how long in each setting. Fresh seeds for each engine, with 4 and 7 nodes, under faults
## alone and, where an engine withstands liars, under attackers too; then four groups of each engine on 4 nodes, and three
## groups with an engine each, with transactions across groups, the last also with groups of some of the nodes. A seed that breaks a promise is printed with the command that
## replays it.
FOR ?= 1m
ENGINES ?= hotstuff pbft raft paxos primary-backup
soak: build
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

## Fresh simulator seeds, for FOR in each of the largest combinations of options. Attackers need BFT engines, and exclude
## recoveries; added shards exclude pruning.
ALL_FEATURES := sim run -n 4 --shards 3 --contracts --three-phase --signers --for $(FOR)
soak-features: build
	$(WITAN) $(ALL_FEATURES) --moves --prune --byzantine --group-engines 2=pbft
	$(WITAN) $(ALL_FEATURES) --reshard --byzantine --group-engines root=pbft,2=pbft
	$(WITAN) $(ALL_FEATURES) --moves --prune --group-engines 1=raft,2=paxos,3=primary-backup
	$(WITAN) $(ALL_FEATURES) --reshard --group-engines root=raft,2=paxos,3=primary-backup
	$(WITAN) $(ALL_FEATURES) --recover --prune --group-engines 2=pbft,3=raft
	$(WITAN) $(ALL_FEATURES) --recover --prune --group-engines root=paxos,2=paxos,3=primary-backup

## The simulator with epoch changes: EPOCH_SEEDS spread over engines, attackers, shards and pruning. Needs no node binary.
EPOCH_SEEDS ?= 1..2000
sim-epochs:
	WITAN_EPOCH_SEEDS=$(EPOCH_SEEDS) $(CAMPAIGN) sim_epochs::campaign -- --nocapture

## The simulator with slot moves, and with added and retired shards: MOVE_SEEDS spread over engines, attackers and pruning.
MOVE_SEEDS ?= 1..2000
sim-moves:
	WITAN_MOVE_SEEDS=$(MOVE_SEEDS) $(CAMPAIGN) sim_moves::campaign -- --nocapture

## The simulator with strict reads and consistent scans: READ_SEEDS spread over engines, attackers, epochs, moves and TTLs.
READ_SEEDS ?= 1..1000
sim-reads:
	WITAN_READ_SEEDS=$(READ_SEEDS) $(CAMPAIGN) sim_reads::campaign -- --nocapture

## The simulator with lost quorums, restored backups and recoveries: RECOVERY_SEEDS spread over engines, shards and pruning.
RECOVERY_SEEDS ?= 1..500
sim-recovery:
	WITAN_RECOVERY_SEEDS=$(RECOVERY_SEEDS) $(CAMPAIGN) sim_recovery::campaign -- --nocapture

## The simulator with contracts: CONTRACT_SEEDS spread over engines, attackers, epochs, moves, pruning and recoveries.
CONTRACT_SEEDS ?= 1..500
sim-contracts:
	WITAN_CONTRACT_SEEDS=$(CONTRACT_SEEDS) $(CAMPAIGN) sim_contracts::campaign -- --nocapture

## The simulator with both commit protocols: THREE_PHASE_SEEDS spread over engines, reads, contracts, moves and recoveries.
THREE_PHASE_SEEDS ?= 1..500
sim-three-phase:
	WITAN_THREE_PHASE_SEEDS=$(THREE_PHASE_SEEDS) $(CAMPAIGN) sim_three_phase::campaign -- --nocapture

## The simulator with remote signers: SIGNER_SEEDS with twins under both BFT engines, and SIGNER_FEATURE_SEEDS with all features.
SIGNER_SEEDS ?= 1..500
SIGNER_FEATURE_SEEDS ?= 1..140
sim-signers:
	WITAN_SIGNER_SEEDS=$(SIGNER_SEEDS) WITAN_SIGNER_FEATURE_SEEDS=$(SIGNER_FEATURE_SEEDS) \
		$(CAMPAIGN) sim_signers::campaign -- --nocapture

## The simulator with FAILOVER_SEEDS under Paxos, and again under primary-backup with failovers and spares.
FAILOVER_SEEDS ?= 1..3000
sim-failover:
	WITAN_FAILOVER_SEEDS=$(FAILOVER_SEEDS) $(CAMPAIGN) sim_failover::campaign -- --nocapture

## Compares METERING_SEEDS generated modules with and without metering, and under Node.js.
METERING_SEEDS ?= 20000
test-metering: install
	@sh scripts/install-clients.sh
	. scripts/clients-node.sh && WITAN_METERING_NODE=node WITAN_METERING_SEEDS=$(METERING_SEEDS) \
		$(CARGO) test --locked --workspace --lib --quiet generated_modules -- --nocapture

## Four validators of every engine side by side at four puts a second, for QUIET_FOR and until each consensus log has flushed. Reports
## peak memory and the slowest commit, and fails if a node exceeds 150 MB. Finds faults that full load hides.
QUIET_FOR ?= 90m
soak-quiet: build
	$(CARGO) run --release --locked -p witan-testnet --example soak_quiet -- "$(WITAN)" $(QUIET_FOR)

## Every scenario of the gallery on real processes, one after another, each on a network of its own; `make test` runs all of them in
## the simulator. SCENARIOS names others.
SCENARIOS ?= $(sort $(wildcard testnet/scenarios/*.toml))
scenarios: build
	@failed=; \
	for scenario in $(SCENARIOS); do \
		$(WITAN) testnet run $$scenario || failed="$$failed $$scenario"; \
	done; \
	if [ -n "$$failed" ]; then echo "did not pass:$$failed"; exit 1; fi

## The bank at length, with nothing beside it: transfers among four groups for 60 s while a node is killed and another one
## stands still; under one engine, and under three.
bank: build
	WITAN_BANK_SECONDS=60 $(ACCEPTANCE) a_bank -- --nocapture --test-threads 1

## REQUESTS requests at random against a network of four nodes and two groups (`make test` sends 5,000), over HTTP and WebSocket.
REQUESTS ?= 100000
fuzz: build
	WITAN_FUZZ_REQUESTS=$(REQUESTS) $(ACCEPTANCE) requests_at_random -- --nocapture --test-threads 1

## Coverage-guided fuzzing of each parser for FOR, or only of TARGETS: see docs/correctness.md. Installs cargo-fuzz once.
fuzz-parsers: install
	$(CARGO) build --locked --workspace --example fuzz_seeds
	sh scripts/fuzz-parsers.sh "$(CARGO_TARGET_DIR)" $(FOR) $(TARGETS)

## Raft beside etcd, where Debian's etcd-server and etcd-client are installed: ROUNDS of it.
ROUNDS ?= 5
bench-etcd: build
	$(CARGO) build --release --locked -p witan-testnet --example etcd_load
	python3 bench/etcd.py --rounds $(ROUNDS)

## The workloads of `witan bench`, in ROUNDS alternating pairs against release FROM, and against etcd if it is installed.
bench: bench-etcd
	python3 bench/etcd.py --rounds $(ROUNDS) --clients 1
	python3 bench/etcd.py --rounds $(ROUNDS) --clients 1 --reads
	old=$$(python3 scripts/released.py "$(CARGO_TARGET_DIR)" --release $(FROM) --optimized) && \
		python3 bench/compare.py "$$old" "$(WITAN)" --rounds $(ROUNDS)

## Every figure of docs/performance.md, in one run on an idle machine. It needs valgrind, and etcd for those rows.
bench-all: build
	$(CARGO) build --release --locked -p witan-testnet --example etcd_load
	$(CARGO) build --release --locked -p witan-ledger --example contract_speed
	$(CARGO) build --locked --workspace --examples
	old=$$(python3 scripts/released.py "$(CARGO_TARGET_DIR)" --release $(FROM) --optimized) && \
		sh bench/all.sh "$$old" "$(WITAN)" "$(CARGO_TARGET_DIR)/debug/examples" "$(CARGO_TARGET_DIR)/release/examples"

## Instructions, allocations and ledger bytes per transaction against release FROM, and messages per put. It needs valgrind.
bench-count: build
	old=$$(python3 scripts/released.py "$(CARGO_TARGET_DIR)" --release $(FROM) --optimized) && \
		venv=$$(sh bench/install.sh) && for workload in default new-signers; do \
		"$$venv/bin/python" -B bench/count.py --workload $$workload "$$old" "$(WITAN)" || exit 1; done
	$(CARGO) build --locked --workspace --example put_cost
	"$(CARGO_TARGET_DIR)/debug/examples/put_cost"

## Restart, snapshot and state sync times with peak memory, for each number of KEYS. Ten million keys need about 15 GB of disk.
KEYS ?= 1000000 10000000
bench-snapshots: build
	$(CARGO) build --locked --workspace --example snapshot_speed
	for keys in $(KEYS); do "$(CARGO_TARGET_DIR)/debug/examples/snapshot_speed" "$(WITAN)" $$keys || exit 1; done

## Idle CPU, latency and CPU per block for 4 to 64 validators, and CPU per transaction as shards are added on other nodes.
bench-scale: build
	python3 bench/scale.py "$(WITAN)"

## Contracts in block execution: memory, token transfers beside puts, and a full block of each kind of fuel.
bench-contracts:
	$(CARGO) run --release --locked -p witan-ledger --example contract_speed

## The pause in commits at an epoch change, for each kind of change.
bench-epochs: build
	$(CARGO) build --locked --workspace --example epoch_pause
	"$(CARGO_TARGET_DIR)/debug/examples/epoch_pause" "$(WITAN)"

## The speed of a slot move and its effect on clients, for each number of MOVE_KEYS.
MOVE_KEYS ?= 100000 1000000
bench-moves: build
	$(CARGO) build --locked --workspace --example move_speed
	for keys in $(MOVE_KEYS); do "$(CARGO_TARGET_DIR)/debug/examples/move_speed" "$(WITAN)" $$keys || exit 1; done

## The time and memory of an export and of the analytics jobs, for each number of EXPORT_ROWS.
EXPORT_ROWS ?= 1000000 10000000
bench-export: build
	"$$(sh analytics/install.sh)/bin/python" bench/export.py "$(WITAN)" $(EXPORT_ROWS)

## What the build needs beside rust, gcc, g++, make, python3 and git: libclang for RocksDB's bindings, and RocksDB itself.
install:
	@sh scripts/install-libclang.sh
	@python3 scripts/build-rocksdb.py "$(CARGO_TARGET_DIR)"

## Real input at full size: the Debian package index into four validators, checked from end to end.
import-debian: build
	python3 scripts/import-debian.py $(WITAN)
