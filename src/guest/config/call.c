#include "guest/config/call.h"
#include <stdio.h>

void
guest_say(const GuestCall *call, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *line = g_strdup_vprintf(format, args);
    va_end(args);
    if (call->say != NULL) {
        call->say(line, call->data);
    } else {
        printf("%s\n", line);
        fflush(stdout);
    }
}

void
guest_say_nothing(const char *line, gpointer data)
{
}

bool
guest_is_guarded(const GuestCall *call)
{
    return call->generation.epoch != 0 || call->generation.sequence != 0;
}
