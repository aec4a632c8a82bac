# broker: wiring. All but main.c is a library, so that tests can start one.
ROOMS          += broker
broker_DIRS    := $(addprefix broker/,address sites snapshot archive/upkeep archive repair registration monitor process) broker
broker_SRCS    := $(filter-out broker/main.c,$(call sources,$(broker_DIRS)))
broker_ARCHIVE := libmqbroker.a
broker_NEEDS   := messaging routing routes front access state dledger dlnet dlarchive objects dlsnap dlstore dlcore proto grpc common
broker_LIBS    := $(ZLIB_LIBS)
