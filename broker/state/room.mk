# broker/state: what committed entries mean; the only user of LMDB. Of dledger it sees core/types.h, which needs no library.
ROOMS         += state
state_DIRS    := $(call subtree,broker/state)
state_SRCS    := $(call sources,$(state_DIRS))
state_ARCHIVE := libmqstate.a
state_NEEDS   := proto common
state_LIBS    := $(LMDB_LIBS)
