/* Precompiled for the larger libraries, whose files then compile a third faster. clang-tidy does
 * not get these headers, so it still finds a missing include. */
#ifndef __clang_analyzer__
#include <gio/gio.h>
#include <json-glib/json-glib.h>
#endif
