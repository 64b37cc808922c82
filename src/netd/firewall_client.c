#include "netd/firewall_client.h"
#include <string.h>
#include "base/sorted.h"
#include "cfs/queries.h"
#include "firewall/core/inputs.h"
#include "sys/clock.h"

enum { POLL_MS = 5 };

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
