# common: what any program may want; knows no Raft, no topic, and does not link LMDB.
ROOMS          += common
common_SRCS    := $(wildcard common/*.c)
common_ARCHIVE := libcommon.a
common_NEEDS   :=
common_LIBS    := $(EVENT_LIBS) $(ZLIB_LIBS) $(DEFLATE_LIBS) $(OPENSSL_LIBS) $(YAML_LIBS)
