#include "monitor/core/acceptances.h"
#include <string.h>
#include "base/json_write.h"
#include "monitor/core/finding.h"
#include "monitor/core/sentence.h"

constexpr size_t ID_DIGITS = 10;

JsonObject *
acceptances_parse(const char *text, GError **error)
{
    g_autoptr(JsonObject) parsed =
        *text != '\0' ? q_json_parse_object(text, -1, NULL) : json_object_new();
    g_autoptr(GList) ids = parsed != NULL ? json_object_get_members(parsed) : NULL;
    bool is_valid = parsed != NULL;

    for (GList *id = ids; id != NULL; id = id->next) {
        is_valid = is_valid && q_json_object(parsed, id->data) != NULL;
    }
    if (!is_valid) {
        q_set_error(error, Q_ERROR_INVALID, "/etc/pve/" ACCEPTANCES_PATH " is damaged");
        return NULL;
    }
    JsonObject *acceptances = json_object_new();
    for (GList *id = ids; id != NULL; id = id->next) {
        json_object_set_object_member(acceptances, id->data,
                                      q_json_object_copy(q_json_object(parsed, id->data)));
    }
    return acceptances;
}

/* ------------------------------------------------------------------ IDs */

/* @facts: (transfer full). Returns: (transfer full) */
static char *
digest_of(JsonObject *finding, GHashTable *names, char *facts)
{
    g_autoptr(GString) text = g_string_new(facts);
    JsonArray *vmids = q_json_array(finding, "vmids");
    guint vmid = (guint)q_json_int(finding, "vmid", 0);

    g_free(facts);
    g_string_append(text, g_hash_table_lookup(names, GUINT_TO_POINTER(vmid)) ?: "");
    for (guint i = 0; vmids != nullptr && i < json_array_get_length(vmids); i++) {
        vmid = (guint)q_json_int_at(vmids, i);
        g_string_append_printf(text, "\n%u %s", vmid,
                               (char *)g_hash_table_lookup(names, GUINT_TO_POINTER(vmid)) ?: "");
    }
    char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, text->str, -1);
    digest[ID_DIGITS] = '\0';
    return digest;
}

static void
set_accepted(JsonObject *finding, const char *id, JsonObject *entry)
{
    JsonObject *accepted = q_json_with_string("reason", q_json_string(entry, "reason", ""));

    json_object_set_string_member(accepted, "user", q_json_string(entry, "user", ""));
    json_object_set_int_member(accepted, "time", q_json_int(entry, "time", 0));
    json_object_set_object_member(finding, "accepted", accepted);
    json_object_set_string_member(finding, "id", id);
}

static bool
is_open_risk(JsonObject *finding)
{
    return !json_object_has_member(finding, "accepted")
           && !g_str_equal(q_json_string(finding, "severity", ""), "unknown");
}

/* @one, @other: findings or entries */
static bool
is_same_place(JsonObject *one, JsonObject *other)
{
    const char *node = q_json_string(one, "node", nullptr);

    return g_str_equal(q_json_string(one, "kind", ""), q_json_string(other, "kind", ""))
           && q_json_int(one, "vmid", 0) == q_json_int(other, "vmid", 0)
           && (node == nullptr || g_str_equal(node, q_json_string(other, "node", node)));
}

/* An entry of 0.5.0 lacks "facts", and its ID is a digest of the sentence. It is for the finding
 * with that sentence. If the wording has changed, it is for one of its kind and place, provided
 * that all of those were accepted. Returns: (nullable) */
static JsonObject *
find_for_old_entry(JsonObject *acceptances, const char *id, JsonArray *findings, GHashTable *names)
{
    JsonObject *entry = q_json_object(acceptances, id), *first = nullptr;
    g_autoptr(GList) ids = json_object_get_members(acceptances);
    int spare = 0;

    for (const GList *other = ids; other != nullptr; other = other->next) {
        JsonObject *candidate = q_json_object(acceptances, other->data);

        spare += !json_object_has_member(candidate, "facts") && is_same_place(entry, candidate);
    }
    for (guint i = 0; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);

        if (!is_same_place(entry, finding) || !is_open_risk(finding)) {
            continue;
        }
        g_autofree char *old =
            digest_of(finding, names,
                      sentence_make("{kind}\n{severity}\n[{node}]\n[{vmid}|0]\n{text}", finding));
        if (g_str_equal(old, id)) {
            return finding;
        }
        first = first ?: finding;
        spare--;
    }
    return spare >= 0 ? first : nullptr;
}

void
acceptances_apply(JsonObject *acceptances, JsonArray *findings, GHashTable *names)
{
    g_autoptr(GHashTable) by_digest =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);
    g_autoptr(GList) ids = json_object_get_members(acceptances);

    for (guint i = 0; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);
        g_autofree char *identity = finding_identity(finding);
        char *digest = digest_of(
            finding, names,
            g_strconcat(q_json_string(finding, "severity", ""), " ", identity, "\n", nullptr));

        json_object_set_string_member(finding, "id", digest);
        if (g_hash_table_contains(by_digest, digest)) {
            json_array_remove_element(findings, i--);
            g_free(digest);
        } else {
            g_hash_table_insert(by_digest, digest, finding);
        }
    }
    for (const GList *id = ids; id != nullptr; id = id->next) {
        JsonObject *entry = q_json_object(acceptances, id->data);
        JsonObject *finding = g_hash_table_lookup(by_digest, q_json_string(entry, "facts", ""));

        if (finding != nullptr && is_open_risk(finding)) {
            set_accepted(finding, id->data, entry);
        }
    }
    for (const GList *id = ids; id != nullptr; id = id->next) {
        JsonObject *entry = q_json_object(acceptances, id->data);
        JsonObject *finding = json_object_has_member(entry, "facts")
                                  ? nullptr
                                  : find_for_old_entry(acceptances, id->data, findings, names);

        if (finding != nullptr) {
            json_object_set_string_member(entry, "facts", q_json_string(finding, "id", ""));
            set_accepted(finding, id->data, entry);
        }
    }
}

/* ------------------------------------------------------------------ changes */

static JsonObject *
entry_new(JsonObject *finding, const char *digest, const Acceptance *acceptance)
{
    JsonObject *entry = q_json_with_string("kind", q_json_string(finding, "kind", ""));

    json_object_set_string_member(entry, "facts", digest);
    q_json_set_optional(entry, "node", q_json_string(finding, "node", NULL));
    if (json_object_has_member(finding, "vmid")) {
        json_object_set_int_member(entry, "vmid", q_json_int(finding, "vmid", 0));
    }
    json_object_set_string_member(entry, "reason", acceptance->reason);
    json_object_set_string_member(entry, "user", acceptance->user);
    json_object_set_string_member(entry, "via", acceptance->via);
    json_object_set_int_member(entry, "time", acceptance->time_s);
    return entry;
}

bool
acceptances_add(JsonObject *acceptances, JsonArray *findings, const char *selector,
                const Acceptance *acceptance, GError **error)
{
    bool found = false;

    for (guint i = 0; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);
        const char *id = q_json_string(finding, "id", "");
        bool by_id = strcmp(id, selector) == 0;

        if (!by_id && strcmp(q_json_string(finding, "kind", ""), selector) != 0) {
            continue;
        }
        if (strcmp(q_json_string(finding, "severity", ""), "unknown") == 0) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "cannot accept '%s': it reports missing facts, so its risk is "
                               "unknown",
                               selector);
        }
        JsonObject *earlier = q_json_object(acceptances, id);
        if (by_id || earlier == NULL) {
            const char *digest = earlier != NULL ? q_json_string(earlier, "facts", id) : id;

            json_object_set_object_member(acceptances, id, entry_new(finding, digest, acceptance));
        }
        found = true;
    }
    return found
           || q_set_error(error, Q_ERROR_NOT_FOUND,
                          "no finding has the ID or kind '%s'; its facts may have changed. To list "
                          "the findings: pvecm verdict",
                          selector);
}

bool
acceptances_remove(JsonObject *acceptances, const char *selector, GError **error)
{
    g_autoptr(GList) ids = json_object_get_members(acceptances);
    bool found = false;

    for (GList *item = ids; item != NULL; item = item->next) {
        g_autofree char *id = g_strdup(item->data);

        if (strcmp(id, selector) == 0
            || strcmp(q_json_string(q_json_object(acceptances, id), "kind", ""), selector) == 0) {
            json_object_remove_member(acceptances, id);
            found = true;
        }
    }
    return found
           || q_set_error(error, Q_ERROR_NOT_FOUND, "no accepted finding has the ID or kind '%s'",
                          selector);
}

GPtrArray *
acceptances_unused(JsonObject *acceptances, JsonArray *findings)
{
    g_autoptr(GList) ids = g_list_sort(json_object_get_members(acceptances), (GCompareFunc)strcmp);
    g_autoptr(GHashTable) present = g_hash_table_new(g_str_hash, g_str_equal);
    GPtrArray *unused = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);

        g_hash_table_add(present, (char *)q_json_string(finding, "id", ""));
    }
    for (GList *id = ids; id != NULL; id = id->next) {
        if (!g_hash_table_contains(present, id->data)) {
            g_ptr_array_add(unused, g_strdup(id->data));
        }
    }
    return unused;
}
