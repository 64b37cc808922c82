#include "view/view_priv.h"
#include <string.h>
#include "access/core/vm_filter.h"
#include "sys/clock.h"
#include "sys/process.h"

enum {
    KEPT_MAX = 500,          /* events for those who come back */
    KEPT_BYTES = 512 * 1024, /* less than may wait for a listener */
};

const char *const view_event_types[] = { "resource",    "task",    "tasklog", "ha",   "quorum",
                                         "replication", "storage", "log",     "link", NULL };

typedef struct {
    uint64_t n;
    const char *type; /* static */
    GPtrArray *parts;
    size_t bytes;
} Event;

struct ViewFeed {
    char *name; /* of this row of events: node and start; ids are NAME-N */
    uint64_t last;
    GQueue kept; /* Event, oldest first */
    size_t kept_bytes;
    GPtrArray *listeners;
    const UserCfg *users;
};

typedef struct {
    char *user;        /* NULL: a command of root */
    GHashTable *types; /* NULL: all */
    ViewTell tell;
    gpointer data;
    GDestroyNotify done;
} Listener;

void
view_part_free(ViewPart *part)
{
    g_free(part->path);
    g_free(part->owner);
    g_free(part->text);
    g_free(part->bare);
    g_free(part);
}

static void
event_free(gpointer data)
{
    Event *event = data;

    g_ptr_array_unref(event->parts);
    g_free(event);
}

/* ------------------------------------------------------------------ who gets what */

static const char *
part_for(const ViewFeed *feed, const ViewPart *part, const Listener *listener)
{
    const char *const privileges[] = { part->privilege, NULL };

    if (part->path == NULL || listener->user == NULL || strcmp(listener->user, ACCESS_ROOT) == 0
        || (part->owner != NULL && access_is_own(part->owner, listener->user))
        || access_holds(feed->users, listener->user, part->path, privileges, false)) {
        return part->text;
    }
    return part->bare;
}

/* Returns: (transfer full) (nullable): the rows of @list that remain. Frees @list. */
static char *
without_hidden_vms(const ViewFeed *feed, const char *user, char *list)
{
    g_autoptr(VmFilter) filter = vm_filter_new(feed->users, user);

    if (filter == nullptr) {
        return list;
    }
    g_autoptr(JsonNode) all = q_json_parse(list, -1, nullptr);
    g_autoptr(JsonNode) rest = all != nullptr ? vm_filter_json(filter, all) : nullptr;
    g_free(list);
    return rest != nullptr && json_array_get_length(json_node_get_array(rest)) > 0
               ? q_json_text(rest, Q_JSON_COMPACT)
               : nullptr;
}

/* Returns: (transfer full) (nullable): the data of @event as @listener may read it */
static char *
data_for(const ViewFeed *feed, const Event *event, const Listener *listener)
{
    GString *out = g_string_new("[");

    for (guint i = 0; i < event->parts->len; i++) {
        const char *text = part_for(feed, event->parts->pdata[i], listener);
        if (text != NULL) {
            g_string_append(out, out->len > 1 ? "," : "");
            g_string_append(out, text);
        }
    }
    g_string_append_c(out, ']');
    char *list = g_string_free(out, out->len == 2);
    /* A resource has the privilege on its own VM, and `removed` must arrive. */
    return list == nullptr || listener->user == nullptr || strcmp(event->type, "resource") == 0
               ? list
               : without_hidden_vms(feed, listener->user, list);
}

/* Who was disabled or deleted meanwhile, or has lost his token, is nobody at once. */
static bool
is_nobody(const ViewFeed *feed, const char *user)
{
    return user != NULL && !access_check_user(feed->users, user, q_clock_wall_s(), NULL);
}

/* Returns: false: the listener is gone */
static bool
tell(const ViewFeed *feed, const Event *event, const Listener *listener)
{
    g_autofree char *id = NULL;
    g_autofree char *data = NULL;
    bool is_resync = event->parts->len == 0;

    if (is_resync
            ? listener->user == NULL || strcmp(listener->user, ACCESS_ROOT) == 0
            : listener->types != NULL && !g_hash_table_contains(listener->types, event->type)) {
        return true;
    }
    if (is_nobody(feed, listener->user)) {
        return false;
    }
    data = is_resync ? g_strdup("[]") : data_for(feed, event, listener);
    id = g_strdup_printf("%s-%" G_GUINT64_FORMAT, feed->name, event->n);
    return data == NULL || listener->tell(event->type, id, data, listener->data);
}

static void
add_event(ViewFeed *feed, const char *type, GPtrArray *parts)
{
    Event *event = g_new0(Event, 1);

    *event = (Event){ ++feed->last, type, parts, 0 };
    for (guint i = 0; i < parts->len; i++) {
        event->bytes += strlen(((ViewPart *)parts->pdata[i])->text);
    }
    feed->kept_bytes += event->bytes;
    g_queue_push_tail(&feed->kept, event);
    for (guint i = feed->listeners->len; i > 0; i--) {
        if (!tell(feed, event, feed->listeners->pdata[i - 1])) {
            g_ptr_array_remove_index(feed->listeners, i - 1);
        }
    }
    while (feed->kept.length > KEPT_MAX || feed->kept_bytes > KEPT_BYTES) {
        Event *oldest = g_queue_pop_head(&feed->kept);
        feed->kept_bytes -= oldest->bytes;
        event_free(oldest);
    }
}

void
view_feed_tell(ViewFeed *feed, const char *type, GPtrArray *parts)
{
    if (parts->len == 0) {
        g_ptr_array_unref(parts);
        return;
    }
    add_event(feed, type, parts);
}

void
view_feed_resync(ViewFeed *feed)
{
    add_event(feed, "resync", view_parts_new());
}

/* ------------------------------------------------------------------ listening */

/* Number of the last event that was heard, if everything since is still here; else -1. */
static int64_t
resume_at(const ViewFeed *feed, const char *since)
{
    const char *dash = since != NULL ? strrchr(since, '-') : NULL;
    const Event *oldest = g_queue_peek_head((GQueue *)&feed->kept);

    if (dash == NULL || strncmp(since, feed->name, (size_t)(dash - since)) != 0
        || strlen(feed->name) != (size_t)(dash - since)) {
        return -1;
    }
    uint64_t n = g_ascii_strtoull(dash + 1, NULL, 10);
    return n <= feed->last && (n == feed->last || (oldest != NULL && oldest->n <= n + 1))
               ? (int64_t)n
               : -1;
}

static void
listener_free(gpointer data)
{
    Listener *listener = data;

    if (listener->done != NULL) {
        listener->done(listener->data);
    }
    g_free(listener->user);
    g_clear_pointer(&listener->types, g_hash_table_unref);
    g_free(listener);
}

static bool
tell_missed(const ViewFeed *feed, const Listener *listener, int64_t since)
{
    for (GList *item = feed->kept.head; item != NULL && since >= 0; item = item->next) {
        const Event *event = item->data;
        if (event->n > (uint64_t)since && !tell(feed, event, listener)) {
            return false;
        }
    }
    return true;
}

void
view_feed_listen(ViewFeed *feed, const char *user, const char *const *types, const char *since,
                 ViewTell tell_func, gpointer data, GDestroyNotify done)
{
    Listener *listener = g_new0(Listener, 1);
    int64_t n = resume_at(feed, since);
    g_autofree char *id =
        g_strdup_printf("%s-%" G_GINT64_FORMAT, feed->name, n >= 0 ? n : (int64_t)feed->last);

    *listener = (Listener){ .user = g_strdup(user), .tell = tell_func, .data = data, .done = done };
    if (types != NULL) {
        listener->types = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        for (int i = 0; types[i] != NULL; i++) {
            g_hash_table_add(listener->types, g_strdup(types[i]));
        }
    }
    if (tell_func(n >= 0 ? "hello" : "resync", id, "[]", data) && tell_missed(feed, listener, n)) {
        g_ptr_array_add(feed->listeners, listener);
    } else {
        listener_free(listener);
    }
}

/* ------------------------------------------------------------------ life */

bool
view_feed_is_heard(const ViewFeed *feed)
{
    return feed->listeners->len > 0;
}

void
view_feed_set_users(ViewFeed *feed, const UserCfg *users)
{
    feed->users = users;
    for (guint i = feed->listeners->len; i > 0; i--) {
        if (is_nobody(feed, ((Listener *)feed->listeners->pdata[i - 1])->user)) {
            g_ptr_array_remove_index(feed->listeners, i - 1);
        }
    }
}

ViewFeed *
view_feed_new(void)
{
    ViewFeed *feed = g_new0(ViewFeed, 1);
    g_autofree char *node = q_node_name();

    feed->name = g_strdup_printf("%s.%" G_GINT64_FORMAT, node, q_clock_wall_ms());
    feed->listeners = g_ptr_array_new_with_free_func(listener_free);
    return feed;
}

void
view_feed_free(ViewFeed *feed)
{
    g_queue_clear_full(&feed->kept, event_free);
    g_ptr_array_unref(feed->listeners);
    g_free(feed->name);
    g_free(feed);
}
