# broker/front: requests in flight: proposes, waits, answers.
ROOMS         += front
front_DIRS    := $(addprefix broker/,context message config request quota filter clients service transaction stats delay retention produce \
  scaling consume cluster static pop lite migration remoting/sites remoting/admin remoting)
front_SRCS    := $(call sources,$(front_DIRS))
front_ARCHIVE := libmqfront.a
front_NEEDS   := access state dledger dlnet dlstore dlcore proto common
front_LIBS    :=
