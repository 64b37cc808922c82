#include "ops/update/state.h"
#include "cfs/client/queries.h"
#include "notify/notify.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/paths.h"

static UpdateState *
parse(const char *text, GError **error)
{
    UpdateState *state = update_state_parse(text);

    if (state == NULL) {
        q_set_error(error, Q_ERROR_INVALID,
                    Q_PVE_DIR "/" UPDATE_STATE_PATH " is damaged: remove it");
    }
    return state;
}

UpdateState *
update_state_read(CfsClient *cfs, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(cfs, UPDATE_STATE_PATH, NULL, error);

    return text != NULL ? parse(text, error) : NULL;
}

typedef struct {
    UpdateEdit edit;
    gconstpointer data;
    UpdateState *state; /* of the last attempt */
} Edit;

static char *
edit_text(const char *text, gpointer data, GError **error)
{
    Edit *edit = data;

    update_state_free(edit->state);
    edit->state = parse(text, error);
    return edit->state != NULL && edit->edit(edit->state, q_clock_wall_s(), edit->data, error)
               ? update_state_format(edit->state)
               : NULL;
}

UpdateState *
update_state_change(CfsClient *cfs, UpdateEdit edit, gconstpointer data, GError **error)
{
    Edit attempt = { edit, data };

    if (!cfs_modify(cfs, UPDATE_STATE_PATH, edit_text, &attempt, error)) {
        g_clear_pointer(&attempt.state, update_state_free);
    }
    return attempt.state;
}

void
update_notify_failure(const char *node, const char *why)
{
    g_autofree char *title = g_strdup_printf("The rolling update has stopped at %s", node);
    g_autofree char *message = g_strdup_printf("%s\n\n" UPDATE_REMEDY, why, node);
    g_autoptr(NotifyEvent) event =
        notify_event_new("rolling-update", node, NOTIFY_ERROR, title, message);
    g_autoptr(GError) error = NULL;

    if (!notify_submit(event, &error)) {
        q_warn("cannot queue the notification about the rolling update: %s", error->message);
    }
}
