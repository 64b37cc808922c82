#include "view/view_priv.h"
#include <string.h>
#include "base/sorted.h"
#include "cluster/link_report.h"
#include "guest/node/steward.h"
#include "rpc/frame.h"
#include "sys/clock.h"

enum {
    REFRESH_MS = 50, /* changes of one moment come together */
    REFRESH_MAX_MS = 2000,
    SYNC_RETRY_MS = 2,  /* while what has changed is being read */
    SYNC_MAX_MS = 1000, /* then an answer may be a moment old */
    FIGURES_MS = 2000,  /* between two looks at what the nodes sampled */
    LOG_MS = 2000,      /* between two looks at the cluster's log, while somebody listens */
    SILENCE_MS = 250,   /* between two looks for nodes that are not heard, likewise */
};

/* ------------------------------------------------------------------ refreshing */

static gboolean
on_refresh(gpointer data)
{
    ClusterView *view = data;
    GPtrArray *parts = view_parts_new();

    view->refresh_source = 0;
    if (!ha_mirror_alive(view->mirror) || !view->users_read || !view->figures_read
        || (!view->ready && (view->halted_asked > 0 || !view_zones_settled(view->zones)))) {
        g_ptr_array_unref(parts);
        return G_SOURCE_REMOVE;
    }
    int64_t begun_ms = q_clock_mono_ms();
    view_refresh_states(view);
    view_tell_quorum(view);
    g_mutex_lock(&view->lock);
    view_refresh_guests(view, parts);
    view_refresh_others(view, parts);
    view->serial += parts->len > 0;
    view->ready = true;
    g_cond_broadcast(&view->settled);
    g_mutex_unlock(&view->lock);
    view_tell_storages(view, parts);
    view_feed_tell(view->feed, "resource", parts);
    /* With thousands of VMs, this takes about a tenth of the time. Only events wait for it: a
     * request has the view refreshed at once. */
    int64_t took_ms = q_clock_mono_ms() - begun_ms;
    view->refresh_pause_ms = (guint)CLAMP(10 * took_ms, REFRESH_MS, REFRESH_MAX_MS);
    return G_SOURCE_REMOVE;
}

static void
refresh_soon(ClusterView *view)
{
    if (view->refresh_source == 0) {
        view->refresh_source = g_timeout_add(view->refresh_pause_ms, on_refresh, view);
    }
}

/* ------------------------------------------------------------------ files and figures */

static void
ask(ClusterView *view, const char *op, const char *name, const char *value, CfsReplyFunc reply)
{

    cfs_client_send(view->cfs, op, q_json_with_string(name, value), reply, view);
}

static void on_users(CfsClient *client, JsonObject *ok, const GError *error, gpointer data);

static void
ask_users(ClusterView *view)
{
    view->users_asked++;
    ask(view, "get", "path", "user.cfg", on_users);
}

static void
on_users(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    ClusterView *view = data;
    UserCfg *users;
    GHashTableIter iter;
    gpointer name, value;

    view->users_asked--;
    if (ok == NULL && !g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        return; /* the connection is made anew, and all is asked again */
    }
    g_autofree char *text = cfs_json_content(ok);
    users = user_cfg_parse(text);
    g_hash_table_remove_all(view->pools);
    g_hash_table_iter_init(&iter, users->pools);
    while (g_hash_table_iter_next(&iter, &name, &value)) {
        g_autoptr(GPtrArray) vms = q_sorted_keys(((AccessPool *)value)->vms);
        for (guint i = 0; i < vms->len; i++) {
            g_hash_table_insert(view->pools,
                                GUINT_TO_POINTER(g_ascii_strtoull(vms->pdata[i], NULL, 10)),
                                (gpointer)g_intern_string(name));
        }
    }
    view_feed_set_users(view->feed, users);
    g_mutex_lock(&view->lock);
    user_cfg_free(view->users);
    view->users = users;
    g_hash_table_remove_all(view->rights);
    g_mutex_unlock(&view->lock);
    guint hash = g_str_hash(text != NULL ? text : "");
    if (view->users_read && hash != view->users_hash) {
        view_feed_resync(view->feed); /* a user may have gained or lost a permission */
    }
    view->users_hash = hash;
    view->users_read = true;
    refresh_soon(view);
}

static void
on_figures(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    ClusterView *view = data;

    if (ok == NULL) {
        return;
    }
    g_hash_table_unref(view->figures);
    view->figures = view_figures_parse(q_json_string(ok, "text", ""));
    view->figures_read = true;
    refresh_soon(view);
}

static gboolean
on_figures_time(gpointer data)
{
    ClusterView *view = data;

    if (!view->figures_due) {
        view->figures_source = 0;
        return G_SOURCE_REMOVE;
    }
    view->figures_due = false;
    ask(view, "get", "path", ".rrd", on_figures);
    return G_SOURCE_CONTINUE;
}

static void
figures_soon(ClusterView *view)
{
    view->figures_due = true;
    if (view->figures_source == 0) {
        view->figures_source = g_timeout_add(FIGURES_MS, on_figures_time, view);
    }
}

/* ------------------------------------------------------------------ tasks */

static void
take_task(GHashTable *before, GHashTable *now, JsonObject *row, GPtrArray *parts)
{
    const char *upid = q_json_string(row, "upid", ""), *user = q_json_string(row, "user", ""),
               *token = q_json_string(row, "tokenid", NULL);
    char *text = q_json_object_text(row, Q_JSON_COMPACT);

    if (before == NULL || g_strcmp0(g_hash_table_lookup(before, upid), text) != 0) {
        view_add_part(parts, "/", "Sys.Audit", g_strdup(text));
        ((ViewPart *)parts->pdata[parts->len - 1])->owner =
            token != NULL ? g_strconcat(user, "!", token, NULL) : g_strdup(user);
    }
    g_hash_table_replace(now, g_strdup(upid), text);
}

static void
on_tasks(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    ClusterView *view = data;
    g_autoptr(JsonNode) list =
        ok != NULL ? q_json_parse(q_json_string(ok, "text", "[]"), -1, NULL) : NULL;
    JsonArray *rows = q_json_rows(list);

    if (rows == NULL || json_array_get_length(rows) == 0) {
        return;
    }
    const char *node = q_json_string(json_array_get_object_element(rows, 0), "node", "");
    GHashTable *now = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    GPtrArray *parts = view_parts_new();
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        take_task(g_hash_table_lookup(view->tasks, node), now,
                  json_array_get_object_element(rows, i), parts);
    }
    g_hash_table_replace(view->tasks, g_strdup(node), now);
    view_feed_tell(view->feed, "task", parts);
    if (view->tails != NULL && g_strcmp0(node, cfs_client_node(client)) == 0) {
        view_tails_follow(view->tails, rows);
    }
}

static void
on_tails(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    ClusterView *view = data;

    if (ok != NULL) {
        view_feed_tell(view->feed, "tasklog", view_tails_parts(q_json_string(ok, "text", "[]")));
    }
}

void
view_announce_logs(ClusterView *view)
{
    view->tails = view_tails_new(view->cfs);
}

/* ------------------------------------------------------------------ replication */

static void
on_jobs(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    ClusterView *view = data;
    g_autoptr(JsonNode) list =
        ok != NULL ? q_json_parse(q_json_string(ok, "text", "[]"), -1, NULL) : NULL;
    JsonArray *rows = q_json_rows(list);
    GPtrArray *parts = view_parts_new();

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        const char *id = q_json_string(row, "id", "");
        char *text = q_json_object_text(row, Q_JSON_COMPACT);
        if (g_strcmp0(g_hash_table_lookup(view->jobs, id), text) != 0) {
            g_autofree char *path =
                g_strdup_printf("/vms/%" G_GINT64_FORMAT, q_json_int(row, "guest", 0));
            view_add_part(parts, path, "VM.Audit", g_strdup(text));
        }
        g_hash_table_replace(view->jobs, g_strdup(id), text);
    }
    view_feed_tell(view->feed, "replication", parts);
}

static void
ask_status(ClusterView *view, const char *node, const char *key, CfsReplyFunc reply)
{
    JsonObject *arguments = json_object_new();

    json_object_set_string_member(arguments, "node", node);
    json_object_set_string_member(arguments, "key", key);
    cfs_client_send(view->cfs, "status.get", arguments, reply, view);
}

/* ------------------------------------------------------------------ links */

static void
on_links(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    ClusterView *view = data;
    g_autoptr(JsonObject) state =
        ok != NULL ? link_report_parse(q_json_string(ok, "text", ""), q_clock_wall_s()) : NULL;

    if (state == NULL) {
        return;
    }
    const char *node = q_json_string(state, "node", "");
    char *text = q_json_object_text(state, Q_JSON_COMPACT);
    if (g_strcmp0(g_hash_table_lookup(view->links, node), text) != 0) {
        GPtrArray *parts = view_parts_new();
        g_autoptr(JsonObject) row = q_json_with_string("node", node);
        view_add_part(parts, "/", "Sys.Audit", q_json_object_text(row, Q_JSON_COMPACT));
        view_feed_tell(view->feed, "link", parts);
    }
    g_hash_table_replace(view->links, g_strdup(node), text);
}

/* ------------------------------------------------------------------ guests that stand still */

static void
on_halted(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    ClusterView *view = data;
    g_autoptr(JsonObject) told =
        ok != NULL ? q_json_parse_object(q_json_string(ok, "text", ""), -1, NULL) : NULL;
    JsonObject *guests = told != NULL ? q_json_object(told, "guests") : NULL;

    view->halted_asked--;
    view->halted_due |= g_error_matches(error, Q_ERROR, Q_ERROR_BUSY);
    if (guests != NULL) {
        g_hash_table_replace(view->halted, g_strdup(q_json_string(told, "node", "")),
                             json_object_ref(guests));
    }
    if (ok != NULL || g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        refresh_soon(view);
    }
}

static void
ask_halted(ClusterView *view, const char *node)
{
    view->halted_asked++;
    ask_status(view, node, GUEST_HALTED_KEY, on_halted);
}

/* The watch tells of changes only. */
static void
ask_all_halted(ClusterView *view)
{
    JsonObject *members = ha_mirror_members(view->mirror);
    JsonObject *list = members != NULL ? q_json_object(members, "nodelist") : NULL;
    g_autoptr(GList) nodes = list != NULL ? json_object_get_members(list) : NULL;

    view->halted_due = false;
    if (nodes == NULL) {
        ask_halted(view, cfs_client_node(view->cfs)); /* it stands alone */
    }
    for (GList *node = nodes; node != NULL; node = node->next) {
        ask_halted(view, node->data);
    }
}

/* ------------------------------------------------------------------ news */

static void
on_news(bool differs, gpointer data)
{
    ClusterView *view = data;

    if (view->halted_due && ha_mirror_alive(view->mirror)) {
        ask_all_halted(view);
    }
    if (differs) {
        refresh_soon(view);
    }
}

/* @pairs: [[NODE, KEY], …] */
static void
take_status(ClusterView *view, JsonArray *pairs)
{
    for (guint i = 0; i < json_array_get_length(pairs); i++) {
        JsonArray *pair = json_array_get_array_element(pairs, i);
        const char *node = json_array_get_string_element(pair, 0);
        const char *key = json_array_get_string_element(pair, 1);
        if (g_str_has_prefix(key, "rrd/")) {
            figures_soon(view);
        } else if (strcmp(key, "tasklist") == 0) {
            ask_status(view, node, key, on_tasks);
        } else if (strcmp(key, VIEW_TAILS_KEY) == 0) {
            ask_status(view, node, key, on_tails);
        } else if (strcmp(key, "replication") == 0) {
            ask_status(view, node, key, on_jobs);
        } else if (strcmp(key, LINK_REPORT_KEY) == 0) {
            ask_status(view, node, key, on_links);
        } else if (strcmp(key, GUEST_HALTED_KEY) == 0) {
            ask_halted(view, node);
        }
    }
}

/* ------------------------------------------------------------------ the cluster's log */

static void
on_log(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    ClusterView *view = data;
    JsonArray *rows = ok != NULL ? q_json_array(ok, "data") : NULL;

    if (rows == NULL) {
        return;
    }
    GHashTable *now = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    GPtrArray *parts = view_parts_new();
    for (guint i = json_array_get_length(rows); i > 0; i--) { /* the newest is first */
        JsonObject *row = json_array_get_object_element(rows, i - 1);
        char *text = q_json_object_text(row, Q_JSON_COMPACT);
        if (view->log != NULL && !g_hash_table_contains(view->log, text)) {
            view_add_part(parts, "/", "Sys.Syslog", g_strdup(text));
            ((ViewPart *)parts->pdata[parts->len - 1])->owner =
                g_strdup(q_json_string(row, "user", ""));
        }
        g_hash_table_add(now, text);
    }
    g_clear_pointer(&view->log, g_hash_table_unref);
    view->log = now;
    view_feed_tell(view->feed, "log", parts);
}

static gboolean
on_silence_time(gpointer data)
{
    ClusterView *view = data;

    if (!view_feed_is_heard(view->feed)) {
        view->silence_source = 0;
        view_silence_forget(view->silence);
        return G_SOURCE_REMOVE;
    }
    view_silence_look(view->silence, cfs_client_node(view->cfs), ha_mirror_members(view->mirror));
    return G_SOURCE_CONTINUE;
}

static void
on_silence(gpointer data)
{
    refresh_soon(data);
}

/* Entries come without a notice; nobody looks while nobody listens. */
static gboolean
on_log_time(gpointer data)
{
    ClusterView *view = data;

    if (view_feed_is_heard(view->feed)) {
        if (view->silence_source == 0) {
            view->silence_source = g_timeout_add(SILENCE_MS, on_silence_time, view);
        }
        cfs_client_send(view->cfs, "log.get", NULL, on_log, view);
    } else {
        g_clear_pointer(&view->log, g_hash_table_unref);
    }
    return G_SOURCE_CONTINUE;
}

/* ------------------------------------------------------------------ following */

static void
on_watch(CfsClient *client, JsonObject *message, gpointer data)
{
    ClusterView *view = data;

    if (message == NULL || q_json_bool(message, "reread", false)) {
        view->halted_due = true;
        ask_users(view);
        ask(view, "get", "path", ".rrd", on_figures);
        return;
    }
    if (q_json_array(message, "paths") != NULL) {
        ask_users(view);
    }
    if (q_json_array(message, "status") != NULL) {
        take_status(view, q_json_array(message, "status"));
    }
}

static void
on_zones(gpointer view)
{
    refresh_soon(view);
}

static void
on_connected(CfsClient *client, gpointer data)
{
    ClusterView *view = data;

    view->halted_due = true;
    ha_mirror_connected(view->mirror);
    view_zones_connected(view->zones);
    if (view->tails != NULL) {
        ask(view, "status.get", "key", "tasklist", on_tasks); /* tasks outlive this daemon */
    }
    ask_users(view);
    ask(view, "get", "path", ".rrd", on_figures);
}

static void
on_lost(CfsClient *client, gpointer data)
{
    ClusterView *view = data;

    ha_mirror_lost(view->mirror);
}

ClusterView *
view_new(const char *program)
{
    static const char *const prefixes[] = { "user.cfg", NULL };
    static const char *const what[] = { "status", NULL };
    ClusterView *view = g_new0(ClusterView, 1);

    g_mutex_init(&view->lock);
    g_cond_init(&view->settled);
    view->quorate = -1;
    view->feed = view_feed_new();
    view->figures = view_figures_parse("");
    view->inputs = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    view->states = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    view->pools = g_hash_table_new(NULL, NULL);
    view->tasks =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_hash_table_unref);
    view->jobs = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    view->links = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    view->storages = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    view->halted =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)json_object_unref);
    view->rows =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, (GDestroyNotify)view_row_free);
    view->rights = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    view->renderings = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, view_rendering_free);
    view->users = user_cfg_parse("");
    view_feed_set_users(view->feed, view->users);
    view->cfs = cfs_client_new_async(program, on_connected, on_lost, view);
    view->mirror = ha_mirror_new(view->cfs, on_news, view);
    cfs_client_watch(view->cfs, prefixes, what, on_watch, view);
    view->zones = view_zones_new(view->cfs, on_zones, view);
    view->silence = view_silence_new(on_silence, view);
    view->log_source = g_timeout_add(LOG_MS, on_log_time, view);
    return view;
}

void
view_free(ClusterView *view)
{
    if (view == NULL) {
        return;
    }
    g_clear_handle_id(&view->refresh_source, g_source_remove);
    g_clear_handle_id(&view->figures_source, g_source_remove);
    g_clear_handle_id(&view->log_source, g_source_remove);
    g_clear_handle_id(&view->silence_source, g_source_remove);
    view_silence_free(view->silence);
    cfs_client_free(view->cfs);
    view_tails_free(view->tails);
    view_zones_free(view->zones);
    ha_mirror_free(view->mirror);
    view_feed_free(view->feed);
    g_hash_table_unref(view->figures);
    g_hash_table_unref(view->inputs);
    g_hash_table_unref(view->states);
    g_hash_table_unref(view->pools);
    g_hash_table_unref(view->tasks);
    g_hash_table_unref(view->jobs);
    g_hash_table_unref(view->links);
    g_hash_table_unref(view->storages);
    g_hash_table_unref(view->halted);
    g_clear_pointer(&view->log, g_hash_table_unref);
    g_clear_pointer(&view->order, g_ptr_array_unref);
    g_hash_table_unref(view->rows);
    g_hash_table_unref(view->rights);
    g_hash_table_unref(view->renderings);
    user_cfg_free(view->users);
    g_mutex_clear(&view->lock);
    g_cond_clear(&view->settled);
    g_free(view);
}

/* ------------------------------------------------------------------ reading one's own writes */

static gboolean on_sync(gpointer data);

/* What was committed before a caller asked has been told by now, and is read or being read. */
static gboolean
on_sync_time(gpointer data)
{
    ClusterView *view = data;

    if (!ha_mirror_settled(view->mirror) || view->users_asked > 0
        || !view_zones_settled(view->zones)) {
        return G_SOURCE_CONTINUE;
    }
    if (view->refresh_source != 0) {
        g_clear_handle_id(&view->refresh_source, g_source_remove);
        on_refresh(view);
    }
    g_mutex_lock(&view->lock);
    view->synced = view->syncing;
    view->syncing = 0;
    bool more = view->asked > view->synced;
    g_cond_broadcast(&view->settled);
    g_mutex_unlock(&view->lock);
    if (more) {
        g_idle_add_full(G_PRIORITY_DEFAULT, on_sync, view, NULL);
    }
    return G_SOURCE_REMOVE;
}

static void
on_sync_answer(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    if (on_sync_time(data) == G_SOURCE_CONTINUE) {
        g_timeout_add(SYNC_RETRY_MS, on_sync_time, data);
    }
}

/* One for all who have asked until now. The answer to any request comes behind the notices of what
 * was committed before it. */
static gboolean
on_sync(gpointer data)
{
    ClusterView *view = data;

    if (view->syncing == 0) {
        g_mutex_lock(&view->lock);
        view->syncing = view->asked;
        g_mutex_unlock(&view->lock);
        cfs_client_send(view->cfs, "quorum", NULL, on_sync_answer, view);
    }
    return G_SOURCE_REMOVE;
}

void
view_sync(ClusterView *view)
{
    int64_t deadline_us = g_get_monotonic_time() + SYNC_MAX_MS * 1000;

    g_mutex_lock(&view->lock);
    uint64_t mine = ++view->asked;
    g_idle_add_full(G_PRIORITY_DEFAULT, on_sync, view, NULL);
    while (view->synced < mine && g_cond_wait_until(&view->settled, &view->lock, deadline_us)) {
    }
    g_mutex_unlock(&view->lock);
}
