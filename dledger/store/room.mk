# dledger/store: the log and the hard state on disk.
ROOMS           += dlstore
dlstore_DIRS    := dledger/store
dlstore_SRCS    := $(call sources,$(dlstore_DIRS))
dlstore_ARCHIVE := libdlstore.a
dlstore_NEEDS   := dlcore common
dlstore_LIBS    :=
