# broker/protocols: remoting, gRPC and HTTP.
ROOMS             += protocols
protocols_DIRS    := $(call subtree,broker/protocols)
protocols_SRCS    := $(call sources,$(protocols_DIRS))
protocols_ARCHIVE := libmqprotocols.a
protocols_NEEDS   := cluster messaging storage pipeline routes state dledger dlnet dlarchive objects dlsnap dlstore dlcore proto grpc common
protocols_LIBS    :=
