# The power cuts of `make chaos`: their two programs, and the goals that run them alone. The Makefile includes this.

# Nothing else needs libfuse3. Without it cutfs is not built, and the run says that it skips the power cuts.
$(B)/bin/cutfs: $(wildcard tests/chaos/cutfs/*.[ch]) $(call archives,common)
	@test "$$(id -u)" != 0 || deploy/install-deps.sh chaos || true
	$(call say,LINK,$@) mkdir -p $(@D) && if pkg-config --exists fuse3; then \
	  $(CC) $(ALL_CPPFLAGS) $(ALL_CFLAGS) $(ALL_LDFLAGS) -o $@ $(filter-out %.h,$^) $$(pkg-config --libs fuse3); fi

$(B)/bin/stepped_clock.so: tests/chaos/power/stepped_clock.c $(B)/flags
	$(call say,LINK,$@) mkdir -p $(@D) && $(CC) -std=c23 -D_GNU_SOURCE $(WARNINGS) $(CFLAGS) -shared -fPIC -o $@ $<

POWER_PROGRAMS := $(B)/bin/cutfs $(B)/bin/stepped_clock.so
chaos: $(if $(LOAD),,$(POWER_PROGRAMS))

.PHONY: chaos-power chaos-long
chaos-power: all $(POWER_PROGRAMS)
	tests/chaos/power/main.py

chaos-long: all $(POWER_PROGRAMS)
	tests/chaos/power/main.py --cuts 1000 --procedures 200 --clusters 4 --nearly-full --dir build/run/chaos-long

# The histories of a whole cluster share the clock shim.
.PHONY: chaos-cluster
chaos-cluster: $(if $(filter command line,$(origin BIN)),,all) $(B)/bin/stepped_clock.so
	tests/chaos/cluster/main.py $(SEEDS:%=--seeds %) $(CHAOS_MINUTES:%=--minutes %) $(JOBS:%=--jobs %)
