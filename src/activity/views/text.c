#include "activity/views/text.h"
#include <inttypes.h>
#include <string.h>
#include "activity/views/records.h"
#include "backup/core/progress.h"
#include "base/plural.h"
#include "base/shorten.h"

/* These keep a summary within 24 lines. */
constexpr guint OUTAGE_LINES = 8;
constexpr guint FINDINGS_SHOWN = 3;
constexpr guint RESERVES_SHOWN = 3;
constexpr guint STORAGES_SHOWN = 3;
constexpr guint VMS_SHOWN = 5;
constexpr size_t FINDING_BYTES = 150;

static void
put_time(GString *out, const char *before, int64_t time_s, GTimeZone *zone)
{
    g_autoptr(GDateTime) utc = g_date_time_new_from_unix_utc(time_s);
    g_autoptr(GDateTime) local = utc != nullptr ? g_date_time_to_timezone(utc, zone) : nullptr;
    g_autofree char *text = local != nullptr ? g_date_time_format(local, "%F %T") : g_strdup("?");

    g_string_append_printf(out, "%s%s", before, text);
}

/* Upwards, so that "at most" stays true. */
static int64_t
rounded_s(int64_t seconds)
{
    return seconds < 120 ? seconds : (seconds + 59) / 60 * 60;
}

static void
put_duration(GString *out, const char *before, int64_t seconds)
{
    g_string_append(out, before);
    if (seconds < 120) {
        g_string_append_printf(out, "%" PRId64 " s", seconds);
        return;
    }
    int64_t minutes = rounded_s(seconds) / 60;
    if (minutes >= 120) {
        g_string_append_printf(out, "%" PRId64 " h ", minutes / 60);
    }
    g_string_append_printf(out, "%" PRId64 " min", minutes >= 120 ? minutes % 60 : minutes);
}

static void
put_size(GString *out, const char *before, int64_t bytes)
{
    g_autofree char *size = backup_size_text((uint64_t)ABS(bytes));

    g_string_append_printf(out, "%s%s", before, size);
}

/* A task's result or a file's name may have control characters. */
static void
put_line(GString *out, const char *text)
{
    for (; *text != '\0'; text++) {
        g_string_append_c(out, g_ascii_iscntrl(*text) ? ' ' : *text);
    }
    g_string_append_c(out, '\n');
}

static void
put_vms(GString *out, JsonArray *vms)
{
    guint count = json_array_get_length(vms);

    for (guint i = 0; i < MIN(count, VMS_SHOWN); i++) {
        g_string_append_printf(out, "%s %" PRId64, i > 0 ? "," : q_plural(count, "VM", "VMs"),
                               q_json_int(q_json_object_at(vms, i), "vmid", 0));
    }
    if (count > VMS_SHOWN) {
        g_string_append_printf(out, " and %u more", count - VMS_SHOWN);
    }
}

/* ------------------------------------------------------------------ events and gaps */

char *
activity_events_text(JsonObject *result, bool has_header, GTimeZone *zone)
{
    JsonArray *events = q_json_array(result, "events");
    GString *out = g_string_new(nullptr);
    int width = (int)strlen("NODE");

    ACTIVITY_FOR_EACH (event, events) {
        width = MAX(width, (int)strlen(q_json_string(event, "node", "")));
    }
    if (has_header) {
        g_string_append_printf(out, "%-19s  %-*s  %-7s  %-7s  EVENT\n", "TIME", width, "NODE",
                               "SOURCE", "LEVEL");
    }
    ACTIVITY_FOR_EACH (event, events) {
        const char *node = q_json_string(event, "node", "");

        put_time(out, "", q_json_int(event, "time", 0), zone);
        g_string_append_printf(out, "  %-*s  %-7s  %-7s  %s", width, *node != '\0' ? node : "-",
                               q_json_string(event, "source", ""),
                               q_json_string(event, "severity", ""),
                               q_json_bool(event, "unconfirmed", false) ? "unconfirmed: " : "");
        put_line(out, q_json_string(event, "text", ""));
    }
    return g_string_free(out, false);
}

static const char *
record_name(JsonObject *gap)
{
    static const char *const names[][2] = {
        { "decisions", "HA's decisions" },
        { "tasks", "the tasks" },
        { "revisions", "the changes of the configuration" },
        { "notifications", "the findings and notifications" },
        { "backups", "the backups" },
        { "verdict", "the verdict" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        if (activity_is(gap, "record", names[i][0])) {
            return names[i][1];
        }
    }
    return "the reserves";
}

static void
put_gap(GString *out, JsonObject *gap, GTimeZone *zone)
{
    g_string_append(out, activity_is(gap, "kind", "no-quorum") ? "Missing: the newest records"
                         : activity_is(gap, "kind", "clock")   ? "Out of order: "
                         : activity_is(gap, "kind", "cut")     ? "No longer recorded: some of "
                                                               : "Missing: ");
    if (json_object_has_member(gap, "record")) {
        g_string_append(out, record_name(gap));
    }
    if (json_object_has_member(gap, "node")) {
        g_string_append_printf(
            out, "%s of %s",
            json_object_has_member(gap, "record") ? "" : "HA's decisions and the older tasks",
            q_json_string(gap, "node", ""));
    }
    if (json_object_has_member(gap, "time")) {
        put_time(out, " before ", q_json_int(gap, "time", 0), zone);
    }
    const char *reason = activity_is(gap, "kind", "no-quorum") ? "this node has no quorum"
                         : activity_is(gap, "kind", "clock")   ? "a clock was ahead"
                         : activity_is(gap, "kind", "offline") ? "the node is offline"
                                                               : q_json_string(gap, "reason", "");
    g_string_append(out, *reason != '\0' ? ": " : "");
    put_line(out, reason);
}

static void
put_gaps(GString *out, JsonArray *gaps, guint max, GTimeZone *zone)
{
    guint count = json_array_get_length(gaps), shown = count > max ? max - 1 : count;

    for (guint i = 0; i < shown; i++) {
        put_gap(out, q_json_object_at(gaps, i), zone);
    }
    if (count > shown) {
        g_string_append_printf(out, "%u more records are incomplete: pvecm events\n",
                               count - shown);
    }
}

char *
activity_notes_text(JsonObject *result, GTimeZone *zone)
{
    GString *out = g_string_new(nullptr);
    int64_t omitted = q_json_int(result, "omitted", 0);

    if (omitted > 0) {
        g_string_append_printf(
            out,
            "%" PRId64 " earlier %s not shown. Raise --limit, or use --until, --vmid or --node.\n",
            omitted, q_plural(omitted, "event is", "events are"));
    }
    put_gaps(out, q_json_array(result, "gaps"), G_MAXUINT, zone);
    return g_string_free(out, false);
}

/* ------------------------------------------------------------------ outages */

static int64_t
figure(JsonObject *vm, const char *name)
{
    return q_json_int(vm, name, -1);
}

/* VMs share a line if only their numbers differ. */
static bool
is_alike(JsonObject *a, JsonObject *b)
{
    return activity_is(a, "outcome", q_json_string(b, "outcome", ""))
           && figure(a, "at-most") == figure(b, "at-most")
           && MIN(figure(a, "downtime"), 0) == MIN(figure(b, "downtime"), 0)
           && MIN(figure(a, "lost"), 1) == MIN(figure(b, "lost"), 1);
}

static void
put_group(GString *out, JsonArray *vms)
{
    JsonObject *first = q_json_object_at(vms, 0);
    int64_t least_s = INT64_MAX, most_s = -1, lost_s = -1;

    ACTIVITY_FOR_EACH (vm, vms) {
        least_s = MIN(least_s, figure(vm, "downtime"));
        most_s = MAX(most_s, figure(vm, "downtime"));
        lost_s = MAX(lost_s, figure(vm, "lost"));
    }
    put_vms(g_string_append(out, "    "), vms);
    g_string_append(
        out, activity_is(first, "outcome", "restarted")  ? ": down"
             : activity_is(first, "outcome", "paused")   ? ": paused"
             : activity_is(first, "outcome", "survived") ? ": survived without a restart"
             : activity_is(first, "outcome", "migrated") ? ": migrated to another node"
             : activity_is(first, "outcome", "offline")  ? ": still on the offline node"
             : activity_is(first, "outcome", "stopped")  ? ": stopped now, and no start is recorded"
                                                         : ": downtime unknown");
    if (figure(first, "at-most") > 0) {
        put_duration(out, " for at most ", most_s);
    } else if (most_s >= 0) {
        put_duration(out, " for ", least_s);
        if (rounded_s(most_s) > rounded_s(least_s)) {
            put_duration(out, " to ", most_s);
        }
    } else if (activity_is(first, "outcome", "restarted")) {
        g_string_append(out, " for an unknown time");
    } else if (activity_is(first, "outcome", "paused")) {
        g_string_append(out, ", and no end is recorded");
    }
    if (lost_s > 0) {
        put_duration(out, ", lost the writes of at most ", lost_s);
    } else if (activity_is(first, "outcome", "restarted unknown")) {
        g_string_append(out, lost_s == 0 ? ", no writes lost" : ", lost writes unknown");
    }
    g_string_append_c(out, '\n');
}

static void
put_headline(GString *out, JsonObject *outage, GTimeZone *zone)
{
    bool lasts = activity_is(outage, "kind", "node quorum");
    bool has_vms = q_json_object_at(q_json_array(outage, "vms"), 0) != nullptr;
    int64_t begin_s = q_json_int(outage, "begin", 0), end_s = q_json_int(outage, "end", 0);

    if (begin_s != 0 || end_s != 0) {
        put_time(out, "  ", begin_s != 0 ? begin_s : end_s, zone);
    } else {
        g_string_append(out, "  at an unknown time");
    }
    g_string_append_printf(out, " %s %s", q_json_string(outage, "node", ""),
                           activity_is(outage, "kind", "node")     ? "went offline"
                           : activity_is(outage, "kind", "quorum") ? "lost the quorum"
                           : activity_is(outage, "kind", "crash")  ? "had a crash of QEMU"
                           : activity_is(outage, "kind", "start")  ? "failed to start VMs"
                           : activity_is(outage, "kind", "pause")  ? "paused VMs after an error"
                           : has_vms ? "booted after a failure at an unknown time"
                                     : "booted; when it went down and which VMs it ran is unknown");
    if (json_object_has_member(outage, "orderly")) {
        g_string_append_printf(out, " in an orderly %s", q_json_string(outage, "orderly", ""));
    } else if (activity_is(outage, "kind", "crash")
               && json_object_has_member(outage, "began-earlier")) {
        g_string_append(out, " before this time");
    }
    if (lasts && begin_s != 0 && end_s != 0) {
        put_duration(out,
                     json_object_has_member(outage, "began-earlier") ? " for more than " : " for ",
                     end_s - begin_s);
    } else if (lasts) {
        g_string_append(out, q_json_bool(outage, "ongoing", false) ? " and is still offline"
                                                                   : " for an unknown time");
    }
    if (activity_is(outage, "kind", "node")) {
        g_string_append(out,
                        q_json_bool(outage, "partial", false) ? "; its VMs outside HA are unknown"
                        : has_vms || json_object_has_member(outage, "orderly") ? ""
                                                                               : "; it ran no VM");
    }
    g_string_append_c(out, '\n');
}

/* Returns: the number of lines */
static guint
put_outage(GString *out, JsonObject *outage, GTimeZone *zone)
{
    g_autoptr(GPtrArray) groups = g_ptr_array_new_with_free_func((GDestroyNotify)json_array_unref);

    put_headline(out, outage, zone);
    ACTIVITY_FOR_EACH (vm, q_json_array(outage, "vms")) {
        guint at = 0;

        while (at < groups->len && !is_alike(q_json_object_at(groups->pdata[at], 0), vm)) {
            at++;
        }
        if (at == groups->len) {
            g_ptr_array_add(groups, json_array_new());
        }
        json_array_add_object_element(groups->pdata[at], json_object_ref(vm));
    }
    for (guint i = 0; i < groups->len; i++) {
        put_group(out, groups->pdata[i]);
    }
    return 1 + groups->len;
}

static int
most_vms_first(gconstpointer a, gconstpointer b)
{
    return (int)json_array_get_length(q_json_array(*(JsonObject *const *)b, "vms"))
           - (int)json_array_get_length(q_json_array(*(JsonObject *const *)a, "vms"));
}

/* If not all fit, those that hit the most VMs are shown. */
static void
put_outages(GString *out, JsonArray *outages, GTimeZone *zone)
{
    g_autoptr(GPtrArray) chosen = g_ptr_array_new();
    g_autoptr(GString) trial = g_string_new(nullptr);
    guint count = json_array_get_length(outages);

    ACTIVITY_FOR_EACH (outage, outages) {
        g_ptr_array_add(chosen, outage);
    }
    g_ptr_array_sort(chosen, most_vms_first);
    for (guint i = 0, lines = 0; i < chosen->len; i++) {
        lines += put_outage(trial, chosen->pdata[i], zone);
        if (lines > OUTAGE_LINES && i > 0) {
            g_ptr_array_set_size(chosen, (int)i);
        }
    }
    if (count == 0) {
        g_string_append(out, "Outages: none is recorded\n");
    } else if (chosen->len < count) {
        g_string_append_printf(
            out, "Outages: %u, of which these hit the most VMs. For all: --output-format yaml\n",
            count);
    } else {
        g_string_append_printf(out, "Outages: %u\n", count);
    }
    ACTIVITY_FOR_EACH (outage, outages) {
        if (g_ptr_array_find(chosen, outage, nullptr)) {
            put_outage(out, outage, zone);
        }
    }
}

/* ------------------------------------------------------------------ the rest of the summary */

static const char *
verdict_text(JsonObject *summary)
{
    JsonObject *verdict = q_json_object(summary, "verdict");

    return verdict != nullptr ? q_json_string(verdict, "text", "") : "unknown";
}

static void
put_verdict(GString *out, JsonObject *summary)
{
    JsonObject *verdict = q_json_object(summary, "verdict");
    guint shown = 0;

    g_string_append_printf(out, "Verdict: %s", verdict_text(summary));
    if (verdict == nullptr) {
        g_string_append_c(out, '\n');
        return;
    }
    int64_t open = q_json_int(verdict, "faults", 0) + q_json_int(verdict, "warnings", 0)
                   + q_json_int(verdict, "unknown", 0);
    if (open > 0) {
        g_string_append_printf(out, ". %" PRId64 " open %s: pvecm verdict", open,
                               q_plural(open, "finding", "findings"));
    }
    g_string_append_c(out, '\n');
    const char *kind = "";
    ACTIVITY_FOR_EACH (finding, q_json_array(verdict, "findings")) {
        if (!json_object_has_member(finding, "accepted") && !activity_is(finding, "kind", kind)
            && shown++ < FINDINGS_SHOWN) {
            g_autofree char *text = q_shorten(q_json_string(finding, "text", ""), FINDING_BYTES);

            put_line(g_string_append(out, "  "), text);
        }
        kind = q_json_string(finding, "kind", "");
    }
}

static void
put_backups(GString *out, JsonObject *backups)
{
    static const char *const counts[][2] = { { "archives-verified", "archives verified" },
                                             { "failed-tasks", "failed tasks" } };
    static const char *const lists[][2] = { { "missing", "Not backed up in this period" },
                                            { "damaged", "With damaged backups" } };

    if (backups == nullptr) {
        g_string_append(out, "Backups: unknown\n");
        return;
    }
    g_string_append_printf(
        out, "Backups: made for %" PRId64 " of %" PRId64 " %s, verified for %" PRId64,
        figure(backups, "made"), figure(backups, "total"),
        q_plural(figure(backups, "total"), "VM", "VMs"), figure(backups, "verified"));
    for (size_t i = 0; i < G_N_ELEMENTS(counts); i++) {
        if (figure(backups, counts[i][0]) > 0) {
            g_string_append_printf(out, "; %s: %" PRId64, counts[i][1],
                                   figure(backups, counts[i][0]));
        }
    }
    for (size_t i = 0; i < G_N_ELEMENTS(lists); i++) {
        if (q_json_object_at(q_json_array(backups, lists[i][0]), 0) != nullptr) {
            g_string_append_printf(out, "\n  %s: ", lists[i][1]);
            put_vms(out, q_json_array(backups, lists[i][0]));
        }
    }
    g_string_append_c(out, '\n');
}

static void
put_reserve(GString *out, JsonObject *reserve)
{
    g_string_append_printf(out, "  %s: ", q_json_string(reserve, "node", ""));
    if (!q_json_bool(reserve, "quorate", false)) {
        g_string_append(out, "no quorum\n");
        return;
    }
    if (json_object_has_member(reserve, "memory")) {
        put_size(out, figure(reserve, "memory") < 0 ? "memory short by " : "memory ",
                 figure(reserve, "memory"));
    } else {
        g_string_append(out, "memory unknown");
    }
    g_autoptr(JsonArray) storages = activity_sorted(q_json_array(reserve, "storages"), "free");
    for (guint i = 0; i < MIN(json_array_get_length(storages), STORAGES_SHOWN); i++) {
        JsonObject *storage = q_json_object_at(storages, i);

        g_string_append_printf(out, ", storage %s", q_json_string(storage, "storage", ""));
        if (json_object_has_member(storage, "free")) {
            put_size(out, " ", figure(storage, "free"));
        } else {
            g_string_append(out, " unknown");
        }
    }
    if (figure(reserve, "unplaced") > 0) {
        g_string_append_printf(out, "; %" PRId64 " %s would not restart",
                               figure(reserve, "unplaced"),
                               q_plural(figure(reserve, "unplaced"), "VM", "VMs"));
    }
    g_string_append_c(out, '\n');
}

char *
activity_summary_text(JsonObject *summary, GTimeZone *zone)
{
    GString *out = g_string_new(nullptr);
    JsonArray *reserves = q_json_array(summary, "reserves");
    guint count = json_array_get_length(reserves);

    put_time(out, "From ", figure(summary, "since"), zone);
    put_time(out, " to ", figure(summary, "time"), zone);
    g_string_append_printf(out, ". Failed tasks: %" PRId64 "\n", figure(summary, "failed-tasks"));
    put_outages(out, q_json_array(summary, "outages"), zone);
    put_verdict(out, summary);
    put_backups(out, q_json_object(summary, "backups"));
    g_string_append_printf(out, "Left after the loss of a node:%s\n",
                           count == 0               ? " unknown"
                           : count > RESERVES_SHOWN ? " the worst cases"
                                                    : "");
    for (guint i = 0; i < MIN(count, RESERVES_SHOWN); i++) {
        put_reserve(out, q_json_object_at(reserves, i));
    }
    put_gaps(out, q_json_array(summary, "gaps"), 2, zone);
    return g_string_free(out, false);
}

char *
activity_summary_title(JsonObject *summary)
{
    guint count = json_array_get_length(q_json_array(summary, "outages"));

    return g_strdup_printf("Summary: %u recorded %s. Verdict: %s", count,
                           q_plural(count, "outage", "outages"), verdict_text(summary));
}
