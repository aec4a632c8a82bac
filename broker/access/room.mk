# broker/access: who may do what. Rules, what each request needs, decisions.
ROOMS          += access
access_DIRS    := broker/access
access_SRCS    := $(call sources,$(access_DIRS))
access_ARCHIVE := libmqaccess.a
access_NEEDS   := state proto common
access_LIBS    :=
