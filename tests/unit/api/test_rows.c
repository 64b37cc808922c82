#include <string.h>
#include "api/audit.h"
#include "api/call.h"
#include "api/format.h"
#include "api/methods.h"
#include "api/permission.h"
#include "ha/core/model/resource.h"

/* Every row of the table, whoever wrote it. */

static char *
row_id(const ApiMethod *method)
{
    return method->path != NULL || method->name != NULL ? api_method_id(method)
                                                        : g_strdup(method->doc);
}

static void
test_complete(void)
{
    const ApiMethod *method;

    for (size_t n = 0; (method = api_method_at(n)) != NULL; n++) {
        g_autofree char *id = row_id(method);
        g_autofree char *why = NULL;
        g_test_message("%s", id);
        g_assert_true(method->path != NULL || method->name != NULL);
        g_assert_nonnull(method->doc);
        g_assert_cmpuint(strlen(method->doc), >, 3);
        g_assert_nonnull(method->access);
        if (!api_access_is_valid(method->access, &why)) {
            g_error("%s: access '%s': %s", id, method->access, why);
        }
        g_assert_nonnull(method->run);
        g_assert_true(method->returns != API_UPID || method->task != NULL);
        for (const ApiParam *param = method->params; param != NULL && param->field != NULL;
             param++) {
            g_test_message("  %s", api_param_name(param));
            g_assert_true(param->kind == API_SPLICE || param->doc != NULL);
            g_assert_true(param->kind != API_ENUM || param->values != NULL);
            g_assert_true(param->kind != API_FAMILY || param->has_max);
            g_assert_true(param->kind != API_SPLICE || param->splice != NULL);
            if (param->format != NULL && !api_format_is_known(param->format)) {
                g_error("%s: %s: unknown format '%s'", id, api_param_name(param), param->format);
            }
        }
    }
}

/* A default must pass the checks that a caller's value must pass. */
static void
test_defaults(void)
{
    const ApiMethod *method;

    for (size_t n = 0; (method = api_method_at(n)) != NULL; n++) {
        for (const ApiParam *param = method->params; param != NULL && param->field != NULL;
             param++) {
            g_autofree char *text = g_strdup(param->def);
            g_autofree char *why = NULL;
            g_autofree char *id = row_id(method);
            if (text != NULL
                && !api_value_check(param, api_param_name(param), API_FROM_HTTP, &text, &why)) {
                g_error("%s: default of %s: %s", id, api_param_name(param), why);
            }
        }
    }
}

/* The two tests above do not look into splices. */
static void
test_resource_options(void)
{
    const ApiParam options = { .kind = API_SPLICE,
                               .splice = &(ApiSplice){ .keys = ha_resource_options } };
    ApiParam param;

    for (size_t n = 0; api_param_row(&options, n, &param); n++) {
        g_autofree char *text = g_strdup(param.def);
        g_autofree char *why = NULL;

        g_test_message("%s", param.field);
        g_assert_true(param.format == NULL || api_format_is_known(param.format));
        g_assert_true(text == NULL
                      || api_value_check(&param, param.field, API_FROM_HTTP, &text, &why));
    }
}

static void
test_unique(void)
{
    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    const ApiMethod *method;

    for (size_t n = 0; (method = api_method_at(n)) != NULL; n++) {
        char *id = row_id(method);
        g_test_message("%s", id);
        g_assert_true(g_hash_table_add(seen, id));
    }
}

/* Parameters of the path and of .on_node and .task_id are parameters. */
static void
test_references(void)
{
    const ApiMethod *method;

    for (size_t n = 0; (method = api_method_at(n)) != NULL; n++) {
        g_autofree char *id = row_id(method);
        ApiParam param;
        g_test_message("%s", id);
        g_auto(GStrv) parts = g_strsplit(method->path != NULL ? method->path : "", "/", -1);
        for (char **part = parts; *part != NULL; part++) {
            if (**part == '{') {
                g_autofree char *name = g_strndup(*part + 1, strlen(*part) - 2);
                g_assert_true(api_param_for(method->params, name, &param));
            }
        }
        g_assert_true(method->on_node == NULL
                      || api_param_for(method->params, method->on_node, &param));
        g_assert_true(method->task_id == NULL
                      || api_param_for(method->params, method->task_id, &param));
    }
}

static void
test_find(void)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonObject) raw = json_object_new();
    const ApiMethod *found =
        api_find(API_GET, "//nodes/n1//tasks/UPID%3Ax/log/", true, raw, &error);

    g_assert_no_error(error);
    g_assert_cmpstr(found->path, ==, "/nodes/{node}/tasks/{upid}/log");
    g_assert_cmpstr(q_json_string(raw, "upid", ""), ==, "UPID:x");
    g_assert_null(api_find(API_PUT, "/version", true, raw, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_UNSUPPORTED);
    g_assert_cmpstr(error->message, ==, "Method 'PUT /version' not implemented");
    g_clear_error(&error);
    g_assert_null(api_find(API_POST, "/nodes/n1/qemu/100/spiceproxy", true, raw, &error));
    g_assert_true(
        g_str_has_suffix(error->message, "SPICE is not supported, use vncproxy or termproxy"));
    g_clear_error(&error);
    g_autoptr(JsonObject) other = json_object_new();
    json_object_set_string_member(other, "node", "n2");
    g_assert_null(api_find(API_GET, "/nodes/n1/tasks", true, other, &error));
    g_assert_cmpstr(q_error_blames(error)->pdata[0], ==, "node");
}

/* ------------------------------------------------------------------ the published API */

static JsonObject *
endpoint(JsonArray *endpoints, const ApiMethod *method)
{
    for (guint i = 0; i < json_array_get_length(endpoints); i++) {
        JsonObject *one = json_array_get_object_element(endpoints, i);
        if (strcmp(q_json_string(one, "path", ""), method->path) == 0
            && strcmp(q_json_string(one, "verb", ""), api_verb_name(method->verb)) == 0) {
            return one;
        }
    }
    return NULL;
}

/* What differs from the published data, and why. */
static const struct {
    const char *method; /* NULL: every one */
    const char *param;  /* NULL: the method itself is ours */
    const char *why;
} differences[] = {
    { "GET /", NULL, "areas of the API" },
    { "DELETE /access/ticket", NULL, "logs the console out" },
    { "POST /nodes/{node}/apt/update", NULL, "downloads the package lists" },
    { "GET /nodes/{node}/apt/lists", NULL, "ours: the age of the package lists" },
    { "GET /nodes/{node}/scan/zfs", NULL, "pools of the node" },
    { "POST /cluster/config/join-token", NULL, "ours: joining without root's password" },
    { "GET /nodes/{node}/replication", "all", "ours: the jobs of the whole cluster" },
    { "GET /cluster/preflight", NULL, "ours: the consequences of an action" },
    { "PUT /nodes/{node}/qemu/{vmid}/accept_disk", NULL, "ours: starting on a replaced disk" },
    { "GET /cluster/copies", NULL, "ours: all copies of a VM's disks" },
    { "POST /nodes/{node}/discard-diverged", NULL, "ours: deleting diverged data" },
    { "POST /nodes/{node}/export-diverged", NULL, "ours: saving diverged data" },
    { "POST /nodes/{node}/restore-diverged", NULL, "ours: switching a VM to its diverged data" },
    { "PUT /access/domains/{realm}", "username-claim", "may be changed as well" },
    { "PUT /access/users/{userid}/token/{tokenid}", "regenerate", "came with 9.2" },
    { "PUT /nodes/{node}/network", "dry-run", "ours: the result is checked" },
    { "PUT /nodes/{node}/network", "force", "ours: the result is checked" },
    { "PUT /nodes/{node}/network", "timeout", "ours: the result is checked" },
    { "GET /nodes/{node}/journal", "identifier", "came with 9.2" },
    { "GET /nodes/{node}/journal", "kernel", "came with 9.2" },
    { "GET /nodes/{node}/journal", "priority", "came with 9.2" },
    { "GET /nodes/{node}/journal", "unit", "came with 9.2" },
    { "GET /cluster/qemu", NULL, "came with 9.2" },
    { "GET /cluster/qemu/custom-cpu-models", NULL, "came with 9.2" },
    { "POST /cluster/qemu/custom-cpu-models", NULL, "came with 9.2" },
    { "GET /cluster/qemu/custom-cpu-models/{cputype}", NULL, "came with 9.2" },
    { "PUT /cluster/qemu/custom-cpu-models/{cputype}", NULL, "came with 9.2" },
    { "DELETE /cluster/qemu/custom-cpu-models/{cputype}", NULL, "came with 9.2" },
    { "POST /cluster/config/token-join", NULL, "join by a one-time token" },
    { "POST /cluster/config/join-undo", NULL, "the other half of an aborted join" },
    { "POST /cluster/config/join-conf", NULL,
      "corosync.conf as it is by now, for a join under way" },
    { "POST /cluster/config/nodes/{node}", "join-secret", "names the join, for its undoing" },
    { "POST /cluster/config/nodes/{node}", "version", "version of the joining node" },
    { "POST /cluster/config/nodes/{node}", "now-ms",
      "its clock, compared before anything changes" },
    { "POST /cluster/config/nodes/{node}", "probe-port", "where it answers the UDP probe" },
    { "POST /cluster/config/nodes/{node}", "replace", "takes the place of a dead member" },
    { "POST /cluster/config/join", "replace", "likewise" },
    { "POST /cluster/config/nodes/{node}", "dry-run", "only the checks" },
    { "POST /cluster/config/join", "dry-run", "likewise" },
    { "DELETE /cluster/config/nodes/{node}", "dry-run", "likewise" },
    { "POST /cluster/config/leave", NULL, "pvecm leave as a task" },
    { "GET /nodes/{node}/disks/usage", NULL, "asked by a node that is to overwrite a shared disk" },
    { "DELETE /cluster/config/nodes/{node}", "force", "a node that still answers" },
    { "GET /cluster/firewall/status", NULL, "what each node enforces" },
    { "POST /cluster/firewall/confirm", NULL, "keeps a change made with revert-after" },
    { "GET /nodes/{node}/firewall/counters", NULL, "one node's part of the rule counters" },
    { "GET /nodes/{node}/firewall/simulate", NULL, "published as a command only" },
    { NULL, "confirm", "overrides the firewall's lock-out check" },
    { NULL, "revert-after", "a firewall change on trial" },
    { NULL, "counters", "of firewall rules" },
    { NULL, "repair", "of a broken firewall file" },
    { NULL, "probe", "how the health of a service is looked at" },
    { NULL, "depends", "what has to be up before a service" },
    { NULL, "max-loss", "how much a service may lose by going on from a copy of its disks" },
    { NULL, "sync", "synchronous replication" },
    { NULL, "confine", "ours: QEMU without root" },
    { NULL, "config-dir", "backup of the configuration" },
    { NULL, "config-storage", "backup of the configuration" },
    { "POST /nodes/{node}/storage/{storage}/recover", NULL, "ours: the second site" },
    { "POST /nodes/{node}/storage/{storage}/sync", NULL, "ours: the second site" },
    { "POST /cluster/backup", "rehearse", "ours: the second site" },
    { "POST /cluster/backup", "sync-to", "ours: the second site" },
    { "POST /cluster/backup", "verify", "ours: the second site" },
    { "PUT /cluster/backup/{id}", "rehearse", "ours: the second site" },
    { "PUT /cluster/backup/{id}", "sync-to", "ours: the second site" },
    { "PUT /cluster/backup/{id}", "verify", "ours: the second site" },
    { "POST /nodes/{node}/vzdump", "rehearse", "ours: the second site" },
    { "POST /nodes/{node}/vzdump", "sync-to", "ours: the second site" },
    { "POST /nodes/{node}/vzdump", "verify", "ours: the second site" },
    { "GET /nodes/{node}/host-files", NULL, "for pvecm backup" },
    { "GET /nodes/{node}/copy-position", NULL, "for pvecm import" },
    { "GET /nodes/{node}/moved-disks", NULL, "for pvecm import" },
    { "POST /nodes/{node}/accept-replaced-disks", NULL, "for ha-manager set" },
    { "POST /nodes/{node}/qemu/{vmid}/status/start", "automatic", "for onboot and updates" },
    { "POST /cluster/backup/{id}/run", NULL, "ours: the job records the run" },
    { "GET /nodes/{node}/storage/{storage}/prunebackups", "owner", "ours: owners of backups" },
    { "DELETE /nodes/{node}/storage/{storage}/prunebackups", "owner", "likewise" },
    { "POST /nodes/{node}/config-backup", NULL, "backup of the configuration" },
    { NULL, "sync-timeout", "synchronous replication" },
    { "GET /nodes/{node}/storage/{storage}/durability", NULL, "synchronous replication" },
    { NULL, "verify-schedule", "replica verification" },
    { "POST /nodes/{node}/replication/{id}/verify", NULL, "replica verification" },
    { "POST /nodes/{node}/replication/{id}/repair", NULL, "likewise" },
    { "PUT /storage/{storage}", "force", "overrides the protection of a VM's newest copy" },
    { "DELETE /storage/{storage}", "force", "likewise" },
    { NULL, "trusted", "whether a storage's links and hook scripts may reach the host" },
    { "DELETE /nodes/{node}/storage/{storage}/content/{volume}", "force", "likewise" },
    { NULL, "storage-loss", "whether a service leaves a node that has lost its storage" },
    { NULL, "on-poweroff", "whether a guest that powers itself off stays off" },
    { NULL, "network-loss", "whether a service leaves a node whose bridge has lost its uplink" },
    { "POST /cluster/ha/resources/{sid}/accept-loss", NULL, "lets it, whatever is lost" },
    { "POST /cluster/ha/resources/{sid}/recover", NULL, "the exit from error and freeze" },
    { "GET /cluster/ha/status/grace", NULL, "the wait for missing nodes after an outage" },
    { "POST /cluster/ha/status/end-grace", NULL, "ends that wait" },
    { "GET /nodes/{node}/qemu/{vmid}/placement", NULL, "where a guest can go, for the console" },
    { "POST /cluster/ha/rules", "rule", "always needed" },
    { "POST /cluster/ha/rules", "scope", "ours: failure domains" },
    { "PUT /cluster/ha/rules/{rule}", "scope", "ours: failure domains" },
    { "PUT /nodes/{node}/config", "failure-domain", "ours: failure domains" },
    { "GET /cluster/failure-domains", NULL, "ours: failure domains" },
    { "POST /cluster/ha/rules", "dry-run", "tells the moves that it would cause" },
    { "PUT /cluster/ha/rules/{rule}", "dry-run", "tells the moves that it would cause" },
    { "GET /cluster/ha/explain/{sid}", NULL, "where a service is, and why" },
    { "GET /nodes/{node}/qemu/{vmid}/protect", NULL, "the plan of ha-manager protect" },
    { "POST /nodes/{node}/qemu/{vmid}/protect", NULL, "ha-manager protect" },
    { "POST /nodes/{node}/qemu", "storage-map", "ours: a restore at another site" },
    { "POST /nodes/{node}/qemu", "bridge-map", "ours: a restore at another site" },
    { "POST /nodes/{node}/qemu", "allow-damaged", "ours: the storage type restic" },
    { "POST /nodes/{node}/qemu", "rehearse", "ours: testing that a backup boots" },
    { "POST /nodes/{node}/qemu", "rehearse-bridge", "ours: testing that a backup boots" },
    { "POST /nodes/{node}/qemu", "rehearse-timeout", "ours: testing that a backup boots" },
    { "POST /nodes/{node}/qemu", "ha-protect", "the same for a new VM" },
    { "POST /cluster/ha/what-if", NULL, "what a failure would bring" },
    { "POST /cluster/ha/status/node-maintenance", NULL, "published as a command only" },
    { "GET /cluster/backup-info/last-backups", NULL, "the age of each VM's last backup" },
    { "GET /cluster/revisions", NULL, "for pvecm history" },
    { "GET /cluster/revisions/{revision}", NULL, "for pvecm diff" },
    { "POST /cluster/revisions", NULL, "for pvecm revert" },
    { "DELETE /cluster/revisions", NULL, "for pvecm erase-history" },
    { "DELETE /nodes/{node}/revisions", NULL, "its part on one node" },
    { "PUT /cluster/options", "history", "limits of the configuration history" },
    { "GET /cluster/activity", NULL, "for pvecm events" },
    { "GET /cluster/summary", NULL, "for pvecm summary" },
    { "PUT /cluster/options", "summary-schedule", "when that is sent" },
    { "GET /cluster/history", NULL, "who changed what" },
    { "GET /nodes/{node}/history", NULL, "its part on one node" },
    { "GET /cluster/ha/history", NULL, "what was decided" },
    { "GET /nodes/{node}/ha", NULL, "leads to it" },
    { "GET /nodes/{node}/ha/history", NULL, "its part on one node" },
    { "GET /nodes/{node}/ha/record", NULL, "the same for the simulator" },
    { "PUT /cluster/mapping/usb/{id}", "map", "optional, as for the other kinds" },
    { "PUT /cluster/options", "migration_max_downtime", "for VMs that do not converge" },
    { NULL, "audiences", "of OpenID realms, as in newer versions of Proxmox VE" },
    { "POST /nodes/{node}/qemu", "replicate-to", "the console creates a VM in one task" },
    { "POST /nodes/{node}/qemu", "replicate-schedule", "likewise" },
    { "POST /cluster/bulk-action/guest/protect", NULL, "adds many VMs to HA in one task" },
    { NULL, "remove-vms", "changes a pool's members in one update" },
    { "GET /cluster/qemu/cpu-baseline", NULL, "the best CPU model that all nodes can run" },
    { "GET /cluster/doctor", NULL, "for pvecm doctor" },
    { "POST /storage", "append-only", "ours: the storage type restic" },
    { "POST /storage", "bucket-lookup", "ours: the storage type restic" },
    { "POST /storage", "password-saved", "ours: the storage type restic" },
    { "POST /storage", "read-only", "ours: the storage type restic" },
    { "POST /storage", "region", "ours: the storage type restic" },
    { "POST /storage", "repository", "ours: the storage type restic" },
    { "POST /storage", "server-secret", "ours: the storage type restic" },
    { "PUT /storage/{storage}", "append-only", "ours: the storage type restic" },
    { "PUT /storage/{storage}", "bucket-lookup", "ours: the storage type restic" },
    { "PUT /storage/{storage}", "password-saved", "ours: the storage type restic" },
    { "PUT /storage/{storage}", "read-only", "ours: the storage type restic" },
    { "PUT /storage/{storage}", "region", "ours: the storage type restic" },
    { "PUT /storage/{storage}", "repository", "ours: the storage type restic" },
    { "PUT /storage/{storage}", "server-secret", "ours: the storage type restic" },
    { "POST /nodes/{node}/storage/{storage}/compact", NULL, "ours: the storage type restic" },
    { "POST /nodes/{node}/approve", NULL, "ours: a file on an untrusted storage" },
    { "POST /nodes/{node}/storage/{storage}/adopt", NULL, "ours: another medium" },
    { "POST /nodes/{node}/storage/{storage}/verify", NULL, "ours: the storage type restic" },
    { "GET /cluster/storage-types", NULL, "the console builds its storage forms from it" },
    { "GET /cluster/rolling-update", NULL, "for pvecm rolling-update" },
    { "POST /cluster/rolling-update", NULL, "likewise" },
    { "POST /cluster/rolling-update/cancel", NULL, "likewise" },
    { "POST /cluster/rolling-update/resume", NULL, "likewise" },
    { "POST /nodes/{node}/update-package", NULL, "for pvecm rolling-update --package" },
    { "GET /nodes/{node}/update-package", NULL, "likewise" },
    { "DELETE /nodes/{node}/update-package", NULL, "likewise" },
    { "GET /nodes/{node}/update-package-data", NULL, "likewise" },
    { "GET /cluster/shutdown", NULL, "for pvecm shutdown" },
    { "POST /cluster/shutdown", NULL, "likewise" },
    { "POST /nodes/{node}/evacuate", NULL, "moves all VMs off a node" },
    { "POST /nodes/{node}/return-vms", NULL, "brings them back" },
    { "GET /cluster/links", NULL, "whom each node reaches by each link" },
    { "GET /cluster/notifications/history", NULL, "what was delivered, and what was not" },
    { "GET /nodes/{node}/metric-samples", NULL, "a node's part of the metrics export" },
    { "GET /nodes/{node}/scan/cifs", NULL, "as in Proxmox VE; published.json does not have it" },
    { "GET /nodes/{node}/disks/lvm", NULL, "likewise" },
    { "GET /nodes/{node}/disks/lvmthin", NULL, "likewise" },
    { "GET /nodes/{node}/disks/directory", NULL, "likewise" },
    { "POST /nodes/{node}/disks/initgpt", NULL, "likewise" },
    { "PUT /nodes/{node}/disks/wipedisk", NULL, "likewise" },
    { "POST /nodes/{node}/disks/zfs", NULL, "likewise" },
    { "POST /nodes/{node}/disks/lvm", NULL, "likewise" },
    { "POST /nodes/{node}/disks/lvmthin", NULL, "likewise" },
    { "POST /nodes/{node}/disks/directory", NULL, "likewise" },
    { "DELETE /nodes/{node}/disks/zfs/{name}", NULL, "likewise" },
    { "DELETE /nodes/{node}/disks/lvm/{name}", NULL, "likewise" },
    { "DELETE /nodes/{node}/disks/lvmthin/{name}", NULL, "likewise" },
    { "DELETE /nodes/{node}/disks/directory/{name}", NULL, "likewise" },
    { "GET /cluster/verdict", NULL, "whether the cluster is safe" },
    { "GET /cluster/verdict/vms/{vmid}", NULL, "its evidence about one VM" },
    { "POST /cluster/verdict/accepted", NULL, "accepts findings of the verdict" },
    { "DELETE /cluster/verdict/accepted/{finding}", NULL, "likewise" },
    { "GET /cluster/safety", NULL, "whether any node may fail" },
    { "GET /nodes/{node}/ha/self-fencing", NULL, "why a node suspended or killed its VMs" },
    { "GET /cluster/sdn/subnets", NULL, "the subnets of all vnets" },
    { "POST /nodes/{node}/sdn/check", NULL, "between nodes" },
    { "POST /nodes/{node}/sdn/probe", NULL, "between nodes" },
    { "POST /cluster/sdn/vnets", "zone", "a vnet cannot be without one" },
    { "POST /cluster/sdn/vnets/{vnet}/subnets", "type", "has only one value" },
    { NULL, "route-map-in", "refused by name, as newer clients may send it" },
    { NULL, "route-map-out", "refused by name, as newer clients may send it" },
    { "GET /cluster/ha/times", NULL, "the HA times in force" },
    { "GET /nodes/{node}/addresses", NULL, "for pvecm addlink" },
    { "GET /nodes/{node}/corosync-conf", NULL, "for a node that rejoins" },
    { "GET /cluster/config/sealed-conf", NULL, "the same without a ticket" },
    { "PUT /cluster/config/sealed-conf", NULL, "for a node that knows no peer" },
    { "POST /nodes/{node}/watchdog-test", NULL, "for ha-manager watchdog-test" },
    { "GET /cluster/ha/fence-devices", NULL, "ha/fence.cfg, for the console" },
    { "POST /cluster/ha/fence-devices", NULL, "likewise" },
    { "PUT /cluster/ha/fence-devices/{name}", NULL, "likewise" },
    { "DELETE /cluster/ha/fence-devices/{name}", NULL, "likewise" },
    { "GET /nodes/{node}/ha/fence-agents", NULL, "agents to choose from" },
    { "POST /nodes/{node}/ha/fence-test", NULL, "ha-manager fence-test as a task" },
    { "POST /cluster/disks", NULL, "a pool of one name on several nodes" },
    { "POST /nodes/{node}/softdog", NULL, "enables the software watchdog" },
    { "POST /cluster/config/rotate-keys", NULL, "replaces the cluster's keys" },
    { "POST /nodes/{node}/key-rotation", NULL, "a node's part of that" },
    { "GET /cluster/config/key-id", NULL, "a node without quorum compares its key" },
    { "POST /cluster/config/member-key", NULL, "for a node that has missed a key rotation" },
    { "POST /cluster/config/token-member-key", NULL, "the same by a one-time token" },
    { "DELETE /cluster/config/nodes/{node}", "rotate-keys", "ignored; release 0.5.0 has it" },
    { "POST /cluster/config/join", "rotate-keys", "ignored; release 0.5.0 has it" },
    { "POST /cluster/config/links", NULL, "pvecm addlink as a task" },
    { "POST /cluster/config/qdevice", NULL, "pvecm qdevice setup as a task" },
    { "DELETE /cluster/config/qdevice", NULL, "pvecm qdevice remove as a task" },
    { "GET /nodes/{node}/journal", "search", "the console searches the whole journal" },
    { "GET /cluster/ha/timeline", NULL, "failovers, step by step" },
    { "GET /cluster/events", NULL, "changes as they happen" },
    { "GET /openapi", NULL, "this table as a document" },
    { "POST /nodes/{node}/qemu/{vmid}/incoming", NULL, "a migration's other half" },
    { "POST /nodes/{node}/qemu/{vmid}/incoming/bitmaps", NULL, "between nodes" },
    { "POST /nodes/{node}/vzdump", "compare", "checks the dirty bitmaps" },
    { "POST /nodes/{node}/qemu/{vmid}/incoming/connections", NULL, "between nodes" },
    { "GET /nodes/{node}/qemu/{vmid}/incoming", NULL, "what the other half says" },
    { "GET /nodes/{node}/stream-address", NULL, "by which network guests come" },
    { "POST /nodes/{node}/qemu/{vmid}/migrate", "dry-run", "says why not, for every node" },
    { "POST /nodes/{node}/qemu/{vmid}/migrate", "max-downtime", "for VMs that do not converge" },
    { "POST /nodes/{node}/qemu/{vmid}/migrate", "postcopy", "for guests that do not converge" },
    { "GET /nodes/{node}/scan/zfs", NULL, "pools to choose from" },
    { NULL, "comment", "sections keep a comment" },
    { NULL, "saferemove-stepsize", "one of six numbers" },
    { "PUT /storage/{storage}", "authsupported", "fixed: refused with that reason" },
    { "PUT /storage/{storage}", "base", "fixed: refused with that reason" },
    { "PUT /storage/{storage}", "datastore", "fixed: refused with that reason" },
    { "PUT /storage/{storage}", "export", "fixed: refused with that reason" },
    { "PUT /storage/{storage}", "iscsiprovider", "fixed: refused with that reason" },
    { "PUT /storage/{storage}", "path", "fixed: refused with that reason" },
    { "PUT /storage/{storage}", "portal", "fixed: refused with that reason" },
    { "PUT /storage/{storage}", "share", "fixed: refused with that reason" },
    { "PUT /storage/{storage}", "target", "fixed: refused with that reason" },
    { "PUT /storage/{storage}", "thinpool", "fixed: refused with that reason" },
    { "PUT /storage/{storage}", "vgname", "fixed: refused with that reason" },
};

static bool
is_ours(const char *id, const char *param)
{
    for (size_t i = 0; i < G_N_ELEMENTS(differences); i++) {
        if ((differences[i].method == NULL || strcmp(differences[i].method, id) == 0)
            && g_strcmp0(differences[i].param, param) == 0) {
            return true;
        }
    }
    return false;
}

/* A family of one, "efidisk[n]" of 0, is published by its only name. */
static char *
published_name(const ApiParam *param)
{
    g_autofree char *bare = g_strndup(api_param_name(param), strcspn(api_param_name(param), "["));

    if (param->kind != API_FAMILY) {
        return g_strdup(api_param_name(param));
    }
    return param->max > 0 ? g_strdup_printf("%s[n]", bare) : g_strdup_printf("%s0", bare);
}

static void
compare_param(const char *id, const char *path, const ApiParam *param, JsonObject *parameters,
              GString *out)
{
    g_autofree char *name = published_name(param);
    g_autofree char *in_path = g_strdup_printf("{%s}", name);
    JsonObject *published = parameters != NULL ? q_json_object(parameters, name) : NULL;

    if (is_ours(id, name)) {
        return;
    }
    if (published == NULL) {
        g_string_append_printf(out, "%s: '%s' is not published\n", id, name);
        return;
    }
    const char *type = q_json_string(published, "type", "string");
    if (strcmp(type, api_kind_name(param->kind)) != 0) {
        g_string_append_printf(out, "%s: '%s' is %s, not %s\n", id, name, type,
                               api_kind_name(param->kind));
    }
    bool optional = param->optional || param->def != NULL || param->kind == API_FAMILY;
    if (optional != q_json_bool(published, "optional", false) && strstr(path, in_path) == NULL) {
        g_string_append_printf(out, "%s: '%s' is published as %s\n", id, name,
                               optional ? "needed" : "optional");
    }
}

static void
compare_method(const ApiMethod *method, JsonArray *endpoints, GString *out)
{
    g_autofree char *id = api_method_id(method);
    JsonObject *published = endpoint(endpoints, method);

    if (published == NULL) {
        if (!is_ours(id, NULL)) {
            g_string_append_printf(out, "%s is not published\n", id);
        }
        return;
    }
    /* External IPAM and DNS plug-ins are refused as unsupported, whatever the parameters. */
    if (method->verb != API_GET
        && (g_str_has_prefix(method->path, "/cluster/sdn/ipams")
            || g_str_has_prefix(method->path, "/cluster/sdn/dns"))) {
        return;
    }
    JsonObject *parameters = q_json_object(published, "parameters");
    for (const ApiParam *param = method->params; param != NULL && param->field != NULL; param++) {
        for (size_t n = 0; param->kind == API_SPLICE; n++) {
            ApiParam row = { 0 };
            if (!api_param_row(param, n, &row)) {
                break;
            }
            compare_param(id, method->path, &row, parameters, out);
        }
        if (param->kind != API_SPLICE) {
            compare_param(id, method->path, param, parameters, out);
        }
    }
    bool forwarded = json_object_has_member(published, "proxyto");
    /* A console is served where its guest is; the existing system serves it where one asks. */
    bool console = strstr(method->path, "proxy") != NULL || strstr(method->path, "vnc") != NULL;
    /* What a storage holds may differ from node to node: the one named is asked. */
    bool storage = strstr(method->path, "/storage/{storage}") != NULL;
    /* The published data cannot express that an optional parameter selects the node. */
    bool check = g_strcmp0(method->on_node, "check-node") == 0;
    /* Any node edits a firewall file, so that the rules of an unreachable node can be repaired. */
    bool firewall = strstr(method->path, "/firewall/") != NULL && !g_str_has_suffix(id, "/log");
    if (forwarded != (method->on_node != NULL) && !console && !storage && !check && !firewall) {
        g_string_append_printf(out, "%s: forwarding differs\n", id);
    }
}

static void
test_published(void)
{
    g_autofree char *path =
        g_build_filename(g_getenv("QUORATE_SOURCE"), "tests/golden/api/published.json", NULL);
    g_autofree char *text = NULL;
    const ApiMethod *method;

    g_assert_true(g_file_get_contents(path, &text, NULL, NULL));
    g_autoptr(JsonNode) data = q_json_parse(text, -1, NULL);
    g_autoptr(GString) out = g_string_new(NULL);
    for (size_t n = 0; (method = api_method_at(n)) != NULL; n++) {
        if (method->path != NULL) {
            compare_method(method, json_node_get_array(data), out);
        }
    }
    g_assert_cmpstr(out->str, ==, "");
}

static void
check_hidden(const ApiMethod *method, const ApiParam *param)
{
    const char *name = api_param_name(param);
    g_autoptr(JsonObject) raw = json_object_new();

    json_object_set_string_member(raw, name, "hush");
    g_autofree char *text = api_audit_parameters(method, raw);
    g_autofree char *id = row_id(method);
    if (param->secret && strstr(text, "hush") != NULL) {
        g_error("%s: %s is a secret, and in the log", id, name);
    }
}

static void
test_secrets(void)
{
    const ApiMethod *method;

    for (size_t n = 0; (method = api_method_at(n)) != NULL; n++) {
        for (const ApiParam *param = method->params; param != NULL && param->field != NULL;
             param++) {
            ApiParam row = { 0 };

            if (param->kind != API_SPLICE) {
                check_hidden(method, param);
                continue;
            }
            for (size_t i = 0; api_param_row(param, i, &row); i++) {
                check_hidden(method, &row);
                row = (ApiParam){ 0 };
            }
        }
    }
}

static void
test_recorded(void)
{
    static const struct {
        const char *path, *name, *value;
    } cases[] = {
        { "/nodes/n/qemu/100/agent/file-write", "content", "hush" },
        { "/nodes/n/qemu/100/agent/file-write", "contnet", "hush" },
        { "/nodes/n/qemu/100/agent/file-wirte", "content", "hush" },
        { "/nodes/n/qemu/100/agent/exec", "input-data", "hush" },
        { "/nodes/n/qemu/100/monitor", "command", "set_password vnc hush" },
        { "/nodes/n/qemu/100/config", "args", "-object secret,id=s0,data=hush" },
        { "/access/domains", "tfa", "type=yubico,id=1,key=hush" },
        { "/nodes/n/storage/nas/download-url", "url", "https://ada:hush@host/a.iso?sig=hush" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(JsonObject) raw = json_object_new();
        const ApiMethod *method = api_find(API_POST, cases[i].path, false, raw, NULL);

        json_object_set_string_member(raw, cases[i].name, cases[i].value);
        for (int n = 0; n < 500; n++) {
            g_autofree char *noise = g_strdup_printf("z%0500d", n);
            json_object_set_int_member(raw, noise, n);
        }
        g_autofree char *text = api_audit_parameters(method, raw);
        g_test_message("%s", text);
        g_assert_nonnull(strstr(text, cases[i].name));
        g_assert_null(strstr(text, "hush"));
        g_assert_cmpuint(strlen(text), <, 600);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/rows/complete", test_complete);
    g_test_add_func("/rows/defaults", test_defaults);
    g_test_add_func("/rows/resource-options", test_resource_options);
    g_test_add_func("/rows/unique", test_unique);
    g_test_add_func("/rows/references", test_references);
    g_test_add_func("/rows/find", test_find);
    g_test_add_func("/rows/secrets", test_secrets);
    g_test_add_func("/rows/recorded", test_recorded);
    g_test_add_func("/rows/published", test_published);
    return g_test_run();
}
