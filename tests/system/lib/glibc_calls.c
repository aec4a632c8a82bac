/*
 * glibc_calls.c - what Debian's static libraries call in glibc and musl lacks. With it, toolchains.sh links and runs a
 * build for musl without compiling those libraries. No header declares these functions, so the product cannot use them.
 */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

/* Defines the function that the linker knows as `symbol`. */
#define DEFINE(type, symbol, ...)                     \
    type glibc##symbol(__VA_ARGS__) __asm__(#symbol); \
    type glibc##symbol(__VA_ARGS__)

DEFINE(long, __fdelt_chk, long fd)
{
    return fd / 64;
}

DEFINE(int, __vsnprintf_chk, char *text, size_t size, int flag, size_t room, const char *format, va_list args)
{
    (void)flag, (void)room;
    return vsnprintf(text, size, format, args);
}

DEFINE(int, __snprintf_chk, char *text, size_t size, int flag, size_t room, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    int len = glibc__vsnprintf_chk(text, size, flag, room, format, args);
    va_end(args);
    return len;
}

DEFINE(int, __sprintf_chk, char *text, int flag, size_t room, const char *format, ...)
{
    (void)flag, (void)room;
    va_list args;
    va_start(args, format);
    int len = vsprintf(text, format, args);
    va_end(args);
    return len;
}

DEFINE(int, __vfprintf_chk, FILE *file, int flag, const char *format, va_list args)
{
    (void)flag;
    return vfprintf(file, format, args);
}

DEFINE(int, __fprintf_chk, FILE *file, int flag, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    int len = glibc__vfprintf_chk(file, flag, format, args);
    va_end(args);
    return len;
}

DEFINE(void, arc4random_buf, void *bytes, size_t len)
{
    if (getrandom(bytes, len, 0) != (ssize_t)len)
        abort();
}
