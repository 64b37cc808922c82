#include "storage/restic/core/snapshot.h"
#include <string.h>
#include "storage/restic/core/name.h"

ResticSnapshot *
restic_snapshot_new(const ResticId *tree, int64_t time_s, const char *host)
{
    ResticSnapshot *snapshot = g_new0(ResticSnapshot, 1);
    g_autofree char *time = restic_time_text(time_s);
    JsonArray *paths = json_array_new();

    snapshot->tree = *tree;
    snapshot->time_s = time_s;
    snapshot->json = q_json_with_string("time", time);
    json_array_add_string_element(paths, "/");
    json_object_set_array_member(snapshot->json, "paths", paths);
    json_object_set_string_member(snapshot->json, "tree", restic_id_text(tree).text);
    json_object_set_string_member(snapshot->json, "hostname", host);
    json_object_set_string_member(snapshot->json, "username", "root");
    return snapshot;
}

ResticSnapshot *
restic_snapshot_parse(const ResticId *id, JsonObject *json, GError **error)
{
    ResticSnapshot parsed = { .id = *id };

    if (!restic_id_parse(q_json_string(json, "tree", ""), &parsed.tree)
        || !restic_time_parse(q_json_string(json, "time", ""), &parsed.time_s)) {
        q_set_error(error, Q_ERROR_INVALID, "the snapshot has no tree or no time");
        return NULL;
    }
    parsed.json = json_object_ref(json);
    return g_memdup2(&parsed, sizeof parsed);
}

void
restic_snapshot_free(ResticSnapshot *snapshot)
{
    if (snapshot != NULL) {
        json_object_unref(snapshot->json);
        g_free(snapshot);
    }
}

/* Returns: (nullable): the escaped value of @tag, if it has that @name */
static const char *
value_of(const char *tag, const char *name)
{
    const char *rest = g_str_has_prefix(tag, name) ? tag + strlen(name) : NULL;

    return rest == NULL || *rest == '\0' ? rest : *rest == '=' ? rest + 1 : NULL;
}

char *
restic_snapshot_tag(const ResticSnapshot *snapshot, const char *name)
{
    JsonArray *tags = q_json_array(snapshot->json, "tags");

    for (guint i = 0; tags != NULL && i < json_array_get_length(tags); i++) {
        const char *value = value_of(q_json_string_at(tags, i), name);

        if (value != NULL) {
            g_autofree char *text = g_uri_unescape_string(value, NULL);

            return g_utf8_make_valid(text != NULL ? text : value, -1);
        }
    }
    return NULL;
}

bool
restic_snapshot_has_tag(const ResticSnapshot *snapshot, const char *name)
{
    g_autofree char *value = restic_snapshot_tag(snapshot, name);

    return value != NULL;
}

uint64_t
restic_snapshot_number(const ResticSnapshot *snapshot, const char *name)
{
    g_autofree char *value = restic_snapshot_tag(snapshot, name);
    guint64 number = 0;

    if (value != NULL) {
        g_ascii_string_to_unsigned(value, 10, 0, INT64_MAX, &number, NULL);
    }
    return number;
}

ResticSuffix
restic_snapshot_suffix(const ResticSnapshot *snapshot)
{
    g_autofree char *cluster = restic_snapshot_tag(snapshot, RESTIC_TAG_CLUSTER);
    g_autofree char *facts = g_strconcat(restic_id_text(&snapshot->tree).text, cluster, nullptr);
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, facts, -1);
    ResticSuffix suffix = { "-" };

    g_strlcat(suffix.text, digest, sizeof suffix.text);
    return suffix;
}

bool
restic_snapshot_is_same(const ResticSnapshot *a, const ResticSnapshot *b)
{
    return a->time_s == b->time_s && restic_id_equal(&a->tree, &b->tree)
           && strcmp(restic_snapshot_suffix(a).text, restic_snapshot_suffix(b).text) == 0;
}

void
restic_snapshot_set_tag(ResticSnapshot *snapshot, const char *name, const char *value)
{
    JsonArray *old = q_json_array(snapshot->json, "tags"), *tags = json_array_new();

    for (guint i = 0; old != NULL && i < json_array_get_length(old); i++) {
        if (value_of(q_json_string_at(old, i), name) == NULL) {
            json_array_add_string_element(tags, q_json_string_at(old, i));
        }
    }
    if (value != NULL) {
        /* restic's options separate tags with commas. */
        g_autofree char *escaped = g_uri_escape_string(value, " !#$&'()*+/:;=?@[]", TRUE);
        g_autofree char *tag = g_strconcat(name, *value != '\0' ? "=" : "", escaped, NULL);

        json_array_add_string_element(tags, tag);
    }
    json_object_set_array_member(snapshot->json, "tags", tags);
}

void
restic_snapshot_set_number(ResticSnapshot *snapshot, const char *name, uint64_t value)
{
    g_autofree char *text = g_strdup_printf("%" G_GUINT64_FORMAT, value);

    restic_snapshot_set_tag(snapshot, name, text);
}

#define CHANGED "-changed"

/* `restic copy` recognizes a rewritten snapshot by its first ID. */
void
restic_snapshot_change_tag(ResticSnapshot *snapshot, const char *name, const char *value,
                           int64_t now_us)
{
    g_autofree char *date = g_strconcat(name, CHANGED, NULL);

    restic_snapshot_set_tag(snapshot, name, value);
    restic_snapshot_set_number(snapshot, date, (uint64_t)now_us);
    if (!json_object_has_member(snapshot->json, "original")) {
        json_object_set_string_member(snapshot->json, "original",
                                      restic_id_text(&snapshot->id).text);
    }
}

/* A tag that `restic tag` has added has no date. */
static bool
adopt_tag(ResticSnapshot *snapshot, const ResticSnapshot *other, const char *name, bool only_adds)
{
    g_autofree char *date = g_strconcat(name, CHANGED, NULL);
    g_autofree char *ours = restic_snapshot_tag(snapshot, name);
    g_autofree char *theirs = restic_snapshot_tag(other, name);
    uint64_t our_us = restic_snapshot_number(snapshot, date);
    uint64_t their_us = restic_snapshot_number(other, date);
    bool is_missing = ours == NULL && theirs != NULL;
    bool adopts = only_adds ? is_missing : their_us > our_us || (their_us == our_us && is_missing);

    if (adopts) {
        restic_snapshot_change_tag(snapshot, name, theirs, (int64_t)their_us);
    }
    return adopts;
}

bool
restic_snapshot_adopt_tags(ResticSnapshot *snapshot, const ResticSnapshot *other,
                           bool may_unprotect)
{
    bool has_notes = adopt_tag(snapshot, other, RESTIC_TAG_NOTES, false);

    return adopt_tag(snapshot, other, RESTIC_TAG_PROTECTED, !may_unprotect) || has_notes;
}
