#include "netd/firewall_client.h"
#include <string.h>
#include <unistd.h>
#include "base/sorted.h"
#include "cfs/client/queries.h"
#include "firewall/core/inputs.h"
#include "firewall/facts.h"
#include "firewall/foreign_rules.h"
#include "netd/client.h"
#include "sys/clock.h"
#include "sys/file.h"

enum { POLL_MS = 5, PROBE_REQUEST_MS = 2000 };

JsonObject *
netd_firewall_row(CfsClient *cfs, const char *node)
{
    g_autofree char *text = cfs_status_get(cfs, node, NETD_FIREWALL_KEY, NULL);

    return text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
}

static bool
is_behind(CfsClient *cfs, const char *node, uint64_t sequence)
{
    g_autoptr(JsonObject) row = netd_firewall_row(cfs, node);

    return row != NULL
           && (strcmp(q_json_string(row, "status", ""), "stopped") != 0
               || q_json_bool(row, "exited", false))
           && (uint64_t)q_json_int(row, "applied", 0) < sequence;
}

bool
netd_firewall_wait(CfsClient *cfs, uint64_t sequence, int timeout_ms)
{
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);
    int64_t deadline_ms = q_clock_mono_ms() + timeout_ms;

    g_hash_table_add(online, g_strdup(cfs_client_node(cfs)));
    g_autoptr(GPtrArray) nodes = q_sorted_keys(online);
    for (guint i = 0; i < nodes->len; i++) {
        while (is_behind(cfs, nodes->pdata[i], sequence)) {
            if (q_clock_mono_ms() >= deadline_ms) {
                return false;
            }
            g_usleep(POLL_MS * G_TIME_SPAN_MILLISECOND);
        }
    }
    return true;
}

/* While quorate-netd hangs, the rules may be outdated, or the guard of a NIC may drop everything.
 */
static char *
own_obstacle(uint32_t vmid, const QIp *address, uint16_t port)
{
    if (access(NETD_FIREWALL_SAVED, F_OK) != 0 && !fw_has_own_tables()) {
        return NULL;
    }
    JsonObject *arguments = q_json_with_int("vmid", vmid);
    json_object_set_string_member(arguments, "address", Q_IP_TEXT(address));
    json_object_set_int_member(arguments, "port", port);

    g_autoptr(JsonObject) response = netd_call("firewall.probe", arguments, PROBE_REQUEST_MS, NULL);
    return g_strdup(response != NULL ? q_json_string(response, "obstacle", NULL)
                                     : "judged by unknown rules: quorate-netd does not respond");
}

/* Only on a firewall bridge does a packet of the host pass the forward hook. */
static char *
foreign_obstacle(uint32_t vmid, const QIp *address)
{
    g_autofree char *pattern = g_strdup_printf("fwbr%ui*", vmid);
    g_autoptr(GPtrArray) bridges = q_dir_names("/sys/class/net", pattern);
    g_autoptr(GPtrArray) rules = bridges->len > 0 ? fw_foreign_rules_find() : NULL;

    for (guint i = 0; rules != NULL && i < rules->len; i++) {
        const FwForeignRule *rule = rules->pdata[i];

        if (rule->hits_filtered_nics
            && (address->family == 4 ? rule->drops_ipv4 : rule->drops_ipv6)) {
            return g_strconcat("dropped: ", rule->text, NULL);
        }
    }
    return NULL;
}

char *
netd_firewall_probe_obstacle(uint32_t vmid, const char *host, uint16_t port)
{
    g_autoptr(GArray) addresses = fw_prefixes_new();
    char *obstacle = NULL;

    fw_resolve_host(host, addresses);
    for (guint i = 0; obstacle == NULL && i < addresses->len; i++) {
        const QIp *address = &g_array_index(addresses, QCidr, i).address;

        if (!fw_address_is_loopback(address)) {
            obstacle = own_obstacle(vmid, address, port);
            obstacle = obstacle != NULL ? obstacle : foreign_obstacle(vmid, address);
        }
    }
    return obstacle;
}

bool
netd_firewall_text_may_enable(const char *text)
{
    return g_regex_match_simple("^[^\\w#]*enable\\W*(?!0\\b)\\w", text,
                                G_REGEX_CASELESS | G_REGEX_MULTILINE | G_REGEX_RAW, 0);
}

static bool
may_enable(CfsClient *cfs, const char *path)
{
    g_autofree char *text = cfs_read_or_empty(cfs, path, NULL, NULL);

    return text == NULL || netd_firewall_text_may_enable(text);
}

bool
netd_firewall_may_be_on(CfsClient *cfs)
{
    g_autofree char *good = fw_good_path(FW_CLUSTER_PATH);

    return may_enable(cfs, FW_CLUSTER_PATH) || may_enable(cfs, good);
}
