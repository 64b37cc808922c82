/* Refuses a change that would cut off the caller, or block a required flow of a node. */
#include "api/firewall/firewall_priv.h"
#include <gio/gio.h>
#include "firewall/core/verdict.h"
#include "firewall/reach.h"

enum { SSH_PORT = 22, API_PORT = 8006 };

struct FirewallLockout {
    FwReach *reach;
    GHashTable *before; /* the key_of() each flow that is blocked without the change */
};

void
firewall_lockout_free(FirewallLockout *lockout)
{
    if (lockout != NULL) {
        fw_reach_free(lockout->reach);
        g_hash_table_unref(lockout->before);
        g_free(lockout);
    }
}

static char *
key_of(const FwBlockedFlow *blocked)
{
    return g_strconcat(blocked->what, ": ", blocked->connection, NULL);
}

static void
add_caller(FwReach *reach, const ApiCall *call)
{
    /* Both begin with the client's address and end with the server's port: ssh(1). */
    const char *ssh =
        g_getenv("SSH_CONNECTION") ? g_getenv("SSH_CONNECTION") : g_getenv("SSH_CLIENT");
    g_auto(GStrv) words = g_strsplit(call->is_cli && ssh != NULL ? ssh : "", " ", -1);
    guint count = g_strv_length(words);
    const char *client = count > 0 ? words[0] : call->client;
    guint64 port = count > 0 ? SSH_PORT : API_PORT;

    if (count > 0) {
        g_ascii_string_to_unsigned(words[count - 1], 10, 1, UINT16_MAX, &port, NULL);
    }
    g_autoptr(GSocketConnectable) parsed =
        client != NULL ? g_network_address_parse(client, 0, NULL) : NULL;
    if (parsed != NULL) {
        fw_reach_add(reach,
                     &(Flow){ FLOW_CLIENT, "your own access",
                              .host = g_network_address_get_hostname(G_NETWORK_ADDRESS(parsed)),
                              .incoming = true, .protocol = FW_PROTO_TCP, .port = port });
    }
}

FirewallLockout *
firewall_lockout_new(FirewallFile *file, GError **error)
{
    g_autofree char *owner = NULL;

    fw_path_parse(file->path, NULL, &owner);
    FwReach *reach = fw_reach_new(file->inputs, file->cfs,
                                  file->file->kind == FW_FILE_HOST ? owner : NULL, error);
    if (reach == NULL) {
        return NULL;
    }
    add_caller(reach, file->call);

    FirewallLockout *lockout = g_new0(FirewallLockout, 1);
    g_autoptr(GPtrArray) blocked = fw_reach_blocked(reach);
    lockout->reach = reach;
    lockout->before = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    for (guint i = 0; i < blocked->len; i++) {
        g_hash_table_add(lockout->before, key_of(blocked->pdata[i]));
    }
    return lockout;
}

static bool
refuse(const FwBlockedFlow *blocked, GError **error)
{
    GError *refusal = NULL;

    api_blame(&refusal, "confirm",
              "give confirm=1 to make the change anyway, or revert-after=SECONDS to try it");
    g_free(refusal->message);
    refusal->message =
        g_strdup_printf("this change would cut off %s: a new connection %s would be %s",
                        blocked->what, blocked->connection, blocked->decision);
    g_propagate_error(error, refusal);
    return false;
}

bool
firewall_lockout_check(FirewallLockout *lockout, GError **error)
{
    g_autoptr(GPtrArray) blocked = fw_reach_blocked(lockout->reach);

    for (guint i = 0; i < blocked->len; i++) {
        g_autofree char *key = key_of(blocked->pdata[i]);

        if (!g_hash_table_contains(lockout->before, key)) {
            return refuse(blocked->pdata[i], error);
        }
    }
    return true;
}
