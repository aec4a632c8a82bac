#!/bin/sh
# Prints the name of an installed compiler that is new enough, GCC 16 or clang 22, or nothing. GCC is preferred.
for compiler in gcc gcc-16 clang clang-22 cc; do
    if printf '#if __GNUC__ < 16 && __clang_major__ < 22\n#error\n#endif\n' | "$compiler" -E - >/dev/null 2>&1; then
        echo "$compiler"
        break
    fi
done
