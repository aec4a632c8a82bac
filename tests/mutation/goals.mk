# The goals that judge the tests themselves; see README.md. Each builds in a directory of its own.
.PHONY: mutate mutate-here coverage

MUTANTS ?= 200
MINUTES ?= 60
STAGES  ?= near unit sim system
# $(call chosen,tests): those that match TESTS=, or all.
chosen = $(filter $(or $(TESTS),%),$1)

# Less optimization and no debug information make the build quicker.
mutate: packages ## do the tests notice MUTANTS=200 small changes of FILES=, or of the lines changed SINCE= a commit?
	+@$(MAKE) --no-print-directory B=$(B)-mutate CFLAGS='-O1 -g0' mutate-here

mutate-here: export MUTATE_CFLAGS = -std=c23 -w $(ALL_CPPFLAGS) -Iclient
mutate-here: $(PROTO_HEADERS)
	+@/usr/bin/python3 -B tests/mutation/run.py --files $(FILES) $(SINCE:%=--since %) $(ONLY:%=--only %) --seed $(SEED) \
	  --count $(MUTANTS) --minutes $(MINUTES) --stages $(STAGES) --sim $(SIM) --sim-seeds 150 \
	  --unit $(call chosen,$(UNIT_TESTS) $(SCENARIOS)) --system $(call chosen,$(SYSTEM_TESTS))

ifeq ($(FLAVOUR),coverage)
coverage: SIM_CHECK_COUNT = 150
coverage: system-test-programs $(call chosen,$(UNIT_TESTS) $(SCENARIOS)) $(if $(TESTS),,$(SIM) $(FUZZ_TARGETS))
	@rm -rf $(B)/profiles $(RESULTS) && mkdir -m 1777 $(B)/profiles
	-@umask 0 && $(RUN) $(if $(TESTS),,$(sim) -- $(corpus) --) $(call optional,system,$(call chosen,$(SYSTEM_TESTS))) \
	  $(call optional,unit,$(call chosen,$(UNIT_TESTS) $(SCENARIOS)))
	@tests/mutation/coverage.py $(B) $(PROGRAMS) -- $(or $(FILES),admin broker client common console dledger nameserver routes tools)
	@$(total)
else
coverage: packages ## the branches that no test of `make check check-long` takes, in all of the product or in FILES=
	@for path in $(FILES); do test -e $$path || { echo "$$path: no such file or folder" >&2 && exit 1; }; done
	+@$(MAKE) --no-print-directory FLAVOUR=coverage $(if $(filter file,$(origin B)),,B=$(B)/coverage) coverage
endif
