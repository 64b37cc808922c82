#include "monitor/views/latest.h"
#include <stdatomic.h>
#include <string.h>
#include "monitor/views/verdict.h"
#include "monitor/views/expiry.h"
#include "sys/clock.h"
#include "view/samples.h"

enum {
    WAIT_MS = 2000,
    VALID_MS = 150 * 1000,
    SMALL_VMS = 200,
    COST_FACTOR = 30, /* a large cluster pauses this many times as long as a verdict took, */
    PAUSE_MAX_MS = 60 * 1000, /* but no longer than this */
};

static struct {
    GMutex lock;
    GCond changed;
    RunnerJob *job;
    ClusterView *view;
    _Atomic bool is_wanted;
    bool is_large;
    int64_t attempts;
    int64_t began_ms,
        next_ms;            /* of the verdict; the earliest time for another in a large cluster */
    MonitorVerdict verdict; /* its level is NULL until there is one */
} latest;

static void
count_open(JsonObject *finding)
{
    const FindingRow *row = finding_row_of(finding), *first = finding_rows;
    const char *kind = q_json_string(finding, "kind", "");

    if (row == nullptr || json_object_has_member(finding, "accepted")) {
        return;
    }
    while (!g_str_has_prefix(first->name, kind) || strcspn(first->name, "/") != strlen(kind)
           || !g_str_equal(first->severity, row->severity)) {
        first++;
    }
    latest.verdict.open[finding_kind(first)]++;
}

static void
store(JsonObject *verdict, int64_t began_ms)
{
    int64_t now_ms = q_clock_mono_ms();

    latest.verdict = (MonitorVerdict){
        .level = g_intern_string(q_json_string(verdict, "level", "unknown")),
        .faults = (double)q_json_int(verdict, "faults", 0),
        .warnings = (double)q_json_int(verdict, "warnings", 0),
        .unknown = (double)q_json_int(verdict, "unknown", 0),
        .accepted = (double)q_json_int(verdict, "accepted", 0),
    };
    JsonArray *findings = q_json_array(verdict, "findings");
    for (guint i = 0; i < json_array_get_length(findings); i++) {
        count_open(json_array_get_object_element(findings, i));
    }
    latest.began_ms = began_ms;
    latest.next_ms = now_ms + MIN((now_ms - began_ms) * COST_FACTOR, PAUSE_MAX_MS);
}

static bool
compute(JobRun *run, GError **error)
{
    int64_t began_ms = q_clock_mono_ms();
    CfsClient *cfs = run->cfs;
    bool is_wanted = atomic_exchange(&latest.is_wanted, false);
    bool is_due = cfs != NULL && (is_wanted || verdict_expiry_is_due(cfs));
    g_autoptr(JsonObject) result =
        is_due && view_is_ready(latest.view) ? verdict_check(cfs, latest.view, NULL) : NULL;
    g_autoptr(GPtrArray) vms = result != NULL ? view_samples(latest.view) : NULL;

    g_mutex_lock(&latest.lock);
    if (result != NULL) {
        store(result, began_ms);
        latest.is_large = vms->len > SMALL_VMS;
    }
    latest.attempts += is_wanted;
    g_cond_broadcast(&latest.changed);
    run->again_ms = MAX(VERDICT_EXPIRY_MS, latest.next_ms - q_clock_mono_ms());
    g_mutex_unlock(&latest.lock);
    return true;
}

static const JobRow verdict_job = {
    .name = "verdict",
    .run = compute,
    .needs = JOB_NEEDS_NOTHING,
    .interval_ms = VERDICT_EXPIRY_MS,
    .deadline_ms = 10 * 60 * 1000,
};

void
verdict_latest_start(Runner *runner, ClusterView *view)
{
    latest.view = view;
    latest.job = runner_add(runner, &verdict_job, NULL);
}

static bool
is_valid(void)
{
    return latest.verdict.level != NULL && q_clock_mono_ms() - latest.began_ms <= VALID_MS;
}

MonitorVerdict
verdict_latest(void)
{
    int64_t until_us = g_get_monotonic_time() + (WAIT_MS * 1000L);

    g_mutex_lock(&latest.lock);
    int64_t attempts = latest.attempts;
    bool waits = !latest.is_large || !is_valid();
    if (waits || q_clock_mono_ms() >= latest.next_ms) {
        latest.is_wanted = true;
        runner_wake(latest.job, 0);
    }
    while (waits && latest.attempts == attempts
           && g_cond_wait_until(&latest.changed, &latest.lock, until_us)) {
    }
    MonitorVerdict verdict =
        is_valid() ? latest.verdict : (MonitorVerdict){ "unknown", -1, -1, -1, -1, -1 };
    verdict.age_s =
        latest.verdict.level != NULL ? (double)(q_clock_mono_ms() - latest.began_ms) / 1000 : -1;
    g_mutex_unlock(&latest.lock);
    return verdict;
}
