# broker/process: wiring. All but main.c is a library, so that tests can start one.
ROOMS          += broker
broker_DIRS    := $(call subtree,broker/process)
broker_SRCS    := $(filter-out broker/process/main.c,$(call sources,$(broker_DIRS)))
broker_ARCHIVE := libmqbroker.a
broker_NEEDS   := protocols cluster messaging storage pipeline routes state dledger dlnet dlarchive objects dlsnap dlstore dlcore proto grpc common
broker_LIBS    :=
