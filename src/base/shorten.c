#include "base/shorten.h"
#include <string.h>
#include <glib.h>

static size_t
character_start(const char *text, size_t at)
{
    while (at > 0 && ((unsigned char)text[at] & 0xc0) == 0x80) {
        at--;
    }
    return at;
}

char *
q_shorten(const char *text, size_t max_bytes)
{
    static const char mark[] = " [...] ";
    g_autofree char *valid = g_utf8_make_valid(text != NULL ? text : "", -1);
    size_t length = strlen(valid);

    if (length <= max_bytes) {
        return g_steal_pointer(&valid);
    }
    size_t half = (max_bytes - sizeof mark) / 2 - 2; /* the tail may grow by 3 bytes */
    return g_strdup_printf("%.*s%s%s", (int)character_start(valid, half), valid, mark,
                           valid + character_start(valid, length - half));
}
