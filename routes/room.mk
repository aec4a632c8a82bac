# routes: who serves what, as a pure table with its JSON. Nameservers keep one; brokers make one for each answer.
ROOMS          += routes
routes_DIRS    := routes
routes_SRCS    := $(call sources,$(routes_DIRS))
routes_ARCHIVE := libmqroutes.a
routes_NEEDS   := common
routes_LIBS    :=
