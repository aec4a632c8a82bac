# dledger/snapshot: the format of snapshots and backups, for brokers and tools.
ROOMS          += dlsnap
dlsnap_SRCS    := $(wildcard dledger/snapshot/*.c)
dlsnap_ARCHIVE := libdlsnap.a
dlsnap_NEEDS   := dlstore dlcore common
dlsnap_LIBS    :=
