#include "preflight/consequence.h"
#include <string.h>
#include "ha/core/insight/statement.h"

enum { WARNINGS_OF_A_KIND_MAX = 10 };

typedef struct {
    const char *kind, *severity;
    const char *sentence; /* {NAME} is a fact; a part in [] is left out if its fact is absent */
    bool is_public;       /* every caller may see it; else it needs rights on its VM or on / */
} Kind;

/* In the order of the report. */
/* clang-format off */
static const Kind kinds[] = {
    { "refused",            "fault",   "The action will be refused[ at {node}]", true },
    { "quorum-lost",        "fault",   "The cluster will lose quorum without {node}", true },
    { "vm-killed",          "fault",   "VM {vmid} will be killed when the cluster loses quorum" },
    { "vm-suspended",       "fault",   "VM {vmid} will be suspended until the cluster has quorum again" },
    { "vm-removed",         "fault",   "VM {vmid} will lose its configuration" },
    { "vm-orphaned",        "fault",   "VM {vmid} will be left on {node}, outside the cluster" },
    { "vm-cannot-start",    "fault",   "VM {vmid} will not be able to start again" },
    { "vm-cannot-migrate",  "fault",   "VM {vmid} will not be able to migrate from {node}" },
    { "unknown",            "warning", "The consequences of this action are not fully known", true },
    { "rule-ignored",       "warning", "HA will ignore the rule '{rule}'" },
    { "vm-stays-off",       "warning", "VM {vmid} will be shut down, and will not start with {node}: it has neither HA nor 'onboot'" },
    { "vm-stops",           "warning", "VM {vmid} will be shut down[ until {node} is back][, unless it migrates to {target} in time]" },
    { "vm-restarts",        "warning", "VM {vmid} will be shut down, and will start on another node[, {target}]" },
    { "vm-stays",           "warning", "VM {vmid} will stay on {node}" },
    { "vm-leaves-ha",       "warning", "VM {vmid} will not be protected by HA any more" },
    { "vm-unprotected",     "warning", "VM {vmid} would not restart if {node} fails[ while {while} is out of service]" },
    { "no-spare-vote",      "warning", "The cluster would lose quorum if {nodes} fails", true },
    { "vm-needs-domain",    "warning", "VM {vmid} would not restart if failure domain '{domain}' fails[ while {while} is out of service]" },
    { "domain-has-majority", "warning", "The cluster would lose quorum if failure domain '{domain}' fails", true },
    { "vm-loses-replica",   "warning", "VM {vmid} will not be replicated to {node} any more" },
    { "vm-loses-backup",    "warning", "VM {vmid} will not be backed up by any job" },
    { "vm-loses-volume",    "warning", "VM {vmid} will lose access to the volume '{volume}'" },
    { "backup-job-fails",   "warning", "Backup job '{job}' will fail without the storage '{storage}'" },
    { "config-backup-ends", "warning", "No job will back up the cluster's configuration" },
    { "storage-removed",    "warning", "This node will lose its definition of the storage '{storage}'" },
    { "backup-job-removed", "warning", "This node will lose its backup job '{job}'" },
    { "user-removed",       "warning", "This node will lose its user '{user}'" },
    { "node-overcommitted", "warning", "The VMs on {node} will have more memory than the node has for them" },
    { "quorum-at-risk",     "info",    "The cluster would lose quorum if {nodes} fails", true },
    { "stale-facts",        "info",    "Some facts are missing or stale" },
    { "vm-migrates",        "info",    "VM {vmid} will migrate from {node}[ to {target}]" },
};
/* clang-format on */

JsonObject *
consequence_add(JsonArray *list, const char *kind, uint32_t vmid, ...)
{
    JsonObject *consequence = q_json_with_string("kind", kind);
    va_list facts;

    if (vmid != 0)
        json_object_set_int_member(consequence, "vmid", vmid);
    va_start(facts, vmid);
    for (const char *name; (name = va_arg(facts, const char *)) != NULL;)
        q_json_set_optional(consequence, name, va_arg(facts, const char *));
    va_end(facts);
    json_array_add_object_element(list, consequence);
    return consequence;
}

static bool
is_of_kind(JsonObject *consequence, const char *kind)
{
    return strcmp(q_json_string(consequence, "kind", ""), kind) == 0;
}

JsonObject *
consequence_find(JsonArray *list, const char *kind, uint32_t vmid)
{
    for (guint i = 0; i < json_array_get_length(list); i++) {
        JsonObject *consequence = json_array_get_object_element(list, i);

        if (q_json_int(consequence, "vmid", 0) == vmid && is_of_kind(consequence, kind))
            return consequence;
    }
    return NULL;
}

/* ------------------------------------------------------------------ sentences */

/* (transfer full) (nullable). A list names alternatives. */
static char *
fact_text(JsonObject *consequence, const char *name)
{
    JsonArray *list = q_json_array(consequence, name);

    if (list != NULL) {
        GString *text = g_string_new(NULL);

        for (guint i = 0; i < json_array_get_length(list); i++)
            g_string_append_printf(text, "%s%s", i > 0 ? " or " : "", q_json_string_at(list, i));
        return g_string_free(text, FALSE);
    }
    return strcmp(name, "vmid") == 0
               ? g_strdup_printf("%u", (uint32_t)q_json_int(consequence, name, 0))
               : g_strdup(q_json_string(consequence, name, NULL));
}

static char *
make_sentence(const Kind *kind, JsonObject *consequence)
{
    GString *text = g_string_new(NULL);
    const char *reason = q_json_string(consequence, "reason", NULL);
    gsize optional_at = 0;
    bool is_complete = true;

    for (const char *p = kind->sentence; *p != '\0'; p++) {
        if (*p == '[') {
            optional_at = text->len;
            is_complete = true;
        } else if (*p == ']') {
            g_string_truncate(text, is_complete ? text->len : optional_at);
        } else if (*p == '{') {
            g_autofree char *name = g_strndup(p + 1, strcspn(p + 1, "}"));
            g_autofree char *value = fact_text(consequence, name);

            is_complete = is_complete && value != NULL;
            g_string_append(text, value != NULL ? value : "");
            p += strlen(name) + 1;
        } else {
            g_string_append_c(text, *p);
        }
    }
    if (reason != NULL)
        g_string_append_printf(text, ": %s", reason);
    return g_string_free(text, FALSE);
}

/* ------------------------------------------------------------------ the report */

static bool
may_see(const Kind *kind, JsonObject *consequence, const ConsequenceRights *rights)
{
    uint32_t vmid = (uint32_t)q_json_int(consequence, "vmid", 0);
    const char *storage = q_json_string(consequence, "storage", NULL);

    if (vmid != 0)
        return rights->vm(vmid, rights->data);
    return kind->is_public
           || (rights->cluster && (storage == NULL || rights->storage(storage, rights->data)));
}

/* The reason of a refusal or failure may name any VM. */
static void
remove_hidden_facts(JsonObject *consequence, const ConsequenceRights *rights, bool is_partial)
{
    bool is_error = is_of_kind(consequence, "refused") || is_of_kind(consequence, "unknown");

    if (!rights->cluster || (is_partial && is_error))
        json_object_remove_member(consequence, "reason");
    if (!rights->cluster) {
        json_object_remove_member(consequence, "target");
        json_object_remove_member(consequence, "command");
    }
}

static const Kind *
kind_of(JsonObject *consequence)
{
    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++) {
        if (is_of_kind(consequence, kinds[i].kind))
            return &kinds[i];
    }
    g_assert_not_reached();
}

static void
add_warnings(JsonArray *warnings, const GPtrArray *consequences)
{
    for (guint i = 0; i < MIN(consequences->len, WARNINGS_OF_A_KIND_MAX); i++) {
        g_autofree char *line = ha_statement_line(consequences->pdata[i]);

        json_array_add_string_element(warnings, line);
    }
    if (consequences->len > WARNINGS_OF_A_KIND_MAX) {
        g_autofree char *line =
            g_strdup_printf("%u more like the last warning: 'pvecm preflight' lists them all.",
                            consequences->len - WARNINGS_OF_A_KIND_MAX);

        json_array_add_string_element(warnings, line);
    }
}

static void
report_kind(JsonObject *report, const Kind *kind, const GPtrArray *visible,
            const ConsequenceRights *rights)
{
    g_autoptr(GPtrArray) found = g_ptr_array_new();
    JsonArray *consequences = q_json_array(report, "consequences");

    for (guint i = 0; i < visible->len; i++) {
        JsonObject *consequence = visible->pdata[i];

        if (!is_of_kind(consequence, kind->kind))
            continue;
        remove_hidden_facts(consequence, rights, q_json_bool(report, "partial", false));
        g_autofree char *text = make_sentence(kind, consequence);
        json_object_set_string_member(consequence, "severity", kind->severity);
        json_object_set_string_member(consequence, "text", text);
        json_array_add_object_element(consequences, json_object_ref(consequence));
        g_ptr_array_add(found, consequence);
    }
    if (strcmp(kind->severity, "info") != 0)
        add_warnings(q_json_array(report, "warnings"), found);
}

JsonObject *
consequences_report(JsonArray *list, const ConsequenceRights *rights)
{
    JsonObject *report = q_json_with_string("severity", "info");
    g_autoptr(GPtrArray) visible = g_ptr_array_new();
    const Kind *worst = NULL; /* also of those that the caller may not see */

    for (guint i = 0; i < json_array_get_length(list); i++) {
        JsonObject *consequence = json_array_get_object_element(list, i);

        worst = worst == NULL ? kind_of(consequence) : MIN(worst, kind_of(consequence));
        if (may_see(kind_of(consequence), consequence, rights))
            g_ptr_array_add(visible, consequence);
    }
    if (worst != NULL)
        json_object_set_string_member(report, "severity", worst->severity);
    json_object_set_int_member(report, "partial",
                               !rights->cluster || !rights->all_vms
                                   || visible->len < json_array_get_length(list));
    json_object_set_array_member(report, "consequences", json_array_new());
    json_object_set_array_member(report, "warnings", json_array_new());
    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++)
        report_kind(report, &kinds[i], visible, rights);
    return report;
}
