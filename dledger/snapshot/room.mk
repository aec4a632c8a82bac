# dledger/snapshot: the format of snapshots and backups, for brokers and tools.
ROOMS          += dlsnap
dlsnap_DIRS    := dledger/snapshot
dlsnap_SRCS    := $(call sources,$(dlsnap_DIRS))
dlsnap_ARCHIVE := libdlsnap.a
dlsnap_NEEDS   := dlstore dlcore common
dlsnap_LIBS    :=
