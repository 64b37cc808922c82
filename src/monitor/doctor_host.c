#include "monitor/doctor_host.h"
#include <string.h>
#include "host/kernel.h"
#include "host/lost_ports.h"
#include "host/zfs_module.h"
#include "netdev/interfaces_file.h"
#include "storage/storage.h"
#include "sys/clock.h"
#include "sys/process.h"

#define STATUS_KEY "host-findings"

#define SEND_CHECK "zfs-encrypted-send"

enum {
    KERNEL_PERIOD_MS = 60000,
    ZFS_MS = 5000,
    BUILD_MS = 30 * 60000, /* a new kernel has no module while DKMS compiles it */
};

/* @text: follows the node's name */
static JsonObject *
add_row(JsonArray *rows, Severity severity, const char *check, const char *text, const char *remedy)
{
    JsonObject *row = q_json_with_string("check", check);

    json_object_set_boolean_member(row, "fault", severity == FAULT);
    json_object_set_string_member(row, "text", text);
    json_object_set_string_member(row, "remedy", remedy);
    json_array_add_object_element(rows, row);
    return row;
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
    g_autofree char *remedy = g_strdup_printf("On that node, %s.", commands);

    if (fault != NULL) {
        g_autofree char *text = g_strconcat("will boot without its ZFS pools: ", fault, NULL);

        add_row(rows, FAULT, "zfs-module", text, remedy);
    } else if (warning != NULL) {
        g_autofree char *text =
            g_strconcat("may lose its ZFS pools after an update: ", warning, NULL);

        add_row(rows, WARNING, "zfs-headers", text, remedy);
    }
    return rows;
}

bool
doctor_host_check_reboot(CfsClient *cfs, GError **error)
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
            g_autofree char *text = g_strdup_printf(
                "has OpenZFS %s, which could damage snapshots on the encrypted storage '%s' if it "
                "sent "
                "them, so replication and migration copy its disks without their snapshots",
                version, q_section_id(storage));
            JsonObject *row = add_row(rows, WARNING, SEND_CHECK, text,
                                      "Upgrade that node to Debian 13, or to OpenZFS 2.2.8, 2.3.3 "
                                      "or later, and reboot it.");

            json_object_set_string_member(row, "storage", q_section_id(storage));
        }
    }
    return rows;
}

char *
doctor_host_send_warning(CfsClient *cfs, const char *node, const char *storage)
{
    g_autofree char *text = cfs_status_get(cfs, node, STATUS_KEY, NULL);
    g_autoptr(JsonNode) findings = text != NULL ? q_json_parse(text, -1, NULL) : NULL;
    JsonArray *rows = q_json_rows(findings);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (strcmp(q_json_string(row, "check", ""), SEND_CHECK) == 0
            && strcmp(q_json_string(row, "storage", ""), storage) == 0) {
            return g_strdup_printf("node '%s' %s. %s", node, q_json_string(row, "text", ""),
                                   q_json_string(row, "remedy", ""));
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ bridge ports */

static void
add_lost_port(JsonArray *rows, const LostPort *port)
{
    g_autofree char *guess =
        port->new_name != NULL ? g_strdup_printf(": its new name is probably '%s'", port->new_name)
                               : g_strdup("");
    g_autofree char *text =
        port->bridge != NULL ? g_strdup_printf("has no NIC '%s', which its bridge '%s' needs%s",
                                               port->name, port->bridge, guess)
                             : g_strdup_printf("has no NIC '%s', which has one of its addresses%s",
                                               port->name, guess);
    g_autofree char *remedy =
        port->new_name != NULL
            ? g_strdup_printf("On that node, replace %s with %s in " INTERFACES_FILE
                              " or the files that it sources, and reboot. "
                              "'pvecm setup --pin-nics 1' keeps the names from then on.",
                              port->name, port->new_name)
            : g_strdup(
                "On that node, check the card and its driver with 'lspci -k' and 'dmesg', or "
                "correct " INTERFACES_FILE ".");

    add_row(rows, FAULT, "bridge-port", text, remedy);
}

/* Returns: (transfer full): the rows of @kernel and @sending, and those of the ports */
static JsonNode *
add_ports(JsonArray *kernel, JsonArray *sending)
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
        add_lost_port(rows, lost->pdata[i]);
    }
    return q_json_node_array(rows);
}

/* ------------------------------------------------------------------ publishing and reporting */

void
doctor_host_publish(CfsClient *cfs, DoctorHostCache *cache)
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
    g_autoptr(JsonNode) rows = add_ports(cache->kernel, cache->sending);
    g_autofree char *text = q_json_text(rows, Q_JSON_COMPACT);
    g_autofree char *published = cfs_status_get(cfs, NULL, STATUS_KEY, NULL);

    /* Also an empty list: the other nodes still have the one from before a reboot. */
    if (g_strcmp0(text, published) != 0) {
        cfs_status_set(cfs, STATUS_KEY, text, NULL);
    }
}

static void
report(Doctor *doctor, const char *node, JsonNode *findings)
{
    JsonArray *rows = q_json_rows(findings);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        JsonObject *finding =
            finding_add(doctor, q_json_bool(row, "fault", false) ? FAULT : WARNING,
                        q_json_string(row, "check", ""), q_json_string(row, "remedy", ""),
                        "Node '%s' %s", node, q_json_string(row, "text", ""));

        json_object_set_string_member(finding, "node", node);
    }
}

static void
add_notification(NotifyFindings *findings, const char *node, JsonObject *row)
{
    const char *check = q_json_string(row, "check", ""), *text = q_json_string(row, "text", "");
    g_autofree char *key = g_strdup_printf("host/%s/%s/%x", node, check, g_str_hash(text));
    g_autofree char *title = g_strdup_printf("Node '%s' %s", node, text);
    g_autofree char *end = g_strdup_printf("The condition %s of node '%s' has ended", check, node);
    g_autofree char *body = g_strdup_printf("%s.\n%s\n", title, q_json_string(row, "remedy", ""));
    NotifyEvent *event = notify_event_new("node-condition", node, NOTIFY_ERROR, title, body);

    notify_event_set_field(event, "condition", check);
    notify_findings_add(findings, key, strcmp(check, "zfs-module") == 0 ? BUILD_MS : 0, 0, event,
                        end);
}

bool
doctor_host_notify(const MonitorCluster *cluster, NotifyFindings *findings)
{
    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);
        g_autofree char *prefix = g_strdup_printf("host/%s/", node->name);
        g_autoptr(JsonNode) published =
            node->online ? monitor_status(cluster, node->name, STATUS_KEY) : NULL;
        JsonArray *rows = q_json_rows(published);

        if (!node->online) {
            notify_findings_unknown(findings, prefix);
        }
        for (guint k = 0; rows != NULL && k < json_array_get_length(rows); k++) {
            JsonObject *row = json_array_get_object_element(rows, k);

            if (q_json_bool(row, "fault", false)) {
                add_notification(findings, node->name, row);
            }
        }
    }
    return true;
}

void
doctor_check_host(Doctor *doctor)
{
    const MonitorCluster *cluster = doctor->cluster;
    const char *own = cfs_client_node(cluster->cfs);
    g_autoptr(JsonArray) kernel = check_kernel(cluster->cfs);
    g_autoptr(JsonArray) sending = check_sending(cluster->cfs);
    g_autoptr(JsonNode) findings = add_ports(kernel, sending);

    report(doctor, own, findings);
    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);
        g_autoptr(JsonNode) published = node->online && strcmp(node->name, own) != 0
                                            ? monitor_status(cluster, node->name, STATUS_KEY)
                                            : NULL;

        report(doctor, node->name, published);
    }
}
