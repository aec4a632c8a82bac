# broker/cluster: other groups, other sites and the nameservers.
ROOMS           += cluster
cluster_DIRS    := $(call subtree,broker/cluster)
cluster_SRCS    := $(call sources,$(cluster_DIRS))
cluster_ARCHIVE := libmqcluster.a
cluster_NEEDS   := messaging storage pipeline routes state dledger dlnet dlarchive objects dlsnap dlstore dlcore proto common
cluster_LIBS    := $(ZLIB_LIBS)
