#include "http/allocation.h"
#include <glib.h>

/* "STORAGE:GIB" as a drive's value, in a form or in JSON. */
#define NEW_DRIVE "([=\"]|%3D)[\\w.-]+(:|%3A)\\d+(\\.\\d+)?([,&\" ]|%2C|\\z)"

bool
http_request_allocates(const char *request)
{
    if (!g_str_has_prefix(request, "PUT ") && !g_str_has_prefix(request, "POST ")) {
        return false;
    }
    return g_regex_match_simple("\\A(POST \\S+/storage/[^/ ]+/content/?[? ]"
                                "|PUT \\S+/qemu/\\d+/config/?[? ].*" NEW_DRIVE ")",
                                request, G_REGEX_RAW | G_REGEX_DOTALL | G_REGEX_CASELESS, 0);
}
