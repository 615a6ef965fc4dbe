# Run `make help` for a list of targets. Each target installs the Python packages that it needs into .venv.
.DEFAULT_GOAL := help

# Python 3.15 has no wheel of atheris, and its wheel of orjson needs a newer glibc than that of Debian 12.
PYTHON_VERSION := $(shell cat .python-version)
VENV ?= .venv
BIN := $(VENV)/bin

# Some tests wait for subprocesses, so three workers are needed to keep two cores busy.
WORKERS ?= 3
SUITE := short

# The demo and the tests start many Python processes. Without cached bytecode, each one compiles its imports again.
unexport PYTHONDONTWRITEBYTECODE
export UV_PYTHON_DOWNLOADS := never

# Python packages. $(INSTALLED)-NAME is a stamp file which records that requirements/NAME.lock is installed.
# Parallel targets are safe: uv locks the environment, and all lock files agree on the version of each package.
INSTALLED := $(VENV)/.installed
UV = $(PYTHON) hack/run_uv.py $(VENV)
INSTALL_LOCKED = $(WITH_FIX) $(UV) pip install --quiet --no-deps --only-binary=:all: --require-hashes
INSTALL_PROJECT := $(BIN)/uv pip install --quiet --offline --no-deps --no-sources --no-build-isolation \
	-e . -e sandbox -e simulation
TEST_LOCKS := installer demo runtime test docs kubectl

# Prerequisites for targets that run the project's commands, and for targets that run tests.
PROJECT_ENV := $(INSTALLED)-project
TEST_ENV := $(INSTALLED)-bytecode

# The quoted path of the Python behind a command, a shim or a virtual environment. It is empty if that does not run.
executable = $(shell $(1) -c 'import os, shlex, sys; print(shlex.quote(os.path.realpath(sys.executable)))' 2>/dev/null)
DOWNLOADED_PYTHON := build/python/python$(PYTHON_VERSION)
PREFERRED_PYTHON = $(or $(call executable,python$(PYTHON_VERSION)),$(call executable,$(DOWNLOADED_PYTHON)))
# In this folder, the shims of pyenv run only the version in .python-version.
OTHER_PYTHON = $(or $(call executable,cd / && python3.15),$(call executable,cd / && python3),python3)
# A working environment, or one that VENV names, keeps its Python until PYTHON names another one.
KEPT_PYTHON = $(if $(wildcard $(PROJECT_ENV))$(filter-out .venv,$(VENV)),$(call executable,$(BIN)/python))
ifndef PYTHON
PYTHON := $(or $(KEPT_PYTHON),$(PREFERRED_PYTHON),$(OTHER_PYTHON))
endif
NEW_VENV := $(shell test $(BIN)/python -ef $(or $(call executable,$(PYTHON)),'') || echo new-venv)

# For a script that may reject its Python: the command that repeats this call of make with the preferred one.
REPEAT = $(strip make $(MAKECMDGOALS) $(filter-out PYTHON=%,$(MAKEOVERRIDES)))
ON_PATH = $(if $(call executable,python$(PYTHON_VERSION)),python$(PYTHON_VERSION))
PYTHON_FIX = $(if $(PREFERRED_PYTHON),,make python && )$(REPEAT) PYTHON=$(or $(ON_PATH),$(DOWNLOADED_PYTHON))
WITH_FIX = PYTHON_FIX='$(subst ','\'',$(PYTHON_FIX))'
CHECK_PYTHON = $(WITH_FIX) $(PYTHON) -c 'import os, sys; sys.version_info >= (3, 14) or sys.exit( \
	"%s is Python %s, but 3.14 or later is required. Run: %s" \
	% (sys.executable, sys.version.split()[0], os.environ["PYTHON_FIX"]))'

# --clear deletes the whole folder, so it is only used on a virtual environment.
.PHONY: new-venv
new-venv:
	@$(CHECK_PYTHON)
	@$(PYTHON) -m venv --without-pip $(if $(wildcard $(VENV)/pyvenv.cfg),--clear) $(VENV)

# Download the preferred Python into build/python. This needs no root.
.PHONY: python
python:
	@echo "Downloading Python $(PYTHON_VERSION) into build/python" >&2
	@rm -rf build/python && mkdir -p build/python
ifneq ($(shell command -v micromamba),)
	@micromamba create -q -y -c conda-forge -p "$(CURDIR)/build/python/cpython-conda" python=$(PYTHON_VERSION)
else
	@$(PYTHON) -m venv --without-pip build/python/installer
	@$(PYTHON) hack/run_uv.py build/python/installer --bootstrap
	@UV_PYTHON_DOWNLOADS=manual $(PYTHON) hack/run_uv.py build/python/installer \
		python install --quiet --no-bin --install-dir build/python $(PYTHON_VERSION)
endif
	@cd build/python && set -- cpython-*/bin/python$(PYTHON_VERSION) && ln -s "$$1" python$(PYTHON_VERSION)

$(INSTALLED)-installer: requirements/installer.lock $(NEW_VENV)
	@echo "Installing uv into $(VENV)" >&2
	@$(UV) --bootstrap
	@touch $@

$(INSTALLED)-%: requirements/%.lock $(NEW_VENV) | $(INSTALLED)-installer
	@echo "Installing $< into $(VENV)" >&2
	@$(INSTALL_LOCKED) --python $(BIN)/python -r $<
	@touch $@

$(PROJECT_ENV): $(INSTALLED)-demo pyproject.toml sandbox/pyproject.toml simulation/pyproject.toml
	@$(INSTALL_PROJECT) --python $(BIN)/python
	@touch $@

# The demo starts sooner if Python compiles modules on first import. For tests, compile in advance: otherwise the suites
# that use sudo would leave root-owned files in the environment. A failure here only costs time, so it is ignored.
$(TEST_ENV): $(TEST_LOCKS:%=$(INSTALLED)-%) | $(PROJECT_ENV)
	@echo "Compiling bytecode in $(VENV)" >&2
	@$(BIN)/python -m compileall -qq -j 0 $(VENV)/lib || true
	@touch $@

# Programs from Debian and conda-forge. flock prevents parallel targets from running a package manager twice at once.
AS_ROOT := $(if $(filter-out 0,$(shell id -u)),sudo)
apt = flock --close $(VENV)/apt.lock $(AS_ROOT) sh -c \
	'apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends $(1)' >/dev/null
CONDA := flock --close $(VENV)/conda.lock micromamba create -q -y -c conda-forge -p

.PHONY: demo
demo: $(PROJECT_ENV) $(if $(filter --keep,$(ARGS)),cli) ## Run the operator with simulated machines (ARGS=--keep leaves it running)
	@$(BIN)/homelab-autoscaler demo $(ARGS)

.PHONY: cli
cli: $(PROJECT_ENV) $(INSTALLED)-runtime $(INSTALLED)-kubectl ## Install the homelab-autoscaler command and kubectl into .venv/bin

.PHONY: setup
setup: $(TEST_ENV) $(addprefix $(INSTALLED)-,lint browser chart workflows) ## Install the Python packages of all targets into .venv

.PHONY: test
test: $(TEST_ENV) ## Run the short test suite; use this before each commit (SUITE=slow or exhaustive for the others)
	@$(BIN)/python -m pytest -p cpu_report -n $(WORKERS) --dist worksteal --suite=$(SUITE) $(ARGS)

.PHONY: test-all
test-all: ## Run all suites that need no container engine (needs root and micromamba)
	@failed=0; for suite in short slow exhaustive; do $(MAKE) --no-print-directory test SUITE=$$suite || failed=1; done; \
	$(MAKE) --no-print-directory parallel-checks SAMPLE= PARTNERS=partners FRAMES=frames SCENARIOS='cluster and not kubelet' \
		CHECKS="test-cluster test-partners test-security test-connections test-argocd test-home-assistant test-chart \
		test-runtime test-monitoring test-web-ui test-kinds test-scheduler fuzz" || failed=1; \
	$(MAKE) --no-print-directory test-upgrade || failed=1; \
	$(MAKE) --no-print-directory bench BRIEF=1 ARGS= || failed=1; \
	exit $$failed

.PHONY: faults
faults: $(TEST_ENV) ## Run the scenarios with crashes, API errors and races (ARGS=--help for the options)
	@PYTHONPATH=test/support PYTHONHASHSEED=0 $(BIN)/python -m harness.faults.campaign $(ARGS)

# With exec, the SIGTERM that make forwards reaches the script, which then cleans up.
RUN_OFFLINE = exec $(AS_ROOT) env PATH="$$PATH" OFFLINE_CACHE="$(OFFLINE_CACHE)" KVM="$(KVM)" \
	hack/kind/offline/run.sh $(BIN)/python

.PHONY: e2e
e2e: $(TEST_ENV) $(if $(filter --publish,$(ARGS)),test-publish-tools) ## Run the end-to-end tests on kind with Docker or Podman (OFFLINE=1: without a registry, needs root)
	@# Without apt, only the scenarios for the UPS and Home Assistant fail.
	-@test -x /lib/nut/upsd -a -x /usr/sbin/mosquitto || $(call apt,mosquitto nut-server)
ifeq ($(OFFLINE),1)
	@$(RUN_OFFLINE) $(ARGS)
else
	@$(BIN)/python hack/kind/run.py $(ENGINE:%=--engine=%) $(ARGS)
endif

.PHONY: e2e-vm
e2e-vm: $(TEST_ENV) $(if $(filter --publish,$(ARGS)),test-publish-tools) ## Run the end-to-end tests on a QEMU virtual machine (ARGS="-k suspend", KVM=0 to emulate; needs root and micromamba)
	@$(RUN_OFFLINE) --vm $(ARGS)

# mypy reads the type annotations of the libraries that the operator and the examples import.
.PHONY: lint
lint: $(PROJECT_ENV) $(addprefix $(INSTALLED)-,runtime test lint) lint-text lint-shell ## Check formatting, lint rules, types, import layers and text
	@$(BIN)/ruff format --check .
	@$(BIN)/ruff check .
	@# The rule against importing private names is in preview. Preview mode would also change the other rules.
	@$(BIN)/ruff check --preview --select PLC2701 .
	@$(BIN)/mypy
	@$(BIN)/mypy test/integration/runtime/mirror/mirror.py
	@$(BIN)/lint-imports

.PHONY: format
format: $(INSTALLED)-lint ## Format the code and apply automatic lint fixes
	@$(BIN)/ruff format .
	@$(BIN)/ruff check --fix .

.PHONY: docs
docs: $(INSTALLED)-docs ## Build the documentation site in build/site
	@NO_MKDOCS_2_WARNING=1 $(BIN)/mkdocs build
	@echo "Open build/site/index.html. To use the search function, run: $(BIN)/mkdocs serve"

# docs/guides/image.md describes these variables.
VERSION := $(shell sed -n 's/^version = "\(.*\)"/\1/p' pyproject.toml)
IMAGE ?= homelab-autoscaler:$(VERSION)
IMAGE_FLAGS = $(ENGINE:%=--engine=%) $(if $(PLATFORM),--platform='$(PLATFORM)') $(BASE:%=--build-arg=BASE=%) \
	$(SOURCE:%=--build-arg=SOURCE=%) $(BUILD_FLAGS)

# HELM_FLAGS reaches the script in the environment, so its quotes are kept.
.PHONY: install
install: ## Build the image, install or upgrade the operator, and install the CLI (REGISTRY=registry.example/me)
	@$(CHECK_PYTHON)
	@$(PYTHON) hack/install.py --registry=$(REGISTRY) $(if $(filter 1,$(INSECURE)),--insecure) $(IMAGE_FLAGS)

# Build the container image (IMAGE=name:tag PLATFORM=linux/arm64).
.PHONY: image
image:
	@$(PYTHON) hack/image/build.py $(IMAGE) $(IMAGE_FLAGS)

DIST ?= dist

.PHONY: publish
publish: ## Build the image, and push it and the Helm charts (REGISTRY=registry.example/me; needs Helm)
	@$(PYTHON) hack/publish.py --registry=$(REGISTRY) --folder=$(DIST) $(if $(filter 1,$(INSECURE)),--insecure) \
		$(SIGN:%=--sign=%) $(IMAGE_FLAGS)

# Each file is constrained by the files before it, so that all of them can be installed into one environment.
COMPILE = $(UV) pip compile --quiet --universal --python-version=$(PYTHON_VERSION) --generate-hashes --no-strip-extras \
	--custom-compile-command="make lock" $(ARGS)

.PHONY: lock
lock: $(INSTALLED)-installer ## Update requirements/*.lock from pyproject.toml (ARGS=--upgrade for newer versions)
	@set -e; constraints=; \
	lock() { file=requirements/$$1.lock; shift; \
		$(COMPILE) "$$@" $$constraints --output-file=$$file; constraints="$$constraints --constraints=$$file"; }; \
	lock runtime pyproject.toml --extra=drivers; \
	lock demo simulation/pyproject.toml --group=build \
		--no-emit-package=homelab-autoscaler --no-emit-package=kube-sandbox; \
	for group in test docs lint browser chart kubectl workflows fuzz installer; do lock $$group --group=$$group; done; \
	lock build --group=image

.PHONY: help
help:
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  %-10s%s\n", $$1, $$2}' $(MAKEFILE_LIST)

# Suites that test-all and CI run. docs/contributing/testing.md describes them.

SCENARIOS ?= cluster and not kubelet and not exhaustive
# If this is not empty, the chart, security, scheduler and monitoring suites leave out their slower tests.
SAMPLE := $(CI)
SAMPLE_FLAGS := $(if $(SAMPLE),--suite=short)

TOOLS := servers firewall real-server chosen-server helm chromium prometheus

.PHONY: tools
tools: $(TOOLS) $(INSTALLED)-chart

# Run the targets in CHECKS, four at a time. List the longest first. make postpones a target that has a phony
# prerequisite, so the tools are installed first and then marked as up to date.
.PHONY: parallel-checks
parallel-checks: tools
	@$(MAKE) --no-print-directory --jobs=4 --output-sync=target --keep-going $(TOOLS:%=--assume-old=%) $(CHECKS)

# Run the end-to-end tests on the sandbox or your own cluster (see docs/contributing/e2e.md).
.PHONY: test-cluster
test-cluster: $(TEST_ENV)
	@$(BIN)/python -m pytest -v --tb=short -m '$(SCENARIOS)' -p no:randomly test/e2e/cluster $(ARGS)

# Network tools and real servers for the tests of the power drivers, the activity check and the watcher.
SERVERS := busybox cron curl dhcpcd-base dnsmasq-base dropbear-bin e2fsprogs gnutls-bin ipmitool iproute2 iptables iputils-ping jq libvirt-clients mosquitto mosquitto-clients nftables nginx-light nut-server openipmi openssh-server openssl procps python3 restic rsync samba screen smbclient snmp snmpd sudo tmux
TALOS := $(abspath $(VENV))/talos

.PHONY: servers
servers: $(TEST_ENV)
	@dpkg -s $(SERVERS) >/dev/null 2>&1 || $(call apt,$(SERVERS))

PARTNERS ?= partners and not exhaustive
# Test the power drivers, the UPS and the Home Assistant bridge against real servers (needs root and micromamba).
.PHONY: test-partners
test-partners: servers
	@command -v talosctl >/dev/null || test -x $(TALOS)/bin/talosctl || \
		$(CONDA) $(TALOS) --no-deps talosctl=1.12.6
	@$(AS_ROOT) env PATH="$$PATH:$(TALOS)/bin:/usr/sbin:/sbin" $(BIN)/python -m pytest -m '$(PARTNERS)' test/integration/power \
		test/integration/install/test_activity_*.py \
		test/integration/install/test_media_drop_ins.py test/integration/install/test_init_ssh.py \
		test/integration/ups test/integration/home_assistant test/integration/install/test_init.py

REAL := $(abspath $(VENV))/control-plane
HELM := $(abspath $(VENV))/helm
CHART_TESTS := PATH="$(HELM)/bin:$$PATH" $(BIN)/python -m pytest -m 'chart$(if $(SAMPLE), and not exhaustive)'

.PHONY: real-server
real-server: $(TEST_ENV)
	@test -n "$$KUBEBUILDER_ASSETS" -o -x $(REAL)/bin/kube-apiserver || \
		$(CONDA) $(REAL) --no-deps kubernetes-server=1.34.3 etcd=3.4.16

FIREWALL := $(abspath $(VENV))/firewall
# ufw and fail2ban are only unpacked, because installing them would start their services on this computer.
.PHONY: firewall
firewall: servers
	@test -d $(FIREWALL)/root || { $(call apt,) && mkdir -p $(FIREWALL) && cd $(FIREWALL) && \
		apt-get download -qq -o APT::Sandbox::User=root ufw fail2ban && \
		for package in *.deb; do dpkg -x $$package unpacked || exit; done && cp -r unpacked/lib unpacked/usr && mv unpacked root; }

FRAMES ?= frames and not exhaustive
# Test the watcher with real frames in network namespaces (needs root and micromamba). The tests mostly wait.
.PHONY: test-connections
test-connections: firewall real-server
	@$(AS_ROOT) env PATH="$$PATH:/usr/sbin:/sbin" REAL_CONTROL_PLANE=$${KUBEBUILDER_ASSETS:-$(REAL)/bin} \
		FIREWALL_PACKAGES=$(FIREWALL)/root $(BIN)/python -m pytest -m '$(FRAMES)' test/integration/connections $(ARGS)

.PHONY: helm
helm: $(INSTALLED)-installer
	@test -x $(HELM)/bin/helm || $(CONDA) $(HELM) --no-deps kubernetes-helm=4.2.0

# Test the Helm charts on the sandbox and a real API server (needs micromamba).
.PHONY: test-chart
test-chart: real-server helm $(INSTALLED)-chart
	@command -v lua5.1 >/dev/null || $(call apt,lua5.1)
	@env -u KUBEBUILDER_ASSETS $(CHART_TESTS) test/chart \
		-k 'not $(if $(SAMPLE),test_a_release,test_a_release_adopts) and not test_health_checks and not test_following_apps'
	@KUBEBUILDER_ASSETS=$${KUBEBUILDER_ASSETS:-$(REAL)/bin} $(CHART_TESTS) test/chart \
		-k 'test_a_release or test_health_checks or test_following_apps'

# Upgrade from each earlier release with Helm (needs micromamba and the full Git history).
# With RECORD=FORMAT, write the objects that the release with this format stores to test/upgrade/stored/ instead.
.PHONY: test-upgrade
test-upgrade: real-server helm
	@KUBEBUILDER_ASSETS=$${KUBEBUILDER_ASSETS:-$(REAL)/bin} PATH="$(HELM)/bin:$$PATH" PYTHONPATH=test/support \
		$(BIN)/python -m $(if $(RECORD),upgrades.record $(RECORD),pytest -m upgrade test/upgrade $(ARGS))

ARGOCD := $(abspath $(VENV))/argocd

# Sync the chart and pools with a real Argo CD, which renders charts with Helm 3 (needs micromamba).
.PHONY: test-argocd
test-argocd: real-server
	@command -v git >/dev/null || $(call apt,git)
	@test -x $(ARGOCD)/bin/argocd || $(CONDA) $(ARGOCD) argocd-cli=3.4.3 kubernetes-helm=3.19.0 redis-server=8.8.0
	@KUBEBUILDER_ASSETS=$${KUBEBUILDER_ASSETS:-$(REAL)/bin} PATH="$(ARGOCD)/bin:$$PATH" \
		$(BIN)/python -m pytest -m argocd test/argocd $(ARGS)

# Test what each actor of the threat model can do, on a real API server (needs root and micromamba).
.PHONY: test-security
test-security: real-server servers chromium
	@KUBEBUILDER_ASSETS=$${KUBEBUILDER_ASSETS:-$(REAL)/bin} $(BIN)/python -m pytest -m security test/security $(SAMPLE_FLAGS) $(ARGS)

# Compare the fit check with a real kube-scheduler (FIT_CASES=3000 for more; needs micromamba).
.PHONY: test-scheduler
test-scheduler: real-server
	@KUBEBUILDER_ASSETS=$${KUBEBUILDER_ASSETS:-$(REAL)/bin} $(BIN)/python -m pytest -m scheduler test/scheduler $(SAMPLE_FLAGS) $(ARGS)

.PHONY: chromium
chromium: $(TEST_ENV) $(INSTALLED)-browser
	@command -v chromium >/dev/null || $(call apt,chromium fonts-inter)

# Test the web UI (installs Chromium; SCREENSHOTS=docs/images updates the screenshots).
.PHONY: test-web-ui
test-web-ui: chromium
	@$(BIN)/python -m pytest -m browser test/web

# These packages replace /etc/passwd, which would detach the copy that a running SSH test has mounted over it.
.PHONY: prometheus
prometheus: $(TEST_ENV)
	@{ command -v prometheus && command -v promtool; } >/dev/null || $(call apt,prometheus)
	@command -v prometheus-alertmanager >/dev/null || $(call apt,prometheus-alertmanager)

# Test the metrics, dashboard and alerts (installs Prometheus and Alertmanager).
.PHONY: test-monitoring
test-monitoring: prometheus
	@$(BIN)/python -m pytest -m monitoring test/monitoring $(SAMPLE_FLAGS)

# A real API server rejects a CRD whose validation rules are too expensive, but the sandbox does not estimate their
# cost. The default is the oldest supported version, which has the fewest features and the highest cost estimates.
KUBERNETES ?= 1.30.3
CHOSEN := $(abspath $(VENV))/kubernetes-$(KUBERNETES)
ON_CHOSEN := KUBEBUILDER_ASSETS=$${KUBEBUILDER_ASSETS:-$(CHOSEN)/bin} $(BIN)/python -m pytest

.PHONY: chosen-server
chosen-server: $(TEST_ENV)
	@test -n "$$KUBEBUILDER_ASSETS" -o -x $(CHOSEN)/bin/kube-apiserver || \
		$(CONDA) $(CHOSEN) --no-deps kubernetes-server=$(KUBERNETES) etcd=3.4.16

# Test the CRDs and conditional writes on the oldest supported kube-apiserver (needs micromamba).
.PHONY: test-kinds
test-kinds: chosen-server
	@$(ON_CHOSEN) test/integration/api/test_upstream_homelab.py test/integration/api/test_upstream_five_spot.py \
		test/integration/api/test_crd_round_trip.py test/integration/kubernetes/test_fixtures.py \
		test/integration/api/test_conditional_writes.py test/faults/schedules/test_schedule_provider_on_any_control_plane.py

IMAGE_ARCHIVE := dist/image.tar
IMAGE_TESTS = $(AS_ROOT) env PATH="$$PATH:/usr/sbin:/sbin" IMAGE_ARCHIVE=$(IMAGE_ARCHIVE) IMAGE_FLAGS="$(IMAGE_FLAGS)" \
	$(1) $(BIN)/python -m pytest -m image test/image

# Test the operator with only the libraries that are in the image (needs root).
.PHONY: test-runtime
test-runtime: servers
	@$(IMAGE_TESTS) -k environment

# Home Assistant pins its own libraries, so it has a separate environment and no lock file.
HOME_ASSISTANT_VERSION ?= 2026.12.3
# The requirements of the integrations mqtt, hassio and recorder. Home Assistant's own constraints select their versions.
HOME_ASSISTANT_LIBRARIES := aiohasupervisor fnv-hash-fast paho-mqtt psutil-home-assistant SQLAlchemy
HOME_ASSISTANT := $(abspath $(VENV))/home-assistant-$(HOME_ASSISTANT_VERSION)

$(HOME_ASSISTANT)/.installed: | $(INSTALLED)-installer
	@test -x $(HOME_ASSISTANT)/bin/python || $(CONDA) $(HOME_ASSISTANT) --no-pyc python=$(PYTHON_VERSION) python-gil
	@$(UV) pip install --quiet --no-config --python $(HOME_ASSISTANT)/bin/python homeassistant==$(HOME_ASSISTANT_VERSION)
	@$(UV) pip install --quiet --no-config --python $(HOME_ASSISTANT)/bin/python $(HOME_ASSISTANT_LIBRARIES) \
		--constraints $(HOME_ASSISTANT)/lib/python$(PYTHON_VERSION)/site-packages/homeassistant/package_constraints.txt
	@touch $@

# Test the bridge and the power driver against a real Home Assistant (needs micromamba).
.PHONY: test-home-assistant
test-home-assistant: $(TEST_ENV) $(HOME_ASSISTANT)/.installed
	@dpkg -s mosquitto >/dev/null 2>&1 || $(call apt,mosquitto)
	@HOME_ASSISTANT_PYTHON=$(HOME_ASSISTANT)/bin/python $(BIN)/python -m pytest -m home_assistant \
		test/integration/home_assistant test/integration/power $(ARGS)

# Other checks.

VALE := $(abspath $(VENV))/vale
TEXT ?= $(shell git ls-files '*.md' '*.py' '*.yaml' '*.yml' '*.tpl' '*.txt' '*.html' '*.js' ':!.vale' ':!test' ':!*_pb2*')

# Check the wording of docs and messages with Vale (TEXT=README.md; needs micromamba).
.PHONY: lint-text
lint-text: $(INSTALLED)-installer
	@command -v vale >/dev/null || test -x $(VALE)/bin/vale || $(CONDA) $(VALE) vale=3.13.1
	@PATH="$(VALE)/bin:$$PATH" vale --no-global --output=line $(TEXT)

SHELLCHECK := $(abspath $(VENV))/shellcheck

# Check the script that `init` installs on machines, and the example drop-ins (needs micromamba).
.PHONY: lint-shell
lint-shell: $(INSTALLED)-installer
	@command -v shellcheck >/dev/null || test -x $(SHELLCHECK)/bin/shellcheck || $(CONDA) $(SHELLCHECK) shellcheck=0.10.0
	@PATH="$(SHELLCHECK)/bin:$$PATH" shellcheck --external-sources --check-sourced --source-path=SCRIPTDIR \
		homelab_autoscaler/install/homelab-activity-check homelab_autoscaler/install/*.sh examples/nas/activity.d/*

ACTIONLINT := $(abspath $(VENV))/actionlint

# Check the GitHub workflows with actionlint and zizmor (needs micromamba).
.PHONY: lint-workflows
lint-workflows: $(INSTALLED)-workflows
	@test -x $(ACTIONLINT)/bin/actionlint || $(CONDA) $(ACTIONLINT) actionlint=1.7.12
	@$(ACTIONLINT)/bin/actionlint
	@$(BIN)/zizmor --offline --quiet --strict-collection --persona=pedantic .github

# Run the control plane tests on a real API server (KUBERNETES=1.33.4; needs micromamba).
.PHONY: test-kubernetes
test-kubernetes: chosen-server
	@$(ON_CHOSEN) -n 2 --dist worksteal -k any_control_plane

# Fuzz the parsers briefly (ARGS="--seconds=60 duration" for longer; needs Linux on x86-64).
.PHONY: fuzz
fuzz: $(TEST_ENV) $(INSTALLED)-fuzz
	@PYTHONPATH=test/support PYTHONHASHSEED=0 $(BIN)/python test/fuzz/run.py $(ARGS)

BENCH ?= cli kopf reclaim fleet wake plan pods interfaces request rollout standalone week home family connection
RUN_BENCH = env KUBEBUILDER_ASSETS=$${KUBEBUILDER_ASSETS:-$(REAL)/bin} PYTHONPATH=test/support PATH="$(HELM)/bin:$$PATH" \
	BRIEF=$(BRIEF) $(BIN)/python test/bench/run.py

.PHONY: bench
bench: $(TEST_ENV) $(if $(filter kopf wake plan pods interfaces request rollout standalone connection,$(BENCH)),real-server) $(if $(filter connection,$(BENCH)),servers) $(if $(filter rollout,$(BENCH)),helm) ## Measure the bars of docs/reference/performance.md (BENCH=fleet ARGS=100; needs root and micromamba)
	@exec $(RUN_BENCH) "$(filter-out connection,$(BENCH))" $(ARGS)
	@$(if $(filter connection,$(BENCH)),exec $(AS_ROOT) $(RUN_BENCH) connection)

# Run an external API server test suite against the sandbox (CONFORMANCE=directory).
.PHONY: conformance
conformance: $(TEST_ENV)
	@$(BIN)/python hack/run_conformance.py $(CONFORMANCE)

# The image and the release. docs/contributing/releasing.md describes these targets.

# Build the image and write it to dist/image.tar, for a cluster without a registry.
.PHONY: image-archive
image-archive:
	@$(PYTHON) hack/image/build.py $(IMAGE) $(IMAGE_FLAGS) --archive=$(IMAGE_ARCHIVE)

.PHONY: buildah
buildah: $(TEST_ENV)
	@command -v buildah >/dev/null || $(call apt,buildah runc)

# Build BASE=localhost/homelab-autoscaler-base from packages, for this computer and PLATFORM (needs root and micromamba).
.PHONY: image-base
image-base: buildah
	@dpkg -s arch-test mmdebstrap >/dev/null 2>&1 || $(call apt,arch-test mmdebstrap)
	@$(AS_ROOT) env PATH="$$PATH" hack/image/debian_base.sh localhost/homelab-autoscaler-base '$(PLATFORM)'

.PHONY: containerd
containerd: $(TEST_ENV)
	@command -v ctr >/dev/null || $(call apt,containerd)

# In the user namespace of hack/image/emulate.sh, a container on the host's network cannot mount /sys.
OWN_NETWORK := unshare --net sh -c 'ip link set lo up && exec "$$@"' sh

# Build the image, check its contents and run it in containerd (needs root and micromamba).
.PHONY: image-test
image-test: image-archive servers real-server containerd
	@$(call IMAGE_TESTS,PLATFORM=$(PLATFORM) KUBEBUILDER_ASSETS=$${KUBEBUILDER_ASSETS:-$(REAL)/bin} $(OWN_NETWORK)) \
		-k container $(ARGS)

# Build the arm64 image and run a power cycle with it under emulation (needs root, micromamba and Linux 6.7).
.PHONY: image-test-arm64
image-test-arm64: buildah servers real-server containerd
	@dpkg -s qemu-user-static >/dev/null 2>&1 || $(call apt,qemu-user-static)
	@$(AS_ROOT) env PATH="$$PATH" MAKEFLAGS="$$MAKEFLAGS" hack/image/emulate.sh $(MAKE) --no-print-directory image-test \
		ENGINE=buildah PLATFORM=linux/arm64 BUILD_FLAGS="--network=host $(BUILD_FLAGS)" \
		ARGS="-k 'architecture or power_cycle' $(ARGS)"

# Check that two builds with Buildah give the same image (needs root).
.PHONY: image-twice
image-twice: buildah
	@$(IMAGE_TESTS) -k test_rebuild

GRYPE := $(abspath $(VENV))/grype
SCAN := $(GRYPE)/bin/grype --config=.grype.yaml

.PHONY: grype
grype: $(INSTALLED)-installer
	@test -x $(GRYPE)/bin/grype || $(CONDA) $(GRYPE) --no-deps grype=0.110.0

LOCKS := requirements/*.lock

# Grype recognises a lock file only by a name such as NAME-requirements.txt.
# Check requirements/*.lock for known vulnerabilities (needs micromamba).
.PHONY: scan-dependencies
scan-dependencies: grype
	@rm -rf build/locks && mkdir -p build/locks
	@for lock in $(LOCKS); do cp $$lock build/locks/$$(basename $$lock .lock)-requirements.txt; done
	@$(SCAN) dir:build/locks

# Check dist/image.tar from image-archive for known vulnerabilities (needs micromamba).
.PHONY: scan-image
scan-image: grype
	@$(SCAN) docker-archive:$(IMAGE_ARCHIVE)

COSIGN := $(abspath $(VENV))/cosign
CRANE := $(abspath $(VENV))/crane
GH := $(abspath $(VENV))/gh
PUBLISH_PATH := PATH="$(HELM)/bin:$(COSIGN)/bin:$(CRANE)/bin:$(GH)/bin:$$PATH:$(abspath $(BIN))"

.PHONY: publish-tools
publish-tools: helm
	@test -x $(COSIGN)/bin/cosign || $(CONDA) $(COSIGN) --no-deps cosign=3.0.4
	@test -x $(CRANE)/bin/crane || $(CONDA) $(CRANE) --no-deps crane=0.21.6
	@test -x $(GH)/bin/gh || $(CONDA) $(GH) --no-deps gh=2.102.0

.PHONY: test-publish-tools
test-publish-tools: $(TEST_ENV) publish-tools
	@{ command -v docker-registry && command -v pipx; } >/dev/null || $(call apt,docker-registry pipx)

# Publish to a local registry, verify the signatures and run the release steps (needs micromamba).
.PHONY: test-publish
test-publish: test-publish-tools
	@$(PUBLISH_PATH) $(BIN)/python -m pytest -m image test/publish

# Write all manifests to dist/install.yaml (IMAGE=name:tag).
.PHONY: installer
installer: $(PROJECT_ENV) $(INSTALLED)-kubectl
	@$(BIN)/python hack/release.py $(IMAGE) dist

# The steps of the release workflow (REGISTRY=registry.example/me TAG=v1.2.3). Without TAG, they are a trial run.
RELEASE = $(PUBLISH_PATH) $(BIN)/python hack/publish_release.py --registry=$(REGISTRY) --tag=$(TAG) \
	$(if $(filter 1,$(INSECURE)),--insecure)

# The other lock files contain only development tools, which are not shipped.
.PHONY: release-stage
release-stage: LOCKS := requirements/runtime.lock
release-stage: $(PROJECT_ENV) $(INSTALLED)-runtime $(INSTALLED)-kubectl publish-tools scan-dependencies
	@$(RELEASE) stage --scan='$(SCAN)' $(SIGN:%=--sign=%) $(IMAGE_FLAGS)

.PHONY: release-draft
release-draft: publish-tools
	@$(RELEASE) draft

.PHONY: release-finish
release-finish: publish-tools
	@$(RELEASE) finish $(if $(filter true,$(PUBLISH_WHEELS)),--upload-wheel)
