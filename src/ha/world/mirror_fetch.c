#include <string.h>
#include "base/presence.h"
#include "cfs/client/text.h"
#include "cfs/client/changes.h"
#include "cfs/client/datacenter.h"
#include "guest/node/steward.h"
#include "ha/core/model/status.h"
#include "ha/world/mirror_priv.h"
#include "needs/node.h"
#include "storage/config/state.h"
#include "storage/monitor.h"
#include "sys/log.h"
#include "witness/client.h"

enum {
    IN_FLIGHT_MAX = 32, /* of the 64 that a client may have */
    LOOK_MS = 250,      /* members and quorum */
    LOOKS_PER_SECOND = 4,
    RETRY_MS = 200,
    LOOKS_PER_SAMPLE = 40, /* figures are taken every ten seconds */
    LOOKS_PER_STORAGES = 6,
};

static const char *const single_files[] = {
    "ha/manager_status", "ha/resources.cfg", "ha/rules.cfg", "ha/groups.cfg", "ha/crm_commands",
    DATACENTER_FILE,     "corosync.conf",    "storage.cfg",  WITNESS_FILE,    "ha/fence.cfg",
    "ha/fence_status",   REPLICATION_CFG,    NULL,
};

static void
ask_free(gpointer data)
{
    Ask *ask = data;

    g_free(ask->path);
    g_free(ask);
}

static guint
ask_hash(gconstpointer data)
{
    const Ask *ask = data;

    return ask->kind + (ask->path != NULL ? g_str_hash(ask->path) : 0);
}

static gboolean
ask_equal(gconstpointer a, gconstpointer b)
{
    const Ask *left = a, *right = b;

    return left->kind == right->kind && g_strcmp0(left->path, right->path) == 0;
}

/* ------------------------------------------------------------------ asking */

static void pump(HaMirror *mirror);

void
mirror_want(HaMirror *mirror, AskKind kind, const char *path)
{
    if (g_hash_table_contains(mirror->queued, &(Ask){ .kind = kind, .path = (char *)path })) {
        return; /* not sent yet: its answer will be new enough */
    }
    Ask *ask = g_new0(Ask, 1);
    *ask = (Ask){ mirror, mirror->era, kind, g_strdup(path) };
    g_queue_push_tail(&mirror->waiting, ask);
    g_hash_table_add(mirror->queued, ask);
}

static bool
is_node_file(const char *path)
{
    return g_str_has_prefix(path, "nodes/")
           && (g_str_has_suffix(path, "/lrm_status") || g_str_has_suffix(path, "/config"));
}

/* What changed: a file of ours, or a folder that has some. */
static void
want_path(HaMirror *mirror, const char *path)
{
    if (g_strv_contains(single_files, path) || mirror_is_listed_path(path) || is_node_file(path)) {
        mirror_want(mirror, ASK_FILE, path);
    }
    if (strcmp(path, "corosync.conf") == 0 || strcmp(path, "nodes") == 0) {
        mirror_want(mirror, ASK_NODES, NULL);
    }
}

static void
want_leases(HaMirror *mirror)
{
    g_autoptr(GPtrArray) names = ha_mirror_lease_names(mirror);

    for (guint i = 0; i < names->len; i++) {
        mirror_want(mirror, ASK_LEASE, names->pdata[i]);
    }
}

static void
want_all(HaMirror *mirror)
{
    for (int i = 0; single_files[i] != NULL; i++) {
        mirror_want(mirror, ASK_FILE, single_files[i]);
    }
    g_hash_table_remove_all(mirror->stamps);
    g_hash_table_remove_all(mirror->leases);
    mirror_want(mirror, ASK_LEASE, HA_MANAGER_LEASE);
    mirror_want(mirror, ASK_QUORUM, NULL);
    mirror_want(mirror, ASK_MEMBERS, NULL);
    mirror_want(mirror, ASK_NODES, NULL);
    mirror_want(mirror, ASK_GUESTS, SYNC_RECORD_DIR);
    mirror_want(mirror, ASK_GUESTS, DATA_HISTORY_DIR);
    mirror_want(mirror, ASK_RECORDS, NULL);
    pump(mirror);
}

static gboolean
on_retry(gpointer data)
{
    HaMirror *mirror = data;

    mirror->retry_source = 0;
    mirror->failed = false;
    if (mirror->connected) {
        want_all(mirror);
    }
    return G_SOURCE_REMOVE;
}

/* Whether a poll of @name is needed. A poll that is skipped would return what is stored. */
static bool
has_changed(HaMirror *mirror, const char *name, CfsCounter counter)
{
    uint64_t stamp = cfs_client_stamp(mirror->client, counter);
    const uint64_t *polled = g_hash_table_lookup(mirror->stamps, name);

    if (stamp != 0 && polled != NULL && *polled == stamp) {
        return false;
    }
    g_hash_table_insert(mirror->stamps, g_strdup(name), g_memdup2(&stamp, sizeof stamp));
    return true;
}

/* It may have been renewed so soon that cfsd counted no change. */
static bool
has_lapsed_lease(const HaMirror *mirror)
{
    GHashTableIter iter;
    gpointer lease;

    g_hash_table_iter_init(&iter, mirror->leases);
    while (g_hash_table_iter_next(&iter, NULL, &lease)) {
        if (strcmp(q_json_string(lease, "state", ""), "lapsed") == 0) {
            return true;
        }
    }
    return false;
}

static void
poll_status(HaMirror *mirror, const char *key)
{
    for (guint i = 0; i < mirror->nodes->len; i++) {
        const char *node = mirror->nodes->pdata[i];
        g_autofree char *name = g_strdup_printf("%s %s", node, key);
        const char *stored = g_hash_table_lookup(mirror->figures, name);
        /* The report of a lost storage expires without a change. */
        bool expires = strcmp(key, STORAGE_STATUS_KEY) == 0 && stored != NULL && stored[0] != '\0';

        if (has_changed(mirror, name, cfs_counter_of_status(node, key)) || expires) {
            mirror_want(mirror, ASK_STATUS, name);
        }
    }
}

/* Requests each node's usage only if the dynamic scheduler needs it. */
static void
want_figures(HaMirror *mirror)
{
    const HaFile *file = g_hash_table_lookup(mirror->files, DATACENTER_FILE);
    HaDatacenter *options = datacenter_parse_ha(file != NULL ? file->text : NULL, NULL);
    bool dynamic = g_str_equal(options->mode, "dynamic");

    ha_datacenter_free(options);
    if (dynamic) {
        poll_status(mirror, "node-usage");
    }
}

void
mirror_want_of_all(HaMirror *mirror, const char *key)
{
    for (guint i = 0; i < mirror->nodes->len; i++) {
        g_autofree char *name = g_strdup_printf("%s %s", (char *)mirror->nodes->pdata[i], key);
        mirror_want(mirror, ASK_STATUS, name);
    }
}

static gboolean
on_look(gpointer data)
{
    HaMirror *mirror = data;

    /* A backlog is not made longer; what is under way brings news enough. */
    if (mirror->connected && g_queue_is_empty(&mirror->waiting)) {
        if (has_changed(mirror, "members", CFS_COUNTER_STATE)) {
            mirror_want(mirror, ASK_QUORUM, NULL);
            mirror_want(mirror, ASK_MEMBERS, NULL);
        }
        if (++mirror->looks % LOOKS_PER_SECOND == 0) {
            if (has_changed(mirror, "leases", CFS_COUNTER_STATE) || has_lapsed_lease(mirror)) {
                want_leases(mirror);
            }
            /* A recovery takes seconds: it would choose by copies that have long been renewed. */
            poll_status(mirror, HA_COPIES_KEY);
            poll_status(mirror, PRESENCE_STATUS_KEY);
            poll_status(mirror, HA_REFUSAL_KEY);
            poll_status(mirror, HA_PLANNED_OUTAGE_KEY);
            poll_status(mirror, NODE_CONDITIONS_KEY);
            poll_status(mirror, "node-capacity"); /* with the free memory, for planned moves */
            for (int i = 0; mirror->has_fault && single_files[i] != NULL; i++) {
                mirror_want(mirror, ASK_FILE, single_files[i]);
            }
            mirror->has_fault = false;
        }
        if (mirror->looks % LOOKS_PER_SAMPLE == 8) {
            want_figures(mirror);
        }
        if (mirror->looks % LOOKS_PER_STORAGES == 1) {
            /* A guest shall not be sent where its storages are lost. */
            poll_status(mirror, STORAGE_STATUS_KEY);
            poll_status(mirror, GUEST_FACTS_KEY);
            poll_status(mirror, GUEST_FIREWALL_KEY);
            poll_status(mirror, GUEST_HALTED_KEY);
        }
        pump(mirror);
    }
    return G_SOURCE_CONTINUE;
}

void
ha_mirror_look(HaMirror *mirror)
{
    if (mirror->connected) {
        mirror_want(mirror, ASK_QUORUM, NULL);
        mirror_want(mirror, ASK_MEMBERS, NULL);
        want_leases(mirror);
        pump(mirror);
    }
}

bool
ha_mirror_catch_up(HaMirror *mirror)
{
    if (mirror->connected) {
        /* Any question does: the watch has told of earlier changes before its answer comes. */
        mirror_want(mirror, ASK_MEMBERS, NULL);
        mirror_want(mirror, ASK_QUORUM, NULL);
        poll_status(mirror, GUEST_FACTS_KEY); /* status keys are not watched */
        poll_status(mirror, GUEST_FIREWALL_KEY);
        poll_status(mirror, GUEST_HALTED_KEY);
        poll_status(mirror, HA_COPIES_KEY);
        poll_status(mirror, PRESENCE_STATUS_KEY);
        poll_status(mirror, NODE_CONDITIONS_KEY);
        poll_status(mirror, HA_REFUSAL_KEY);
        poll_status(mirror, STORAGE_STATUS_KEY);
        poll_status(mirror, "node-capacity");
        mirror->told = true;
        pump(mirror);
    }
    return mirror->connected;
}

/* ------------------------------------------------------------------ sending */

static void
on_answer(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    Ask *ask = data;
    HaMirror *mirror = ask->mirror;

    if (mirror != NULL && ask->era == mirror->era) {
        mirror->in_flight--;
        if (ok == NULL && !g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND)) {
            q_debug("asking quorate-cfsd for '%s': %s", ask->path != NULL ? ask->path : "state",
                    error->message);
            mirror->failed = true;
        } else {
            mirror_take(mirror, ask, ok);
        }
        pump(mirror);
    }
    ask_free(ask);
}

static void
send_ask(HaMirror *mirror, Ask *ask)
{
    static const struct {
        const char *op;
        const char *argument;
    } ops[] = {
        [ASK_FILE] = { "get", NULL },          [ASK_NODES] = { "list", "path" },
        [ASK_GUESTS] = { "list", "path" },     [ASK_RECORDS] = { "records", NULL },
        [ASK_LEASE] = { "lease.get", "name" }, [ASK_MEMBERS] = { "members", NULL },
        [ASK_QUORUM] = { "quorum", NULL },     [ASK_STATUS] = { "status.get", "key" },
    };
    JsonObject *arguments =
        ask->kind == ASK_FILE ? cfs_last_good_arguments(ask->path) : json_object_new();

    if (ask->kind == ASK_STATUS) {
        g_auto(GStrv) words = g_strsplit(ask->path, " ", 2);
        json_object_set_string_member(arguments, "node", words[0]);
        json_object_set_string_member(arguments, "key", words[1]);
    } else if (ops[ask->kind].argument != NULL) {
        json_object_set_string_member(arguments, ops[ask->kind].argument,
                                      ask->kind == ASK_NODES ? "nodes" : ask->path);
    }
    g_hash_table_remove(mirror->queued, ask);
    mirror->in_flight++;
    cfs_client_send(mirror->client, ops[ask->kind].op, arguments, on_answer, ask);
}

static void
pump(HaMirror *mirror)
{
    while (mirror->connected && mirror->in_flight < IN_FLIGHT_MAX
           && !g_queue_is_empty(&mirror->waiting)) {
        send_ask(mirror, g_queue_pop_head(&mirror->waiting));
    }
    if (mirror->in_flight > 0 || !g_queue_is_empty(&mirror->waiting)) {
        return;
    }
    if (mirror->failed && mirror->retry_source == 0) {
        mirror->retry_source = g_timeout_add(RETRY_MS, on_retry, mirror);
    }
    if (!mirror->failed && (mirror->changed || mirror->edited || mirror->told || !mirror->alive)) {
        bool differs = mirror->changed || mirror->edited || !mirror->alive;

        mirror->only_edits = !mirror->changed && mirror->alive;
        mirror->changed = mirror->edited = mirror->told = false;
        mirror->alive = true;
        mirror->news(differs, mirror->data);
    }
}

/* ------------------------------------------------------------------ watching */

static void
on_watch(CfsClient *client, JsonObject *message, gpointer data)
{
    HaMirror *mirror = data;

    if (message == NULL || q_json_bool(message, "reread", false)) {
        want_all(mirror);
        return;
    }
    JsonArray *paths = q_json_array(message, "paths");
    for (guint i = 0; paths != NULL && i < json_array_get_length(paths); i++) {
        JsonArray *pair = json_array_get_array_element(paths, i);

        if (pair != NULL && json_array_get_length(pair) > 0) {
            want_path(mirror, q_json_string_at(pair, 0));
        }
    }
    /* A lease that is fenced proves guests dead: their records say so from then on. */
    if (json_object_has_member(message, "records") || json_object_has_member(message, "leases")) {
        mirror_want(mirror, ASK_RECORDS, NULL);
    }
    if (json_object_has_member(message, "leases")) {
        want_leases(mirror);
    }
    if (json_object_has_member(message, "quorate")) {
        mirror_want(mirror, ASK_QUORUM, NULL);
        mirror_want(mirror, ASK_MEMBERS, NULL);
        want_leases(mirror);
    }
    mirror->sequence = MAX(mirror->sequence, (uint64_t)q_json_int(message, "sequence", 0));
    mirror->told = true;
    pump(mirror);
}

void
ha_mirror_connected(HaMirror *mirror)
{
    mirror->connected = true;
    mirror->failed = false;
    want_all(mirror);
}

void
ha_mirror_lost(HaMirror *mirror)
{
    mirror->connected = false;
    mirror->alive = false;
    mirror->quorate = false;
    mirror->era++;
    mirror->in_flight = 0;
    mirror->sequence = 0; /* numbers of a restarted cfsd go on, but who knows which it has told */
    g_hash_table_remove_all(mirror->queued);
    g_queue_clear_full(&mirror->waiting, ask_free);
    mirror->news(true, mirror->data);
}

/* ------------------------------------------------------------------ life */

HaMirror *
ha_mirror_new(CfsClient *client, HaMirrorNews news, gpointer data)
{
    static const char *const prefixes[] = { "ha",
                                            "nodes",
                                            DATACENTER_FILE,
                                            "storage.cfg",
                                            "corosync.conf",
                                            WITNESS_FILE,
                                            REPLICATION_CFG,
                                            NULL };
    static const char *const what[] = { "leases", "records", NULL };
    HaMirror *mirror = g_new0(HaMirror, 1);

    mirror->client = client;
    mirror->news = news;
    mirror->data = data;
    g_queue_init(&mirror->waiting);
    mirror->queued = g_hash_table_new(ask_hash, ask_equal);
    mirror->files = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, mirror_file_free);
    mirror->leases =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)json_object_unref);
    mirror->figures = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    mirror->stamps = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    mirror->nodes = g_ptr_array_new_with_free_func(g_free);
    mirror->look_source = g_timeout_add(LOOK_MS, on_look, mirror);
    cfs_client_watch(client, prefixes, what, on_watch, mirror);
    return mirror;
}

void
ha_mirror_free(HaMirror *mirror)
{
    if (mirror == NULL) {
        return;
    }
    g_source_remove(mirror->look_source);
    if (mirror->retry_source != 0) {
        g_source_remove(mirror->retry_source);
    }
    g_queue_clear_full(&mirror->waiting, ask_free);
    g_hash_table_unref(mirror->queued);
    g_clear_pointer(&mirror->changes, g_hash_table_unref);
    g_hash_table_unref(mirror->files);
    g_hash_table_unref(mirror->leases);
    g_hash_table_unref(mirror->figures);
    g_hash_table_unref(mirror->stamps);
    g_ptr_array_unref(mirror->nodes);
    g_clear_pointer(&mirror->offs, json_array_unref);
    g_clear_pointer(&mirror->awaited, json_array_unref);
    g_clear_pointer(&mirror->slow_disks, json_object_unref);
    g_clear_pointer(&mirror->boots, json_object_unref);
    g_clear_pointer(&mirror->records, json_array_unref);
    g_clear_pointer(&mirror->members, json_object_unref);
    g_free(mirror);
}
