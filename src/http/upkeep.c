#include "http/upkeep.h"
#include <gio/gio.h>
#include "cfs/client/client.h"

typedef struct {
    HttpUpkeepFunc run;
    gpointer data;
    const char *prefixes[3];
    bool is_running, must_repeat;
    guint timer;
} Upkeep;

static void
run_in_thread(GTask *task, gpointer source, gpointer data, GCancellable *cancellable)
{
    const Upkeep *self = data;

    g_task_return_int(task, self->run(self->data));
}

static void begin(Upkeep *self);

static gboolean
on_timer(gpointer data)
{
    Upkeep *self = data;

    self->timer = 0;
    begin(self);
    return G_SOURCE_REMOVE;
}

static void
on_finished(GObject *source, GAsyncResult *result, gpointer data)
{
    Upkeep *self = data;
    gssize pause_ms = g_task_propagate_int(G_TASK(result), NULL);

    self->is_running = false;
    if (self->must_repeat) {
        begin(self);
    } else if (pause_ms > 0) {
        self->timer = g_timeout_add((guint)pause_ms, on_timer, self);
    }
}

static void
begin(Upkeep *self)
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
http_upkeep_start(const char *path, HttpUpkeepFunc run, gpointer data)
{
    http_upkeep_start_both(path, NULL, run, data);
}

void
http_upkeep_start_both(const char *path, const char *other_path, HttpUpkeepFunc run, gpointer data)
{
    Upkeep *self = g_new0(Upkeep, 1);

    *self = (Upkeep){ .run = run, .data = data, .prefixes = { path, other_path } };
    cfs_client_watch(cfs_client_new_async("quorate-apid", on_connected, NULL, self), self->prefixes,
                     NULL, on_changed, self);
}
