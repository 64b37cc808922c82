/* Precompiled, because parsing them takes as long as compiling an average file. clang-tidy does
 * not get these headers, so it still finds a missing include. */
#ifndef __clang_analyzer__
#include <gio/gio.h>
#include <json-glib/json-glib.h>
#endif
