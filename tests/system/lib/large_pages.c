/* large_pages.c - with LD_PRELOAD, reports the 64 KiB pages of RHEL 8 on ARM64, so LMDB lays out its file as there. */
#include <unistd.h>

#define PAGE_BYTES 65536

long glibc_sysconf(int name) __asm__("__sysconf");

long sysconf(int name)
{
    if (name == _SC_PHYS_PAGES)
        return glibc_sysconf(name) * glibc_sysconf(_SC_PAGESIZE) / PAGE_BYTES;
    return name == _SC_PAGESIZE ? PAGE_BYTES : glibc_sysconf(name);
}
