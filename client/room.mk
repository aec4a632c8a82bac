# client: the C client. This archive is for our own tools and tests; others get libledgermq (see the Makefile).
ROOMS          += client
client_DIRS    := $(filter-out client/examples%,$(call subtree,client))
client_SRCS    := $(call sources,$(client_DIRS))
client_ARCHIVE := libmqclient.a
client_NEEDS   := common
client_LIBS    := $(ZLIB_LIBS) $(LZ4_LIBS) $(ZSTD_LIBS) $(LMDB_LIBS)
