#include "firewall/daemon/file_watch.h"
#include "sys/file.h"

struct FwFileWatch {
    const char *path;
    guint poll_s;
    void (*changed)(gpointer data);
    gpointer data;
    char *text; /* NULL: it has not been read yet */
    guint source;
};

static gboolean
on_poll(gpointer data)
{
    FwFileWatch *watch = data;
    g_autofree char *before = watch->text;

    watch->text = q_file_read_or_empty(watch->path);
    if (g_strcmp0(before, watch->text) != 0) {
        watch->changed(watch->data);
    }
    return G_SOURCE_CONTINUE;
}

void
fw_file_watch_enable(FwFileWatch *watch, bool enabled)
{
    if (!enabled) {
        g_clear_handle_id(&watch->source, g_source_remove);
        g_clear_pointer(&watch->text, g_free);
    } else if (watch->source == 0) {
        watch->source = g_timeout_add_seconds(watch->poll_s, on_poll, watch);
    }
}

FwFileWatch *
fw_file_watch_new(const char *path, guint poll_s, void (*changed)(gpointer data), gpointer data)
{
    FwFileWatch *watch = g_new0(FwFileWatch, 1);

    *watch = (FwFileWatch){ .path = path, .poll_s = poll_s, .changed = changed, .data = data };
    return watch;
}

void
fw_file_watch_free(FwFileWatch *watch)
{
    fw_file_watch_enable(watch, false);
    g_free(watch);
}
