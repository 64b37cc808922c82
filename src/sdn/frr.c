#include "sdn/frr.h"
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "sdn/forwarding.h"
#include "sdn/node.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/process.h"
#include "sys/service.h"

#define CONF "/etc/frr/frr.conf"
#define DAEMONS "/etc/frr/daemons"
#define PROGRAMS "/usr/lib/frr/"
#define BGPD_PID "/run/frr/bgpd.pid"
#define UNLOADED SDN_RUN_DIR "/frr.conf" /* the next text; it exists until FRR has loaded it */
#define NOTHING                                                                                    \
    SDN_FRR_MARK " No zone needs FRR.\nfrr defaults datacenter\nlog syslog informational\n"

enum { FILE_MAX_BYTES = 4 << 20, COMMAND_MS = 120000, BGPD_START_MS = 5000, BGPD_POLL_MS = 50 };

static char *
read_text(const char *path)
{
    char *text = q_file_read(path, FILE_MAX_BYTES, NULL, NULL);

    return text != NULL ? text : g_strdup("");
}

static bool
has_line(const char *text, const char *pattern)
{
    return g_regex_match_simple(pattern, text, G_REGEX_MULTILINE, 0);
}

char *
sdn_frr_obstacle(void)
{
    if (access(PROGRAMS "bgpd", X_OK) != 0 || access(PROGRAMS "frr-reload.py", X_OK) != 0) {
        return g_strdup("FRR is not installed: apt install frr frr-pythontools");
    }
    g_autofree char *text = read_text(CONF);
    return g_str_has_prefix(text, SDN_FRR_MARK) || !has_line(text, "^\\s*router\\s")
               ? NULL
               : g_strdup(CONF " configures a router and is not overwritten: move its content "
                               "to " CONF ".local");
}

static bool
bgpd_runs(void)
{
    g_autofree char *text = read_text(BGPD_PID);
    pid_t pid = (pid_t)g_ascii_strtoll(text, NULL, 10);

    return pid > 1 && q_process_alive(pid, q_process_start_ticks(pid));
}

static char *
whole_text(const char *text)
{
    g_autofree char *local = read_text(CONF ".local");

    return g_strconcat(text != NULL ? text : NOTHING, local,
                       *local == '\0' || g_str_has_suffix(local, "\n") ? "" : "\n", NULL);
}

bool
sdn_frr_is_current(const char *text)
{
    g_autofree char *present = read_text(CONF);

    if (text == NULL && !g_str_has_prefix(present, SDN_FRR_MARK)) {
        return true;
    }
    /* Once we have stepped back, the administrator's edits of the file stay. */
    if (text == NULL) {
        return g_str_has_prefix(present, NOTHING) && access(UNLOADED, F_OK) != 0;
    }
    g_autofree char *wanted = whole_text(text);
    return strcmp(present, wanted) == 0 && access(UNLOADED, F_OK) != 0 && bgpd_runs();
}

/* With the owner and mode that the package gave the file. */
static bool
replace_file(const char *path, const char *text, GError **error)
{
    struct stat old = { .st_mode = 0640 };
    bool existed = stat(path, &old) == 0 || stat(DAEMONS, &old) == 0;

    return q_file_write_atomic(path, text, strlen(text), old.st_mode & 0777, error)
           && (!existed || chown(path, old.st_uid, old.st_gid) == 0
               || q_set_error_errno(error, errno, "cannot set the owner of %s", path));
}

static bool
enable_bgpd(GError **error)
{
    g_autofree char *text = read_text(DAEMONS);

    if (has_line(text, "^bgpd=\"?yes")) {
        return true;
    }
    g_autoptr(GString) changed = g_string_new(text);
    if (g_string_replace(changed, "\nbgpd=no\n", "\nbgpd=yes\n", 1) == 0) {
        g_string_append(changed, "\nbgpd=yes\n");
    }
    return replace_file(DAEMONS, changed->str, error);
}

static bool
run(GError **error, const char *const *argv)
{
    g_autofree char *ignored = NULL;

    return q_run_ok(argv, &(QRunOptions){ .timeout_ms = COMMAND_MS }, &ignored, error);
}
#define RUN(error, ...) run(error, (const char *const[]){ __VA_ARGS__, NULL })

/* @verb: "start", or "restart" to stop what runs first */
static bool
control(const char *verb, GError **error)
{
    if (q_service_has_systemd()) {
        RUN(NULL, "systemctl", "reset-failed", "frr"); /* its unit allows three starts */
    }
    /* The daemons would keep our pipes open. */
    if (!(q_service_has_systemd()
              ? RUN(error, "systemctl", verb, "frr")
              : RUN(error, "sh", "-c", PROGRAMS "frrinit.sh restart > /dev/null 2>&1"))) {
        return false;
    }
    for (int64_t end_ms = q_clock_mono_ms() + BGPD_START_MS; !bgpd_runs();) {
        if (q_clock_mono_ms() > end_ms) {
            return q_set_error(error, Q_ERROR_IO, "bgpd does not run: see 'journalctl -u frr'");
        }
        g_usleep(BGPD_POLL_MS * G_TIME_SPAN_MILLISECOND);
    }
    return true;
}

static bool
load(bool is_needed, bool is_changed, GError **error)
{
    g_autoptr(GError) failed = NULL;

    if (!bgpd_runs()) {
        /* At boot its unit is about to start, with the right file. */
        return !is_needed || (!is_changed && control("start", NULL)) || control("restart", error);
    }
    /* zebra lists "no ip forwarding" as configuration, and a reload removes what the file lacks. */
    SdnForwarding forwarding = sdn_forwarding_save();
    bool reloaded = RUN(&failed, PROGRAMS "frr-reload.py", "--reload", CONF);
    if (!sdn_forwarding_restore(forwarding, error)) {
        return false;
    }
    if (reloaded) {
        return true;
    }
    q_warn("cannot reload FRR, restarting it: %s", failed->message);
    return control("restart", error);
}

static bool
install(const char *wanted, const char *present, GError **error)
{
    bool is_foreign = *present != '\0' && !g_str_has_prefix(present, SDN_FRR_MARK);

    if (!RUN(error, "vtysh", "--dryrun", "--inputfile", (UNLOADED))) {
        return q_prefix_error(error, "check " CONF ".local: ");
    }
    return (!is_foreign || replace_file(CONF ".before-quorate", present, error))
           && replace_file(CONF, wanted, error);
}

bool
sdn_frr_apply(const char *text, GError **error)
{
    g_autofree char *wanted = whole_text(text), *present = read_text(CONF);
    bool is_changed = strcmp(present, wanted) != 0;

    if (!q_file_write_atomic(UNLOADED, wanted, strlen(wanted), 0600, error)
        || (is_changed && !install(wanted, present, error)) || (text != NULL && !enable_bgpd(error))
        || !load(text != NULL, is_changed, error)) {
        return q_prefix_error(error, "cannot configure FRR: ");
    }
    unlink(UNLOADED);
    return true;
}
