# broker/routing: a broker answers what clients ask of a nameserver.
ROOMS           += routing
routing_DIRS    := broker/routing
routing_SRCS    := $(call sources,$(routing_DIRS))
routing_ARCHIVE := libmqrouting.a
routing_NEEDS   := routes front access state dledger dlnet dlstore dlcore proto common
routing_LIBS    :=
