#include <string.h>
#include "cfs/client/datacenter.h"
#include "ha/host_priv.h"
#include "ha/planned_outage.h"
#include "ha/watchdog/watchdog_report.h"
#include "ha/world/world.h"
#include "sys/clock.h"
#include "sys/file.h"

/* The times of this manager's lease (safety.md S38), and their change while it is held (S61). */

enum {
    REPORT_READ_MS = 1000,
    REPORT_MAX_BYTES = 4096,
    OUTAGE_LINGER_MS = 15000, /* a switch may react late, or a killed change be rolled back */
};

static int
outage_of(const HaHost *host, const char *node, const char *boot)
{
    return planned_outage_parse(ha_mirror_figures(host->mirror, node, HA_PLANNED_OUTAGE_KEY), boot);
}

static int
longest_outage_s(const HaHost *host)
{
    int seconds = outage_of(host, host->node, host->boot);
    GHashTableIter iter;
    gpointer node;

    g_hash_table_iter_init(&iter, host->world->nodes);
    while (g_hash_table_iter_next(&iter, &node, NULL)) {
        if (ha_mirror_online(host->mirror, node)) {
            seconds = MAX(seconds, outage_of(host, node, ha_mirror_boot(host->mirror, node)));
        }
    }
    return seconds;
}

static void
follow_outages(HaHost *host, const CorosyncConf *conf)
{
    int seconds = host->role == HA_HOST_LRM && conf != NULL ? longest_outage_s(host) : 0;
    int64_t now_ms = q_clock_boot_ms();

    if (seconds >= host->extra_tolerance_s
        || (host->extra_end_ms != 0 && now_ms >= host->extra_end_ms)) {
        host->extra_tolerance_s = seconds;
        host->extra_end_ms = 0;
    } else if (host->extra_end_ms == 0) {
        host->extra_end_ms = now_ms + OUTAGE_LINGER_MS;
    }
}

static bool
compute_profile(HaHost *host, const CorosyncConf *conf, GError **error)
{
    HaDatacenter options = *host->world->datacenter;

    if (!datacenter_ha_timing(&options, conf, &host->profile, error)) {
        return false;
    }
    follow_outages(host, conf);
    options.tolerance_s = ((host->profile.local_end_ms + 999) / 1000) + host->extra_tolerance_s;
    return host->extra_tolerance_s == 0
           || datacenter_ha_timing(&options, conf, &host->profile, error);
}

void
ha_host_configure(HaHost *host)
{
    const HaFile *file = ha_mirror_file(host->mirror, "corosync.conf");
    g_autoptr(CorosyncConf) conf = file != NULL ? corosync_conf_parse(file->text, NULL) : NULL;
    g_autoptr(GError) error = NULL;

    if (!compute_profile(host, conf, &error)) {
        ha_host_refuse(host, error->message);
        return;
    }
    ha_host_refuse(host, host->device_refusal);
    host->configured = true;
    g_autoptr(HaLeaseLock) lock = ha_lease_lock(host->thread);
    if (ha_keeper_idle(host->own)) {
        host->timing = host->profile;
    }
}

HaTiming
ha_host_wanted_timing(const HaHost *host)
{
    HaTiming timing = host->profile;

    if (host->watchdog != NULL) {
        ha_timing_fit_device(&timing, watchdog_client_timeout_ms(host->watchdog),
                             watchdog_client_granularity_ms(host->watchdog));
    }
    return timing;
}

/* Returns: whether K, W or L has changed */
static bool
retime_locked(HaHost *host, const char *name)
{
    g_autoptr(HaLeaseLock) lock = ha_lease_lock(host->thread);
    HaTiming before = host->timing;
    HaTiming wanted = ha_host_wanted_timing(host);
    HaRetimeInput input = { .now = ha_now(),
                            .record = g_hash_table_lookup(host->world->leases, name),
                            .wanted = &wanted,
                            .guards = host->role == HA_HOST_LRM };
    HaLeaseTimes request;

    /* While watchdogd restarts, the timeout of the device is not known. */
    if (!ha_keeper_heard(host->own, &input.generation, &input.heard)
        || (input.guards && !watchdog_client_open(host->watchdog))) {
        return false;
    }
    if (ha_retime_step(&host->retime, &host->timing, &input, &request)) {
        ha_keeper_change_times(host->own, &request);
    }
    if (input.guards) {
        watchdog_client_wish(host->watchdog, ha_retime_device_ms(&host->timing, &wanted));
    }
    return host->retime.followed_serial == host->retime.seen_serial
           && (before.local_end_ms != host->timing.local_end_ms
               || before.fires_ms != host->timing.fires_ms
               || before.lapse_ms != host->timing.lapse_ms);
}

void
ha_host_retime(HaHost *host)
{
    g_autofree char *name =
        host->role == HA_HOST_LRM ? ha_agent_lease(host->node) : g_strdup(HA_MANAGER_LEASE);

    host->dirty |= host->extra_end_ms != 0 && q_clock_boot_ms() >= host->extra_end_ms;
    if (host->configured && host->world != NULL && retime_locked(host, name)) {
        ha_journal_line(host->journal, HA_NOTICE,
                        "new HA times for lease %s: tolerance %g s, expiry after %g s", name,
                        host->timing.local_end_ms / 1000.0, host->timing.lapse_ms / 1000.0);
    }
}

static void
on_published(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
}

void
ha_host_publish_watchdog(HaHost *host, bool always)
{
    int64_t now_ms = q_clock_boot_ms();

    if (host->role != HA_HOST_LRM || (!always && now_ms < host->report_ms)) {
        return;
    }
    host->report_ms = now_ms + REPORT_READ_MS;
    g_autofree char *text = q_file_read(WATCHDOG_REPORT_PATH, REPORT_MAX_BYTES, NULL, NULL);
    if (text == NULL || (!always && g_strcmp0(text, host->watchdog_report) == 0)) {
        return;
    }
    JsonObject *arguments = json_object_new();
    json_object_set_string_member(arguments, "key", WATCHDOG_REPORT_KEY);
    json_object_set_string_member(arguments, "text", text);
    cfs_client_send(host->cfs, "status.set", arguments, on_published, NULL);
    g_free(host->watchdog_report);
    host->watchdog_report = g_steal_pointer(&text);
}
