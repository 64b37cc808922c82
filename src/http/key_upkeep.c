#include "http/key_upkeep.h"
#include "access/core/user_cfg.h"
#include "http/forward.h"
#include "ops/keys/core/state.h"
#include "ops/keys/upkeep.h"

typedef struct {
    const char *node;
    RotationUpkeep upkeep; /* the thread's while it is running */
    bool is_running, must_repeat;
    guint timer;
} KeyUpkeep;

static JsonNode *
call_node(gpointer data, const char *node, const char *verb_name, const char *path,
          JsonObject *parameters, GError **error)
{
    const KeyUpkeep *self = data;
    ApiSession session = { .user = ACCESS_ROOT, .node = self->node, .origin = API_FROM_COMMAND };
    ApiVerb verb = API_GET;

    api_verb_parse(verb_name, &verb);
    return http_forward(&session, node, verb, path, parameters, NULL, error);
}

static void
run_in_thread(GTask *task, gpointer source, gpointer data, GCancellable *cancellable)
{
    static const OpsHost host = { .call_node = call_node };
    KeyUpkeep *self = data;
    g_auto(Ops) ops = { .node = self->node, .host = &host, .data = self };

    g_task_return_int(task, rotation_upkeep(&self->upkeep, &ops));
}

static void begin(KeyUpkeep *self);

static gboolean
on_timer(gpointer data)
{
    KeyUpkeep *self = data;

    self->timer = 0;
    begin(self);
    return G_SOURCE_REMOVE;
}

static void
on_finished(GObject *source, GAsyncResult *result, gpointer data)
{
    KeyUpkeep *self = data;
    gssize pause_ms = g_task_propagate_int(G_TASK(result), NULL);

    self->is_running = false;
    if (self->must_repeat) {
        begin(self);
    } else if (pause_ms > 0) {
        self->timer = g_timeout_add((guint)pause_ms, on_timer, self);
    }
}

static void
begin(KeyUpkeep *self)
{
    self->must_repeat = self->is_running;
    if (self->is_running) {
        return;
    }
    self->is_running = true;
    g_clear_handle_id(&self->timer, g_source_remove);
    g_autoptr(GTask) task = g_task_new(NULL, NULL, on_finished, self);
    g_task_set_task_data(task, self, NULL);
    g_task_run_in_thread(task, run_in_thread);
}

static void
on_connected(CfsClient *client, gpointer data)
{
    begin(data);
}

static void
on_changed(CfsClient *client, JsonObject *message, gpointer data)
{
    begin(data);
}

void
http_key_upkeep_start(const char *node)
{
    static const char *const prefixes[] = { ROTATION_STATE_PATH, NULL };
    KeyUpkeep *self = g_new0(KeyUpkeep, 1);

    self->node = node;
    cfs_client_watch(cfs_client_new_async("quorate-apid", on_connected, NULL, self), prefixes, NULL,
                     on_changed, self);
}
