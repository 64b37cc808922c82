# Turned off: checks that object to ordinary C, and unix.Malloc, which does not know g_autoptr().
Checks: >
  -*,
  bugprone-*,
  -bugprone-easily-swappable-parameters,
  -bugprone-narrowing-conversions,
  -bugprone-implicit-widening-of-multiplication-result,
  cert-env33-c, cert-err34-c, cert-flp30-c, cert-msc30-c, cert-msc32-c,
  clang-analyzer-*,
  -clang-analyzer-unix.Malloc,
  -clang-analyzer-security.insecureAPI.DeprecatedOrUnsafeBufferHandling,
  misc-redundant-expression,
  readability-duplicate-include,
  readability-inconsistent-declaration-parameter-name,
  readability-misleading-indentation,
  readability-redundant-control-flow,
  readability-redundant-declaration
WarningsAsErrors: '*'
