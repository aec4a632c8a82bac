# nameserver: the routing table. All but main.c is a library, so that tests can start one.
ROOMS              += nameserver
nameserver_DIRS    := nameserver
nameserver_SRCS    := $(filter-out nameserver/main.c,$(call sources,$(nameserver_DIRS)))
nameserver_ARCHIVE := libmqnamesrv.a
nameserver_NEEDS   := routes common
nameserver_LIBS    := $(ZLIB_LIBS)
