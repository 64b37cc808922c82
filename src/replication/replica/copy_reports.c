#include "replication/replica/copy_reports.h"
#include <string.h>
#include "replication/replica/diverged.h"
#include "replication/replica/status.h"
#include "sys/clock.h"
#include "sys/paths.h"
#include "sys/record.h"

/* {"time", "outline", "seen": {NODE: time}, "keys": {"NODE/KEY": value}} */
#define SAVED_PATH Q_STATE_DIR "/copy-reports.json"

enum { SAVE_INTERVAL_S = 60 };

static const char *const saved_keys[] = { REPLICATION_STATUS_KEY, REPLICATION_COPIES_KEY,
                                          DIVERGED_STATUS_KEY };

struct CopyReports {
    CfsClient *cfs;
    JsonObject *members; /* node -> {online, left_at} */
    GPtrArray *nodes;
    JsonObject *published; /* "NODE/KEY" -> object or null, as far as they were read */
    JsonObject *saved;     /* (nullable): the file, once it was needed */
    JsonObject *empty;
};

CopyReports *
copy_reports_new(CfsClient *cfs, GError **error)
{
    g_autoptr(JsonObject) response = cfs_client_call(cfs, "members", NULL, CFS_TIMEOUT_MS, error);

    if (response == NULL) {
        return NULL;
    }
    JsonObject *listed = q_json_object(response, "nodelist");
    CopyReports *reports = g_new(CopyReports, 1);
    *reports = (CopyReports){
        .cfs = cfs,
        .members = listed != NULL ? json_object_ref(listed) : json_object_new(),
        .nodes = g_ptr_array_new(),
        .published = json_object_new(),
        .empty = json_object_new(),
    };
    if (!json_object_has_member(reports->members, cfs_client_node(cfs))) {
        json_object_set_object_member(reports->members, cfs_client_node(cfs),
                                      q_json_with_int("online", 1));
    }
    g_autoptr(GList) names =
        g_list_sort(json_object_get_members(reports->members), (GCompareFunc)strcmp);
    for (const GList *name = names; name != NULL; name = name->next) {
        g_ptr_array_add(reports->nodes, name->data);
    }
    return reports;
}

void
copy_reports_free(CopyReports *reports)
{
    if (reports == NULL) {
        return;
    }
    g_ptr_array_unref(reports->nodes);
    json_object_unref(reports->members);
    json_object_unref(reports->published);
    g_clear_pointer(&reports->saved, json_object_unref);
    json_object_unref(reports->empty);
    g_free(reports);
}

static JsonObject *
member_or_empty(const CopyReports *reports, JsonObject *object, const char *name)
{
    JsonObject *member = q_json_object(object, name);

    return member != NULL ? member : reports->empty;
}

const GPtrArray *
copy_reports_nodes(const CopyReports *reports)
{
    return reports->nodes;
}

bool
copy_reports_is_online(const CopyReports *reports, const char *node)
{
    return q_json_bool(member_or_empty(reports, reports->members, node), "online", false);
}

/* Diverged data must be protected from the moment that it exists, before this node reports it. */
static char *
read_text(const CopyReports *reports, const char *node, const char *key)
{
    g_autoptr(JsonArray) own =
        strcmp(key, DIVERGED_STATUS_KEY) == 0 && strcmp(node, cfs_client_node(reports->cfs)) == 0
            ? diverged_list()
            : NULL;

    return own != NULL && json_array_get_length(own) > 0
               ? diverged_status_text(own)
               : cfs_status_get(reports->cfs, node, key, NULL);
}

static JsonObject *
read_published(CopyReports *reports, const char *node, const char *key)
{
    g_autofree char *name = g_strconcat(node, "/", key, NULL);

    if (!json_object_has_member(reports->published, name)) {
        g_autofree char *text = read_text(reports, node, key);

        json_object_set_object_member(reports->published, name,
                                      text != NULL ? q_json_parse_object(text, -1, NULL) : NULL);
    }
    return q_json_object(reports->published, name);
}

static JsonObject *
read_saved(CopyReports *reports, const char *part)
{
    if (reports->saved == NULL) {
        JsonObject *saved = NULL;

        q_record_read(Q_RECORD_COPY_REPORTS, SAVED_PATH, &saved, NULL); /* else they are unknown */
        reports->saved = saved != NULL ? saved : json_object_new();
    }
    return member_or_empty(reports, reports->saved, part);
}

JsonObject *
copy_reports_live(CopyReports *reports, const char *node, const char *key)
{
    return copy_reports_is_online(reports, node) ? read_published(reports, node, key) : NULL;
}

JsonObject *
copy_reports_last(CopyReports *reports, const char *node, const char *key)
{
    JsonObject *value = read_published(reports, node, key);
    g_autofree char *name = g_strconcat(node, "/", key, NULL);

    return value != NULL ? value : member_or_empty(reports, read_saved(reports, "keys"), name);
}

int64_t
copy_reports_seen_s(CopyReports *reports, const char *node)
{
    if (copy_reports_is_online(reports, node)) {
        return q_clock_wall_s();
    }
    return q_json_int(member_or_empty(reports, reports->members, node), "left_at",
                      q_json_int(read_saved(reports, "seen"), node, 0));
}

/* @outline: gets what must not wait for the interval when it changes */
static void
collect_keys(CopyReports *reports, const char *node, JsonObject *keys, GString *outline)
{
    for (size_t i = 0; i < G_N_ELEMENTS(saved_keys); i++) {
        JsonObject *value = copy_reports_last(reports, node, saved_keys[i]);
        g_autofree char *name = g_strconcat(node, "/", saved_keys[i], NULL);

        if (json_object_get_size(value) > 0) {
            json_object_set_object_member(keys, name, json_object_ref(value));
            g_string_append_printf(outline, "%s:%d:%u ", name,
                                   copy_reports_is_online(reports, node),
                                   json_object_get_size(value));
        }
    }
}

bool
copy_reports_save(CopyReports *reports, GError **error)
{
    int64_t now_s = q_clock_wall_s();
    g_autoptr(JsonObject) next = q_json_with_int("time", now_s);
    g_autoptr(GString) outline = g_string_new(NULL);
    JsonObject *keys = json_object_new(), *seen = json_object_new();
    JsonObject *old_keys = read_saved(reports, "keys");

    for (guint i = 0; i < reports->nodes->len; i++) {
        const char *node = reports->nodes->pdata[i];

        collect_keys(reports, node, keys, outline);
        json_object_set_int_member(seen, node, copy_reports_seen_s(reports, node));
    }
    json_object_set_object_member(next, "keys", keys);
    json_object_set_object_member(next, "seen", seen);
    json_object_set_string_member(next, "outline", outline->str);
    bool is_recent = ABS(now_s - q_json_int(reports->saved, "time", 0)) < SAVE_INTERVAL_S;
    if (strcmp(outline->str, q_json_string(reports->saved, "outline", "")) == 0
        && (is_recent || json_object_equal(keys, old_keys))) {
        return true;
    }
    q_file_forget_attempts(SAVED_PATH);
    return q_record_write(Q_RECORD_COPY_REPORTS, SAVED_PATH, next, error);
}

/* Compares with cfsd's value, because a restart of cfsd removes the key. */
void
copy_reports_publish(CfsClient *cfs, const char *key, const char *text)
{
    g_autofree char *present = cfs_status_get(cfs, cfs_client_node(cfs), key, NULL);

    if (g_strcmp0(present, text) != 0) {
        cfs_status_set(cfs, key, text, NULL); /* the next tick retries */
    }
}
