# A thin front of Meson. `make demo` and `make check` work on a fresh machine.
REACH ?= build-reach
# A run that records uses a build of its own, whose programs mark the functions that they reach.
ifneq ($(filter 1,$(RECORD))$(filter record,$(MAKECMDGOALS)),)
BUILD ?= $(REACH)
MESON_FLAGS ?= -Dreach=true -Doptimization=1 -Ddebug=false
endif
BUILD ?= build
ASAN ?= build-asan
PACKAGES ?= build-packages
REPOSITORY ?= build-repository
NINJA_FLAGS ?=
# Warnings are errors with CI's compiler, GCC 16. Those of another version must not stop a user's build.
MESON_FLAGS ?= $(if $(filter 16 16.%,$(shell $(CC) -dumpversion 2> /dev/null))$(filter 1,$(STRICT)),-Dwerror=true)
CHECK_OPTIONS = $(if $(filter 1,$(STRICT)),--strict) $(if $(filter 1,$(RECORD)),--record) \
    $(if $(filter undefined,$(origin SHARD)),,'--shard=$(SHARD)')
# Debian leaves it out for normal users, and after `su` without `-`.
export PATH := $(PATH):/usr/sbin

.PHONY: all demo demo-lab demo-sim check check-changed record check-compat check-more options-more check-asan check-hosts torture soak bench lint fmt fuzz mutants deps packages repository install clean
# Packages are installed before the build; Ninja runs its own jobs in parallel.
.NOTPARALLEL:

# `make demo` may have configured the build before Node was installed.
all: deps-build $(BUILD)/build.ninja
	@grep -q '^build www' $(BUILD)/build.ninja || meson setup --reconfigure $(BUILD)
	@ninja -C $(BUILD) $(NINJA_FLAGS)

$(BUILD)/build.ninja: | deps-programs
	@meson setup $(MESON_FLAGS) $(BUILD)

deps: deps-check

deps-%:
	@tools/deps $*

# A three-node cluster, a guest, a power cut: what Quorate is for. KEEP=1 leaves the lab.
demo:
	@if reason=$$(tools/probe lab guest); then $(MAKE) --no-print-directory demo-lab; else \
	    echo "The lab cannot run here: $$reason. Building the simulator instead."; \
	    $(MAKE) --no-print-directory demo-sim REASON="$$reason"; fi

demo-lab: deps-demo $(BUILD)/build.ninja
	@ninja -C $(BUILD) $(NINJA_FLAGS) lab-programs
	@$(BUILD)/quorate-lab demo

demo-sim: $(BUILD)/build.ninja
	@ninja -C $(BUILD) $(NINJA_FLAGS) quorate-sim
	@tools/demo-sim $(BUILD) "$(REASON)"

# Unit, golden, simulator and lab tests; ends with "N passed, N failed". STRICT=1 fails what this machine cannot run.
check: deps all
	@tools/check $(CHECK_OPTIONS) $(BUILD)

# The tests of `make check` and `make check-more` that reach what has changed since BASE, within MINUTES. DRY=1 only lists them.
check-changed: $(if $(filter 1,$(DRY)),$(BUILD)/build.ninja,deps all)
	@ninja -C $(BUILD) build.ninja > /dev/null
	@tools/check --changed $(if $(BASE),'--base=$(BASE)') $(if $(MINUTES),'--minutes=$(MINUTES)') \
	    $(if $(filter 1,$(DRY)),--dry-run) $(CHECK_OPTIONS) $(BUILD)

# Records the cost of tests and the functions that they reach: those without a record, or TESTS='unit/* shared/sdn'.
# RECORD=1 makes `make check`, `make check-more` and `make check-changed` record theirs.
record: deps all
	@tools/check --record $(if $(TESTS),'--only=$(TESTS)',--unrecorded) $(CHECK_OPTIONS) $(BUILD)

# The latest release against this build: the same responses, a rolling upgrade, and stored data of every release.
check-compat: deps $(BUILD)/build.ninja
	@ninja -C $(BUILD) $(NINJA_FLAGS) lab-programs
	@STRICT=$(STRICT) tests/compat/run $(BUILD)

# The lab tests and simulated histories that do not fit into `make check`. SHARD=K/8 runs an eighth of them.
check-more: options-more deps all
	@tools/check --more $(CHECK_OPTIONS) $(BUILD)

# Bad options fail before the build.
options-more:
	@tools/check --dry-run --more $(CHECK_OPTIONS) $(BUILD)

# The same code under the address and undefined-behaviour sanitizers: unit tests, simulators, one lab run.
# Every named library is linked: the sanitizer offers crypt(), and without libcrypt that is empty.
check-asan: deps
	@test -f $(ASAN)/build.ninja || meson setup $(MESON_FLAGS) -Db_sanitize=address,undefined -Db_lundef=false -Db_asneeded=false $(ASAN)
	@ninja -C $(ASAN) $(NINJA_FLAGS)
	@tools/check --asan $(ASAN)

# Real kernels in VMs: docs/internals/testbed.md. DEBIAN_RELEASE=13 selects the release, CASES="failover" the cases.
check-hosts: deps all
	@tools/deps hosts
	@tests/host/run $(BUILD) $(CASES)

# Drawn operations and faults in the lab: docs/internals/torture.md.
torture: deps all
	@tests/torture/run $(or $(AGAINST),$(BUILD)) $(if $(SEED),--seed $(SEED)) $(if $(ROUNDS),--rounds $(ROUNDS)) $(if $(EVENT),--event $(EVENT)) $(if $(SLIP),--slip $(SLIP))

# The long ones: hours, not minutes.
soak: deps all
	@tools/check --soak $(BUILD)

bench: deps all
	@for b in bench/*.sh; do echo "== $$b"; "$$b" $(BUILD) || exit 1; done

fuzz: deps all
	@tools/fuzz $(BUILD)

# Seeded mistakes, one at a time in a copy of the code: stories and random histories must notice each.
mutants: deps all
	@tests/sim/ha-mutants; ha=$$?; tests/sim/volume-mutants $(BUILD) && tests/sim/cfs-mutants && exit $$ha

# The linters on files that are newer than the first release, the layout of all C files, and the linters' own tests.
lint: deps-lint $(BUILD)/build.ninja
	@ninja -C $(BUILD) build.ninja > /dev/null
	@meson test -C $(BUILD) --no-rebuild --print-errorlogs --logbase lint --suite lint

# Other versions lay out some macros and conditions differently.
fmt:
	@git ls-files -z '*.c' '*.h' | xargs -0 clang-format-14 -i

# The packages for this Debian release, with Debian's compiler flags, into $(PACKAGES)/package.
# The console comes first: ui/build also succeeds when npm cannot fetch its packages.
packages: deps-package
	@test -f $(PACKAGES)/build.ninja || { eval "$$(dpkg-buildflags --export=sh)" && meson setup -Dtests=false $(PACKAGES); }
	@grep -q '^build www' $(PACKAGES)/build.ninja || meson setup --reconfigure $(PACKAGES)
	@rm -rf $(PACKAGES)/www $(PACKAGES)/package
	@ninja -C $(PACKAGES) www && test -f $(PACKAGES)/www/index.html || \
	    { echo "No packages were built: the web console needs Node.js 26, npm and access to npm's registry." >&2; exit 1; }
	@ninja -C $(PACKAGES) $(NINJA_FLAGS)
	@tools/package $(PACKAGES)

# Adds the packages of $(PACKAGES)/package to a signed apt repository, and builds them first if there are none.
# KEY selects a key of your GnuPG keyring; tools/repository has the default.
repository: deps-repository
	@ls $(PACKAGES)/package/*.deb > /dev/null 2>&1 || $(MAKE) --no-print-directory packages
	@tools/repository $(if $(KEY),--key '$(KEY)') '$(REPOSITORY)' $(PACKAGES)/package/*.deb

install: all
	@meson install -C $(BUILD)

clean:
	@rm -rf $(BUILD) $(ASAN) $(REACH) $(PACKAGES)
