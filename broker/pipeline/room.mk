# broker/pipeline: the way of every request, from admission to its proposal.
ROOMS            += pipeline
pipeline_DIRS    := $(call subtree,broker/pipeline)
pipeline_SRCS    := $(call sources,$(pipeline_DIRS))
pipeline_ARCHIVE := libmqpipeline.a
pipeline_NEEDS   := state dledger dlnet dlstore dlcore proto common
pipeline_LIBS    :=
