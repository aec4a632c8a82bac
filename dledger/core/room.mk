# dledger/core: the pure Raft core. Of common/ it may call ensure's failure path and nothing else.
ROOMS          += dlcore
dlcore_DIRS    := dledger/core
dlcore_SRCS    := $(call sources,$(dlcore_DIRS))
dlcore_ARCHIVE := libdlcore.a
dlcore_NEEDS   := common
dlcore_LIBS    :=
