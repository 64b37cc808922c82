#include "activity/schedule.h"
#include <inttypes.h>
#include "activity/views/summary.h"
#include "base/sorted.h"
#include "cfs/client/datacenter.h"
#include "cfs/client/queries.h"
#include "notify/store.h"
#include "replication/core/calendar.h"
#include "sys/clock.h"
#include "task/task.h"

constexpr int64_t INTERVAL_S = 60;
constexpr int64_t TURN_S = 120;  /* that a node leaves each online node before it to send */
constexpr int64_t RETRY_S = 600; /* after a task */

typedef struct {
    int64_t set_s;            /* when the options were last changed */
    int64_t sent_s;           /* of the last summary, when the ledger was last read; 0: none */
    int64_t due_s, started_s; /* of this node's last task */
} Schedule;

static int64_t
delay_s(CfsClient *cfs)
{
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);
    g_autoptr(GPtrArray) names = q_sorted_keys(online);
    guint place = 0;

    g_ptr_array_find_with_equal_func(names, cfs_client_node(cfs), g_str_equal, &place);
    return place < names->len ? place * TURN_S : 0;
}

/* The ledger is the only record of it. A time in the future is from a wrong clock. */
static bool
read_sent(CfsClient *cfs, Schedule *schedule, GError **error)
{
    g_autoptr(NotifyLedger) ledger = notify_ledger_read(cfs, nullptr, error);

    schedule->sent_s = 0;
    for (guint i = 0; ledger != nullptr && i < ledger->entries->len; i++) {
        const NotifyEvent *event = ((const NotifyEntry *)ledger->entries->pdata[i])->event;

        if (g_strcmp0(notify_event_field(event, "type"), ACTIVITY_SUMMARY_TYPE) == 0
            && event->time_ms / 1000 <= q_clock_wall_s() + RETRY_S) {
            schedule->sent_s = MAX(schedule->sent_s, event->time_ms / 1000);
        }
    }
    return ledger != nullptr;
}

static int64_t
options_time_s(CfsClient *cfs)
{
    g_autoptr(GPtrArray) entries = cfs_list(cfs, "", nullptr);

    for (guint i = 0; entries != nullptr && i < entries->len; i++) {
        const CfsEntry *entry = entries->pdata[i];

        if (g_str_equal(entry->name, DATACENTER_FILE)) {
            return MIN(entry->mtime_s, q_clock_wall_s());
        }
    }
    return q_clock_wall_s();
}

/* All nodes find the same time, which is the ID of the summary. The first one may be due in the
 * minute in which the schedule was set. */
static int64_t
next_s(const Calendar *calendar, const Schedule *schedule)
{
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();

    return calendar_next(calendar, schedule->sent_s ?: schedule->set_s - INTERVAL_S, zone)
               ?: INT64_MAX;
}

static bool
start_task(const Schedule *schedule, GError **error)
{
    g_autoptr(JsonObject) arguments = q_json_with_int("due", schedule->due_s);
    g_autofree char *since = g_strdup_printf("@%" PRId64, schedule->sent_s);
    TaskSpec spec = { ACTIVITY_SUMMARY_TYPE, nullptr, "root@pam", ACTIVITY_SEND_METHOD, arguments };

    q_json_set_optional(arguments, "since", schedule->sent_s != 0 ? since : nullptr);
    g_autofree char *upid = task_start(&spec, error);
    return upid != nullptr;
}

static bool
run_schedule(JobRun *run, GError **error)
{
    Schedule *schedule = run->data;
    g_autofree char *text = datacenter_get(run->cfs, "summary-schedule");

    if (text == nullptr) {
        return true;
    }
    g_autoptr(Calendar) calendar = calendar_parse(text, error);
    if (calendar == nullptr) {
        return q_prefix_error(error, "summary-schedule: ");
    }
    schedule->set_s = options_time_s(run->cfs);
    int64_t now_s = q_clock_wall_s() - delay_s(run->cfs);
    if ((run->is_resumed || next_s(calendar, schedule) <= now_s)
        && !read_sent(run->cfs, schedule, error)) {
        return false;
    }
    int64_t due_s = next_s(calendar, schedule);
    if (due_s > now_s) {
        run->again_ms = MIN(due_s - now_s, INTERVAL_S) * 1000;
        return true;
    }
    if (due_s == schedule->due_s && ABS(now_s - schedule->started_s) < RETRY_S) {
        return true;
    }
    schedule->due_s = due_s;
    schedule->started_s = now_s;
    return start_task(schedule, error);
}

const JobRow activity_summary_job = {
    .name = "summary",
    .action = "send the scheduled summary",
    .run = run_schedule,
    .needs = JOB_NEEDS_QUORUM,
    .interval_ms = INTERVAL_S * 1000,
    .deadline_ms = INTERVAL_S * 1000,
    .paths = { DATACENTER_FILE },
    .data_bytes = sizeof(Schedule),
};
