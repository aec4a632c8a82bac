# All of mqmigrate but its subcommands is a library, so that unit tests and fuzz targets can link it.
ROOMS           += migrate
migrate_DIRS    := $(filter-out tools/mqmigrate,$(call subtree,tools/mqmigrate))
migrate_SRCS    := $(call sources,$(migrate_DIRS))
migrate_ARCHIVE := libmqmigrate.a
migrate_NEEDS   := admin client common
migrate_LIBS    :=
