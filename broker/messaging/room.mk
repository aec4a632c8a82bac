# broker/messaging: sending and consuming.
ROOMS             += messaging
messaging_DIRS    := $(call subtree,broker/messaging)
messaging_SRCS    := $(call sources,$(messaging_DIRS))
messaging_ARCHIVE := libmqmessaging.a
messaging_NEEDS   := storage pipeline state dledger dlnet dlarchive objects dlsnap dlstore dlcore proto common
messaging_LIBS    :=
