#include "sdn/module.h"
#include <string.h>
#include "cfs/client/constants.h"
#include "firewall/nodes.h"
#include "sdn/agent.h"
#include "sdn/node.h"
#include "sdn/store.h"

enum { RETRY_MS = 500 };

typedef struct {
    CfsClient *cfs;
    SdnAgent *agent;
    char *published; /* NULL: cfsd may have another text */
    guint retry_source, others_source;
    bool follows_others; /* since the first configuration with peers */

    GMutex lock; /* for the rest, which the agent's thread writes */
    char *status;
    guint publish_source;
} Module;

/* ------------------------------------------------------------------ files */

static gboolean
read_others(gpointer data)
{
    Module *module = data;
    g_autoptr(GArray) others = sdn_node_others(module->cfs);

    module->others_source = 0;
    sdn_agent_set_others(module->agent, others);
    return G_SOURCE_REMOVE;
}

static void
on_status_keys(CfsClient *client, JsonObject *message, gpointer data)
{
    Module *module = data;
    JsonArray *keys = message != NULL ? q_json_array(message, "status") : NULL;

    for (guint i = 0; keys != NULL && i < json_array_get_length(keys); i++) {
        const char *key = json_array_get_string_element(json_array_get_array_element(keys, i), 1);

        if (strcmp(key, FW_INVENTORY_KEY) == 0 && module->others_source == 0) {
            module->others_source = g_timeout_add(0, read_others, module);
        }
    }
}

static void
follow_others(Module *module)
{
    static const char *const what[] = { "status", NULL };

    if (!module->follows_others) {
        cfs_client_watch(module->cfs, NULL, what, on_status_keys, module);
        module->follows_others = true;
    }
    g_clear_handle_id(&module->others_source, g_source_remove);
    read_others(module);
}

/* The IPAM first, so that a new dnsmasq starts with its addresses. */
static bool
read_files(Module *module, GHashTable *paths)
{
    g_auto(SdnFile) ipam = { 0 }, running = { 0 };

    if (paths == NULL || g_hash_table_contains(paths, SDN_IPAM_PATH)) {
        if (!sdn_file_read(module->cfs, SDN_IPAM_PATH, &ipam, NULL)) {
            return false;
        }
        sdn_agent_set_ipam(module->agent, ipam.text);
    }
    if (paths == NULL || g_hash_table_contains(paths, SDN_RUNNING_PATH)) {
        if (!sdn_file_read(module->cfs, SDN_RUNNING_PATH, &running, NULL)) {
            return false;
        }
        if (running.text != NULL && strstr(running.text, "\"peers\"") != NULL) {
            follow_others(module);
        }
        sdn_agent_set_running(module->agent, cfs_client_node(module->cfs),
                              cfs_client_cluster(module->cfs), running.text);
    }
    return true;
}

static gboolean
on_retry(gpointer data)
{
    Module *module = data;

    if (!read_files(module, NULL)) {
        return G_SOURCE_CONTINUE;
    }
    module->retry_source = 0;
    return G_SOURCE_REMOVE;
}

/* The agent reports after it has got the files, which publishes the status again. */
static void
retry(Module *module)
{
    g_clear_pointer(&module->published, g_free);
    if (module->retry_source == 0) {
        module->retry_source = g_timeout_add(RETRY_MS, on_retry, module);
    }
}

static void
on_changed(gpointer state, const NetdChange *change)
{
    Module *module = state;

    if (change->paths == NULL) {
        g_clear_pointer(&module->published, g_free);
    }
    if (!read_files(module, change->paths)) {
        retry(module);
    }
}

/* ------------------------------------------------------------------ status */

static void
on_published(CfsClient *client, JsonObject *ok, const GError *error, gpointer module)
{
    if (ok == NULL) {
        retry(module);
    }
}

static gboolean
on_reported(gpointer data)
{
    Module *module = data;

    g_mutex_lock(&module->lock);
    g_autofree char *text = g_steal_pointer(&module->status);
    module->publish_source = 0;
    g_mutex_unlock(&module->lock);
    if (g_strcmp0(text, module->published) != 0) {
        JsonObject *arguments = json_object_new();

        json_object_set_string_member(arguments, "key", SDN_STATUS_KEY);
        json_object_set_string_member(arguments, "text", text);
        g_free(module->published);
        module->published = g_steal_pointer(&text);
        cfs_client_send(module->cfs, "status.set", arguments, on_published, module);
    }
    return G_SOURCE_REMOVE;
}

static void
report(const SdnStatus *status, gpointer data)
{
    Module *module = data;
    char *text = sdn_status_text(status, CFS_STATUS_VALUE_MAX);

    g_mutex_lock(&module->lock);
    g_free(module->status);
    module->status = text;
    if (module->publish_source == 0) {
        module->publish_source = g_idle_add_full(G_PRIORITY_DEFAULT, on_reported, module, NULL);
    }
    g_mutex_unlock(&module->lock);
}

/* ------------------------------------------------------------------ the module */

static void
on_wake(gpointer state, CfsRequest *request)
{
    const Module *module = state;

    sdn_agent_wake(module->agent);
    cfs_request_ok(request, json_object_new());
}

static gpointer
start(CfsClient *cfs)
{
    Module *module = g_new0(Module, 1);

    module->cfs = cfs;
    g_mutex_init(&module->lock);
    module->agent = sdn_agent_new(report, module);
    return module;
}

static void
stop(gpointer state)
{
    Module *module = state;

    sdn_agent_free(module->agent);
    g_clear_handle_id(&module->publish_source, g_source_remove);
    g_clear_handle_id(&module->retry_source, g_source_remove);
    g_clear_handle_id(&module->others_source, g_source_remove);
    g_mutex_clear(&module->lock);
    g_free(module->status);
    g_free(module->published);
    g_free(module);
}

static const char *const prefixes[] = { SDN_RUNNING_PATH, SDN_IPAM_PATH, NULL };
static const NetdOp ops[] = { { "sdn.wake", on_wake }, { 0 } };

const NetdModule sdn_module = { prefixes, start, on_changed, ops, stop };
