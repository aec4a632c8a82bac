# broker/storage: retention, snapshots, the archive and repair.
ROOMS           += storage
storage_DIRS    := $(call subtree,broker/storage)
storage_SRCS    := $(call sources,$(storage_DIRS))
storage_ARCHIVE := libmqstorage.a
storage_NEEDS   := pipeline state dledger dlnet dlarchive objects dlsnap dlstore dlcore proto common
storage_LIBS    :=
