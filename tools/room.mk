# tools: tools/<name>.c is a program, tools/<name>_*.c belongs to it, tools/common_*.c to all of them.
TOOLS         := $(foreach f,$(wildcard tools/*.c),$(if $(findstring _,$(notdir $f)),,$(notdir $(basename $f))))
# A program of many files is a folder, tools/<name>/ with a main.c.
TOOLS         += $(patsubst tools/%/main.c,%,$(wildcard tools/*/main.c))
ROOMS         += tools
tools_SRCS    := $(wildcard tools/common_*.c)
tools_ARCHIVE := libmqtools.a
tools_NEEDS   := admin client dlsnap dlstore dlcore common
tools_LIBS    :=
