Checks:
  - -*
  - bugprone-*
  - cert-*
  - clang-analyzer-*
  - misc-redundant-expression
  - performance-*
  - readability-duplicate-include
  - readability-inconsistent-declaration-parameter-name
  - readability-misleading-indentation
  - readability-redundant-*
  # These ask for C11's Annex K (memcpy_s and its kin), which glibc does not have.
  - -clang-analyzer-security.insecureAPI.DeprecatedOrUnsafeBufferHandling
  - -bugprone-unsafe-functions
  - -cert-msc24-c
  - -cert-msc33-c
  # These are other names of bugprone-reserved-identifier, the slowest check, which would run three times.
  - -cert-dcl37-c
  - -cert-dcl51-cpp
  # These report ordinary C: two int parameters in a row, `if ((rc = f()))`, `4 * 1024` as a size_t, `T **` as a
  # `void *`, a size_t as an int, `sizeof *array` for an array of pointers, and an unchecked snprintf or fprintf.
  - -bugprone-easily-swappable-parameters
  - -bugprone-assignment-in-if-condition
  - -bugprone-implicit-widening-of-multiplication-result
  - -bugprone-multi-level-implicit-pointer-conversion
  - -bugprone-narrowing-conversions
  - -bugprone-sizeof-expression
  - -cert-err33-c
  # The order of a struct's fields follows their meaning, and enums are also used as sets of flags.
  - -clang-analyzer-optin.*
  # The macros of Check, the unit test library, cast integers to pointers.
  - -performance-no-int-to-ptr
CheckOptions:
  # `if (strcmp(a, b))` and `if (!memcmp(a, b, n))` are this project's way to compare.
  bugprone-suspicious-string-compare.WarnOnImplicitComparison: false
# protoc-c writes these headers.
ExcludeHeaderFilterRegex: '\.pb-c\.h$'
# The analyzer of clang 22 knows only the older built-in behind va_start, and would call every va_list uninitialized.
ExtraArgs: ['-D__builtin_c23_va_start(list,...)=__builtin_va_start(list,0)']
WarningsAsErrors: '*'
