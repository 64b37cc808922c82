/* clang-tidy reads this before each file. */
#pragma once

/* The analyzer does not know C23's builtin for va_start(), and would report every va_list. */
#include <stdarg.h>
#undef va_start
#define va_start(list, ...) __builtin_va_start(list, 0)

/* GLib defines five cleanup functions for each of its types, and checking their bodies again for
 * every file is slow. Here they are only declared; the compiler still checks the bodies. */
#if __has_include(<glib/gmacros.h>)
#define GLIB_COMPILATION
#include <glib/gmacros.h>
#undef GLIB_COMPILATION

#undef _GLIB_DEFINE_AUTOPTR_CLEANUP_FUNCS
// NOLINTBEGIN(bugprone-macro-parentheses): the argument is a type
#define _GLIB_DEFINE_AUTOPTR_CLEANUP_FUNCS(Type, Parent, cleanup)                                  \
    typedef Type *_GLIB_AUTOPTR_TYPENAME(Type);                                                    \
    void _GLIB_AUTOPTR_FUNC_NAME(Type)(Type **);
// NOLINTEND(bugprone-macro-parentheses)
#endif
