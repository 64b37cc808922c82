#include "guest/core/balloon.h"
#include "guest/node/ballooning.h"
#include "guest/power/lifecycle_priv.h"
#include "guest/qemu/process.h"
#include "sys/log.h"
#include "sys/memory.h"

enum { ANSWER_MS = 1000, MEMINFO_MAX_BYTES = 65536 };

static int64_t
number_in(JsonNode *answer, const char *name)
{
    return answer != NULL && JSON_NODE_HOLDS_OBJECT(answer)
               ? q_json_int(json_node_get_object(answer), name, 0)
               : 0;
}

/* Returns: false also if nobody in the guest would move the balloon: others must not count on it */
static bool
measure(GuestBalloon *balloon)
{
    g_autoptr(Qmp) qmp = qmp_connect(balloon->vmid, ANSWER_MS, NULL);
    g_autofree char *status = qmp_status(qmp, ANSWER_MS, NULL);

    if (g_strcmp0(status, "running") != 0) {
        return false;
    }
    g_autoptr(JsonNode) driver = qmp_device_property(qmp, "balloon0", "guest-stats", ANSWER_MS);
    g_autoptr(JsonNode) size = qmp_command(qmp, "query-balloon", NULL, ANSWER_MS, NULL);
    balloon->actual_mib = number_in(size, "actual") >> 20;
    return balloon->actual_mib > 0 && number_in(driver, "last-update") > 0;
}

/* (transfer full) (element-type GuestBalloon) */
static GArray *
find_balloons(CfsClient *cfs)
{
    g_autoptr(GArray) vmids = guest_list_running();
    GArray *balloons = g_array_new(FALSE, FALSE, sizeof(GuestBalloon));

    for (guint i = 0; i < vmids->len; i++) {
        GuestBalloon balloon = { .vmid = g_array_index(vmids, uint32_t, i) };
        g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, balloon.vmid, NULL);

        if (file != NULL && guest_file_check_lock(file, false, NULL)
            && guest_balloon_bounds(guest_config_main(file->config), &balloon)
            && measure(&balloon)) {
            g_array_append_val(balloons, balloon);
        }
    }
    return balloons;
}

static int64_t
spare_mib(CfsClient *cfs)
{
    g_autofree char *path = g_strdup_printf("nodes/%s/config", cfs_client_node(cfs));
    g_autofree char *config = cfs_read(cfs, path, NULL, NULL, NULL);
    g_autofree char *meminfo = q_file_read("/proc/meminfo", MEMINFO_MAX_BYTES, NULL, NULL);
    int64_t total_mib = q_meminfo_bytes(meminfo, "MemTotal:") >> 20;
    int64_t used_mib = total_mib - (q_memory_available_bytes(meminfo) >> 20);

    return total_mib * guest_balloon_target(config, GUEST_BALLOON_TARGET_PERCENT) / 100 - used_mib;
}

static void
move_balloon(const GuestBalloon *balloon)
{
    g_autoptr(Qmp) qmp = qmp_connect(balloon->vmid, ANSWER_MS, NULL);
    g_autoptr(GError) error = NULL;

    if (!qmp_do(qmp, "balloon", q_json_with_int("value", balloon->next_mib << 20), ANSWER_MS,
                &error)) {
        q_debug("VM %u: cannot adjust its balloon, retrying later: %s", balloon->vmid,
                error->message);
    }
}

void
guest_ballooning_round(CfsClient *cfs)
{
    g_autoptr(GArray) balloons = find_balloons(cfs);

    if (balloons->len == 0) {
        return;
    }
    guest_balloon_plan(&g_array_index(balloons, GuestBalloon, 0), balloons->len, spare_mib(cfs));
    for (guint i = 0; i < balloons->len; i++) {
        const GuestBalloon *balloon = &g_array_index(balloons, GuestBalloon, i);

        if (balloon->next_mib != balloon->actual_mib) {
            move_balloon(balloon);
        }
    }
}
