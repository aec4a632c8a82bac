# grpc: a gRPC server without a schema. It is a room of its own, so that only the broker links nghttp2.
ROOMS        += grpc
grpc_DIRS    := common/grpc
grpc_SRCS    := $(call sources,$(grpc_DIRS))
grpc_ARCHIVE := libgrpc.a
grpc_NEEDS   := common
grpc_LIBS    := $(NGHTTP2_LIBS)
