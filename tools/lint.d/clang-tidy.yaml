# The checks that apply to C. Each one costs time for every declaration of GLib, so they are listed by name.
# Left out: unix.Malloc, which does not know g_autoptr(), and bugprone-sizeof-expression, which objects to g_clear_pointer().
Checks: >
  -*,
  bugprone-branch-clone,
  bugprone-incorrect-roundings,
  bugprone-infinite-loop,
  bugprone-integer-division,
  bugprone-macro-parentheses,
  bugprone-macro-repeated-side-effects,
  bugprone-misplaced-operator-in-strlen-in-alloc,
  bugprone-misplaced-widening-cast,
  bugprone-not-null-terminated-result,
  bugprone-posix-return,
  bugprone-signed-char-misuse,
  bugprone-suspicious-memset-usage,
  bugprone-suspicious-missing-comma,
  bugprone-suspicious-semicolon,
  bugprone-suspicious-string-compare,
  bugprone-swapped-arguments,
  bugprone-too-small-loop-variable,
  bugprone-unused-return-value,
  cert-env33-c, cert-err34-c, cert-flp30-c, cert-msc30-c,
  clang-analyzer-core.*, clang-analyzer-deadcode.*, clang-analyzer-security.*, clang-analyzer-unix.*,
  -clang-analyzer-unix.Malloc,
  -clang-analyzer-security.insecureAPI.DeprecatedOrUnsafeBufferHandling,
  misc-redundant-expression,
  readability-duplicate-include,
  readability-inconsistent-declaration-parameter-name,
  readability-misleading-indentation
WarningsAsErrors: '*'
# Only GCC knows these options.
RemovedArgs: ['-fzero-init-padding-bits=all', '-munroll-only-small-loops']
