#include "firewall/daemon/resolver_watch.h"
#include "sys/file.h"

/* The file is often a link into a directory that another program recreates, so inotify misses
 * changes. */
enum { POLL_S = 10 };

struct FwResolverWatch {
    void (*changed)(gpointer data);
    gpointer data;
    char *text; /* NULL: it has not been read yet */
    guint source;
};

static gboolean
on_poll(gpointer data)
{
    FwResolverWatch *watch = data;
    g_autofree char *before = watch->text;

    watch->text = q_file_read_or_empty("/etc/resolv.conf");
    if (g_strcmp0(before, watch->text) != 0) {
        watch->changed(watch->data);
    }
    return G_SOURCE_CONTINUE;
}

void
fw_resolver_watch_update(FwResolverWatch *watch, const FwInputs *inputs)
{
    bool is_needed = false;

    for (guint i = 0; inputs != NULL && i < inputs->flows->len; i++) {
        const Flow *flow = inputs->flows->pdata[i];

        is_needed = is_needed || (flow->kind == FLOW_SDN && flow->device != NULL);
    }
    if (!is_needed) {
        g_clear_handle_id(&watch->source, g_source_remove);
    } else if (watch->source == 0) {
        watch->source = g_timeout_add_seconds(POLL_S, on_poll, watch);
    }
}

FwResolverWatch *
fw_resolver_watch_new(void (*changed)(gpointer data), gpointer data)
{
    FwResolverWatch *watch = g_new0(FwResolverWatch, 1);

    watch->changed = changed;
    watch->data = data;
    return watch;
}

void
fw_resolver_watch_free(FwResolverWatch *watch)
{
    g_clear_handle_id(&watch->source, g_source_remove);
    g_free(watch->text);
    g_free(watch);
}
