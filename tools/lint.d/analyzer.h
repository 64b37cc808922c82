/* GCC's analyzer reads this before each file. It would not know that these always return false. */
#pragma once

#if __has_include("base/error.h")
#include "base/error.h"
#define q_set_error(...) (q_set_error(__VA_ARGS__), false)
#define q_set_error_errno(...) (q_set_error_errno(__VA_ARGS__), false)
#define q_prefix_error(...) (q_prefix_error(__VA_ARGS__), false)
#define q_propagate_error(...) (q_propagate_error(__VA_ARGS__), false)
#define q_wrap_error(...) (q_wrap_error(__VA_ARGS__), false)
#endif
