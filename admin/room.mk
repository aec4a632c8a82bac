# admin: what mqadmin and the console share. It is no part of libledgermq.
ROOMS         += admin
admin_DIRS    := $(call subtree,admin)
admin_SRCS    := $(call sources,$(admin_DIRS))
admin_ARCHIVE := libmqadmin.a
admin_NEEDS   := client common
admin_LIBS    :=
