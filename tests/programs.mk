# Builds the programs that test and measure: unit tests, the simulator, fuzz targets, helpers and benchmarks.

# Test programs have no debug information, and gold links them where it can: that takes a quarter of the time.
# TEST_DEBUG=1 keeps it for a debugger. The sanitizers' reports always need it.
ifeq ($(FLAVOUR)$(TEST_DEBUG),release)
TEST_CFLAGS := -g0
TEST_LDFLAGS = -Wl,-S $(if $(filter config.mk,$(CONFIG)),$(GOLD))
endif
GOLD = $(call once,GOLD,$(shell $(CC) $(LDFLAGS) -fuse-ld=gold -Xlinker --version \
  >/dev/null 2>&1 && echo -fuse-ld=gold))
$(B)/tests/%: private ALL_LDFLAGS += $(TEST_LDFLAGS)
$(B)/obj/tests/%.o: private ALL_CFLAGS += $(TEST_CFLAGS)
$(B)/test-flags: FORCE
	$(call remember,$(TEST_CFLAGS))

# Fixtures shared by test programs; linked first, so that they may use every room the test has.
TEST_FIXTURES := $(patsubst %.c,$(B)/obj/%.o,$(wildcard tests/lib/*.c))
OBJECTS += $(TEST_FIXTURES)
$(B)/lib/libfixtures.a: $(TEST_FIXTURES) $(B)/lib/fixtures.list
	$(call say,AR,$@) rm -f $@ && $(AR) rcs $@ $(TEST_FIXTURES)
$(B)/lib/fixtures.list: FORCE
	$(call remember,$(TEST_FIXTURES))
parts_$(B)/lib/libfixtures.a := $(TEST_FIXTURES)
fixtures_ARCHIVE := libfixtures.a
fixtures_LIBS    := $(CHECK_LIBS)
$(TEST_FIXTURES): | $(PROTO_HEADERS)

# A unit test is linked with its room and those below, nothing else. Its own code is not optimized, which compiles
# up to five times faster.
$(B)/obj/tests/unit/%.o: EXTRA_CFLAGS := -O0 -U_FORTIFY_SOURCE
# The exception are tests on the broker's rig, which starts modules from the table. Its functions replace dledger's.
RIG_TESTS := $(if $(wildcard tests/unit/broker),$(shell grep -rlE --include='test_*.c' --exclude-dir=state \
  '^.include "tests/.*/(rig|(backlog|clocked|consume|copies|gateway|lite|pop)_rig|clocked_pops|lite_requests).h' tests/unit/broker))
$(RIG_TESTS:%.c=$(B)/%) $(B)/tests/fuzz/fuzz_front: private ALL_LDFLAGS += -Wl,-z,muldefs
define unit_tests
UNIT_TESTS_$1 := $(patsubst %.c,$(B)/%,$(wildcard $($1_DIRS:%=tests/unit/%/test_*.c)))
UNIT_TESTS += $$(UNIT_TESTS_$1)
$(foreach t,$(patsubst %.c,%,$(wildcard $($1_DIRS:%=tests/unit/%/test_*.c))),
$(call program,$t,$(B)/obj/$t.o,fixtures $(call with_below,$(if $(filter $t.c,$(RIG_TESTS)),broker,$1))))
endef
UNIT_TESTS :=
$(foreach r,$(ROOMS),$(eval $(call unit_tests,$r)))
$(B)/tests/unit/client/consumer/test_once_table: private ALL_LDFLAGS += -Wl,--wrap=mdb_dbi_open,--wrap=mdb_txn_commit
# $(call wraps,sources): the linker's flags for their stand-ins; see tests/sim/world/stand_in.h.
wraps = $(shell sed -n 's/^STAND_IN(\(.*\));/-Wl,--wrap=\1/p' $1)
$(addprefix $(B)/tests/unit/broker/storage/,archive/test_shipping archive/test_origin_keeper retention/test_carry snapshot/test_catch_up): \
  private ALL_LDFLAGS += $(call wraps,$(@:$(B)/%=%.c))
$(addprefix $(B)/tests/unit/,broker/cluster/registration/test_register admin/test_retention admin/plans/test_runner common/tls/test_tls_authorities): \
  private ALL_LDFLAGS += $(call wraps,$(@:$(B)/%=%.c))
# The code of these folders starts no thread, so ThreadSanitizer needs only those of their tests that do.
ifeq ($(FLAVOUR),tsan)
UNIT_TESTS := $(filter-out $(patsubst %.c,$(B)/%,$(shell grep -rLE 'worker_new[^_]|thread_start|pthread_create' \
  tests/unit/dledger/core tests/unit/dledger/store tests/unit/broker/state)),$(UNIT_TESTS))
endif
# $(call share,2/5,words): the second of every five words. With an empty share, all of them.
share = $(if $1,$(or $(shell printf '%s\n' $2 | sed -n '$(subst /,~,$1)p'),$(error the share $1 selects no test)),$2)
UNIT_TESTS := $(call share,$(UNIT_SHARE),$(UNIT_TESTS))

SCENARIOS := $(patsubst %.c,$(B)/%,$(wildcard tests/scenario/test_*.c))
$(foreach t,$(SCENARIOS:$(B)/%=%),$(eval $(call program,$t,\
  $(patsubst %.c,$(B)/obj/%.o,$t.c $(filter-out tests/scenario/test_%,$(wildcard tests/scenario/*.c))),\
  fixtures $(BROKER_ROOMS))))

SIM_SRCS := $(wildcard tests/sim/*.c tests/sim/*/*.c)
SIM_WRAPS = $(call wraps,$(SIM_SRCS))
SIM := $(if $(wildcard tests/sim/main.c tests/sim/sim.c),$(B)/tests/sim/sim)
$(if $(SIM),$(eval $(call program,tests/sim/sim,$(patsubst %.c,$(B)/obj/%.o,$(SIM_SRCS) $(wildcard client/spool/store/*.c)),\
  fixtures $(BROKER_ROOMS),$$(SIM_WRAPS))))

TRACED := $(B)/bin/traced
$(eval $(call program,bin/traced,$(B)/obj/tests/system/lib/traced.o,client common))
MEMBER := $(B)/bin/member
$(eval $(call program,bin/member,$(B)/obj/tests/system/lib/member.o,client common))
SPOOLING := $(B)/bin/spooling
$(eval $(call program,bin/spooling,$(B)/obj/tests/system/lib/spooling.o,client common))
bench: $(SPOOLING)
$(eval $(call program,bin/object_calls,$(B)/obj/tests/system/lib/object_calls.o,objects common))
$(eval $(call program,bin/live_reader,$(B)/obj/tests/system/lib/live_reader.o,$(call with_below,migrate)))
check-migration: $(B)/bin/live_reader

# What `make chaos` has a cluster do while it is disturbed: tests/chaos/load_<name>.c each.
CHAOS_LOADS := $(patsubst tests/chaos/%.c,$(B)/bin/%,$(wildcard tests/chaos/load_*.c))
$(foreach t,$(CHAOS_LOADS:$(B)/%=%),$(eval $(call program,$t,\
  $(patsubst %.c,$(B)/obj/%.o,tests/chaos/$(notdir $t).c $(filter-out tests/chaos/load_%,$(wildcard tests/chaos/*.c))),\
  tools admin client common)))

# A fuzz target sees the broker's rooms or the console's, which has a settings_rows as well. Its main() is libFuzzer's in the
# flavour fuzz, and that of replay.c in the others.
FUZZ_TARGETS := $(patsubst %.c,$(B)/%,$(wildcard tests/fuzz/fuzz_*.c tests/fuzz/*/fuzz_*.c))
$(B)/obj/tests/fuzz/%.o: EXTRA_CFLAGS := -Wno-missing-prototypes
ifeq ($(FLAVOUR),fuzz)
FUZZ_LDFLAGS := -fsanitize=fuzzer
else
FUZZ_MAIN := $(B)/obj/tests/fuzz/replay.o
endif
objects_fuzz_definitions := $(patsubst %,$(B)/obj/tools/mqadmin/definitions/%.o,canonical compare file steps tree yaml_export)
$(foreach t,$(FUZZ_TARGETS:$(B)/%=%),$(eval $(call program,$t,$(B)/obj/$t.o $(objects_$(notdir $t)) $(FUZZ_MAIN),\
  $(if $(filter %/fuzz_console,$t),$(call with_below,console),fixtures migrate admin client $(BROKER_ROOMS)),$(FUZZ_LDFLAGS))))

# mqbroker on a machine whose power a test can cut.
FRAGILE := $(B)/bin/mqbroker_fragile
FRAGILE_WRAPS := -Wl,--wrap=fdatasync,--wrap=pwritev,--wrap=sendmsg,--wrap=clock_wall_ms
FRAGILE_OBJECTS := $(addprefix $(B)/obj/,broker/process/main.o tests/system/lib/fragile.o tests/system/lib/settable_clock.o)
$(eval $(call program,bin/mqbroker_fragile,$(FRAGILE_OBJECTS),$(BROKER_ROOMS),$$(FRAGILE_WRAPS)))

# Programs that measure: bench/<name>.c each.
BENCHES := $(patsubst bench/%.c,$(B)/bin/%,$(wildcard bench/*.c))
$(foreach t,$(BENCHES:$(B)/%=%),$(eval $(call program,$t,$(B)/obj/bench/$(notdir $t).o,tools client $(BROKER_ROOMS))))

$(B)/bin/%.so: bench/preload/%.c $(B)/flags
	$(call say,LINK,$@) mkdir -p $(@D) && $(CC) -std=c23 $(ALL_CPPFLAGS) $(WARNINGS) $(CFLAGS) -shared -fPIC -o $@ $<

# Only bench-peers builds these, because one needs librdkafka.
PEER_PROGRAMS := $(addprefix $(B)/bin/,barelog natsload kafkaload)
$(eval $(call program,bin/barelog,$(B)/obj/bench/peers/barelog.o,common))
$(eval $(call program,bin/natsload,$(addprefix $(B)/obj/bench/peers/,natsload.o load.o),tools common))
$(eval $(call program,bin/kafkaload,$(addprefix $(B)/obj/bench/peers/,kafkaload.o load.o),tools common,-lrdkafka))

SYSTEM_HELPERS := $(TRACED) $(MEMBER) $(SPOOLING) $(FRAGILE) $(B)/bin/object_calls $(B)/bin/live_reader
$(sort $(filter $(B)/obj/tests/%,$(OBJECTS))): $(B)/test-flags
