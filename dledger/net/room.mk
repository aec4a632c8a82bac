# dledger/net: replicas talking to each other.
ROOMS         += dlnet
dlnet_DIRS    := dledger/net
dlnet_SRCS    := $(call sources,$(dlnet_DIRS))
dlnet_ARCHIVE := libdlnet.a
dlnet_NEEDS   := dlcore proto common
dlnet_LIBS    :=
