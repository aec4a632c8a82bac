# broker/grpc: RocketMQ 5's gRPC messaging service, which translates calls into remoting requests.
ROOMS             += messaging
messaging_DIRS    := $(call subtree,broker/grpc)
messaging_SRCS    := $(call sources,$(messaging_DIRS))
messaging_ARCHIVE := libmqmessaging.a
messaging_NEEDS   := front access state dledger dlnet dlstore dlcore proto grpc common
messaging_LIBS    :=
