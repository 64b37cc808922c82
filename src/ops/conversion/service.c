#include "ops/conversion/service.h"
#include <gio/gio.h>
#include "base/import_state.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/conversion.h"
#include "cfs/client/read_optional.h"
#include "guest/config/import_hold.h"
#include "ops/conversion/table.h"
#include "sys/log.h"

constexpr guint RETRY_FIRST_MS = 250;
constexpr guint RETRY_MAX_MS = 30000;

typedef struct {
    const char *program;
    guint retry_ms;
    guint timer;
    bool is_running;
    bool has_news;    /* a file has changed during the run */
    char *last_error; /* to log each only once */
} Service;

static void
say(const char *line, gpointer data)
{
    q_info("%s", line);
}

static bool
convert(const char *program, GError **error)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect(program, error);
    g_autofree char *record = nullptr;

    if (cfs == nullptr || !cfs_read_optional(cfs, CONVERSION_FILE, &record, nullptr, error)) {
        return false;
    }
    g_autofree char *import = record != nullptr ? guest_import_state(cfs, nullptr) : nullptr;
    if (record == nullptr || g_strcmp0(import, IMPORT_COPYING) == 0) {
        return true; /* an import converts by itself, once it has written all files */
    }
    return cluster_version_require(cfs, FORMAT_VERSION, "converting the configuration", error)
           && conversion_run(&(Conversion){ cfs, cfs_client_node(cfs), say }, error);
}

static void
run(GTask *task, gpointer source, gpointer data, GCancellable *cancellable)
{
    const Service *service = data;
    GError *error = nullptr;

    if (convert(service->program, &error)) {
        g_task_return_boolean(task, true);
    } else {
        g_task_return_error(task, error);
    }
}

static void start_run(Service *service);

static void
on_retry(gpointer data)
{
    Service *service = data;

    service->timer = 0;
    start_run(service);
}

static void
on_ended(GObject *source, GAsyncResult *result, gpointer data)
{
    Service *service = data;
    g_autoptr(GError) error = nullptr;

    service->is_running = false;
    if (g_task_propagate_boolean(G_TASK(result), &error) && !service->has_news) {
        service->retry_ms = RETRY_FIRST_MS;
        return;
    }
    if (error != nullptr && g_strcmp0(error->message, service->last_error) != 0) {
        q_warn("%s; will retry", error->message);
        g_free(service->last_error);
        service->last_error = g_strdup(error->message);
    }
    service->timer = g_timeout_add_once(service->retry_ms, on_retry, service);
    service->retry_ms = MIN(2 * service->retry_ms, RETRY_MAX_MS);
}

static void
start_run(Service *service)
{
    service->has_news = service->is_running;
    if (service->is_running) {
        return;
    }
    g_autoptr(GTask) task = g_task_new(nullptr, nullptr, on_ended, service);
    g_clear_handle_id(&service->timer, g_source_remove);
    service->is_running = true;
    g_task_set_task_data(task, service, nullptr);
    g_task_run_in_thread(task, run);
}

static void
on_connected(CfsClient *client, gpointer data)
{
    start_run(data);
}

static void
on_changed(CfsClient *client, JsonObject *message, gpointer data)
{
    start_run(data);
}

void
conversion_service_start(const char *program)
{
    static const char *const paths[] = { CONVERSION_FILE, IMPORT_STATE_FILE, nullptr };
    Service *service = g_new0(Service, 1);

    *service = (Service){ .program = program, .retry_ms = RETRY_FIRST_MS };
    cfs_client_watch(cfs_client_new_async(program, on_connected, nullptr, service), paths, nullptr,
                     on_changed, service);
}
