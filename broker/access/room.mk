# broker/access: who may do what. Rules, what each request needs, decisions.
ROOMS          += access
access_SRCS    := $(wildcard broker/access/*.c)
access_ARCHIVE := libmqaccess.a
access_NEEDS   := state proto common
access_LIBS    :=
