#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "ops/setup/apt.h"
#include "ops/setup/setup_priv.h"
#include "sys/process.h"
#include "sys/service.h"
#include "sys/wait.h"

#define APT_LOG Q_LOG_DIR "/setup.log"

enum { INSTALL_MS = 4 * 3600 * 1000, CLOCK_WAIT_S = 60, CLOCK_POLL_MS = 1000 };

static const char *const time_services[] = { "chrony", "ntpsec", "openntpd", "systemd-timesyncd" };

bool
setup_write_in_place(const char *path, const char *text, GError **error)
{
    g_autofree char *echoed = NULL;

    return q_run_ok(SETUP_ARGV("tee", path), &(QRunOptions){ .input = text }, &echoed, error);
}

bool
setup_prints(const char *const *argv, const char *text)
{
    g_autofree char *out = setup_output(argv);

    return strstr(out, text) != NULL;
}

/* ------------------------------------------------------------------ apt */

bool
setup_lacks_mirror(void)
{
    SetupSources sources = { 0 };

    setup_apt_edit(SETUP_APT_DIR, NULL, &sources, NULL);
    return !sources.has_mirror
           && !setup_prints(SETUP_ARGV("apt-cache", "show", "zfs-dkms"), "\nFilename:");
}

/* The output goes to a file, so that the command survives the loss of the terminal. */
bool
setup_run_logged(Setup *setup, const char *const *argv, GError **error)
{
    g_autofree char *command = g_strjoinv(" ", (char **)argv);

    g_assert(!setup->facts.shares_system);
    if (!q_file_make_dir(Q_LOG_DIR, 0755, error)) {
        return false;
    }
    const QRunOptions options = {
        .timeout_ms = INSTALL_MS,
        .env = SETUP_ARGV("DEBIAN_FRONTEND=noninteractive", "NEEDRESTART_SUSPEND=1"),
        .output_fd = open(APT_LOG, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640),
    };
    if (options.output_fd < 0) {
        return q_set_error_errno(error, errno, "cannot open " APT_LOG);
    }
    ops_log(setup->ops, "%s", command);
    bool done = q_run_ok(argv, &options, NULL, error);
    close(options.output_fd);
    return done || q_prefix_error(error, "see " APT_LOG ": ");
}

void
setup_try_logged(Setup *setup, const char *const *argv)
{
    g_autoptr(GError) error = NULL;

    if (!setup_run_logged(setup, argv, &error)) {
        ops_warn(setup->ops, "continuing after a failure; %s", error->message);
    }
}

bool
setup_prepare_apt(Setup *setup, bool add_contrib, GError **error)
{
    if (!setup_apt_edit(SETUP_APT_DIR, SETUP_APT_DIR, &(SetupSources){ .add_contrib = add_contrib },
                        error)) {
        return false;
    }
    /* The first completes an interrupted run. The second also fails for an unrelated source. */
    setup_try_logged(setup, SETUP_ARGV("dpkg", "--force-confold", "--configure", "--pending"));
    setup_try_logged(setup, SETUP_ARGV("apt-get", "update", "-q"));
    return true;
}

bool
setup_apt_install(Setup *setup, const char *const *packages, GError **error)
{
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();

    g_strv_builder_add_many(words, "apt-get", "install", "-qy", "--no-remove",
                            "--no-install-recommends", "-o", "DPkg::Lock::Timeout=600", "-o",
                            "DPkg::Options::=--force-confold", NULL);
    g_strv_builder_addv(words, (const char **)packages);
    g_auto(GStrv) argv = g_strv_builder_end(words);
    return setup_run_logged(setup, (const char *const *)argv, error);
}

/* ------------------------------------------------------------------ time */

/* Returns: (nullable): the installed service. Their packages conflict. */
static const char *
find_time_service(void)
{
    for (size_t i = 0; i < G_N_ELEMENTS(time_services); i++) {
        g_autofree char *unit = g_strdup_printf("/lib/systemd/system/%s.service", time_services[i]);

        if (setup_exists(unit)) {
            return time_services[i];
        }
    }
    return NULL;
}

bool
setup_start_time(Setup *setup, GError **error)
{
    const char *installed = find_time_service();
    const char *service = installed != NULL ? installed : "systemd-timesyncd";
    g_autoptr(GError) cause = NULL;

    if ((installed == NULL
         && (!setup_prepare_apt(setup, false, &cause)
             || !setup_apt_install(setup, SETUP_ARGV(service), &cause)))
        || !setup_run_logged(setup, SETUP_ARGV("systemctl", "enable", "--now", service), &cause)) {
        ops_warn(setup->ops, "continuing without time synchronization; %s", cause->message);
        return true;
    }
    QWait wait = q_wait_begin(CLOCK_WAIT_S * 1000, CLOCK_POLL_MS);
    while (setup->facts.clock_differs
           && !setup_prints(SETUP_ARGV("timedatectl", "show"), "NTPSynchronized=yes")
           && q_wait_pause(&wait, NULL)) {
    }
    return true;
}

/* ------------------------------------------------------------------ the facts */

void
setup_gather_system(Setup *setup)
{
    SetupFacts *facts = &setup->facts;

    if (facts->shares_system) { /* only zfs-fuse; OpenZFS's tools could load their module */
        bool runs = setup_succeeds(SETUP_ARGV("pgrep", "-x", "zfs-fuse"));

        facts->zfs = runs ? SETUP_ZFS_USABLE : SETUP_ZFS_MISSING;
        return;
    }
    const char *service = find_time_service();
    facts->time = service == NULL              ? SETUP_TIME_MISSING
                  : q_service_running(service) ? SETUP_TIME_RUNS
                                               : SETUP_TIME_STOPPED;
    facts->lacks_mirror = facts->time == SETUP_TIME_MISSING && setup_lacks_mirror();
    setup_gather_zfs(setup);
}
