#include <string.h>
#include <unistd.h>
#include "ha/core/fencing/watchdog_lateness.h"
#include "ha/watchdog/watchdog_device.h"
#include "ops/ha/files.h"
#include "ops/ha/watchdog.h"
#include "ops/setup/setup_priv.h"
#include "sys/conf.h"
#include "sys/process.h"
#include "sys/service.h"

#define DEFAULT_DEVICE "/dev/watchdog"
#define LINK_NAME "quorate-watchdog"
#define LINK "/dev/" LINK_NAME
#define RULES_DIR "/etc/udev/rules.d"
#define RULE RULES_DIR "/70-quorate-watchdog.rules"
#define CLASS_DIR "/sys/class/watchdog"
/* Exists from the change of quorate.conf until quorate-watchdogd has been restarted. */
#define CHOICE_MARK Q_RUN_DIR "/setup-watchdog-choice"

enum { UDEV_MS = 120000 };

/* ------------------------------------------------------------------ the facts */

static void
add_device(Setup *setup, const char *path, const char *current_driver)
{
    SetupWatchdog device = { .path = setup_keep(setup, g_strdup(path)),
                             .driver = setup_keep(setup, watchdog_device_find_driver(path)) };
    /* A lab host or container must not arm a device of the machine. Disarming one that HA has armed
     * would let VMs outlive their lease. */
    bool may_arm =
        !ha_watchdog_is_armed()
        && (!setup->facts.shares_system || strcmp(device.driver, WATCHDOG_LAB_DRIVER) == 0);
    g_autoptr(GError) problem = NULL;

    device.is_current = current_driver == NULL || strcmp(device.driver, current_driver) == 0;
    bool works = !may_arm ? watchdog_device_check(path, true, &problem)
                 : setup->options.dry_run
                     ? watchdog_device_may_probe(path, &problem)
                     : watchdog_device_probe(path, &device.timeout_ms, &problem);
    if (!works) {
        device.is_busy = problem->code == Q_ERROR_BUSY;
        device.problem = setup_keep(setup, g_strdup(problem->message));
    }
    if (device.is_busy && device.is_current && ha_watchdog_is_armed()) {
        device.problem = NULL;
    }
    g_array_append_val(setup->watchdogs, device);
}

/* A device that the administrator has named is the only candidate. */
static void
find_devices(Setup *setup, const char *configured, bool chooses)
{
    g_autoptr(GPtrArray) names = q_dir_names(CLASS_DIR, "watchdog*");
    g_autofree char *current = watchdog_device_find_driver(configured);

    setup->watchdogs = g_array_new(FALSE, FALSE, sizeof(SetupWatchdog));
    if (!chooses) {
        if (strcmp(configured, DEFAULT_DEVICE) != 0 || setup_exists(configured)) {
            add_device(setup, configured, NULL);
        }
        return;
    }
    /* It is an alias of watchdog0, unless a driver without a class device has it, such as IPMI. */
    if (setup_exists(DEFAULT_DEVICE) && !setup_exists(CLASS_DIR "/watchdog0")) {
        add_device(setup, DEFAULT_DEVICE, current);
    }
    for (guint i = 0; i < names->len; i++) {
        g_autofree char *path = g_build_filename("/dev", names->pdata[i], NULL);

        add_device(setup, path, current);
    }
}

/* Whether the next boot will give @best to quorate-watchdogd. */
static bool
is_selected(const Setup *setup, const SetupWatchdog *best, const char *configured)
{
    if (!best->is_current || setup_exists(CHOICE_MARK)) {
        return false;
    }
    return strcmp(configured, LINK) == 0 || setup->watchdogs->len == 1
           || strcmp(best->path, DEFAULT_DEVICE) == 0
           || *best->driver == '\0'; /* a rule could not name it */
}

/* HA starts no VM on a node in maintenance. */
static bool
may_be_armed(const Setup *setup)
{
    if (setup->facts.cluster == NULL) {
        return false;
    }
    g_autoptr(HaStatus) status = ha_status_read(ops_cfs(setup->ops, NULL));
    return ha_watchdog_is_armed() || !g_hash_table_contains(status->requests, setup->facts.node);
}

void
setup_gather_watchdog(Setup *setup)
{
    SetupFacts *facts = &setup->facts;
    g_autofree char *configured = q_conf_string("watchdog", "device", DEFAULT_DEVICE);
    bool is_ours = strcmp(configured, DEFAULT_DEVICE) == 0 || strcmp(configured, LINK) == 0;
    bool chooses = is_ours && !facts->shares_system, is_any_busy = false;
    g_autoptr(GString) problems = g_string_new(NULL);

    if (setup->watchdogs == NULL) {
        find_devices(setup, configured, chooses);
    }
    const SetupWatchdog *devices = (SetupWatchdog *)setup->watchdogs->data;
    size_t count = setup->watchdogs->len;
    const SetupWatchdog *best = setup_watchdog_choose(devices, count, may_be_armed(setup));
    const SetupWatchdog *ideal = setup_watchdog_choose(devices, count, false);
    if (best != ideal && strcmp(best->driver, SETUP_SOFTDOG) == 0) {
        g_string_printf(problems,
                        "'%s' is better than the software watchdog; to use it, run setup while "
                        "this node is in maintenance",
                        ideal->driver);
    }
    for (size_t i = 0; i < count; i++) {
        is_any_busy |= devices[i].is_busy;
        if (devices[i].problem != NULL) {
            g_string_append_printf(problems, "%s%s", problems->len > 0 ? "; " : "",
                                   devices[i].problem);
        }
    }
    facts->is_unaccepted_vm = setup_is_unaccepted_vm();
    facts->has_watchdog = best != NULL;
    facts->watchdog_problem = problems->len > 0 ? setup_keep(setup, g_strdup(problems->str)) : NULL;
    facts->lacks_watchdog = is_ours && best == NULL && !is_any_busy && (chooses || count == 0);
    if (!chooses) {
        return;
    }
    if (facts->lacks_watchdog && (count > 0 || strcmp(configured, LINK) == 0)) {
        facts->watchdog_choice = SETUP_SOFTDOG;
    } else if (best != NULL && !is_selected(setup, best, configured)
               && (best->is_current || !ha_watchdog_is_armed())) {
        facts->watchdog_choice = best->driver;
    }
}

void
setup_log_watchdogs(const Setup *setup)
{
    for (guint i = 0; i < setup->watchdogs->len; i++) {
        const SetupWatchdog *device = &g_array_index(setup->watchdogs, SetupWatchdog, i);

        if (device->timeout_ms > 0 && device->problem == NULL) {
            ops_log(setup->ops, "watchdog %s (%s) was armed with %d s and disarmed", device->path,
                    device->driver, device->timeout_ms / 1000);
        }
    }
}

/* ------------------------------------------------------------------ the steps */

/* @value: NULL removes the key. @mark: exists until the daemon has read the change */
static bool
configure(const char *key, const char *value, const char *mark, GError **error)
{
    g_autoptr(GKeyFile) file = g_key_file_new();

    if (setup_exists(Q_CONF_FILE)
        && !g_key_file_load_from_file(file, Q_CONF_FILE, G_KEY_FILE_KEEP_COMMENTS, error)) {
        return q_prefix_error(error, Q_CONF_FILE ": ");
    }
    if (value != NULL) {
        g_key_file_set_string(file, "watchdog", key, value);
    } else {
        g_key_file_remove_key(file, "watchdog", key, NULL);
    }
    g_autofree char *text = g_key_file_to_data(file, NULL, NULL);
    if (!q_file_write_atomic(mark, "", 0, 0600, error)
        || !q_file_write_atomic(Q_CONF_FILE, text, strlen(text), 0644, error)
        || !q_service_restart("quorate-watchdogd", error)) {
        return false;
    }
    unlink(mark);
    return true;
}

bool
setup_accept_virtual(Setup *setup, GError **error)
{
    return configure("accept_virtual", "true", SETUP_RESTART_MARK, error);
}

bool
setup_enable_softdog(Setup *setup, GError **error)
{
    if (!ha_watchdog_enable_softdog(error)) {
        return false;
    }
    g_clear_pointer(&setup->watchdogs, g_array_unref);
    setup_gather_watchdog(setup);
    if (!setup->facts.has_watchdog) {
        ops_warn(setup->ops, "this node cannot run HA VMs: %s",
                 setup->facts.watchdog_problem != NULL
                     ? setup->facts.watchdog_problem
                     : "the module softdog did not load; see 'journalctl -u systemd-modules-load'");
    }
    return true;
}

static bool
link_device(const char *driver, GError **error)
{
    g_autofree char *rule = setup_watchdog_rule(driver, LINK_NAME);
    const QRunOptions options = { .timeout_ms = UDEV_MS };

    if (!q_file_make_dir(RULES_DIR, 0755, error)
        || !q_file_write_atomic(RULE, rule, strlen(rule), 0644, error)
        || !q_run_ok(SETUP_ARGV("udevadm", "control", "--reload"), &options, NULL, error)
        || !q_run_ok(SETUP_ARGV("udevadm", "trigger", "--settle", "--subsystem-match=watchdog"),
                     &options, NULL, error)) {
        return false;
    }
    g_autofree char *linked = watchdog_device_find_driver(LINK);
    return strcmp(linked, driver) == 0
           || q_set_error(error, Q_ERROR_IO, "udev has not linked " LINK " to the watchdog %s",
                          driver);
}

bool
setup_select_watchdog(Setup *setup, GError **error)
{
    const char *driver = setup->facts.watchdog_choice;
    g_autofree char *first = watchdog_device_find_driver(DEFAULT_DEVICE);

    if (driver == NULL || !setup->facts.has_watchdog) { /* softdog has failed, or needs no link */
        return true;
    }
    bool has_class = setup_exists(CLASS_DIR "/watchdog0") || strcmp(first, driver) != 0;
    if ((has_class && !link_device(driver, error))
        || !configure("device", has_class ? LINK : NULL, CHOICE_MARK, error)) {
        return false;
    }
    for (guint i = 0; i < setup->watchdogs->len; i++) {
        SetupWatchdog *device = &g_array_index(setup->watchdogs, SetupWatchdog, i);

        device->is_current = strcmp(device->driver, driver) == 0;
    }
    return true;
}
