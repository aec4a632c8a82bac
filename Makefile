# LedgerMQ: the whole build, one non-recursive Makefile. `make help` lists what can be asked of it.
#
#   make                       build/release: libraries in lib/, programs in bin/, tests in tests/
#   make FLAVOUR=asan          the same under build/asan (also: tsan, fuzz, coverage)
#   make B=/elsewhere          the same somewhere else, e.g. for two builds of one tree at a time
#   make CC=clang-22 V=1       another compiler; show the command lines
#   make -j1 CCACHE=           one job instead of one for each processor; no ccache, although it is installed
#   make WERROR=1              warnings are errors, as with CI=true
#   make check-unit ROOM=common     build and run the unit tests of one room, and nothing else
#
# Each room (folders that make one static library) describes itself in its room.mk, by six variables:
#   ROOMS       += id
#   id_DIRS     := ...                   its folders; their unit tests are in the same folders below tests/unit
#   id_SRCS     := ...                   what goes into its library
#   id_ARCHIVE  := libid.a               one static library per room
#   id_NEEDS    := room room ...         the rooms below it, nearest first, all of them: nothing is implied, so
#                                        that an include in the wrong direction fails to link as well
#   id_LIBS     := ...                   the system libraries it calls itself
# A room whose sources are not there yet gives an empty library; a program without its main.c is left out.

.DEFAULT_GOAL := all
.SUFFIXES:
.DELETE_ON_ERROR:
.SECONDARY:
MAKEFLAGS += --no-builtin-rules

FLAVOUR ?= release
B       ?= build/$(FLAVOUR)
GOALS   := $(or $(MAKECMDGOALS),all)

# $(call once,NAME,value), as the definition of NAME: the value is computed at its first use, and then kept.
once = $(eval $1 := $2)$($1)

# A -j on the command line overrides this one. An inner make shares the jobs of the outer.
ifeq ($(MAKELEVEL)$(filter -j% j% --jobs%,$(MAKEFLAGS) $(shell echo "$$MAKEFLAGS")),0)
MAKEFLAGS += -j$(or $(shell deploy/make/jobs.sh),1)
endif

# Goals that do more than build, as in `make clean all`, must not overlap. Each gets a make of its own, in their order.
ifneq ($(and $(word 2,$(GOALS)),$(filter-out all tests unit-tests system-test-programs $(B)/%,$(GOALS))),)
.NOTPARALLEL:
.PHONY: $(GOALS)
$(sort $(GOALS)):
	+@$(MAKE) --no-print-directory ALL_GOALS='$(GOALS)' $@
else # to the end of this file

# ---- Configuration -----------------------------------------------------------------------------------------
# CONFIG=DIR/config.mk selects what configure has written in another folder.
CONFIG := config.mk
# A fresh clone has no config.mk: make finds it missing, follows the rules below and starts over.
# These goals do without, so that they never install or configure anything.
ifneq ($(filter-out help clean distclean format docs durations check-release,$(GOALS)),)
include $(CONFIG)
endif

# Packages are installed before anything is compiled, for all goals at once: sudo may ask for a password, and whoever
# typed `make check` is still there then.
ALL_GOALS := $(GOALS)
PACKAGES := build
ifneq ($(filter check check-long check-changed check-lint check-system check-console check-clients check-sdks check-conformance check-migration chaos chaos-power chaos-long chaos-cluster fuzz fuzz-seeds bench bench-peers,$(ALL_GOALS)),)
PACKAGES += check
endif
ifneq ($(filter check-clients check-conformance check-migration demo-migrate chaos chaos-power chaos-long chaos-cluster check-arm64-chaos,$(ALL_GOALS)),)
PACKAGES += clients
endif
PACKAGES += $(if $(filter check-sdks,$(ALL_GOALS)),sdks)
PACKAGES += $(if $(filter dist,$(ALL_GOALS)),dist docs) $(if $(filter check-arm64-%,$(ALL_GOALS)),dist check)
PACKAGES += $(if $(filter bench-peers,$(ALL_GOALS)),peers)
# Without it one test is skipped, which CI does not allow. Its package starts a service, so it is installed only there.
ifeq ($(CI),true)
PACKAGES += $(if $(filter check check-long check-changed check-system,$(ALL_GOALS)),promtool)
endif
ifneq ($(filter lint,$(ALL_GOALS)),)
PACKAGES += lint
endif
PACKAGES += $(if $(filter mutate coverage,$(ALL_GOALS)),check mutate)
ifneq ($(filter check-console pictures,$(ALL_GOALS)),)
PACKAGES += console
endif
ifneq ($(filter demo-orders demo-scores demo-nameservers demo-outage demo-sites,$(ALL_GOALS)),)
PACKAGES += demo
endif

config.mk: config.mk.in configure
	@if test -x config.status; then ./config.status --recheck && ./config.status; else ./configure; fi
	@touch $@

configure: configure.ac
	@deploy/install-deps.sh $(PACKAGES)
	autoconf

# ---- Flags -------------------------------------------------------------------------------------------------
# A newer compiler's warning must not stop a user's build.
WERROR   ?= $(if $(filter true,$(CI)),1)
WARNINGS := -Wall -Wextra $(if $(filter 1,$(WERROR)),-Werror) \
  -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wpointer-arith

# $(call accepted,flag): the flag, if the compiler knows it.
accepted = $(shell $(CC) -Werror $1 -E - </dev/null >/dev/null 2>&1 && echo $1)

# Assertions (common/base/ensure.h) are on in every flavour.
# _FORTIFY_SOURCE warns when nothing is optimised; some compilers define it themselves.
flavour_release := $(if $(filter -O1 -O2 -O3 -Os,$(CFLAGS)),-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2) -fno-plt
# GCC for x86 would clear and copy structs with `rep` instructions, which are slow for a few hundred bytes.
flavour_release += $(call accepted,-mstringop-strategy=libcall)
# With this analysis, GCC 14.2 drops stores to a buffer whose reader also gets the address of an unused local, as
# digest_bytes_twice could (broker/state/base/hash.h). Other code could meet the same bug, so it is off.
flavour_release += $(call accepted,-fno-ipa-modref)
# Full debug information takes a fifth of the compiler's time. With -g, GCC follows local variables less closely, and
# the console and the tools describe only functions and lines. The machine code is the same; -g2 describes everything.
ifeq ($(FLAVOUR)$(filter -g%,$(CFLAGS)),release-g)
flavour_release += $(call accepted,-fno-var-tracking-assignments)
$(B)/obj/admin/%.o $(B)/obj/console/%.o $(B)/obj/tools/%.o: private ALL_CFLAGS += -g1
endif
# -O1 -g1 compiles a third faster than -O2 -g, and reports still name files and lines. For a debugger, say -Og -g.
# At -O1 GCC knows less about values and gives false warnings, so two kinds are errors in the release build only.
SANITIZER_CFLAGS ?= -O1 -g1 $(if $(findstring clang,$(CC)),,-Wno-error=format-truncation -Wno-error=restrict)
flavour_asan    := $(SANITIZER_CFLAGS) -fsanitize=address,undefined -fno-sanitize-recover=all
flavour_tsan    := $(SANITIZER_CFLAGS) -fsanitize=thread
flavour_fuzz    := -O1 -g1 -fsanitize=address,undefined -fno-sanitize-recover=all -fsanitize=fuzzer-no-link
# The counters are in mapped files (%c), one for each program (%m), so that those of a killed process count too.
flavour_coverage = -O1 -g0 -fprofile-instr-generate=$(abspath $(B))/profiles/%m%c.profraw -fcoverage-mapping \
  -fprofile-update=atomic -mllvm -runtime-counter-relocation -Wno-unused-command-line-argument
link_release    := -Wl,-z,relro,-z,now
ifeq ($(filter $(FLAVOUR),release asan tsan fuzz coverage),)
$(error FLAVOUR is one of release, asan, tsan, fuzz, coverage; not "$(FLAVOUR)")
endif
# libFuzzer and source-based coverage come with clang only.
ifneq ($(filter fuzz coverage,$(FLAVOUR)),)
CC := clang-22
endif

ALL_CPPFLAGS := -I. -I$(B)/gen -D_GNU_SOURCE -DLEDGERMQ_VERSION='"$(PACKAGE_VERSION)"' \
  $(sort $(EVENT_CFLAGS) $(PROTOBUF_C_CFLAGS) $(LMDB_CFLAGS) $(ZLIB_CFLAGS) $(LZ4_CFLAGS) \
  $(ZSTD_CFLAGS) $(CRYPT_CFLAGS) $(OPENSSL_CFLAGS) $(YAML_CFLAGS) $(NGHTTP2_CFLAGS)) $(CPPFLAGS)
ALL_CFLAGS   := -std=c23 -pthread $(strip $(WARNINGS) $(PLATFORM_CFLAGS)) -fno-omit-frame-pointer -fstack-protector-strong \
  $(CFLAGS) $(flavour_$(FLAVOUR))
ALL_LDFLAGS  := -pthread -Wl,--as-needed $(flavour_$(FLAVOUR)) $(link_$(FLAVOUR)) $(LDFLAGS)

# ccache is used if it is installed and can write its cache.
CCACHE ?= $(call once,CCACHE,$(if $(findstring ccache,$(CC)),,$(shell \
  ccache $(CC) -c -x c /dev/null -o /dev/null 2>/dev/null && echo ccache)))
# $(call compile,flags): the recipe of an object.
compile = $(call say,CC,$<) test -d $(@D) || mkdir -p $(@D) && \
  $(CCACHE) $(CC) $(ALL_CPPFLAGS) $1 -MMD -MP -c -o $@ $<

include $(wildcard deploy/make/output.mk)

# $(call remember,text): rewrites the target only when the text differs, so that what depends on it is built
# again when the flags, the compiler or a list of files changed, and only then.
remember = @mkdir -p $(@D); printf '%s\n' '$(subst ','\'',$1)' | cmp -s - $@ || printf '%s\n' '$(subst ','\'',$1)' >$@

FORCE:
.PHONY: FORCE

# Neither -Werror nor ccache changes an object, so `sudo make install` compiles nothing again for lack of them.
$(B)/flags: FORCE
	$(call remember,$(CC) $(ALL_CPPFLAGS) $(filter-out -Werror,$(ALL_CFLAGS)) $(PIC_CFLAGS) $(ALL_LDFLAGS))

# ---- Rooms -------------------------------------------------------------------------------------------------
# $(call subtree,folder): the folders there and below that hold C files. $(call sources,folders): their C files.
subtree = $(patsubst %/,%,$(sort $(dir $(wildcard $1/*.c $1/*/*.c $1/*/*/*.c))))
sources = $(wildcard $(1:%=%/*.c))

ROOMS :=
include $(wildcard proto/room.mk common/room.mk common/*/room.mk dledger/*/room.mk dledger/room.mk broker/*/room.mk \
  routes/room.mk nameserver/room.mk client/room.mk admin/room.mk tools/room.mk tools/*/room.mk console/room.mk)

# $(call archives,rooms) and $(call syslibs,rooms): what a program made of these rooms is linked with.
archives = $(foreach r,$1,$(B)/lib/$($r_ARCHIVE))
syslibs  = $(foreach r,$1,$($r_LIBS)) $(LIBS)
# A room and all below it.
with_below = $1 $($1_NEEDS)

PROTO_HEADERS := $(patsubst %.proto,$(B)/gen/%.pb-c.h,$(wildcard proto/*.proto))
OBJECTS :=

# Only rooms that need the generated headers wait for them.
define room_rules
$1_OBJECTS := $$(patsubst %.c,$(B)/obj/%.o,$$(patsubst $(B)/%,%,$($1_SRCS)))
OBJECTS += $$($1_OBJECTS)
parts_$(B)/lib/$($1_ARCHIVE) := $$($1_OBJECTS)
$$($1_OBJECTS): | $(if $(filter proto,$1 $($1_NEEDS)),$(PROTO_HEADERS))
$(B)/lib/$($1_ARCHIVE): $$($1_OBJECTS) $(B)/lib/$1.list
	$$(call say,AR,$$@) rm -f $$@ && $$(AR) rcs $$@ $$($1_OBJECTS)
$(B)/lib/$1.list: FORCE
	$$(call remember,$$($1_OBJECTS))
endef
$(foreach r,$(ROOMS),$(eval $(call room_rules,$r)))

# $(call program,name,objects,rooms,more link flags) gives the rule that links $(B)/name.
define program
OBJECTS += $2
parts_$(B)/$1 := $2 $(call archives,$3)
$2: | $(if $(filter proto,$3),$(PROTO_HEADERS))
$(B)/$1: $2 $(call archives,$3) $(B)/flags
	$$(call say,LINK,$$@) mkdir -p $$(@D) && \
	$$(CC) $$(ALL_LDFLAGS) -o $$@ $2 $(call archives,$3) $(call syslibs,$3) $4
endef

# `make mutate` writes these files, in a build directory of its own. They take the place of the real ones.
$(B)/obj/%.o: $(B)/mutated/%.c $(B)/flags
	$(call compile,$(ALL_CFLAGS) $(EXTRA_CFLAGS) -w)

$(B)/obj/%.o: %.c $(B)/flags
	$(call compile,$(ALL_CFLAGS) $(EXTRA_CFLAGS))

# protoc-gen-c's code is not ours to keep free of warnings.
$(B)/obj/gen/%.o: $(B)/gen/%.c $(B)/flags
	$(call compile,$(ALL_CFLAGS) -w)

$(B)/gen/%.pb-c.c $(B)/gen/%.pb-c.h: %.proto
	$(call say,PROTOC,$<) mkdir -p $(B)/gen && \
	$(PROTOC) --plugin=protoc-gen-c=$(PROTOC_GEN_C) --c_out=$(B)/gen $<

# ---- Programs ----------------------------------------------------------------------------------------------
PROGRAMS :=
BROKER_ROOMS := $(call with_below,broker)

# The commit for --version: COMMIT=, or that of this clone or archive. If none can be found, the last one stays.
COMMIT ?= $(shell { test -e .git && git rev-parse HEAD || cat deploy/archive-commit.txt; } 2>/dev/null | grep -o '^[0-9a-f]\{12\}')
$(B)/gen/commit.c: FORCE
	$(if $(or $(COMMIT),$(if $(wildcard $@),,none)),$(call remember,const char version_commit[] = "$(or $(COMMIT),unknown)";))

# $(call installed,name,main.c and friends,rooms,more link flags): a program that `make install` installs, if its source is there.
define installed
PROGRAMS += $(B)/bin/$1
$(call program,bin/$1,$(2:%.c=$(B)/obj/%.o) $(B)/obj/gen/commit.o,$3,$4)
endef
$(if $(wildcard nameserver/main.c),$(eval $(call installed,mqnamesrv,nameserver/main.c,$(call with_below,nameserver))))
# The LTO objects precede the archives, and so replace their members. clang would need another linker.
# `make LTO=` does without.
include broker/send_path.mk
NO_LTO := $(filter-out release,$(FLAVOUR))$(wildcard $(B)/mutated)$(findstring clang,$(shell $(CC) --version))
COLD_OBJECTS := $(patsubst %,$(B)/obj/%/%.o,admin tools/mqrecover console tools/mqadmin tools/mqmigrate \
  tests/fuzz tests/scenario tests/sim)
# The demos and `make check` save that time, unless CI runs them or the tuned broker has been built here before.
ifeq ($(filter-out demo demo-% check check-long check-changed,$(GOALS))$(filter true,$(CI))$(wildcard $(B)/lto),)
export LTO ?=
# They also describe only functions and lines, which saves a seventh of the compiler's time.
ifeq ($(FLAVOUR)$(filter -g%,$(CFLAGS))$(TEST_DEBUG),release-g)
$(B)/obj/%.o: private ALL_CFLAGS += -g1
endif
# They hardly optimize code that serves no client, which compiles over a third faster. GCC then gives three kinds of
# false warnings.
ifeq ($(NO_LTO)$(LTO)$(WERROR)$(filter -O%,$(CFLAGS)),-O2)
$(COLD_OBJECTS): private ALL_CFLAGS += -Og -Wno-format-truncation -Wno-maybe-uninitialized -Wno-restrict
endif
endif
LTO ?= $(filter -O2 -O3,$(CFLAGS))
BROKER_LTO := $(if $(NO_LTO),,$(if $(LTO),$(SEND_PATH:%.c=$(B)/lto/%.o)))
LTO_CFLAGS := $(filter-out -Werror,$(ALL_CFLAGS)) -w -O3 -flto=2 --param max-inline-insns-auto=100 --param inline-unit-growth=100
$(B)/lto/flags: FORCE
	$(call remember,$(CC) $(ALL_CPPFLAGS) $(LTO_CFLAGS) $(BROKER_LTO))
$(B)/lto/%.o: %.c $(B)/lto/flags
	$(call compile,$(LTO_CFLAGS))
$(eval $(call installed,mqbroker,broker/process/main.c $(BROKER_LTO),$(BROKER_ROOMS),$(if $(BROKER_LTO),$$(LTO_CFLAGS))))
$(B)/bin/mqbroker: $(B)/lib/mqbroker.list
$(B)/lib/mqbroker.list: FORCE
	$(call remember,$(BROKER_LTO))
$(eval $(call installed,mqrecover,$(wildcard tools/mqrecover/*.c tools/mqrecover/*/*.c),admin client $(BROKER_ROOMS)))
$(eval $(call installed,mqconsole,console/main.c,$(call with_below,console)))
$(eval $(call installed,mqmigrate,$(wildcard tools/mqmigrate/*.c),$(call with_below,migrate)))
$(foreach t,$(filter-out mqmigrate mqrecover,$(TOOLS)),$(eval $(call installed,$t,$(wildcard tools/$t.c) $(call sources,$(call subtree,tools/$t)),$(call with_below,tools))))

# ---- The client library, for others ------------------------------------------------------------------------
# It carries the parts of common/ it needs, in the same objects as our programs, and shows the names
# declared in its public header only: both forms can live in a program which has its own log_write() or buf_new().
CLIENT_HEADER := $(wildcard client/ledgermq.h)
ifneq ($(CLIENT_HEADER),)
CLIENT_SONAME  := libledgermq.so.0
CLIENT_SHARED  := $(B)/lib/libledgermq.so.$(PACKAGE_VERSION)
CLIENT_STATIC  := $(B)/lib/libledgermq.a
CLIENT_OBJECTS := $(client_OBJECTS) $(common_OBJECTS)
CLIENT_LIBS    := $(call syslibs,client common)

# Without interposition the compiler inlines as it does for a program.
PIC_CFLAGS := $(if $(filter release,$(FLAVOUR)),-fPIC -fno-semantic-interposition -ffunction-sections)
$(CLIENT_OBJECTS): private ALL_CFLAGS += $(PIC_CFLAGS)

# The public names: whatever looks like lmq_name( in the header.
$(B)/gen/ledgermq.names: $(CLIENT_HEADER)
	@mkdir -p $(@D) && grep -o '\blmq_[a-z0-9_]*(' $< | tr -d '(' | sort -u >$@
$(B)/gen/ledgermq.map: $(B)/gen/ledgermq.names
	@{ echo 'LEDGERMQ_0 { global:'; sed 's/$$/;/' $<; echo 'local: *; };'; } >$@
$(B)/lib/client-pic.list: FORCE
	$(call remember,$(CLIENT_OBJECTS))

# nodelete: a thread that waits for DNS may outlive its client, and dlclose must not take its code away.
# `make dist` sets CLIENT_LDFLAGS to folders of static libraries, whose names the version script then hides.
$(CLIENT_SHARED): $(CLIENT_OBJECTS) $(B)/gen/ledgermq.map $(B)/lib/client-pic.list
	$(call say,LINK,$@) $(CC) $(CLIENT_LDFLAGS) $(ALL_LDFLAGS) -shared -Wl,-soname,$(CLIENT_SONAME) -Wl,-z,defs,-z,nodelete -Wl,--gc-sections \
	  -Wl,--version-script,$(B)/gen/ledgermq.map -o $@ $(CLIENT_OBJECTS) $(CLIENT_LIBS) && \
	ln -sf $(@F) $(@D)/$(CLIENT_SONAME) && ln -sf $(CLIENT_SONAME) $(@D)/libledgermq.so

# One relocatable object in an archive, all other names made local.
$(CLIENT_STATIC): $(CLIENT_OBJECTS) $(B)/gen/ledgermq.names $(B)/lib/client-pic.list
	$(call say,AR,$@) rm -f $@ && $(CC) -r -nostdlib -o $(B)/obj/ledgermq.o $(CLIENT_OBJECTS) && \
	$(OBJCOPY) --keep-global-symbols=$(B)/gen/ledgermq.names $(B)/obj/ledgermq.o && $(AR) rcs $@ $(B)/obj/ledgermq.o

# On some systems the static OpenSSL needs more libraries than the shared one.
OPENSSL_STATIC_LIBS = $(shell pkg-config --static --libs openssl 2>/dev/null)
# Made anew each time: prefix may be given to `make install` only. After `sudo make install` the old one is root's, which
# its next writer can remove but not change.
$(B)/lib/ledgermq.pc: deploy/ledgermq.pc.in FORCE
	@mkdir -p $(@D) && rm -f $@ && \
	sed -e 's|@prefix@|$(prefix)|' -e 's|@exec_prefix@|$(exec_prefix)|' -e 's|@libdir@|$(libdir)|' \
	  -e 's|@includedir@|$(includedir)|' -e 's|@version@|$(PACKAGE_VERSION)|' -e 's|@libs@|$(strip $(CLIENT_LIBS) $(OPENSSL_STATIC_LIBS))|' $< >$@

# A library with a sanitizer's calls in it is of no use to others.
ifeq ($(FLAVOUR),release)
CLIENT_LIBRARIES := $(CLIENT_SHARED) $(CLIENT_STATIC)
else
# Python cannot load it either, so system tests in Python get that of a release build.
PLAIN := $(if $(filter file,$(origin B)),build/release,$(B)/release)
check system-test-programs: $(B)/lib/libledgermq.so
$(B)/lib/libledgermq.so: FORCE
	+$(MAKE) FLAVOUR=release B=$(PLAIN) $(PLAIN)/lib/$(notdir $(CLIENT_SHARED))
	@mkdir -p $(@D) && ln -sf $(abspath $(PLAIN))/lib/$(@F) $@
endif
endif

# ---- Tests and examples ------------------------------------------------------------------------------------
include $(wildcard tests/programs.mk)

# Programs to copy from: client/examples/<name>.c each. They see what a user sees, the library's header.
EXAMPLES := $(patsubst client/examples/%.c,$(B)/bin/%,$(wildcard client/examples/*.c))
$(B)/obj/client/examples/%.o: EXTRA_CFLAGS := -Iclient
$(foreach t,$(EXAMPLES:$(B)/%=%),$(eval $(call program,$t,$(B)/obj/client/examples/$(notdir $t).o,client common,\
  $(if $(filter bin/order_payment,$t),$(SQLITE_LIBS)))))

-include $(wildcard $(sort $(OBJECTS:.o=.d)))
# The first tuned build replaces all that a demo has compiled, which lacks type information and was not made with -Werror.
$(sort $(OBJECTS)): $(if $(BROKER_LTO),$(B)/lto/flags)

# `make changed-objects SINCE=COMMIT` compiles the files that have changed, and for a header the source of its name.
# In a history that is too short, that is all of them.
ifneq ($(filter changed-objects,$(GOALS)),)
CHANGED_FILES := $(shell git diff --name-only '$(SINCE)' -- '*.[ch]' 2>/dev/null || git ls-files '*.c')
.PHONY: changed-objects
changed-objects: $(filter $(patsubst %,$(B)/obj/%.o,$(basename $(CHANGED_FILES))),$(OBJECTS))
endif

packages:
	@deploy/install-deps.sh $(PACKAGES)
ifneq ($(strip $(PACKAGES)),build)
$(OBJECTS) $(PROTO_HEADERS): | packages
endif

# ---- Goals -------------------------------------------------------------------------------------------------
# tests/run.sh runs test programs and counts them; see there. Scripts find the programs in $BIN.
RESULTS := $(B)/results
BIN     := $(abspath $(B)/bin)
export B BIN CROSS_EMULATOR FLAVOUR NM RESULTS

SIM_SECONDS     ?= 60
SIM_HOURS       ?= 72
SEED            ?= 1
COUNT           ?= 1
FUZZ_SECONDS    ?= 60
CHAOS_SECONDS   ?= 60
REPEAT          ?= 20

include $(wildcard tests/selection.mk)
RUN       := tests/run.sh
begin      = @rm -f $(RESULTS)
total      = $(RUN) --total

.PHONY: all tests help packages check check-unit check-scenario check-lint check-sim check-system check-console check-clients
.PHONY: check-long check-changed durations
.PHONY: check-sdks check-conformance check-migration check-corpus check-release lint unit-tests system-test-programs
.PHONY: sim sim-long chaos bench demo demo-backlog demo-orders demo-scores demo-nameservers demo-outage demo-archive demo-sites demo-migrate demo-secure fuzz fuzz-seeds format install install-system deb python uninstall clean distclean

# What the goals build. The manual's first steps use mqadmin after the demo.
parts_all        := $(PROGRAMS) $(CLIENT_LIBRARIES) $(call archives,$(ROOMS))
parts_install    := $(parts_all)
parts_demo       := $(addprefix $(B)/bin/,mqbroker mqnamesrv mqconsole mqperf mqadmin)
parts_check      := $(parts_all) $(SYSTEM_HELPERS) $(EXAMPLES) $(SIM) $(ROOM_TESTS) $(SCENARIOS) $(FUZZ_TARGETS)
parts_check-unit := $(ROOM_TESTS)
parts_tests      := $(parts_check) $(CHAOS_LOADS) $(BENCHES)

ifeq ($(FLAVOUR),fuzz)
all: $(FUZZ_TARGETS)
else
all: $(parts_all) ## build libraries and programs (the default)
endif

tests: $(parts_tests) ## build the test programs as well

unit-tests: $(UNIT_TESTS) ## build only the unit test programs

check: $(parts_check) packages ## run unit, scenario, lint, a short simulation, the fuzz corpus and system tests
	$(begin)
	@CK_EXCLUDE_TAGS=long $(RUN) $(sim) -- $(quick_system) -- $(quick_lint) -- $(unit) -- $(scenario) -- $(corpus); \
	$(total)

check-long: $(LONG_UNIT_TESTS)
check-long: system-test-programs $(SIM) packages ## full-size limits, demos, the harness's own tests and more seeds
	$(begin)
	@$(RUN) $(long); $(total)

check-changed: packages ## the tests changed SINCE=origin/main, committed or not, REPEAT=20 times on busy processors
	$(begin)
	@tests/repeat.sh '$(REPEAT)' $(changed)

durations: ## record how long the tests took in their last run, so that the longest start first
	@$(RUN) --record

check-unit: $(ROOM_TESTS) ## unit tests: all, those of ROOM=, or with UNIT_SHARE=2/5 a fifth
	$(begin)
	@$(RUN) $(unit); $(total)

check-scenario: $(SCENARIOS) ## transcripts of tests/scenario
	$(begin)
	@$(RUN) $(scenario); $(total)

check-lint: packages all ## formatting, direction of dependencies, links, and other rules about the text
	$(begin)
	@$(RUN) $(lint); $(total)

# Not a part of `make check`, which needs nothing but Debian's packages: four of these tools come from PyPI and npm.
lint: export LINT_CFLAGS = -std=c23 $(ALL_CPPFLAGS) -Iclient
lint: packages $(PROTO_HEADERS) ## clang-tidy, ruff, shellcheck, eslint, go vet, mypy and tsc on new files, all or FILES=
	@$(if $(FILES),,tests/lint/linters/test_run.py && )tests/lint/linters/run.py $(FILES)

check-sim: $(SIM) ## SIM_CHECK_COUNT=1000 seeds from SEED=1 on, of SIM_SECONDS=60 simulated seconds each
	$(begin)
	@$(RUN) $(sim); $(total)

check-corpus: $(FUZZ_TARGETS) ## each fuzz target once on each of its seeds
	$(begin)
	@$(RUN) $(corpus); $(total)

system-test-programs: all $(SYSTEM_HELPERS) $(EXAMPLES)

# tests/system/installed finds these scripts beside the programs, as they are installed.
tests system-test-programs: $(B)/bin/mqinit $(B)/bin/mqtls
$(B)/bin/mqinit $(B)/bin/mqtls: $(B)/bin/mq%: deploy/%.sh
	@install -D -m 755 $< $@

check-system: system-test-programs packages ## real processes, tests/system; SYSTEM_SHARE=2/5 for a fifth of them
	$(begin)
	@$(RUN) $(system); $(total)

check-console: all $(TRACED) $(FRAGILE) $(EXAMPLES) packages ## tests/console: with a browser, Prometheus and the API's description
	$(begin)
	@$(RUN) system $(CONSOLE_TESTS); $(total)

.PHONY: pictures
pictures: all $(EXAMPLES) packages ## every page of the console, on the demo, into build/pictures
	BIN=$(abspath $(B)/bin) /usr/bin/python3 -B tests/console/pictures.py build/pictures

check-clients: all $(TRACED) packages ## unmodified RocketMQ clients against a three-replica cluster, all or SUITES=
	deploy/check-clients.sh $(SUITES)

check-sdks: all packages ## RocketMQ 5's unmodified gRPC SDKs, all or SDKS= (java go python node rust)
	BIN=$(abspath $(B)/bin) python3 -B tests/clients/sdks/run.py $(SDKS)

check-conformance: all packages ## the same requests to LedgerMQ and to Apache RocketMQ, with the answers compared; ONLY=histories SEED= HISTORY_SECONDS=60
	tests/conformance/run.sh

check-migration: all $(FRAGILE) packages ## mqmigrate against Apache RocketMQ, all or SUBJECTS=
	BIN=$(abspath $(B)/bin) python3 -B tests/migration/run.py $(SUBJECTS)

check-release: ## all of CI that has not yet passed on this commit, or its STEPS=
	.ci/run $(or $(STEPS),--all)

sim: $(SIM) ## one or more simulator runs: SEED=1 COUNT=1 SIM_SECONDS=60
	$(SIM) --seed $(SEED) --count $(COUNT) --seconds $(SIM_SECONDS)

sim-long: $(SIM) ## one simulated cluster for SIM_HOURS=72, in which nothing may grow
	$(SIM) --seed $(SEED) --hours $(SIM_HOURS)

chaos: all packages $(CHAOS_LOADS) ## kills and partitions under load for CHAOS_SECONDS=60, then power cuts; LOAD=java for Java clients
	CHAOS_SECONDS=$(CHAOS_SECONDS) $(if $(LOAD),LOAD=$(LOAD) )tests/chaos/run.sh

include $(wildcard tests/chaos/power.mk)
chaos-power: packages ## only the power cuts and operating procedures: CUTS= PROCEDURES= CLUSTERS= SEED= ONLY= OPEN=
chaos-long: packages ## 1,000 power cuts and 200 procedures
chaos-cluster: packages ## generated histories of operations and faults on a whole cluster: SEEDS= CHAOS_MINUTES= JOBS= BIN=

bench: all packages $(BENCHES) $(B)/bin/small_map.so $(B)/bin/longest_turn.so ## measure, with the raw disk figure of the same minute
	bench/run.sh

.PHONY: bench-peers
bench-peers: packages $(addprefix $(B)/bin/,mqbroker mqnamesrv mqadmin mqperf) $(PEER_PROGRAMS) ## compare with RocketMQ, Kafka and NATS: SYSTEMS= LOADS= REPETITIONS=5 RUN_SECONDS=12
	python3 -B bench/peers/compare.py

demo: $(parts_demo) ## cluster up, leader killed under load, verdict; with KEEP=1 cluster and console stay up
	demo/demo.sh

demo-backlog: all $(B)/bin/shop ## a shop with a slow, a stuck and an abandoned group, to look at in the console
	demo/demo-backlog.sh

demo-orders: $(parts_demo) packages $(B)/bin/order_payment ## orders and payments in transactions, while database and leader are gone
	demo/demo-orders.sh

demo-scores: $(parts_demo) packages $(B)/bin/score ## 100,000 users' points in order, while leaders are killed
	demo/demo-scores.sh

demo-nameservers: $(parts_demo) packages $(B)/bin/till ## clients go on, and new ones start, while no nameserver is there
	demo/demo-nameservers.sh

demo-outage: all packages $(B)/bin/till ## 1,000,000 payments while all brokers are dead; the sender is killed in its replay
	demo/demo-outage.sh

demo-archive: all ## a backlog of ten times the local log is read back; then all replicas are destroyed and restored
	demo/demo-archive.sh

demo-sites: all packages $(B)/bin/till ## a planned switch to a standby site, a lost site, and the way back
	demo/demo-sites.sh

demo-migrate: all packages ## a RocketMQ master and slave move to LedgerMQ under the load of Java clients
	BIN=$(abspath $(B)/bin) python3 -B demo/demo-migrate.py

demo-secure: all ## a cluster is closed under load, with TLS and keys; then attempts to get in are refused
	demo/secure.sh

ifeq ($(FLAVOUR),fuzz)
fuzz: $(FUZZ_TARGETS)
	tests/fuzz/run.sh $(FUZZ_SECONDS) $(FUZZ_TARGETS)
fuzz-seeds: $(FUZZ_TARGETS)
	tests/fuzz/add-seeds.sh $(FUZZ_TARGETS)
else
fuzz: ## every fuzz target for FUZZ_SECONDS=60
fuzz-seeds: ## make seeds of the inputs with which `make fuzz` has reached new code
fuzz fuzz-seeds: packages
	+$(MAKE) FLAVOUR=fuzz B=$(if $(filter file,$(origin B)),build/fuzz,$(B)/fuzz) $@
endif

include $(wildcard tests/mutation/goals.mk docs/site/site.mk)

format: ## put all C into the shape of .clang-format
	tests/lint/check-format.py --write

datadir ?= $(prefix)/share
mandir  ?= $(prefix)/share/man
docdir  ?= $(prefix)/share/doc/ledgermq
bashdir ?= $(prefix)/share/bash-completion/completions
zshdir  ?= $(prefix)/share/zsh/site-functions
# $(call install_help,page,path): what `mqadmin help page` prints.
install_help = install -D -m 644 /dev/null $(DESTDIR)$2 && $(CROSS_EMULATOR) $(B)/bin/mqadmin help $1 >$(DESTDIR)$2

SCRIPTS    := mqinit mqshutdown mqtls
# The pages keep their places, so that the links between them work.
# The other Compose files need images that only the source can build.
COMPOSE    := one-broker.yaml one-group.yaml three-groups.yaml parts.yaml console.yaml monitoring.yaml balancer.Dockerfile haproxy.cfg
DATA_FILES := $(wildcard $(addprefix deploy/,prometheus/*.* grafana/*.* grafana/provisioning/*/*.yml notify/*.py $(COMPOSE:%=compose/%)))
install: all $(if $(CLIENT_HEADER),$(B)/lib/ledgermq.pc) ## DESTDIR= and prefix= as usual
	install -d $(DESTDIR)$(bindir) $(DESTDIR)$(libdir)/pkgconfig $(DESTDIR)$(includedir)
	$(if $(PROGRAMS),install -m 755 $(PROGRAMS) deploy/mqshutdown $(DESTDIR)$(bindir))
	install -m 755 deploy/init.sh $(DESTDIR)$(bindir)/mqinit
	install -m 755 deploy/tls.sh $(DESTDIR)$(bindir)/mqtls
	sed -i "s/^version=.*/version='$$($(CROSS_EMULATOR) $(B)/bin/mqadmin --version | cut -d' ' -f2-)'/" $(SCRIPTS:%=$(DESTDIR)$(bindir)/%)
	deploy/man-pages.sh $(DESTDIR)$(bindir) $(DESTDIR)$(mandir)/man1 $(notdir $(PROGRAMS)) $(SCRIPTS)
	deploy/install-manual.sh $(DESTDIR)$(docdir)
	$(call install_help,bash,$(bashdir)/mqadmin)
	$(call install_help,zsh,$(zshdir)/_mqadmin)
	for f in $(DATA_FILES:deploy/%=%); do \
	  install -D -m $$(test -x deploy/$$f && echo 755 || echo 644) deploy/$$f $(DESTDIR)$(datadir)/ledgermq/$$f || exit; \
	done
	tar -C deploy -c rocketmq-home | tar -x --no-same-owner -C $(DESTDIR)$(datadir)/ledgermq
	chmod -R u=rwX,go=rX $(DESTDIR)$(datadir)/ledgermq/rocketmq-home
ifneq ($(CLIENT_LIBRARIES),)
	install -m 644 $(CLIENT_HEADER) $(DESTDIR)$(includedir)
	install -m 644 $(CLIENT_STATIC) $(DESTDIR)$(libdir)
	install -m 755 $(CLIENT_SHARED) $(DESTDIR)$(libdir)
	ln -sf $(notdir $(CLIENT_SHARED)) $(DESTDIR)$(libdir)/$(CLIENT_SONAME)
	ln -sf $(CLIENT_SONAME) $(DESTDIR)$(libdir)/libledgermq.so
	install -m 644 $(B)/lib/ledgermq.pc $(DESTDIR)$(libdir)/pkgconfig
ifeq ($(DESTDIR),)
	@case '$(libdir)' in \
	/usr/lib | /usr/local/lib) \
	  if [ "$$(id -u)" = 0 ]; then PATH=$$PATH:/sbin:/usr/sbin ldconfig; \
	  else echo 'as root, run ldconfig: programs find libledgermq.so then'; fi ;; \
	*) \
	  echo 'The system does not search $(prefix) by itself. In each shell that shall use what is there, say:'; \
	  echo '    export PATH=$(bindir):$$PATH PKG_CONFIG_PATH=$(libdir)/pkgconfig LD_LIBRARY_PATH=$(libdir)' ;; \
	esac
endif
endif

# Settings that are there already are kept.
SYSTEM_DIR := $(DESTDIR)$(prefix)/lib
install-system: ## for systemd: units, their user, kernel settings, and the settings of nameserver, console and mqspool
	install -d $(SYSTEM_DIR)/systemd/system/ledgermq-.service.d $(SYSTEM_DIR)/sysusers.d $(SYSTEM_DIR)/sysctl.d \
	  $(DESTDIR)$(prefix)/share/doc/ledgermq/examples $(DESTDIR)/etc/ledgermq
	install -m 644 deploy/systemd/*.service $(SYSTEM_DIR)/systemd/system
	install -m 644 deploy/systemd/ledgermq-.service.d/*.conf $(SYSTEM_DIR)/systemd/system/ledgermq-.service.d
	install -m 644 deploy/sysusers/*.conf $(SYSTEM_DIR)/sysusers.d
	install -D -m 755 deploy/sysusers/separate-users.sh $(DESTDIR)$(datadir)/ledgermq/separate-users.sh
	install -m 644 deploy/sysctl/*.conf $(SYSTEM_DIR)/sysctl.d
	install -m 644 deploy/conf/broker-*.conf $(DESTDIR)$(prefix)/share/doc/ledgermq/examples
	test -e $(DESTDIR)/etc/ledgermq/namesrv.conf || install -m 644 deploy/conf/namesrv.conf $(DESTDIR)/etc/ledgermq
	test -e $(DESTDIR)/etc/ledgermq/console.conf || install -m 644 deploy/conf/console.conf $(DESTDIR)/etc/ledgermq
	test -e $(DESTDIR)/etc/ledgermq/spool.conf || install -m 644 deploy/conf/spool.conf $(DESTDIR)/etc/ledgermq
ifeq ($(DESTDIR),)
	systemd-sysusers && PATH=$(bindir):$$PATH deploy/sysusers/separate-users.sh
	systemctl daemon-reload && systemctl restart systemd-sysctl
endif

# deploy/debian says what is in which package. They are made beside the tree's own build, of the same programs.
deb: all ## Debian packages, in B/deb
	@deploy/install-deps.sh deb
	rm -rf $(B)/deb && mkdir -p $(B)/deb/source && cp -r deploy/debian $(B)/deb/source
	cp CHANGELOG.md $(B)/deb/source && cp LICENSE $(B)/deb/source/debian/copyright
	printf 'ledgermq (%s) unstable; urgency=medium\n\n  * See CHANGELOG.md.\n\n -- %s  %s\n' \
	  '$(PACKAGE_VERSION)' "$$(sed -n 's/^Maintainer: //p' deploy/debian/control)" "$$(date -R)" >$(B)/deb/source/debian/changelog
	cd $(B)/deb/source && TOP=$(CURDIR) dpkg-buildpackage --build=binary --no-sign --no-check-builddeps
	rm -r $(B)/deb/source

# The builds that it starts must not configure themselves again.
ifeq ($(CONFIG),config.mk)
include $(wildcard deploy/dist/dist.mk)
endif

python: $(CLIENT_SHARED) ## a wheel with the client library in it, and an sdist; see client/python
	@LEDGERMQ_LIBRARY=$< python3 client/python/build_wheel.py $(B)/python
	@python3 client/python/build_wheel.py --sdist $(B)/python

uninstall: ## remove what install and install-system put there, but for settings
	rm -f $(addprefix $(DESTDIR)$(bindir)/,$(notdir $(PROGRAMS)) $(SCRIPTS)) $(DESTDIR)$(includedir)/ledgermq.h \
	  $(DESTDIR)$(libdir)/libledgermq.* $(DESTDIR)$(libdir)/pkgconfig/ledgermq.pc
	rm -rf $(DESTDIR)$(datadir)/ledgermq $(DESTDIR)$(docdir)
	rm -f $(addprefix $(DESTDIR),$(patsubst %,$(mandir)/man1/%.1,$(notdir $(PROGRAMS)) $(SCRIPTS)) $(bashdir)/mqadmin $(zshdir)/_mqadmin)
	rm -rf $(SYSTEM_DIR)/systemd/system/ledgermq-* $(SYSTEM_DIR)/sysusers.d/ledgermq.conf $(SYSTEM_DIR)/sysctl.d/60-ledgermq.conf \
	  $(DESTDIR)$(prefix)/share/doc/ledgermq

clean: ## remove what this flavour built
	rm -rf $(B)

distclean: ## remove all flavours and the configuration
	rm -rf build autom4te.cache config.mk config.log config.status configure configure~

help: ## this list
	@echo 'Goals (FLAVOUR=release|asan|tsan|fuzz|coverage, B=build directory, CC=gcc|clang-22, V=1 to see commands):'
	@sed -n 's/^\([a-z0-9-]*\):[^#]*## \(.*\)/  \1\t\2/p' $(filter-out %.d,$(MAKEFILE_LIST)) | sort | expand -t 21

endif # of several goals
