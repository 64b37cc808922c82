#include "view/view_priv.h"
#include <string.h>

enum {
    RENDERINGS_MAX = 64, /* texts kept for callers with the same rights */
};

typedef struct {
    uint64_t serial;
    GBytes *text;
} Rendering;

void
view_rendering_free(gpointer data)
{
    Rendering *rendering = data;

    g_bytes_unref(rendering->text);
    g_free(rendering);
}

/* ------------------------------------------------------------------ looking */

static gboolean
on_never(gpointer data)
{
    return G_SOURCE_CONTINUE; /* it only ends the waiting of the loop */
}

bool
view_wait(ClusterView *view, int timeout_ms, GError **error)
{
    int64_t deadline_us = g_get_monotonic_time() + (int64_t)timeout_ms * 1000;
    bool own_loop = g_main_context_acquire(NULL); /* a command: nobody else runs it */

    if (own_loop) {
        guint timer = g_timeout_add(timeout_ms, G_SOURCE_FUNC(on_never), NULL);
        while (!view->ready && g_get_monotonic_time() < deadline_us) {
            g_main_context_iteration(NULL, TRUE);
        }
        g_source_remove(timer);
        g_main_context_release(NULL);
    }
    g_mutex_lock(&view->lock);
    while (!view->ready && !own_loop
           && g_cond_wait_until(&view->settled, &view->lock, deadline_us)) {
    }
    bool ready = view->ready;
    g_mutex_unlock(&view->lock);
    return ready
           || q_set_error(
               error, Q_ERROR_UNREACHABLE,
               "quorate-cfsd has not reported the cluster state within %d s: is it running?",
               timeout_ms / 1000);
}

static gint
by_type_and_id(gconstpointer a, gconstpointer b)
{
    const ViewRow *x = *(ViewRow *const *)a, *y = *(ViewRow *const *)b;
    int by_type = strcmp(x->type, y->type);

    return by_type != 0 ? by_type : strcmp(x->id, y->id);
}

static void
order_rows(ClusterView *view)
{
    GHashTableIter iter;
    gpointer row;

    if (view->order == NULL) {
        view->order = g_ptr_array_new();
        g_hash_table_iter_init(&iter, view->rows);
        while (g_hash_table_iter_next(&iter, NULL, &row)) {
            g_ptr_array_add(view->order, row);
        }
        g_ptr_array_sort(view->order, by_type_and_id);
    }
}

/* For each row '2' (all of it), '1' (what everybody sees) or '0': callers with equal rights have
 * equal texts. */
static const char *
rights_of(ClusterView *view, const char *user)
{
    char *text = g_hash_table_lookup(view->rights, user);

    if (text != NULL) {
        return text;
    }
    text = g_malloc(view->order->len + 1);
    for (guint i = 0; i < view->order->len; i++) {
        const ViewRow *row = view->order->pdata[i];
        const char *const privileges[] = { row->privilege, NULL };
        bool all = strcmp(user, ACCESS_ROOT) == 0
                   || access_holds(view->users, user, row->path, privileges, false);
        text[i] = all ? '2' : row->bare != NULL ? '1' : '0';
    }
    text[view->order->len] = '\0';
    if (g_hash_table_size(view->rights) >= RENDERINGS_MAX) {
        g_hash_table_remove_all(view->rights);
    }
    g_hash_table_insert(view->rights, g_strdup(user), text);
    return text;
}

static GBytes *
write_rows(const ClusterView *view, const char *allowed, const char *type)
{
    GString *out = g_string_sized_new((gsize)view->order->len * 512 + 16);

    g_string_append_c(out, '[');
    for (guint i = 0; i < view->order->len; i++) {
        const ViewRow *row = view->order->pdata[i];
        if (allowed[i] != '0' && (type == NULL || strcmp(type, row->type) == 0)) {
            if (out->len > 1) {
                g_string_append_c(out, ',');
            }
            g_string_append(out, allowed[i] == '2' ? row->text : row->bare);
        }
    }
    g_string_append_c(out, ']');
    return g_string_free_to_bytes(out);
}

GBytes *
view_text(ClusterView *view, const char *user, const char *type)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&view->lock);

    order_rows(view);
    const char *allowed = rights_of(view, user);
    g_autofree char *key = g_strconcat(type != NULL ? type : "", ":", allowed, NULL);
    Rendering *rendering = g_hash_table_lookup(view->renderings, key);
    if (rendering != NULL && rendering->serial == view->serial) {
        return g_bytes_ref(rendering->text);
    }
    if (g_hash_table_size(view->renderings) >= RENDERINGS_MAX) {
        g_hash_table_remove_all(view->renderings);
    }
    rendering = g_new0(Rendering, 1);
    *rendering = (Rendering){ view->serial, write_rows(view, allowed, type) };
    g_hash_table_replace(view->renderings, g_steal_pointer(&key), rendering);
    return g_bytes_ref(rendering->text);
}

void
view_listen(ClusterView *view, const char *user, const char *const *types, const char *since,
            ViewTell tell, gpointer data, GDestroyNotify done)
{
    view_feed_listen(view->feed, user, types, since, tell, data, done);
}
