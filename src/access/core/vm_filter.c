#include "access/core/vm_filter.h"
#include <string.h>
#include "access/core/user_index.h"
#include "base/error.h"
#include "base/property_string.h"
#include "base/section_config.h"

struct VmFilter {
    const UserCfg *users;
    char *subject;
    bool is_relaxed;
    GHashTable *hidden; /* vmid -> whether it is hidden; filled on demand */
};

/* Members and parameters whose numbers are VM IDs. */
#define ID_KEYS "vmid guest sid resource resources"
#define MORE_ID_KEYS "vmids vms guests exclude depends"
/* An object is left out if one of these, or all of an ID_KEYS member, names a hidden VM. */
#define OWNER_KEYS "id upid volid path ref job job-id task msg title fields parameters"
/* Users write these and may write them back, or they are random text. */
#define VERBATIM_KEYS "comment description name notes tags source dest match-field diff ticket pem"

#define ID "[1-9]\\d{2,8}(?!\\d)"
#define ID_LIST ID "(?:(?:,|;|, |,? and |,? or )(?:vm:)?" ID ")*"

/* The first group of each alternative holds the IDs. A bare number is never taken for one. */
/* clang-format off */
static const char mention_pattern[] =
    "(?<![a-z0-9])(?|"
    "(?:vm|ct)(?::|: | )(" ID_LIST ")(?! ?(?:%|[kmgt]i?b))"
    "|(?:vms|guests?|template|vmid) '?(" ID_LIST ")(?! ?(?:%|[kmgt]i?b))"
    "|vms[^:\\n]*: (" ID_LIST ")(?: and \\d+ more)?$"
    "|(?:vmid|newid|guest|sid|vms|exclude|resources?|depends)=(\\[[^]]*\\]|\"[^\"]*\"|" ID_LIST ")"
    "|(?:qm|ha-manager|pvesr|vzdump)(?: [a-z][a-z-]*){0,2} (" ID_LIST ")"
    "|(?:qemu|lxc|vms|ha/resources)/(" ID ")"
    "|(?:vm|base)--?(" ID ")--?(?:disk|state|cloudinit|diverged)"
    "|(?:vzdump-qemu|vzdump-lxc|guest-ipam)-(" ID ")"
    "|(?:tap|fwbr|fwln|fwpr|vm)(" ID ")[ip]\\d"
    "|(" ID ")\\.(?:conf|fw|scope|pid|qmp)\\b"
    "|(?:job:? '?|id=\"?|replication(?:/| of | )'?)(" ID ")-\\d"
    "|UPID(?::[^: ]*){5}:(?:vm_)?(" ID ")[:@-]"
    ")";
/* clang-format on */

static const GRegex *
mention_regex(void)
{
    static GRegex *regex;

    if (g_once_init_enter(&regex)) {
        g_once_init_leave(&regex,
                          g_regex_new(mention_pattern, G_REGEX_CASELESS | G_REGEX_RAW, 0, nullptr));
    }
    return regex;
}

/* ------------------------------------------------------------------ permissions */

static bool
may_audit(const UserCfg *users, const char *subject, uint32_t vmid)
{
    static const char *const audit[] = { "VM.Audit", nullptr };
    g_autofree char *path = g_strdup_printf("/vms/%u", vmid);

    return access_holds(users, subject, path, audit, false);
}

VmFilter *
vm_filter_new(const UserCfg *users, const char *subject)
{
    g_autofree char *owner = access_owner(subject);

    /* The ID 0 stands for all VMs without permissions of their own. */
    if (strcmp(subject, ACCESS_ROOT) == 0
        || (!user_index_is_restricted(users->index, subject)
            && !user_index_is_restricted(users->index, owner) && may_audit(users, subject, 0))) {
        return nullptr;
    }
    VmFilter *filter = g_new(VmFilter, 1);
    *filter = (VmFilter){ users, g_strdup(subject), .hidden = g_hash_table_new(nullptr, nullptr) };
    return filter;
}

void
vm_filter_free(VmFilter *filter)
{
    g_hash_table_unref(filter->hidden);
    g_free(filter->subject);
    g_free(filter);
}

void
vm_filter_relax(VmFilter *filter)
{
    filter->is_relaxed = true;
    g_hash_table_remove_all(filter->hidden);
}

void
vm_filter_show(VmFilter *filter, uint32_t vmid)
{
    g_hash_table_insert(filter->hidden, GUINT_TO_POINTER(vmid), GINT_TO_POINTER(false));
}

static bool
has_no_access(const VmFilter *filter, uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf("/vms/%u", vmid);
    g_autofree char *owner = access_owner(filter->subject);
    g_autoptr(GHashTable) own = access_roles_on(filter->users, filter->subject, path);
    g_autoptr(GHashTable) owners = access_roles_on(filter->users, owner, path);

    return g_hash_table_contains(own, "NoAccess") || g_hash_table_contains(owners, "NoAccess");
}

bool
vm_filter_hides(VmFilter *filter, uint32_t vmid)
{
    gpointer is_hidden;

    if (!g_hash_table_lookup_extended(filter->hidden, GUINT_TO_POINTER(vmid), nullptr,
                                      &is_hidden)) {
        is_hidden = GINT_TO_POINTER(vmid != 0 && !may_audit(filter->users, filter->subject, vmid)
                                    && (!filter->is_relaxed || has_no_access(filter, vmid)));
        g_hash_table_insert(filter->hidden, GUINT_TO_POINTER(vmid), is_hidden);
    }
    return is_hidden != nullptr;
}

bool
vm_filter_is_own_task(const VmFilter *filter, const char *upid, uint32_t *vmid)
{
    enum { ID_FIELD = 6, USER_FIELD };
    g_auto(GStrv) fields = g_strsplit(upid, ":", -1);
    bool is_valid = g_strv_length(fields) > USER_FIELD;

    if (vmid != nullptr) {
        *vmid = is_valid ? (uint32_t)g_ascii_strtoull(fields[ID_FIELD], nullptr, 10) : 0;
    }
    return is_valid && access_is_own(fields[USER_FIELD], filter->subject);
}

/* ------------------------------------------------------------------ text */

static bool
holds_ids(const char *key)
{
    return q_is_word_of(ID_KEYS " " MORE_ID_KEYS, key);
}

/* Returns: the first of the numbers in @text that is a hidden VM, or 0 */
static uint32_t
find_in_ids(VmFilter *filter, const char *text)
{
    for (char *end; *(text += strcspn(text, "123456789")) != '\0'; text = end) {
        uint64_t number = g_ascii_strtoull(text, &end, 10);

        if (number >= 100 && number <= UINT32_MAX && vm_filter_hides(filter, (uint32_t)number)) {
            return (uint32_t)number;
        }
    }
    return 0;
}

static uint32_t
find_in_text(VmFilter *filter, const char *text)
{
    g_autoptr(GMatchInfo) match = nullptr;
    uint32_t vmid = 0;

    if (strpbrk(text, "123456789") == nullptr) {
        return 0;
    }
    for (g_regex_match(mention_regex(), text, 0, &match); vmid == 0 && g_match_info_matches(match);
         g_match_info_next(match, nullptr)) {
        g_autofree char *ids = g_match_info_fetch(match, 1);

        vmid = find_in_ids(filter, ids);
    }
    return vmid;
}

uint32_t
vm_filter_find(VmFilter *filter, const char *key, const char *text)
{
    if (holds_ids(key)) {
        return find_in_ids(filter, text);
    }
    if (q_is_word_of("id job job-id", key) && g_ascii_isdigit(*text)
        && q_matches(ID "-\\d{1,9}", text)) { /* of a replication job */
        uint32_t vmid = (uint32_t)g_ascii_strtoull(text, nullptr, 10);

        return vm_filter_hides(filter, vmid) ? vmid : 0;
    }
    return find_in_text(filter, text);
}

static char *
keep_parts(VmFilter *filter, const char *key, char **parts, const char *separator)
{
    g_autoptr(GPtrArray) kept = g_ptr_array_new();

    for (char **part = parts; *part != nullptr; part++) {
        if (vm_filter_find(filter, key, *part) == 0) {
            g_ptr_array_add(kept, *part);
        }
    }
    g_ptr_array_add(kept, nullptr);
    return g_strjoinv(separator, (char **)kept->pdata);
}

/* The total counts the lines before it. The findings that the other metric counts are not here. */
static void
recount_metrics(VmFilter *filter, char **lines)
{
    int uncovered = 0;

    for (char **line = lines; *line != nullptr; line++) {
        uncovered += g_str_has_prefix(*line, "pve_not_backed_up_info{")
                     && vm_filter_find(filter, "", *line) == 0;
    }
    for (char **line = lines; *line != nullptr; line++) {
        g_autofree char *old = *line;
        const char *value = strrchr(old, ' ');

        *line = value != nullptr && g_str_has_prefix(old, "pve_not_backed_up_total{")
                    ? g_strdup_printf("%.*s %d", (int)(value - old), old, uncovered)
                : g_str_has_prefix(old, "quorate_verdict_findings{")
                        || g_str_has_prefix(old, "quorate_verdict_kinds{")
                    ? g_strdup("")
                    : g_steal_pointer(&old);
    }
}

char *
vm_filter_lines(VmFilter *filter, const char *text)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);

    recount_metrics(filter, lines);
    return keep_parts(filter, "", lines, "\n");
}

/* ------------------------------------------------------------------ errors */

void
vm_filter_show_named(VmFilter *filter, const char *key, JsonNode *value)
{
    if (JSON_NODE_HOLDS_ARRAY(value)) {
        for (guint i = 0; i < json_array_get_length(json_node_get_array(value)); i++) {
            vm_filter_show_named(filter, key,
                                 json_array_get_element(json_node_get_array(value), i));
        }
        return;
    }
    g_autofree char *text = q_json_text(value, Q_JSON_COMPACT);
    const char *plain = JSON_NODE_HOLDS_VALUE(value) ? json_node_get_string(value) : nullptr;
    const char *kind = q_is_word_of("newid target-vmid", key) ? "vmid" : key;

    for (uint32_t vmid; !q_is_word_of(VERBATIM_KEYS, key)
                        && (vmid = vm_filter_find(filter, kind, plain ?: text)) != 0;) {
        vm_filter_show(filter, vmid);
    }
}

/* @text: (inout) */
static void
withhold_lines(VmFilter *filter, char **text)
{
    g_auto(GStrv) lines = g_strsplit(*text, "\n", -1);

    for (char **line = lines; *line != nullptr; line++) {
        g_autofree char *old = *line;

        /* Clients recognize a missing privilege by these words. */
        *line = vm_filter_find(filter, "", old) == 0 ? g_steal_pointer(&old)
                : g_str_has_prefix(old, "Permission check failed")
                    ? g_strdup("Permission check failed. " VM_FILTER_WITHHELD)
                    : g_strdup(VM_FILTER_WITHHELD);
    }
    g_free(*text);
    *text = g_strjoinv("\n", lines);
}

void
vm_filter_error(VmFilter *filter, GError *error)
{
    const GPtrArray *blames = q_error_blames(error);

    withhold_lines(filter, &error->message);
    for (guint i = 1; blames != nullptr && i < blames->len; i += 2) {
        withhold_lines(filter, (char **)&blames->pdata[i]);
    }
}

/* ------------------------------------------------------------------ JSON */

static JsonNode *filter_node(VmFilter *filter, const char *key, JsonNode *node);

/* Returns: (transfer full) (nullable): nullptr if nothing is left of @node */
static JsonNode *
filter_value(VmFilter *filter, const char *key, JsonNode *node)
{
    if (json_node_get_value_type(node) == G_TYPE_INT64) {
        /* As a number, `guests` or `resources` is a count. */
        return q_is_word_of("vmid guest", key)
                       && vm_filter_hides(filter, (uint32_t)json_node_get_int(node))
                   ? nullptr
                   : json_node_copy(node);
    }
    const char *text = json_node_get_string(node);
    if (text == nullptr || vm_filter_find(filter, key, text) == 0) {
        return json_node_copy(node);
    }
    g_auto(GStrv) ids = holds_ids(key) ? q_split_list(text) : nullptr;
    g_autofree char *rest = ids != nullptr                  ? keep_parts(filter, key, ids, ",")
                            : strchr(text, '\n') != nullptr ? vm_filter_lines(filter, text)
                                                            : nullptr;
    return rest != nullptr && *rest != '\0' ? q_json_node_string(rest) : nullptr;
}

static JsonNode *
filter_array(VmFilter *filter, const char *key, JsonArray *array)
{
    JsonArray *kept = json_array_new();

    for (guint i = 0; i < json_array_get_length(array); i++) {
        JsonNode *element = json_array_get_element(array, i);
        bool is_id = holds_ids(key) && JSON_NODE_HOLDS_VALUE(element)
                     && (json_node_get_string(element) == nullptr
                         || g_ascii_isdigit(*json_node_get_string(element)));

        element = filter_node(filter, is_id ? "vmid" : "", element);
        if (element != nullptr) {
            json_array_add_element(kept, element);
        }
    }
    return q_json_node_array(kept);
}

/* As in the task's log, only NoAccess hides a VM from its result. */
static JsonNode *
filter_own_task(const VmFilter *filter, JsonObject *task, uint32_t vmid)
{
    VmFilter own = { filter->users, filter->subject, true, g_hash_table_new(nullptr, nullptr) };
    JsonObject *kept = json_object_new();
    JsonObjectIter iter;
    const char *name;
    JsonNode *member;

    vm_filter_show(&own, vmid);
    json_object_iter_init_ordered(&iter, task);
    while (json_object_iter_next_ordered(&iter, &name, &member)) {
        bool is_withheld = q_is_word_of("status exitstatus", name)
                           && vm_filter_find(&own, "", q_json_string(task, name, "")) != 0;

        json_object_set_member(kept, name,
                               is_withheld ? q_json_node_string(VM_FILTER_WITHHELD)
                                           : json_node_copy(member));
    }
    g_hash_table_unref(own.hidden);
    return q_json_node_object(kept);
}

/* The verdict's level stays, because it must not read as safe while a hidden VM is in trouble. */
static void
recount_findings(JsonObject *result, JsonArray *findings)
{
    static const char *const counts[][2] = { { "faults", "fault" },
                                             { "warnings", "warning" },
                                             { "unknown", "unknown" },
                                             { "accepted", "accepted" } };
    int64_t accepted = q_json_int(result, "accepted", 0);

    for (size_t i = 0; i < G_N_ELEMENTS(counts); i++) {
        int64_t count = 0;

        for (guint k = 0; k < json_array_get_length(findings); k++) {
            JsonObject *finding = json_array_get_object_element(findings, k);
            const char *group = json_object_has_member(finding, "accepted")
                                    ? "accepted"
                                    : q_json_string(finding, "severity", "");

            count += strcmp(group, counts[i][1]) == 0 ? 1 + q_json_int(finding, "more", 0) : 0;
        }
        if (json_object_has_member(result, counts[i][0])) {
            json_object_set_int_member(result, counts[i][0], count);
        }
    }
    if (accepted != q_json_int(result, "accepted", 0)
        && strcmp(q_json_string(result, "level", ""), "safe") == 0) {
        json_object_set_string_member(result, "text", "Safe, apart from accepted risks");
    }
}

/* A count follows the list beside it. Without one it is left out. */
static void
correct_counts(JsonObject *object)
{
    static const struct {
        const char *mark, *count; /* an object with the first member loses the second */
    } unlisted[] = { { "last-run", "pending" },
                     { "services_after", "services" },
                     { "services_after", "services_after" } };

    for (size_t i = 0; i < G_N_ELEMENTS(unlisted); i++) {
        if (json_object_has_member(object, unlisted[i].mark)) {
            json_object_remove_member(object, unlisted[i].count);
        }
    }
    if (json_object_has_member(object, "faults") && q_json_array(object, "findings") != nullptr) {
        recount_findings(object, q_json_array(object, "findings"));
    }
}

static JsonNode *
filter_object(VmFilter *filter, const char *key, JsonObject *object)
{
    const char *upid = q_json_string(object, "upid", nullptr);
    uint32_t vmid;
    g_autoptr(JsonObject) kept = json_object_new();
    JsonObjectIter iter;
    const char *name;
    JsonNode *member;

    if (upid != nullptr && vm_filter_is_own_task(filter, upid, &vmid)) {
        return filter_own_task(filter, object, vmid);
    }
    json_object_iter_init_ordered(&iter, object);
    while (json_object_iter_next_ordered(&iter, &name, &member)) {
        if (vm_filter_find(filter, holds_ids(key) && g_ascii_isdigit(*name) ? key : "", name)
            != 0) {
            continue;
        }
        JsonNode *rest = q_is_word_of(VERBATIM_KEYS, name) ? json_node_copy(member)
                                                           : filter_node(filter, name, member);
        if (rest != nullptr) {
            json_object_set_member(kept, name, rest);
        } else if (q_is_word_of(ID_KEYS " " OWNER_KEYS, name)) {
            return nullptr;
        } else if (JSON_NODE_HOLDS_VALUE(member) && !q_is_word_of(MORE_ID_KEYS " command", name)) {
            json_object_set_string_member(kept, name, VM_FILTER_WITHHELD);
        }
    }
    correct_counts(kept);
    return q_json_node_object(g_steal_pointer(&kept));
}

static JsonNode *
filter_node(VmFilter *filter, const char *key, JsonNode *node)
{
    return JSON_NODE_HOLDS_OBJECT(node)  ? filter_object(filter, key, json_node_get_object(node))
           : JSON_NODE_HOLDS_ARRAY(node) ? filter_array(filter, key, json_node_get_array(node))
           : JSON_NODE_HOLDS_VALUE(node) ? filter_value(filter, key, node)
                                         : json_node_copy(node);
}

JsonNode *
vm_filter_json(VmFilter *filter, JsonNode *node)
{
    return filter_node(filter, "", node);
}
