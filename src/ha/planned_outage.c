#include "ha/planned_outage.h"
#include "cfs/client/client.h"
#include "ha/world/mirror.h"
#include "sys/process.h"

enum { OUTAGE_MAX_S = 3600, REPEAT_US = G_USEC_PER_SEC };

struct PlannedOutage {
    char *text;
    GThread *thread;
    GAsyncQueue *stop;
};

int
planned_outage_parse(const char *text, const char *boot)
{
    char *rest = NULL;
    int64_t seconds = g_ascii_strtoll(text != NULL ? text : "", &rest, 10);

    return *rest == ' ' && g_strcmp0(rest + 1, boot) == 0 ? (int)CLAMP(seconds, 0, OUTAGE_MAX_S)
                                                          : 0;
}

static gpointer
keep_announced(gpointer data)
{
    PlannedOutage *outage = data;
    g_autoptr(CfsClient) cfs = NULL;

    do {
        g_autoptr(JsonObject) arguments = q_json_with_string("key", HA_PLANNED_OUTAGE_KEY);

        json_object_set_string_member(arguments, "text", outage->text);
        json_object_set_string_member(arguments, "final", "");
        cfs = cfs != NULL ? cfs : cfs_client_connect("planned-outage", NULL);
        g_autoptr(JsonObject) response =
            cfs != NULL ? cfs_client_call(cfs, "status.set", g_steal_pointer(&arguments),
                                          CFS_TIMEOUT_MS, NULL)
                        : NULL;
        if (response == NULL) {
            g_clear_pointer(&cfs, cfs_client_free);
        }
    } while (g_async_queue_timeout_pop(outage->stop, REPEAT_US) == NULL);
    return NULL;
}

PlannedOutage *
planned_outage_announce(int seconds)
{
    PlannedOutage *outage = g_new(PlannedOutage, 1);
    g_autofree char *boot = q_boot_id();

    outage->text = g_strdup_printf("%d %s", seconds, boot);
    outage->stop = g_async_queue_new();
    outage->thread = g_thread_new("planned outage", keep_announced, outage);
    return outage;
}

void
planned_outage_free(PlannedOutage *outage)
{
    if (outage != NULL) {
        g_async_queue_push(outage->stop, outage);
        g_thread_join(outage->thread);
        g_async_queue_unref(outage->stop);
        g_free(outage->text);
        g_free(outage);
    }
}
