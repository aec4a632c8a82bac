# dledger: the node, which drives core, store and net.
ROOMS           += dledger
dledger_DIRS    := dledger
dledger_SRCS    := $(call sources,$(dledger_DIRS))
dledger_ARCHIVE := libdledger.a
dledger_NEEDS   := dlnet dlstore dlcore proto common
dledger_LIBS    :=
