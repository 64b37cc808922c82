#include "ha/watchdog/watchdog_measure.h"
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/process.h"

enum {
    FILE_MAX_BYTES = 4096,
    SILENT_AFTER_TIMEOUTS = 4,
    SILENT_EXTRA_MS = 10000,
    EARLY_PERCENT = 75, /* a reset before this part of the timeout had another cause */
};

struct WatchdogMeasure {
    char *path;
    JsonObject *entry;
    int64_t fed_ms;
    int64_t written_ms;     /* elapsed time in the last entry */
    int64_t longest_gap_ms; /* between two entries */
};

static char *
progress_path(const char *path)
{
    return g_strconcat(path, ".running", NULL);
}

/* An iTCO's behaviour depends on how kernel and firmware set up its interrupt. */
static char *
system_text(void)
{
    g_autofree char *bios =
        q_file_read("/sys/class/dmi/id/bios_version", FILE_MAX_BYTES, NULL, NULL);
    g_autofree char *valid = g_utf8_make_valid(bios != NULL ? bios : "", -1);
    struct utsname names = { 0 };

    uname(&names);
    return g_strstrip(g_strdup_printf("%s %s", names.release, valid));
}

static bool
write_object(const char *path, JsonObject *object, GError **error)
{
    g_autofree char *text = q_json_object_text(object, Q_JSON_COMPACT);

    return q_file_write_atomic(path, text, strlen(text), 0644, error);
}

static JsonObject *
read_object(const char *path)
{
    g_autofree char *text = q_file_read(path, FILE_MAX_BYTES, NULL, NULL);

    return text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
}

static void
save_result(const char *path, JsonObject *entry, const char *result)
{
    g_autoptr(GError) error = NULL;

    json_object_set_string_member(entry, "result", result);
    if (!write_object(path, entry, &error)) {
        q_err("cannot save the result of the watchdog test: %s", error->message);
    }
}

/* ------------------------------------------------------------------ before the reset */

WatchdogMeasure *
watchdog_measure_begin(const char *path, const char *driver, int timeout_ms, GError **error)
{
    WatchdogMeasure *measure = g_new0(WatchdogMeasure, 1);
    g_autofree char *progress = progress_path(path);
    g_autofree char *system = system_text();
    g_autofree char *boot = q_boot_id();

    measure->path = g_strdup(path);
    measure->entry = json_object_new();
    json_object_set_string_member(measure->entry, "driver", driver);
    json_object_set_string_member(measure->entry, "system", system);
    json_object_set_string_member(measure->entry, "boot", boot);
    json_object_set_int_member(measure->entry, "time", q_clock_wall_s());
    json_object_set_int_member(measure->entry, "timeout_ms", timeout_ms);
    if (!write_object(progress, measure->entry, error)) {
        g_clear_pointer(&measure, watchdog_measure_free);
    }
    return measure;
}

void
watchdog_measure_fed(WatchdogMeasure *measure)
{
    measure->fed_ms = q_clock_raw_ms();
}

bool
watchdog_measure_step(WatchdogMeasure *measure)
{
    int64_t elapsed_ms = q_clock_raw_ms() - measure->fed_ms;
    int64_t timeout_ms = q_json_int(measure->entry, "timeout_ms", 0);
    g_autofree char *progress = progress_path(measure->path);
    g_autoptr(GError) error = NULL;

    /* If this entry is the last on disk, the reset came before the next one was written. */
    measure->longest_gap_ms = MAX(measure->longest_gap_ms, elapsed_ms - measure->written_ms);
    measure->written_ms = elapsed_ms;
    json_object_set_int_member(measure->entry, "fired_ms", elapsed_ms + measure->longest_gap_ms);
    if (elapsed_ms > (SILENT_AFTER_TIMEOUTS * timeout_ms) + SILENT_EXTRA_MS) {
        q_err("watchdog test: the device did not reset this host within %d s",
              (int)(elapsed_ms / 1000));
        save_result(measure->path, measure->entry, "silent");
        return false;
    }
    if (!write_object(progress, measure->entry, &error)) {
        q_err("watchdog test aborted: %s", error->message);
        return false;
    }
    return true;
}

void
watchdog_measure_free(WatchdogMeasure *measure)
{
    if (measure == NULL) {
        return;
    }
    g_autofree char *progress = progress_path(measure->path);
    unlink(progress);
    json_object_unref(measure->entry);
    g_free(measure->path);
    g_free(measure);
}

/* ------------------------------------------------------------------ after the boot */

static void
finish(const char *path, JsonObject *entry)
{
    g_autofree char *boot = q_boot_id();
    int64_t timeout_ms = q_json_int(entry, "timeout_ms", 0);
    int64_t fired_ms = q_json_int(entry, "fired_ms", 0);

    if (strcmp(q_json_string(entry, "boot", ""), boot) == 0) {
        q_warn("watchdog test aborted: quorate-watchdogd was restarted");
    } else if (fired_ms * 100 < timeout_ms * EARLY_PERCENT) {
        q_warn("watchdog test without a result: the host went down after %.1f s, long before the "
               "timeout of %g s",
               (double)fired_ms / 1000, (double)timeout_ms / 1000);
    } else {
        q_info("watchdog test: with a timeout of %g s, the device reset this host within %.2f s",
               (double)timeout_ms / 1000, (double)fired_ms / 1000);
        save_result(path, entry, "fired");
    }
}

JsonObject *
watchdog_measure_load(const char *path)
{
    g_autofree char *progress = progress_path(path);
    g_autoptr(JsonObject) entry = read_object(progress);

    if (entry != NULL) {
        finish(path, entry);
        unlink(progress);
    }
    return read_object(path);
}

bool
watchdog_measure_apply(JsonObject *result, WatchdogTraits *traits)
{
    g_autofree char *system = system_text();

    traits->measured_timeout_ms = 0;
    if (result == NULL || strcmp(q_json_string(result, "driver", ""), traits->driver) != 0) {
        return true;
    }
    if (strcmp(q_json_string(result, "result", ""), "fired") != 0) {
        return false;
    }
    traits->measured_timeout_ms = (int)q_json_int(result, "timeout_ms", 0);
    traits->measured_late_ms = (int)q_json_int(result, "fired_ms", 0) - traits->measured_timeout_ms;
    traits->measured_same_system = strcmp(q_json_string(result, "system", ""), system) == 0;
    return true;
}
