#include "access/node_ticket.h"
#include <string.h>
#include "access/keys.h"
#include "sys/clock.h"
#include "sys/process.h"

#define KIND "PVENODE"
#define INVALID "permission denied - invalid " KIND " ticket"

/* The boot comes first: a request starts with a verb, so neither form can pass for the other. */
static char *
bind_to_boot(const char *request, const char *boot)
{
    return g_strdup_printf("boot=%s %s", boot, request);
}

char *
node_ticket_new(const char *own_node, const char *request, JsonObject *clock, GError **error)
{
    const char *boot = clock != NULL ? q_json_string(clock, "boot", NULL) : NULL;

    if (boot != NULL) {
        g_autofree char *bound = bind_to_boot(request, boot);

        return keys_ticket_at(KIND, own_node, bound, q_json_int(clock, "boot_ms", 0) / 1000, error);
    }
    return keys_ticket_at(KIND, own_node, request, q_clock_wall_s(), error);
}

/* @now_s: on the clock that the ticket is dated by */
static bool
is_valid(const Ticket *ticket, const char *bound, int64_t now_s)
{
    return ticket_age_is_good(KIND, ticket->made_at_s, now_s)
           && keys_have_signed_for(ticket, bound, now_s - ticket->made_at_s);
}

static bool
is_valid_in_this_boot(const Ticket *ticket, const char *request)
{
    static char *boot;

    if (g_once_init_enter(&boot)) {
        g_once_init_leave(&boot, q_boot_id());
    }
    g_autofree char *bound = bind_to_boot(request, boot);
    return is_valid(ticket, bound, q_clock_boot_ms() / 1000);
}

char *
node_ticket_check(const char *text, const char *request, GError **error)
{
    g_autoptr(Ticket) ticket = ticket_parse(text, NULL);
    int64_t now_s = q_clock_wall_s();

    if (ticket == NULL || strcmp(ticket->kind, KIND) != 0) {
        q_set_error(error, Q_ERROR_UNAUTHENTICATED, INVALID);
        return NULL;
    }
    if (is_valid_in_this_boot(ticket, request) || is_valid(ticket, request, now_s)) {
        return g_strdup(ticket->data);
    }
    if (!keys_have_signed_for(ticket, request, 0)) {
        if (keys_are_readable(error)) {
            q_set_error(error, Q_ERROR_UNAUTHENTICATED, INVALID);
        }
        return NULL;
    }
    q_set_error(error, Q_ERROR_UNAUTHENTICATED,
                INVALID ": its time differs from cluster time by %" G_GINT64_FORMAT
                        " s; check the clock of node '%s'",
                ABS(now_s - ticket->made_at_s), ticket->data);
    return NULL;
}
