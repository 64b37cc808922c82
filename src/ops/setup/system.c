#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>
#include "ops/setup/apt.h"
#include "ops/setup/setup_priv.h"
#include "sys/process.h"
#include "sys/service.h"
#include "sys/wait.h"

#define APT_DIR "/etc/apt"
#define APT_SCRATCH "/var/cache/quorate-setup"
#define ZFS_TOOLS "zfsutils-linux", "zfs-zed"
#define APT_LOG Q_LOG_DIR "/setup.log"
#define ZFS_MODULE "/sys/module/zfs"
#define ARC_FILE "/etc/modprobe.d/quorate-zfs.conf"
#define SECURE_BOOT "/sys/firmware/efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c"
#define APT_INSTALL(...)                                                                           \
    SETUP_ARGV("apt-get", "install", "-qy", "--no-remove", "--no-install-recommends", "-o",        \
               "DPkg::Lock::Timeout=600", "-o", "DPkg::Options::=--force-confold", __VA_ARGS__)

enum {
    FILE_MAX_BYTES = 1024 * 1024,
    INSTALL_MS = 4 * 3600 * 1000,
    CLOCK_WAIT_S = 60,
    CLOCK_POLL_MS = 1000
};

static const char *const time_services[] = { "chrony", "ntpsec", "openntpd", "systemd-timesyncd" };

bool
setup_write_in_place(const char *path, const char *text, GError **error)
{
    g_autofree char *echoed = NULL;

    return q_run_ok(SETUP_ARGV("tee", path), &(QRunOptions){ .input = text }, &echoed, error);
}

static bool
prints(const char *const *argv, const char *text)
{
    g_autofree char *out = setup_output(argv);

    return strstr(out, text) != NULL;
}

/* ------------------------------------------------------------------ apt */

static bool
apt_offers(const char *package)
{
    return prints(SETUP_ARGV("apt-cache", "show", package), "\nFilename:");
}

/* The installer's DVD has contrib, but is about to be disabled. */
static bool
lacks_contrib(void)
{
    return !prints(SETUP_ARGV("apt-cache", "madison", "zfs-dkms"), "| http");
}

/* The output goes to a file, so that the command survives the loss of the terminal. */
static bool
run_logged(Setup *setup, const char *const *argv, GError **error)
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

static void
try_logged(Setup *setup, const char *const *argv)
{
    g_autoptr(GError) error = NULL;

    if (!run_logged(setup, argv, &error)) {
        ops_warn(setup->ops, "continuing after a failure; %s", error->message);
    }
}

static bool
prepare_apt(Setup *setup, bool add_contrib, GError **error)
{
    if (!setup_apt_edit(APT_DIR, APT_DIR, &(SetupSources){ .add_contrib = add_contrib }, error)) {
        return false;
    }
    /* The first completes an interrupted run. The second also fails for an unrelated source. */
    try_logged(setup, SETUP_ARGV("dpkg", "--force-confold", "--configure", "--pending"));
    try_logged(setup, SETUP_ARGV("apt-get", "update", "-q"));
    return true;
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
         && (!prepare_apt(setup, false, &cause)
             || !run_logged(setup, APT_INSTALL(service), &cause)))
        || !run_logged(setup, SETUP_ARGV("systemctl", "enable", "--now", service), &cause)) {
        ops_warn(setup->ops, "continuing without time synchronization; %s", cause->message);
        return true;
    }
    QWait wait = q_wait_begin(CLOCK_WAIT_S * 1000, CLOCK_POLL_MS);
    while (setup->facts.clock_differs
           && !prints(SETUP_ARGV("timedatectl", "show"), "NTPSynchronized=yes")
           && q_wait_pause(&wait, NULL)) {
    }
    return true;
}

/* ------------------------------------------------------------------ OpenZFS */

typedef struct {
    const char *running; /* the package for the running kernel */
    const char *future;  /* the metapackage, with which DKMS builds for each later kernel */
    bool are_installed;
} Headers;

static Headers
find_headers(Setup *setup)
{
    struct utsname kernel;

    uname(&kernel);
    g_autofree char *build = g_strdup_printf("/lib/modules/%s/build/Makefile", kernel.release);
    const char *flavour = kernel.release; /* 6.1.0-28-cloud-amd64, 6.12.43+deb13-amd64 */
    while (g_ascii_isdigit(*flavour) && strchr(flavour, '-') != NULL) {
        flavour = strchr(flavour, '-') + 1;
    }
    return (Headers){ setup_keep(setup, g_strconcat("linux-headers-", kernel.release, NULL)),
                      setup_keep(setup, g_strconcat("linux-headers-", flavour, NULL)),
                      setup_exists(build) };
}

static bool
has_zfs_module(void)
{
    return setup_exists(ZFS_MODULE) || setup_succeeds(SETUP_ARGV("modinfo", "zfs"));
}

static bool
rejects_dkms(void)
{
    size_t length = 0;
    g_autofree char *variable = q_file_read(SECURE_BOOT, FILE_MAX_BYTES, &length, NULL);
    g_autofree char *lockdown = q_file_read_or_empty("/sys/kernel/security/lockdown");
    const char *const *test = SETUP_ARGV("mokutil", "--test-key", "/var/lib/dkms/mok.pub");

    /* The value follows four bytes of attributes. */
    return variable != NULL && length > 4 && variable[4] == 1 && strstr(lockdown, "[none]") == NULL
           && !prints(test, "already enrolled") && !prints(test, "already in db")
           && !prints(test, "trusted keyring");
}

static void
gather_zfs(Setup *setup)
{
    SetupFacts *facts = &setup->facts;
    g_autofree char *tool = g_find_program_in_path("zpool");
    g_autofree char *state =
        setup_output(SETUP_ARGV("dpkg-query", "-Wf", "${db:Status-Status}", "zfsutils-linux"));
    bool is_partial = q_is_word_of("half-installed unpacked half-configured", state);
    bool has_module = has_zfs_module(), is_loaded = setup_exists(ZFS_MODULE);

    facts->zfs = tool == NULL || is_partial || !has_module ? SETUP_ZFS_MISSING
                 : is_loaded                               ? SETUP_ZFS_USABLE
                                                           : SETUP_ZFS_UNLOADED;
    facts->rejects_dkms = !is_loaded && rejects_dkms();
    facts->has_arc_limit = prints(SETUP_ARGV("modprobe", "--showconfig"), "zfs_arc_max=");
    facts->memory_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
}

/* The host's own package lists may be old, or come from the installer's DVD. */
static void
check_zfs_packages(Setup *setup)
{
    Headers headers = find_headers(setup);
    const char *const packages[] = { ZFS_TOOLS, has_zfs_module() ? NULL : "zfs-dkms",
                                     headers.are_installed ? NULL : headers.running, NULL };
    g_autoptr(GError) error = NULL;

    ops_log(setup->ops, "checking that apt's mirror has OpenZFS");
    if (setup_apt_check(APT_DIR, APT_SCRATCH, lacks_contrib(), packages, &error)) {
        setup->apt_is_checked = true;
    } else if (strstr(q_error_quote(error), headers.running) != NULL) {
        setup->facts.missing_headers = headers.running;
    } else {
        setup->facts.apt_problem = setup_keep(setup, g_strdup(error->message));
    }
}

void
setup_gather_system(Setup *setup)
{
    SetupFacts *facts = &setup->facts;
    SetupSources sources = { 0 };

    if (facts->shares_system) { /* only zfs-fuse; OpenZFS's tools could load their module */
        bool runs = setup_succeeds(SETUP_ARGV("pgrep", "-x", "zfs-fuse"));

        facts->zfs = runs ? SETUP_ZFS_USABLE : SETUP_ZFS_MISSING;
        return;
    }
    const char *service = find_time_service();
    facts->time = service == NULL              ? SETUP_TIME_MISSING
                  : q_service_running(service) ? SETUP_TIME_RUNS
                                               : SETUP_TIME_STOPPED;
    if (facts->disk_count > 0) {
        gather_zfs(setup);
    }
    if (facts->time == SETUP_TIME_MISSING || facts->zfs == SETUP_ZFS_MISSING) {
        setup_apt_edit(APT_DIR, NULL, &sources, NULL);
        facts->lacks_mirror = !sources.has_mirror && !apt_offers("zfs-dkms");
    }
    if (facts->zfs == SETUP_ZFS_MISSING && !facts->lacks_mirror && !setup->apt_is_checked) {
        check_zfs_packages(setup);
    }
}

bool
setup_limit_arc(Setup *setup, GError **error)
{
    g_autofree char *bytes = g_strdup_printf("%" G_GUINT64_FORMAT "\n", setup->plan->arc_bytes);
    g_autofree char *line = g_strconcat("options zfs zfs_arc_max=", bytes, NULL);
    const char *parameter = ZFS_MODULE "/parameters/zfs_arc_max";

    return (!setup_exists(parameter) || setup_write_in_place(parameter, bytes, error))
           && q_file_make_dir("/etc/modprobe.d", 0755, error)
           && q_file_write_atomic(ARC_FILE, line, strlen(line), 0644, error);
}

static bool
build_zfs_module(Setup *setup, GError **error)
{
    Headers headers = find_headers(setup);

    return (headers.are_installed || run_logged(setup, APT_INSTALL(headers.running), error))
           && (!apt_offers(headers.future) || run_logged(setup, APT_INSTALL(headers.future), error))
           && run_logged(setup, APT_INSTALL("zfs-dkms"), error)
           && (has_zfs_module() || run_logged(setup, SETUP_ARGV("dkms", "autoinstall"), error));
}

bool
setup_install_zfs(Setup *setup, GError **error)
{
    bool installs = setup->facts.zfs == SETUP_ZFS_MISSING;

    if (installs
        && (!prepare_apt(setup, lacks_contrib(), error)
            || (!has_zfs_module() && !build_zfs_module(setup, error)))) {
        return false;
    }
    /* The services of the tools start only if the module is loaded. */
    return run_logged(setup, SETUP_ARGV("modprobe", "zfs"), error)
           && (!installs || run_logged(setup, APT_INSTALL(ZFS_TOOLS), error));
}
