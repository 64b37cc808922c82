#include "cfs/host/status.h"
#include <string.h>
#include <unistd.h>
#include "base/node_condition.h"
#include "base/sorted.h"
#include "cfs/host/cluster_log.h"
#include "cfs/host/status_backlog.h"
#include "cfs/host/status_pack.h"
#include "cfs/host/timekeeper.h"
#include "cluster/cpg.h"
#include "cluster/stop_notice.h"
#include "sys/clock.h"
#include "sys/log.h"

#define GROUP "quorate-status-1"

#define RRD_PREFIX "rrd/"

enum { MESSAGE_MAX = 64 * 1024, RRD_AGE_MS = 300 * 1000, RESTART_MS = 10 * 1000 };
enum {
    PLAIN_MAX_BYTES = 32 * 1024,                   /* a longer value is sent packed */
    UNPACKED_MAX_BYTES = 8 * CFS_STATUS_VALUE_MAX, /* with JSON's escapes */
};
enum { REQUEST_MS = 3000, REQUESTS_MAX = 5 };

typedef struct {
    char *value;
    uint64_t counter;
    int64_t set_at_ms; /* CLOCK_MONOTONIC */
} Value;

struct CfsStatus {
    char *node;
    CfsStatusEvents events;
    GHashTable *nodes; /* name → GHashTable(key → Value) */
    ClusterLog *log;
    ClusterCpg *group;         /* NULL: alone */
    GArray *members;           /* uint32_t */
    GHashTable *left;          /* node id → Departure */
    CfsTimekeeper *timekeeper; /* NULL: none */
    GHashTable *backlogs;      /* node id → StatusBacklog */

    ClusterStopNotice *stop_notice;
    GHashTable *stopping; /* node id → when it announced the stop of its Corosync, monotonic ms */

    GHashTable *heard;   /* ids of the members whose send_all() has arrived */
    GHashTable *refused; /* keys whose last value was too long */
    GHashTable *removed; /* own keys that a node which was away may still have */

    guint request_source;
    int requests_left;

    GHashTable *finals; /* key → FinalValue */
    guint finals_source;
};

typedef struct {
    gconstpointer owner; /* NULL: it has disconnected */
    char value[];
} FinalValue;

typedef struct {
    CfsStatus *status;
    int64_t at_s;         /* unix time */
    guint restart_source; /* runs while the node counts as restarting */
} Departure;

/* ------------------------------------------------------------------ keys */

static void
value_free(gpointer data)
{
    Value *value = data;

    g_free(value->value);
    g_free(value);
}

static GHashTable *
keys_of(CfsStatus *status, const char *node)
{
    GHashTable *keys = g_hash_table_lookup(status->nodes, node);

    if (keys == NULL) {
        keys = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, value_free);
        g_hash_table_insert(status->nodes, g_strdup(node), keys);
    }
    return keys;
}

static void
apply(CfsStatus *status, const char *node, const char *key, const char *text)
{
    GHashTable *keys = keys_of(status, node);
    Value *value = g_hash_table_lookup(keys, key);

    if (text[0] == '\0') {
        if (g_hash_table_remove(keys, key)) {
            status->events.changed(node, key, NULL, status->events.data);
        }
        return;
    }
    if (value == NULL) {
        value = g_new0(Value, 1);
        g_hash_table_insert(keys, g_strdup(key), value);
    }
    if (g_strcmp0(value->value, text) != 0) {
        g_free(value->value);
        value->value = g_strdup(text);
    }
    value->counter++;
    value->set_at_ms = q_clock_mono_ms();
    status->events.changed(node, key, text, status->events.data);
}

const char *
cfs_status_value(const CfsStatus *status, const char *node, const char *key)
{
    GHashTable *keys = g_hash_table_lookup(status->nodes, node);
    Value *value = keys != NULL ? g_hash_table_lookup(keys, key) : NULL;

    return value != NULL ? value->value : NULL;
}

int64_t
cfs_status_age_ms(const CfsStatus *status, const char *node, const char *key)
{
    GHashTable *keys = g_hash_table_lookup(status->nodes, node);
    const Value *value = keys != NULL ? g_hash_table_lookup(keys, key) : NULL;

    return value != NULL ? q_clock_mono_ms() - value->set_at_ms : -1;
}

JsonObject *
cfs_status_counters(const CfsStatus *status)
{
    JsonObject *all = json_object_new();
    g_autoptr(GPtrArray) nodes = q_sorted_keys(status->nodes);

    for (guint i = 0; i < nodes->len; i++) {
        GHashTable *keys = g_hash_table_lookup(status->nodes, nodes->pdata[i]);
        g_autoptr(GPtrArray) names = q_sorted_keys(keys);
        JsonObject *one = json_object_new();
        for (guint j = 0; j < names->len; j++) {
            Value *value = g_hash_table_lookup(keys, names->pdata[j]);
            json_object_set_int_member(one, names->pdata[j], value->counter);
        }
        json_object_set_object_member(all, nodes->pdata[i], one);
    }
    return all;
}

char *
cfs_status_rrd_text(const CfsStatus *status)
{
    GString *out = g_string_new(NULL);
    g_autoptr(GPtrArray) nodes = q_sorted_keys(status->nodes);
    int64_t oldest_ms = q_clock_mono_ms() - RRD_AGE_MS;

    for (guint i = 0; i < nodes->len; i++) {
        GHashTable *keys = g_hash_table_lookup(status->nodes, nodes->pdata[i]);
        g_autoptr(GPtrArray) names = q_sorted_keys(keys);
        for (guint j = 0; j < names->len; j++) {
            const char *name = names->pdata[j];
            Value *value = g_hash_table_lookup(keys, name);
            if (g_str_has_prefix(name, RRD_PREFIX) && value->set_at_ms >= oldest_ms) {
                g_string_append_printf(out, "%s:%s\n", name + strlen(RRD_PREFIX), value->value);
            }
        }
    }
    return g_string_free(out, FALSE);
}

/* ------------------------------------------------------------------ messages */

static void
send_object(CfsStatus *status, JsonObject *object)
{
    g_autofree char *text = q_json_object_text(object, Q_JSON_COMPACT);

    json_object_unref(object);
    if (status->group != NULL && !cluster_cpg_send(status->group, text, strlen(text))) {
        /* It comes again with the next view. */
        q_debug("a status message of %zu bytes was not sent", strlen(text));
    }
}

void
cfs_status_send(CfsStatus *status, JsonObject *message)
{
    send_object(status, message);
}

static JsonObject *
key_message(const char *key, const char *value)
{
    JsonObject *object = q_json_with_string("key", key);

    json_object_set_string_member(object, "value", value);
    return object;
}

static void
send_key(CfsStatus *status, const char *key, const char *value)
{
    if (status->group == NULL) {
        return;
    }
    g_autoptr(JsonObject) message = key_message(key, value);
    if (strlen(value) <= PLAIN_MAX_BYTES) {
        send_object(status, g_steal_pointer(&message));
        return;
    }
    send_object(status, status_pack(message));
}

/* Readers get one list for each node, whichever daemons found its conditions. */
static void
merge_conditions(CfsStatus *status)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(keys_of(status, status->node));
    g_autoptr(GPtrArray) conditions = node_conditions_new();

    for (guint i = 0; i < keys->len; i++) {
        if (g_str_has_prefix(keys->pdata[i], NODE_CONDITIONS_SOURCE_PREFIX)) {
            node_conditions_parse(conditions,
                                  cfs_status_value(status, status->node, keys->pdata[i]));
        }
    }
    g_autofree char *text = node_conditions_text(conditions);
    if (g_strcmp0(text, cfs_status_value(status, status->node, NODE_CONDITIONS_KEY)) != 0) {
        apply(status, status->node, NODE_CONDITIONS_KEY, text);
        send_key(status, NODE_CONDITIONS_KEY, text);
    }
}

static void
set_own(CfsStatus *status, const char *key, const char *value)
{
    if (value[0] == '\0') {
        g_hash_table_add(status->removed, g_strdup(key));
    } else {
        g_hash_table_remove(status->removed, key);
    }
    apply(status, status->node, key, value);
    if (g_str_has_prefix(key, NODE_CONDITIONS_SOURCE_PREFIX)) {
        merge_conditions(status);
    } else {
        send_key(status, key, value);
    }
}

bool
cfs_status_set_own(CfsStatus *status, const char *key, const char *value, GError **error)
{
    size_t length = strlen(key);

    if (length == 0 || length > CFS_STATUS_KEY_MAX) {
        return q_set_error(error, Q_ERROR_INVALID, "a status key has 1 to %d bytes",
                           CFS_STATUS_KEY_MAX);
    }
    if (strlen(value) > CFS_STATUS_VALUE_MAX) {
        /* Here, because most publishers only retry. */
        if (g_hash_table_add(status->refused, g_strdup(key))) {
            q_warn("cannot publish the status '%s' of this node: its %zu bytes exceed the limit of "
                   "%d, and all nodes keep its last value",
                   key, strlen(value), CFS_STATUS_VALUE_MAX);
        }
        return q_set_error(error, Q_ERROR_FULL, "status key '%s': more than %d bytes", key,
                           CFS_STATUS_VALUE_MAX);
    }
    g_hash_table_remove(status->refused, key);
    g_hash_table_remove(status->finals, key);
    set_own(status, key, value);
    return true;
}

void
cfs_status_set_final(CfsStatus *status, const char *key, const char *value, gconstpointer owner)
{
    size_t bytes = strlen(value) + 1;
    FinalValue *final = g_malloc(sizeof *final + bytes);

    final->owner = owner;
    memcpy(final->value, value, bytes);
    g_hash_table_insert(status->finals, g_strdup(key), final);
}

static gboolean
on_finals(gpointer data)
{
    CfsStatus *status = data;
    GHashTableIter iter;
    gpointer key, value;

    status->finals_source = 0;
    g_hash_table_iter_init(&iter, status->finals);
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        const FinalValue *final = value;

        if (final->owner == NULL) {
            set_own(status, key, final->value);
            g_hash_table_iter_remove(&iter);
        }
    }
    return G_SOURCE_REMOVE;
}

/* The keys change later: a peer can be closed in the middle of notifying the watches. */
void
cfs_status_owner_gone(CfsStatus *status, gconstpointer owner)
{
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, status->finals);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        FinalValue *final = value;

        if (final->owner != owner) {
            continue;
        }
        final->owner = NULL;
        if (status->finals_source == 0) {
            status->finals_source = g_idle_add_full(G_PRIORITY_DEFAULT, on_finals, status, NULL);
        }
    }
}

void
cfs_status_forget_finals(CfsStatus *status)
{
    if (status != NULL) {
        g_hash_table_remove_all(status->finals);
    }
}

static void
send_log(CfsStatus *status)
{
    g_autoptr(GPtrArray) chunks = cluster_log_chunks(status->log, MESSAGE_MAX / 2);

    for (guint i = 0; i < chunks->len; i++) {
        JsonObject *object = json_object_new();
        json_object_set_array_member(object, "log", json_array_ref(chunks->pdata[i]));
        send_object(status, object);
    }
}

/* For those who have just come: our keys, and the log as we know it. */
static void
send_all(CfsStatus *status, bool with_log)
{
    GHashTable *keys = keys_of(status, status->node);
    g_autoptr(GPtrArray) names = q_sorted_keys(keys);
    g_autoptr(GPtrArray) removed = q_sorted_keys(status->removed);

    send_object(status, q_json_with_int("unpacks", 1));
    for (guint i = 0; i < removed->len; i++) {
        send_key(status, removed->pdata[i], "");
    }
    for (guint i = 0; i < names->len; i++) {
        Value *value = g_hash_table_lookup(keys, names->pdata[i]);
        if (!g_str_has_prefix(names->pdata[i], NODE_CONDITIONS_SOURCE_PREFIX)) {
            send_key(status, names->pdata[i], value->value);
        }
    }
    if (with_log) {
        send_log(status);
    }
}

/* If the ring breaks while a node joins, that node can miss a member's send_all(), and no later
 * view repeats it. Its first message shows that it has arrived. */
static gboolean
request_missing_keys(gpointer data)
{
    CfsStatus *status = data;

    for (guint i = 0; i < status->members->len; i++) {
        uint32_t id = g_array_index(status->members, uint32_t, i);

        if (!g_hash_table_contains(status->heard, GUINT_TO_POINTER(id))) {
            send_object(status, q_json_with_int("resend", id));
        }
    }
    if (--status->requests_left > 0) {
        return G_SOURCE_CONTINUE;
    }
    status->request_source = 0;
    return G_SOURCE_REMOVE;
}

static void
send_clock(JsonObject *report, gpointer data)
{
    JsonObject *object = json_object_new();

    json_object_set_object_member(object, "clock", report);
    send_object(data, object);
}

static void
set_clock_conditions(const char *text, gpointer data)
{
    set_own(data, NODE_CONDITIONS_SOURCE_PREFIX "clock", text);
}

static unsigned
count_nodes(gpointer data)
{
    const CfsStatus *status = data;

    return status->events.count_nodes(status->events.data);
}

static void
apply_message(CfsStatus *status, const char *node, JsonObject *object)
{
    JsonArray *log = q_json_array(object, "log");
    const char *key = q_json_string(object, "key", NULL);

    if (log != NULL) {
        cluster_log_merge(status->log, log);
    } else if (key != NULL && strcmp(node, status->node) != 0) {
        apply(status, node, key, q_json_string(object, "value", ""));
    } else if (json_object_has_member(object, "to") && status->events.message != NULL) {
        status->events.message(node, object, status->events.data);
    }
}

static void
apply_backlog(CfsStatus *status, uint32_t id)
{
    const StatusBacklog *backlog = g_hash_table_lookup(status->backlogs, GUINT_TO_POINTER(id));
    g_autofree char *node =
        backlog != NULL ? g_strdup(status->events.name(id, status->events.data)) : NULL;

    if (node == NULL) {
        return;
    }
    g_autoptr(GPtrArray) messages = status_backlog_messages(backlog);
    g_hash_table_remove(status->backlogs, GUINT_TO_POINTER(id));
    for (guint i = 0; i < messages->len; i++) {
        apply_message(status, node, messages->pdata[i]);
    }
}

void
cfs_status_names_changed(CfsStatus *status)
{
    g_autoptr(GList) ids = g_hash_table_get_keys(status->backlogs);

    for (const GList *id = ids; id != NULL; id = id->next) {
        apply_backlog(status, GPOINTER_TO_UINT(id->data));
    }
}

static StatusBacklog *
backlog_of(CfsStatus *status, uint32_t id)
{
    StatusBacklog *backlog = g_hash_table_lookup(status->backlogs, GUINT_TO_POINTER(id));

    if (backlog == NULL) {
        backlog = status_backlog_new();
        g_hash_table_insert(status->backlogs, GUINT_TO_POINTER(id), backlog);
    }
    return backlog;
}

/* A stopping Corosync reports that our process has left only if it gets the token in time.
 * Without that report, the other nodes could not tell the stop from a power cut. */
static void
announce_stop(gpointer data)
{
    send_object(data, q_json_with_string("stopping", "corosync"));
}

static void
note_stopping(CfsStatus *status, uint32_t sender)
{
    int64_t now_ms = q_clock_mono_ms();

    g_hash_table_insert(status->stopping, GUINT_TO_POINTER(sender),
                        g_memdup2(&now_ms, sizeof now_ms));
    if (status->group != NULL && sender == cluster_cpg_self(status->group).node) {
        g_clear_pointer(&status->stop_notice, cluster_stop_notice_free); /* Corosync may stop */
    }
}

void
cfs_status_receive(CfsStatus *status, uint32_t sender, const void *bytes, size_t length)
{
    g_autoptr(JsonObject) object = q_json_parse_object(bytes, length, NULL);

    if (object != NULL && json_object_has_member(object, "packed")) {
        g_autoptr(JsonObject) packed = object;

        object = status_unpack(q_json_string(packed, "packed", ""), UNPACKED_MAX_BYTES);
    }
    if (object == NULL) {
        return;
    }
    if (json_object_has_member(object, "stopping")) {
        note_stopping(status, sender);
    }
    if (json_object_has_member(object, "unpacks")) {
        g_hash_table_add(status->heard, GUINT_TO_POINTER(sender));
    }
    if (status->group != NULL
        && q_json_int(object, "resend", -1) == cluster_cpg_self(status->group).node) {
        send_all(status, false);
    }
    apply_backlog(status, sender);
    const char *node = status->events.name(sender, status->events.data);
    if (node == NULL) { /* it is not yet, or no longer, in this node's corosync.conf */
        status_backlog_add(backlog_of(status, sender), object);
        return;
    }
    JsonObject *clock = q_json_object(object, "clock");
    if (clock != NULL && status->timekeeper != NULL && strcmp(node, status->node) != 0) {
        cfs_timekeeper_report(status->timekeeper, sender, clock);
    }
    apply_message(status, node, object);
}

static void
on_message(ClusterMember sender, const void *bytes, size_t length, gpointer data)
{
    cfs_status_receive(data, sender.node, bytes, length);
}

static bool
among(const ClusterMember *members, size_t count, uint32_t node)
{
    for (size_t i = 0; i < count; i++) {
        if (members[i].node == node) {
            return true;
        }
    }
    return false;
}

static void
departure_free(gpointer data)
{
    Departure *departure = data;

    g_clear_handle_id(&departure->restart_source, g_source_remove);
    g_free(departure);
}

static gboolean
on_restart_overdue(gpointer data)
{
    Departure *departure = data;

    departure->restart_source = 0;
    departure->status->events.members(departure->status->events.data);
    return G_SOURCE_REMOVE;
}

static void
note_departure(CfsStatus *status, const ClusterMember *member)
{
    Departure *departure = g_new0(Departure, 1);
    const int64_t *stop_ms = g_hash_table_lookup(status->stopping, GUINT_TO_POINTER(member->node));

    *departure = (Departure){ .status = status, .at_s = q_clock_wall_s() };
    if (member->announced || (stop_ms != NULL && q_clock_mono_ms() - *stop_ms < RESTART_MS)) {
        departure->restart_source = g_timeout_add(RESTART_MS, on_restart_overdue, departure);
    }
    g_hash_table_remove(status->stopping, GUINT_TO_POINTER(member->node));
    g_hash_table_insert(status->left, GUINT_TO_POINTER(member->node), departure);
}

static void
on_view(const ClusterMember *members, size_t count, const ClusterMember *left, size_t left_count,
        const ClusterMember *joined, size_t joined_count, gpointer data)
{
    CfsStatus *status = data;
    uint32_t self = cluster_cpg_self(status->group).node;
    uint32_t lowest = G_MAXUINT32; /* of those who were here before */

    if (status->stop_notice == NULL && status->members->len == 0) {
        status->stop_notice = cluster_stop_notice_new(announce_stop, status);
    }
    for (size_t i = 0; i < left_count; i++) {
        note_departure(status, &left[i]);
        g_hash_table_remove(status->backlogs, GUINT_TO_POINTER(left[i].node));
    }
    for (size_t i = 0; i < joined_count; i++) {
        g_hash_table_remove(status->heard, GUINT_TO_POINTER(joined[i].node));
    }
    for (size_t i = 0; i < left_count && status->timekeeper != NULL; i++) {
        cfs_timekeeper_left(status->timekeeper, left[i].node);
    }
    if (joined_count > 0 && status->timekeeper != NULL) {
        cfs_timekeeper_joined(status->timekeeper);
    }
    g_array_set_size(status->members, 0);
    for (size_t i = 0; i < count; i++) {
        g_array_append_val(status->members, members[i].node);
        g_hash_table_remove(status->left, GUINT_TO_POINTER(members[i].node));
        if (!among(joined, joined_count, members[i].node)) {
            lowest = MIN(lowest, members[i].node);
        }
    }
    if (joined_count > 0) {
        /* The log once from those who were here, and from each newcomer. */
        send_all(status, lowest == self || among(joined, joined_count, self));
    }
    g_clear_handle_id(&status->request_source, g_source_remove);
    status->request_source = g_timeout_add(REQUEST_MS, request_missing_keys, status);
    status->requests_left = REQUESTS_MAX;
    status->events.members(status->events.data);
}

static void
forget_members(CfsStatus *status)
{
    for (guint i = 0; i < status->members->len && status->timekeeper != NULL; i++) {
        cfs_timekeeper_left(status->timekeeper, g_array_index(status->members, uint32_t, i));
    }
    g_array_set_size(status->members, 0);
    g_hash_table_remove_all(status->backlogs);
    g_hash_table_remove_all(status->heard);
    g_hash_table_remove_all(status->stopping);
    g_clear_pointer(&status->stop_notice, cluster_stop_notice_free);
}

static void
on_lost(gpointer data)
{
    CfsStatus *status = data;

    forget_members(status);
    status->events.members(status->events.data);
}

static const ClusterCpgEvents group_events = { .view = on_view,
                                               .message = on_message,
                                               .lost = on_lost };

/* ------------------------------------------------------------------ log */

bool
cfs_status_log(CfsStatus *status, const CfsLogEntry *entry, GError **error)
{
    g_autoptr(JsonArray) one = json_array_new();
    JsonObject *row = cluster_log_entry(status->log, status->node, q_clock_wall_s(), entry, error);

    if (row == NULL) {
        return false;
    }
    json_array_add_object_element(one, row);
    cluster_log_merge(status->log, one);
    JsonObject *object = json_object_new();
    json_object_set_array_member(object, "log", json_array_ref(one));
    send_object(status, object);
    return true;
}

char *
cfs_status_log_text(const CfsStatus *status, unsigned max, const char *user)
{
    return cluster_log_text(status->log, max, user);
}

/* ------------------------------------------------------------------ life */

bool
cfs_status_online(const CfsStatus *status, uint32_t node_id)
{
    for (guint i = 0; i < status->members->len; i++) {
        if (g_array_index(status->members, uint32_t, i) == node_id) {
            return true;
        }
    }
    return false;
}

int64_t
cfs_status_left_s(const CfsStatus *status, uint32_t node_id)
{
    const Departure *departure = g_hash_table_lookup(status->left, GUINT_TO_POINTER(node_id));

    return departure != NULL ? departure->at_s : 0;
}

bool
cfs_status_is_restarting(const CfsStatus *status, uint32_t node_id)
{
    const Departure *departure = g_hash_table_lookup(status->left, GUINT_TO_POINTER(node_id));

    return departure != NULL && departure->restart_source != 0;
}

void
cfs_status_follow(CfsStatus *status, bool clustered)
{
    if (clustered && status->group == NULL) {
        status->group = cluster_cpg_new(GROUP, &group_events, status);
    } else if (!clustered && status->group != NULL) {
        g_clear_pointer(&status->group, cluster_cpg_free);
        forget_members(status);
    }
}

void
cfs_status_keep_time(CfsStatus *status, const char *boot)
{
    CfsTimekeeperHost host = { .send = send_clock,
                               .count_nodes = count_nodes,
                               .set_conditions = set_clock_conditions,
                               .data = status };

    status->timekeeper = cfs_timekeeper_new(boot, &host);
}

JsonObject *
cfs_status_clock(const CfsStatus *status, uint32_t node_id)
{
    return status->timekeeper != NULL ? cfs_timekeeper_describe(status->timekeeper, node_id) : NULL;
}

CfsStatus *
cfs_status_new(const char *node, const CfsStatusEvents *events)
{
    CfsStatus *status = g_new0(CfsStatus, 1);

    status->node = g_strdup(node);
    status->events = *events;
    status->nodes =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_hash_table_unref);
    status->log = cluster_log_new();
    status->members = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    status->left = g_hash_table_new_full(NULL, NULL, NULL, departure_free);
    status->backlogs = g_hash_table_new_full(NULL, NULL, NULL, (GDestroyNotify)status_backlog_free);
    status->stopping = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    status->heard = g_hash_table_new(NULL, NULL);
    status->refused = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    status->removed = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    /* The other nodes still have this key from the last process, but will lose its conditions. */
    g_hash_table_add(status->removed, g_strdup(NODE_HOST_CHECKS_KEY));
    status->finals = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    return status;
}

void
cfs_status_free(CfsStatus *status)
{
    if (status == NULL) {
        return;
    }
    cfs_timekeeper_free(status->timekeeper);
    cluster_stop_notice_free(status->stop_notice);
    g_hash_table_unref(status->stopping);
    cluster_cpg_free(status->group);
    g_hash_table_unref(status->backlogs);
    g_hash_table_unref(status->nodes);
    cluster_log_free(status->log);
    g_array_unref(status->members);
    g_hash_table_unref(status->left);
    g_clear_handle_id(&status->finals_source, g_source_remove);
    g_hash_table_unref(status->finals);
    g_clear_handle_id(&status->request_source, g_source_remove);
    g_hash_table_unref(status->heard);
    g_hash_table_unref(status->refused);
    g_hash_table_unref(status->removed);
    g_free(status->node);
    g_free(status);
}
