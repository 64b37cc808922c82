#include "cfs/host/timekeeper.h"
#include "base/node_condition.h"
#include "cluster/core/clocks.h"
#include "sys/clock.h"
#include "sys/cluster_time.h"
#include "sys/log.h"

enum { CHECK_MS = 1000, REPORT_MS = 10000, REPEATS = 3 };

struct CfsTimekeeper {
    CfsTimekeeperHost host;
    char *boot;
    Clocks *clocks;
    GHashTable *boots;   /* node id -> the id of its boot */
    QClusterTime *page;  /* NULL: cannot be mapped */
    int64_t offset_ms;   /* of this node's system clock */
    int64_t reported_ms; /* the offset in the node condition; 0: there is none */
    int64_t report_at_ms;
    int repeats; /* checks that send a report, so that a new member can confirm the first one */
    guint source;
};

/* Only a change of a second or more is reported, as each report goes to all nodes. */
static void
report_condition(CfsTimekeeper *keeper)
{
    int64_t wrong_ms = ABS(keeper->offset_ms) > CLOCK_OFFSET_MAX_MS ? keeper->offset_ms : 0;

    if (ABS(wrong_ms - keeper->reported_ms) < 1000
        || (wrong_ms > 0 && !clocks_are_confirmed(keeper->clocks))) {
        return;
    }
    g_autoptr(GPtrArray) conditions = node_conditions_new();
    if (wrong_ms != 0) {
        g_autofree char *cause =
            g_strdup_printf("the clock is %.1f s %s cluster time", (double)ABS(wrong_ms) / 1000,
                            wrong_ms > 0 ? "ahead of" : "behind");

        node_conditions_add(conditions, NODE_CLOCK, NULL, "%s", cause);
        q_warn("%s; check this node's time synchronization", cause);
    } else {
        q_notice("the clock agrees with cluster time again");
    }
    g_autofree char *text = node_conditions_text(conditions);
    keeper->host.set_conditions(text, keeper->host.data);
    keeper->reported_ms = wrong_ms;
}

static void
publish(CfsTimekeeper *keeper)
{
    const ClocksState *state =
        clocks_choose(keeper->clocks, keeper->host.count_nodes(keeper->host.data));

    keeper->offset_ms = state->system_base_ms - state->base_ms;
    if (keeper->page != NULL) {
        keeper->page->system_base_ms = state->system_base_ms;
        keeper->page->steady_since_ms = state->steady_since_ms;
        keeper->page->agreed = state->agreed;
        q_cluster_time_publish(keeper->page, state->base_ms);
    }
}

static void
send_report(CfsTimekeeper *keeper)
{
    ClockReport report = clocks_own_report(keeper->clocks, q_clock_boot_ms());
    JsonObject *object = json_object_new();

    json_object_set_string_member(object, "boot", keeper->boot);
    json_object_set_int_member(object, "boot_ms", report.boot_ms);
    json_object_set_int_member(object, "base_ms", report.base_ms);
    json_object_set_int_member(object, "steady_since_ms", report.steady_since_ms);
    json_object_set_boolean_member(object, "synchronized", report.synchronized);
    keeper->host.send(object, keeper->host.data);
    keeper->report_at_ms = report.boot_ms + REPORT_MS;
}

static gboolean
check_own_clock(gpointer data)
{
    CfsTimekeeper *keeper = data;
    int64_t now_ms = q_clock_boot_ms();

    if (clocks_note_own(keeper->clocks, q_clock_system_base_ms(), q_clock_is_set(), now_ms)
        || now_ms >= keeper->report_at_ms || keeper->repeats > 0) {
        send_report(keeper);
        keeper->repeats = MAX(keeper->repeats - 1, 0);
    }
    publish(keeper);
    report_condition(keeper);
    return G_SOURCE_CONTINUE;
}

void
cfs_timekeeper_report(CfsTimekeeper *keeper, uint32_t node, JsonObject *report)
{
    ClockReport parsed = { .boot_ms = q_json_int(report, "boot_ms", 0),
                           .base_ms = q_json_int(report, "base_ms", 0),
                           .steady_since_ms = q_json_int(report, "steady_since_ms", 0),
                           .synchronized = q_json_bool(report, "synchronized", false) };

    g_hash_table_insert(keeper->boots, GUINT_TO_POINTER(node),
                        g_strdup(q_json_string(report, "boot", "")));
    clocks_note_report(keeper->clocks, node, &parsed, q_clock_boot_ms());
    publish(keeper);
}

void
cfs_timekeeper_left(CfsTimekeeper *keeper, uint32_t node)
{
    clocks_forget(keeper->clocks, node);
    g_hash_table_remove(keeper->boots, GUINT_TO_POINTER(node));
}

void
cfs_timekeeper_joined(CfsTimekeeper *keeper)
{
    send_report(keeper);
    keeper->repeats = REPEATS;
}

JsonObject *
cfs_timekeeper_describe(const CfsTimekeeper *keeper, uint32_t node)
{
    int64_t offset_ms = keeper->offset_ms;
    int64_t boot_ms = q_clock_boot_ms();

    if (node != 0 && !clocks_offset(keeper->clocks, node, &offset_ms)) {
        return NULL;
    }
    JsonObject *object = json_object_new();
    json_object_set_int_member(object, "offset_ms", offset_ms);
    if (node == 0 || clocks_boot_time(keeper->clocks, node, boot_ms, &boot_ms)) {
        json_object_set_string_member(
            object, "boot",
            node == 0 ? keeper->boot : g_hash_table_lookup(keeper->boots, GUINT_TO_POINTER(node)));
        json_object_set_int_member(object, "boot_ms", boot_ms);
    }
    return object;
}

CfsTimekeeper *
cfs_timekeeper_new(const char *boot, const CfsTimekeeperHost *host)
{
    CfsTimekeeper *keeper = g_new0(CfsTimekeeper, 1);
    g_autoptr(GError) error = NULL;
    ClocksState state = { 0 };

    keeper->host = *host;
    keeper->boot = g_strdup(boot);
    keeper->boots = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    keeper->page = q_cluster_time_open(&error);
    if (keeper->page == NULL) {
        q_warn("this node uses its system clock instead of cluster time: %s", error->message);
    } else {
        state = (ClocksState){ .base_ms = keeper->page->base_ms,
                               .system_base_ms = keeper->page->system_base_ms,
                               .steady_since_ms = keeper->page->steady_since_ms,
                               .agreed = keeper->page->agreed != 0 };
    }
    keeper->clocks = clocks_new(&state);
    check_own_clock(keeper);
    keeper->source = g_timeout_add(CHECK_MS, check_own_clock, keeper);
    return keeper;
}

void
cfs_timekeeper_free(CfsTimekeeper *keeper)
{
    if (keeper == NULL) {
        return;
    }
    g_source_remove(keeper->source);
    clocks_free(keeper->clocks);
    g_hash_table_unref(keeper->boots);
    g_free(keeper->boot);
    g_free(keeper);
}
