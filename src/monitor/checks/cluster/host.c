#include <string.h>
#include "base/json_write.h"
#include "monitor/checks/host.h"
#include "monitor/checks/table.h"
#include "host/kernel.h"
#include "host/lost_ports.h"
#include "host/zfs_module.h"
#include "netdev/interfaces_file.h"
#include "storage/storage.h"
#include "sys/clock.h"
#include "sys/process.h"

#define STATUS_KEY "host-findings"

enum {
    KERNEL_PERIOD_MS = 60000,
    ZFS_MS = 5000,
};

#define NODE_PREFIX "Node '%s' " /* of the sentences of these kinds */

/* A published row has the facts of @finding. Its text follows the node's name. */
static void
add_row(JsonArray *rows, const Finding *finding)
{
    JsonObject *row = finding_append(rows, finding);
    g_autofree char *prefix = g_strdup_printf(NODE_PREFIX, finding->node);
    g_autofree char *text = g_strdup(q_json_string(row, "text", "") + strlen(prefix));

    json_object_set_string_member(row, "check", finding_rows[finding->kind].name);
    json_object_set_boolean_member(row, "fault",
                                   g_str_equal(finding_rows[finding->kind].severity, "fault"));
    json_object_set_string_member(row, "text", text);
}

/* ------------------------------------------------------------------ the next kernel */

static bool
is_zfs_here(CfsClient *cfs, const QSection *storage)
{
    return strcmp(q_section_type(storage), "zfspool") == 0
           && !q_section_get_bool(storage, "disable", false)
           && storage_section_is_on(storage, cfs_client_node(cfs));
}

/* A storage counts too, because its pool is not imported under a kernel without the module. */
static bool
needs_zfs(CfsClient *cfs, const char *running)
{
    if (!zfs_module_is_installed("", running)) {
        return false;
    }
    g_autoptr(StorageSet) set = storage_set_read(cfs, NULL);
    g_autoptr(GPtrArray) ids = set != NULL ? storage_set_ids(set) : NULL;
    for (guint i = 0; ids != NULL && i < ids->len; i++) {
        if (is_zfs_here(cfs, storage_set_section(set, ids->pdata[i], NULL))) {
            return true;
        }
    }
    return zfs_module_has_pools("");
}

static JsonArray *
check_kernel(CfsClient *cfs)
{
    JsonArray *rows = json_array_new();
    g_autofree char *running = kernel_running();

    if (!needs_zfs(cfs, running)) {
        return rows;
    }
    g_auto(ZfsBoot) boot = zfs_boot_read("", running);
    g_autofree char *fault = zfs_boot_fault(&boot), *warning = zfs_boot_warning(&boot);
    g_autofree char *commands = zfs_boot_remedy(&boot);

    if (fault != NULL || warning != NULL) {
        add_row(rows, &(Finding){ fault != NULL ? FINDING_ZFS_MODULE : FINDING_ZFS_HEADERS,
                                  .node = cfs_client_node(cfs), .reason = fault ?: warning,
                                  .subject = commands });
    }
    return rows;
}

bool
host_check_reboot(CfsClient *cfs, GError **error)
{
    g_autofree char *running = kernel_running();

    if (!needs_zfs(cfs, running)) {
        return true;
    }
    g_auto(ZfsBoot) boot = zfs_boot_read("", running);
    g_autofree char *fault = zfs_boot_fault(&boot), *remedy = zfs_boot_remedy(&boot);
    return fault == NULL
           || q_set_error(
               error, Q_ERROR_CONFLICT,
               "%s was not rebooted, because %s; on that node, %s, then resume the update",
               cfs_client_node(cfs), fault, remedy);
}

/* ------------------------------------------------------------------ encrypted datasets */

static bool
is_encrypted(const QSection *storage)
{
    const char *const argv[] = {
        "zfs", "get", "-H", "-o", "value", "encryption", q_section_get(storage, "pool", ""), NULL
    };
    g_autofree char *cipher = NULL;

    return q_run_ok(argv, &(QRunOptions){ .timeout_ms = ZFS_MS }, &cipher, NULL)
           && g_str_has_prefix(cipher, "aes");
}

static JsonArray *
check_sending(CfsClient *cfs)
{
    JsonArray *rows = json_array_new();
    g_autofree char *version = *cfs_client_cluster(cfs) != '\0' ? zfs_module_send_fault("") : NULL;
    g_autoptr(StorageSet) set = version != NULL ? storage_set_read(cfs, NULL) : NULL;
    g_autoptr(GPtrArray) ids = set != NULL ? storage_set_ids(set) : NULL;

    for (guint i = 0; ids != NULL && i < ids->len; i++) {
        const QSection *storage = storage_set_section(set, ids->pdata[i], NULL);

        if (is_zfs_here(cfs, storage) && is_encrypted(storage)) {
            add_row(rows, &(Finding){ FINDING_ZFS_ENCRYPTED_SEND, .node = cfs_client_node(cfs),
                                      .name = version, .storage = q_section_id(storage) });
        }
    }
    return rows;
}

char *
host_send_warning(CfsClient *cfs, const char *node, const char *storage)
{
    g_autofree char *text = cfs_status_get(cfs, node, STATUS_KEY, NULL);
    g_autoptr(JsonNode) findings = text != NULL ? q_json_parse(text, -1, NULL) : NULL;
    JsonArray *rows = q_json_rows(findings);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (strcmp(q_json_string(row, "check", ""), finding_rows[FINDING_ZFS_ENCRYPTED_SEND].name)
                == 0
            && strcmp(q_json_string(row, "storage", ""), storage) == 0) {
            return g_strdup_printf("node '%s' %s. %s", node, q_json_string(row, "text", ""),
                                   q_json_string(row, "remedy", ""));
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ bridge ports */

/* Returns: (transfer full): the rows of @kernel and @sending, and those of the ports */
static JsonNode *
add_ports(CfsClient *cfs, JsonArray *kernel, JsonArray *sending)
{
    JsonArray *rows = json_array_new();
    g_autofree char *text = interfaces_file_read(INTERFACES_FILE, NULL);
    g_autoptr(Interfaces) file = interfaces_file_expand(text != NULL ? text : "");
    g_autoptr(GArray) links = netdev_links_read(NULL);
    g_autoptr(GHashTable) alt_names = netdev_alt_names_read(NULL);
    /* During a change, the file is ahead of the devices. */
    bool is_known =
        links != NULL && alt_names != NULL && !g_file_test(INTERFACES_RECORD, G_FILE_TEST_EXISTS);
    g_autoptr(GPtrArray) lost = is_known ? lost_ports_find(file, links, alt_names) : NULL;

    for (guint i = 0; i < json_array_get_length(kernel); i++) {
        json_array_add_element(rows, json_array_dup_element(kernel, i));
    }
    for (guint i = 0; i < json_array_get_length(sending); i++) {
        json_array_add_element(rows, json_array_dup_element(sending, i));
    }
    for (guint i = 0; lost != NULL && i < lost->len; i++) {
        const LostPort *port = lost->pdata[i];

        add_row(rows,
                &(Finding){ FINDING_BRIDGE_PORT, .node = cfs_client_node(cfs), .name = port->name,
                            .bridge = port->bridge, .subject = port->new_name });
    }
    return q_json_node_array(rows);
}

/* ------------------------------------------------------------------ publishing and reporting */

void
host_findings_publish(CfsClient *cfs, HostCache *cache)
{
    bool has_expired = cache->kernel == NULL || q_clock_mono_ms() >= cache->expires_ms;

    /* A finding has to end soon after its repair. */
    if (has_expired || json_array_get_length(cache->kernel) > 0) {
        g_clear_pointer(&cache->kernel, json_array_unref);
        cache->kernel = check_kernel(cfs);
    }
    if (has_expired) {
        g_clear_pointer(&cache->sending, json_array_unref);
        cache->sending = check_sending(cfs);
        cache->expires_ms = q_clock_mono_ms() + KERNEL_PERIOD_MS;
    }
    g_autoptr(JsonNode) rows = add_ports(cfs, cache->kernel, cache->sending);
    g_autofree char *text = q_json_text(rows, Q_JSON_COMPACT);
    g_autofree char *published = cfs_status_get(cfs, NULL, STATUS_KEY, NULL);

    /* Also an empty list: the other nodes still have the one from before a reboot. */
    if (g_strcmp0(text, published) != 0) {
        cfs_status_set(cfs, STATUS_KEY, text, NULL);
    }
}

static void
add_rows(Survey *survey, const char *node, JsonArray *rows)
{
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *finding = q_json_object_copy(json_array_get_object_element(rows, i));
        const char *clause = q_json_string(finding, "text", "");
        g_autofree char *text = g_strdup_printf(NODE_PREFIX "%s", node, clause);
        g_autofree char *digest = g_strdup_printf("%x", g_str_hash(clause));

        json_object_set_string_member(finding, "kind", q_json_string(finding, "check", ""));
        json_object_set_string_member(finding, "severity",
                                      q_json_bool(finding, "fault", false) ? "fault" : "warning");
        json_object_set_string_member(finding, "node", node);
        json_object_set_string_member(finding, "text", text);
        json_object_set_string_member(finding, "digest", digest);
        json_object_remove_member(finding, "fault");
        json_array_add_object_element(survey->findings, finding);
    }
}

static JsonNode *
check_now(CfsClient *cfs)
{
    g_autoptr(JsonArray) kernel = check_kernel(cfs);
    g_autoptr(JsonArray) sending = check_sending(cfs);

    return add_ports(cfs, kernel, sending);
}

void
check_host(Survey *survey)
{
    MONITOR_EACH_NODE (survey->cluster, node) {
        bool is_fresh = survey->reported == NULL && g_str_equal(node->name, survey->node);
        g_autoptr(JsonNode) rows = is_fresh ? check_now(survey->cfs)
                                   : node->online
                                       ? monitor_status(survey->cluster, node->name, STATUS_KEY)
                                       : NULL;

        if (!node->online) {
            survey_unknown(survey, "host/%s/", node->name);
        }
        add_rows(survey, node->name, q_json_rows(rows));
    }
}
