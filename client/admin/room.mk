# admin: what mqadmin and the console share. It is no part of libledgermq.
ROOMS         += admin
admin_SRCS    := $(wildcard client/admin/*.c client/admin/plans/*.c)
admin_ARCHIVE := libmqadmin.a
admin_NEEDS   := client common
admin_LIBS    :=
