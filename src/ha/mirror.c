#include "ha/mirror.h"
#include <string.h>
#include "base/sorted.h"
#include "cfs/datacenter.h"
#include "cfs/frame.h"
#include "needs/node.h"
#include "ha/core/status.h"
#include "storage/monitor.h"
#include "storage/state.h"
#include "sys/clock.h"
#include "sys/log.h"

enum {
    IN_FLIGHT_MAX = 32, /* of the 64 that a client may have */
    LOOK_MS = 250,      /* members and quorum */
    LOOKS_PER_SECOND = 4,
    RETRY_MS = 200,
    LOOKS_PER_SAMPLE = 40, /* figures are taken every ten seconds */
    LOOKS_PER_STORAGES = 6,
};

static const char *const single_files[] = {
    "ha/manager_status",
    "ha/resources.cfg",
    "ha/rules.cfg",
    "ha/groups.cfg",
    "ha/crm_commands",
    DATACENTER_FILE,
    "corosync.conf",
    "storage.cfg",
    "ha/fence.cfg",
    "ha/fence_status",
    NULL,
};

typedef enum {
    ASK_FILE,
    ASK_NODES,
    ASK_GUESTS,
    ASK_RECORDS,
    ASK_LEASE,
    ASK_MEMBERS,
    ASK_QUORUM,
    ASK_STATUS
} AskKind;

typedef struct {
    HaMirror *mirror;
    guint era; /* of the connection that it was sent on */
    AskKind kind;
    char *path; /* of the file, folder or lease */
} Ask;

struct HaMirror {
    CfsClient *client;
    HaMirrorNews news;
    gpointer data;
    guint era;
    bool connected;
    bool alive;  /* settled once since it was connected */
    bool failed; /* an answer was missing: read all again soon */
    bool changed;
    bool told;      /* of a newer update, whatever it was */
    GQueue waiting; /* Ask */
    int in_flight;
    uint64_t sequence;
    GHashTable *files;   /* path -> HaFile */
    GHashTable *leases;  /* name -> JsonObject */
    GHashTable *figures; /* "NODE KEY" -> char *: status keys of quorate-schedd */
    GPtrArray *nodes;    /* char *: names that have a folder */
    JsonArray *records;
    JsonArray *offs;
    JsonObject *boots; /* node -> boot */
    JsonObject *members;
    bool quorate;
    bool witness;
    bool grace;
    int cfsd_level;
    uint64_t lineage;
    uint64_t epoch;
    guint look_source, retry_source;
    guint looks;
};

HaGeneration
ha_generation_from_json(JsonObject *object, const char *name)
{
    JsonArray *pair = q_json_array(object, name);

    if (pair == NULL || json_array_get_length(pair) != 2) {
        return (HaGeneration){ 0, 0 };
    }
    return (HaGeneration){ json_array_get_int_element(pair, 0),
                           json_array_get_int_element(pair, 1) };
}

void
ha_generation_to_json(JsonObject *object, const char *name, HaGeneration generation)
{
    JsonArray *pair = json_array_new();

    json_array_add_int_element(pair, generation.epoch);
    json_array_add_int_element(pair, generation.sequence);
    json_object_set_array_member(object, name, pair);
}

static void
file_free(gpointer data)
{
    HaFile *file = data;

    if (file->derived != NULL) {
        file->derived_free(file->derived);
    }
    g_free(file->text);
    g_free(file);
}

void
ha_file_derive(const HaFile *file, gpointer derived, GDestroyNotify free_func)
{
    ((HaFile *)file)->derived = derived;
    ((HaFile *)file)->derived_free = free_func;
}

static void
ask_free(gpointer data)
{
    Ask *ask = data;

    g_free(ask->path);
    g_free(ask);
}

/* ------------------------------------------------------------------ asking */

static void pump(HaMirror *mirror);

static void
want(HaMirror *mirror, AskKind kind, const char *path)
{
    for (GList *item = mirror->waiting.head; item != NULL; item = item->next) {
        const Ask *other = item->data;

        if (other->kind == kind && g_strcmp0(other->path, path) == 0) {
            return; /* not sent yet: its answer will be new enough */
        }
    }
    Ask *ask = g_new0(Ask, 1);
    *ask = (Ask){ mirror, mirror->era, kind, g_strdup(path) };
    g_queue_push_tail(&mirror->waiting, ask);
}

bool
ha_is_guest_path(const char *path)
{
    const char *node = g_str_has_prefix(path, "nodes/") ? path + strlen("nodes/") : NULL;
    const char *folder = node != NULL ? strchr(node, '/') : NULL;
    const char *name = folder != NULL ? strchr(folder + 1, '/') : NULL;

    return name != NULL && strchr(name + 1, '/') == NULL && g_str_has_suffix(name, ".conf")
           && (g_str_has_prefix(folder, "/qemu-server/") || g_str_has_prefix(folder, "/lxc/"));
}

static bool
is_status_path(const char *path)
{
    return g_str_has_prefix(path, "nodes/") && g_str_has_suffix(path, "/lrm_status");
}

/* What changed: a file of ours, or a folder that has some. */
static void
want_path(HaMirror *mirror, const char *path)
{
    if (g_strv_contains(single_files, path) || ha_is_guest_path(path) || is_status_path(path)) {
        want(mirror, ASK_FILE, path);
    }
    if (strcmp(path, "corosync.conf") == 0 || strcmp(path, "nodes") == 0) {
        want(mirror, ASK_NODES, NULL);
    }
}

static void
want_leases(HaMirror *mirror)
{
    g_autoptr(GPtrArray) names = ha_mirror_lease_names(mirror);

    for (guint i = 0; i < names->len; i++) {
        want(mirror, ASK_LEASE, names->pdata[i]);
    }
}

static void
want_all(HaMirror *mirror)
{
    for (int i = 0; single_files[i] != NULL; i++) {
        want(mirror, ASK_FILE, single_files[i]);
    }
    g_hash_table_remove_all(mirror->leases);
    want(mirror, ASK_LEASE, HA_MANAGER_LEASE);
    want(mirror, ASK_QUORUM, NULL);
    want(mirror, ASK_MEMBERS, NULL);
    want(mirror, ASK_NODES, NULL);
    want(mirror, ASK_RECORDS, NULL);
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

/* What others measured; the load itself only where somebody places by it. */
static void
want_figures(HaMirror *mirror)
{
    const HaFile *datacenter = g_hash_table_lookup(mirror->files, DATACENTER_FILE);
    bool dynamic = datacenter != NULL && strstr(datacenter->text, "dynamic") != NULL;

    for (guint i = 0; i < mirror->nodes->len; i++) {
        g_autofree char *capacity =
            g_strdup_printf("%s node-capacity", (char *)mirror->nodes->pdata[i]);
        g_autofree char *usage = g_strdup_printf("%s node-usage", (char *)mirror->nodes->pdata[i]);
        want(mirror, ASK_STATUS, capacity);
        if (dynamic) {
            want(mirror, ASK_STATUS, usage);
        }
    }
}

static void
want_of_all(HaMirror *mirror, const char *key)
{
    for (guint i = 0; i < mirror->nodes->len; i++) {
        g_autofree char *name = g_strdup_printf("%s %s", (char *)mirror->nodes->pdata[i], key);
        want(mirror, ASK_STATUS, name);
    }
}

static gboolean
on_look(gpointer data)
{
    HaMirror *mirror = data;

    /* A backlog is not made longer; what is under way brings news enough. */
    if (mirror->connected && g_queue_is_empty(&mirror->waiting)) {
        want(mirror, ASK_QUORUM, NULL);
        want(mirror, ASK_MEMBERS, NULL);
        if (++mirror->looks % LOOKS_PER_SECOND == 0) {
            want_leases(mirror);
            /* A recovery takes seconds: it would choose by copies that have long been renewed. */
            want_of_all(mirror, HA_COPIES_KEY);
            want_of_all(mirror, HA_REFUSAL_KEY);
        }
        if (mirror->looks % LOOKS_PER_SAMPLE == 8) {
            want_figures(mirror);
        }
        if (mirror->looks % LOOKS_PER_STORAGES == 1) {
            /* A guest shall not be sent where its storages are lost. */
            want_of_all(mirror, STORAGE_STATUS_KEY);
            want_of_all(mirror, GUEST_FACTS_KEY);
            want_of_all(mirror, GUEST_FIREWALL_KEY);
        }
        pump(mirror);
    }
    return G_SOURCE_CONTINUE;
}

void
ha_mirror_look(HaMirror *mirror)
{
    if (mirror->connected) {
        want(mirror, ASK_QUORUM, NULL);
        want(mirror, ASK_MEMBERS, NULL);
        want_leases(mirror);
        pump(mirror);
    }
}

bool
ha_mirror_catch_up(HaMirror *mirror)
{
    if (mirror->connected) {
        /* Any question does: the watch has told of earlier changes before its answer comes. */
        want(mirror, ASK_MEMBERS, NULL);
        want(mirror, ASK_QUORUM, NULL);
        want_of_all(mirror, GUEST_FACTS_KEY); /* status keys are not watched */
        want_of_all(mirror, GUEST_FIREWALL_KEY);
        want_of_all(mirror, HA_COPIES_KEY);
        mirror->told = true;
        pump(mirror);
    }
    return mirror->connected;
}

/* ------------------------------------------------------------------ answers */

static void
take_file(HaMirror *mirror, const char *path, JsonObject *ok)
{
    const HaFile *old = g_hash_table_lookup(mirror->files, path);
    uint64_t version = ok != NULL ? (uint64_t)q_json_int(ok, "version", 0) : 0;

    if (ok == NULL) {
        mirror->changed |= g_hash_table_remove(mirror->files, path);
        return;
    }
    if (old != NULL && old->version == version) {
        return;
    }
    HaFile *file = g_new0(HaFile, 1);
    file->text = cfs_json_content(ok);
    file->version = version;
    g_hash_table_replace(mirror->files, g_strdup(path), file);
    mirror->changed = true;
}

/* Files that we hold below @folder, but which are not in the listing, are gone. */
static void
forget_missing(HaMirror *mirror, const char *folder, GHashTable *present)
{
    GHashTableIter iter;
    gpointer path;
    g_autofree char *prefix = g_strdup_printf("%s/", folder);

    g_hash_table_iter_init(&iter, mirror->files);
    while (g_hash_table_iter_next(&iter, &path, NULL)) {
        if (g_str_has_prefix(path, prefix) && !g_hash_table_contains(present, path)) {
            g_hash_table_iter_remove(&iter);
            mirror->changed = true;
        }
    }
}

static void
take_guests(HaMirror *mirror, const char *folder, JsonObject *ok)
{
    JsonArray *rows = ok != NULL ? q_json_array(ok, "entries") : NULL;
    g_autoptr(GHashTable) present = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        char *path = g_strdup_printf("%s/%s", folder, q_json_string(row, "name", ""));
        const HaFile *old = g_hash_table_lookup(mirror->files, path);

        if (ha_is_guest_path(path)
            && (old == NULL || old->version != (uint64_t)q_json_int(row, "version", 0))) {
            want(mirror, ASK_FILE, path);
        }
        g_hash_table_add(present, path);
    }
    forget_missing(mirror, folder, present);
}

static void
take_nodes(HaMirror *mirror, JsonObject *ok)
{
    JsonArray *rows = ok != NULL ? q_json_array(ok, "entries") : NULL;

    g_ptr_array_set_size(mirror->nodes, 0);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        const char *name = q_json_string(json_array_get_object_element(rows, i), "name", "");
        g_autofree char *status = g_strdup_printf("nodes/%s/lrm_status", name);
        g_autofree char *guests = g_strdup_printf("nodes/%s/qemu-server", name);
        g_autofree char *lease = ha_agent_lease(name);

        want(mirror, ASK_FILE, status);
        g_autofree char *containers = g_strdup_printf("nodes/%s/lxc", name);

        g_ptr_array_add(mirror->nodes, g_strdup(name));
        want(mirror, ASK_GUESTS, guests);
        want(mirror, ASK_GUESTS, containers);
        want(mirror, ASK_LEASE, lease);
    }
    want_of_all(mirror, GUEST_FACTS_KEY); /* before the first decision */
    want_of_all(mirror, GUEST_FIREWALL_KEY);
}

static bool
same_json(JsonNode *a, JsonNode *b)
{
    return json_node_equal(a, b);
}

static void
take_lease(HaMirror *mirror, const char *name, JsonObject *ok)
{
    static const char *const telling[] = { "state", "node", "boot" };
    JsonObject *old = g_hash_table_lookup(mirror->leases, name);
    bool differs = old == NULL || ok == NULL;

    for (size_t i = 0; !differs && i < G_N_ELEMENTS(telling); i++) {
        differs =
            g_strcmp0(q_json_string(old, telling[i], ""), q_json_string(ok, telling[i], "")) != 0;
    }
    if (!differs) {
        differs = ha_generation_compare(ha_generation_from_json(old, "generation"),
                                        ha_generation_from_json(ok, "generation"))
                      != 0
                  || q_json_int(old, "serial", 0) != q_json_int(ok, "serial", 0);
    }
    mirror->changed |= differs;
    g_hash_table_replace(mirror->leases, g_strdup(name),
                         ok != NULL ? json_object_ref(ok) : json_object_new());
}

static void
take_records(HaMirror *mirror, JsonObject *ok)
{
    JsonArray *rows = ok != NULL ? q_json_array(ok, "records") : NULL;

    g_clear_pointer(&mirror->records, json_array_unref);
    mirror->records = rows != NULL ? json_array_ref(rows) : json_array_new();
    rows = ok != NULL ? q_json_array(ok, "offs") : NULL;
    g_clear_pointer(&mirror->offs, json_array_unref);
    mirror->offs = rows != NULL ? json_array_ref(rows) : json_array_new();
    JsonObject *boots = ok != NULL ? q_json_object(ok, "boots") : NULL;
    g_clear_pointer(&mirror->boots, json_object_unref);
    mirror->boots = boots != NULL ? json_object_ref(boots) : json_object_new();
    mirror->cfsd_level = ok != NULL ? (int)q_json_int(ok, "level", 0) : 0;
    mirror->lineage = ok != NULL ? (uint64_t)q_json_int(ok, "lineage", 0) : 0;
    mirror->changed = true;
}

static void
take_members(HaMirror *mirror, JsonObject *ok)
{
    if (ok == NULL) {
        return;
    }
    g_autoptr(JsonNode) fresh = q_json_node_object(json_object_ref(ok));
    g_autoptr(JsonNode) old =
        mirror->members != NULL ? q_json_node_object(json_object_ref(mirror->members)) : NULL;
    if (old == NULL || !same_json(old, fresh)) {
        g_clear_pointer(&mirror->members, json_object_unref);
        mirror->members = json_object_ref(ok);
        mirror->changed = true;
    }
}

static void
take_figures(HaMirror *mirror, const char *name, JsonObject *ok)
{
    const char *text = ok != NULL ? q_json_string(ok, "text", "") : NULL;
    g_autofree char *lost = NULL;

    /* Of storages only which are lost: their free space is no news. */
    if (text != NULL && g_str_has_suffix(name, " " STORAGE_STATUS_KEY)) {
        text = lost = storage_states_lost(text, q_clock_wall_s());
    }
    if (text == NULL) {
        mirror->changed |= g_hash_table_remove(mirror->figures, name);
    } else if (g_strcmp0(text, g_hash_table_lookup(mirror->figures, name)) != 0) {
        g_hash_table_replace(mirror->figures, g_strdup(name), g_strdup(text));
        mirror->changed = true;
    }
}

static void
take(HaMirror *mirror, const Ask *ask, JsonObject *ok)
{
    switch (ask->kind) {
    case ASK_STATUS:
        take_figures(mirror, ask->path, ok);
        break;
    case ASK_FILE:
        take_file(mirror, ask->path, ok);
        break;
    case ASK_GUESTS:
        take_guests(mirror, ask->path, ok);
        break;
    case ASK_NODES:
        take_nodes(mirror, ok);
        break;
    case ASK_RECORDS:
        take_records(mirror, ok);
        break;
    case ASK_LEASE:
        take_lease(mirror, ask->path, ok);
        break;
    case ASK_MEMBERS:
        take_members(mirror, ok);
        break;
    case ASK_QUORUM: {
        bool quorate = ok != NULL && q_json_bool(ok, "quorate", false);
        uint64_t epoch = ok != NULL ? (uint64_t)q_json_int(ok, "epoch", 0) : mirror->epoch;
        JsonObject *answer = ok != NULL ? q_json_object(ok, "witness") : NULL;
        /* One that does not answer is none when a node is lost. */
        bool witness = answer != NULL && q_json_bool(answer, "in_force", false)
                       && *q_json_string(answer, "why", "") == '\0';
        bool grace = ok != NULL && q_json_bool(ok, "grace", false);
        mirror->changed |= quorate != mirror->quorate || epoch != mirror->epoch
                           || witness != mirror->witness || grace != mirror->grace;
        mirror->grace = grace;
        mirror->quorate = quorate;
        mirror->witness = witness;
        mirror->epoch = epoch;
        break;
    }
    }
}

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
            take(mirror, ask, ok);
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
        [ASK_FILE] = { "get", "path" },        [ASK_NODES] = { "list", "path" },
        [ASK_GUESTS] = { "list", "path" },     [ASK_RECORDS] = { "records", NULL },
        [ASK_LEASE] = { "lease.get", "name" }, [ASK_MEMBERS] = { "members", NULL },
        [ASK_QUORUM] = { "quorum", NULL },     [ASK_STATUS] = { "status.get", "key" },
    };
    JsonObject *arguments = json_object_new();

    if (ask->kind == ASK_STATUS) {
        g_auto(GStrv) words = g_strsplit(ask->path, " ", 2);
        json_object_set_string_member(arguments, "node", words[0]);
        json_object_set_string_member(arguments, "key", words[1]);
    } else if (ops[ask->kind].argument != NULL) {
        json_object_set_string_member(arguments, ops[ask->kind].argument,
                                      ask->kind == ASK_NODES ? "nodes" : ask->path);
    }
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
    if (!mirror->failed && (mirror->changed || mirror->told || !mirror->alive)) {
        bool differs = mirror->changed || !mirror->alive;

        mirror->changed = mirror->told = false;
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
            want_path(mirror, json_array_get_string_element(pair, 0));
        }
    }
    /* A lease that is fenced proves guests dead: their records say so from then on. */
    if (json_object_has_member(message, "records") || json_object_has_member(message, "leases")) {
        want(mirror, ASK_RECORDS, NULL);
    }
    if (json_object_has_member(message, "leases")) {
        want_leases(mirror);
    }
    if (json_object_has_member(message, "quorate")) {
        want(mirror, ASK_QUORUM, NULL);
        want(mirror, ASK_MEMBERS, NULL);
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
    g_queue_clear_full(&mirror->waiting, ask_free);
    mirror->news(true, mirror->data);
}

/* ------------------------------------------------------------------ looking */

bool
ha_mirror_settled(const HaMirror *mirror)
{
    return mirror->connected && !mirror->failed && mirror->in_flight == 0
           && g_queue_is_empty((GQueue *)&mirror->waiting) && mirror->members != NULL;
}

bool
ha_mirror_alive(const HaMirror *mirror)
{
    return mirror->connected && mirror->alive;
}

uint64_t
ha_mirror_sequence(const HaMirror *mirror)
{
    return mirror->sequence;
}

const HaFile *
ha_mirror_file(const HaMirror *mirror, const char *path)
{
    return g_hash_table_lookup(mirror->files, path);
}

GPtrArray *
ha_mirror_paths(const HaMirror *mirror)
{
    return q_sorted_keys(mirror->files);
}

GHashTable *
ha_mirror_files(const HaMirror *mirror)
{
    return mirror->files;
}

JsonArray *
ha_mirror_offs(const HaMirror *mirror)
{
    return mirror->offs;
}

JsonObject *
ha_mirror_off(const HaMirror *mirror, const char *node)
{
    for (guint i = 0; mirror->offs != NULL && i < json_array_get_length(mirror->offs); i++) {
        JsonObject *row = json_array_get_object_element(mirror->offs, i);
        if (strcmp(q_json_string(row, "node", ""), node) == 0) {
            return row;
        }
    }
    return NULL;
}

const char *
ha_mirror_boot(const HaMirror *mirror, const char *node)
{
    return mirror->boots != NULL ? q_json_string(mirror->boots, node, NULL) : NULL;
}

bool
ha_mirror_online(const HaMirror *mirror, const char *node)
{
    JsonObject *list = mirror->members != NULL ? q_json_object(mirror->members, "nodelist") : NULL;
    JsonObject *row = list != NULL ? q_json_object(list, node) : NULL;

    return row == NULL || q_json_bool(row, "online", true);
}

const char *
ha_mirror_figures(const HaMirror *mirror, const char *node, const char *key)
{
    g_autofree char *name = g_strdup_printf("%s %s", node, key);

    return g_hash_table_lookup(mirror->figures, name);
}

JsonArray *
ha_mirror_records(const HaMirror *mirror)
{
    return mirror->records;
}

GPtrArray *
ha_mirror_lease_names(const HaMirror *mirror)
{
    return q_sorted_keys(mirror->leases);
}

HaLeaseTimes
ha_mirror_lease_times(JsonObject *lease)
{
    return (HaLeaseTimes){ .hold_ms = (int)q_json_int(lease, "hold_ms", 0),
                           .fires_ms = (int)q_json_int(lease, "fires_ms", 0),
                           .lapse_ms = (int)q_json_int(lease, "lapse_ms", 0),
                           .serial = (uint32_t)q_json_int(lease, "serial", 0) };
}

JsonObject *
ha_mirror_lease(const HaMirror *mirror, const char *name)
{
    return g_hash_table_lookup(mirror->leases, name);
}

JsonObject *
ha_mirror_members(const HaMirror *mirror)
{
    return mirror->members;
}

bool
ha_mirror_quorate(const HaMirror *mirror)
{
    return mirror->connected && mirror->quorate;
}

bool
ha_mirror_witness(const HaMirror *mirror)
{
    return mirror->witness;
}

bool
ha_mirror_grace(const HaMirror *mirror)
{
    return mirror->grace;
}

int
ha_mirror_cfsd_level(const HaMirror *mirror)
{
    return mirror->cfsd_level;
}

uint64_t
ha_mirror_lineage(const HaMirror *mirror)
{
    return mirror->lineage;
}

HaMirror *
ha_mirror_new(CfsClient *client, HaMirrorNews news, gpointer data)
{
    static const char *const prefixes[] = { "ha",          "nodes",         DATACENTER_FILE,
                                            "storage.cfg", "corosync.conf", NULL };
    static const char *const what[] = { "leases", "records", NULL };
    HaMirror *mirror = g_new0(HaMirror, 1);

    mirror->client = client;
    mirror->news = news;
    mirror->data = data;
    g_queue_init(&mirror->waiting);
    mirror->files = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, file_free);
    mirror->leases =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)json_object_unref);
    mirror->figures = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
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
    g_hash_table_unref(mirror->files);
    g_hash_table_unref(mirror->leases);
    g_hash_table_unref(mirror->figures);
    g_ptr_array_unref(mirror->nodes);
    g_clear_pointer(&mirror->offs, json_array_unref);
    g_clear_pointer(&mirror->boots, json_object_unref);
    g_clear_pointer(&mirror->records, json_array_unref);
    g_clear_pointer(&mirror->members, json_object_unref);
    g_free(mirror);
}
