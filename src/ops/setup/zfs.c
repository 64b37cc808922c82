#include <string.h>
#include <unistd.h>
#include "base/property_string.h"
#include "host/kernel.h"
#include "host/zfs_module.h"
#include "ops/setup/apt.h"
#include "ops/setup/setup_priv.h"
#include "setup/packages.h"

#define APT_SCRATCH "/var/cache/quorate-setup"
#define ZFS_MODULE "/sys/module/zfs"
#define ARC_FILE "/etc/modprobe.d/quorate-zfs.conf"
#define SECURE_BOOT "/sys/firmware/efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c"

enum { FILE_MAX_BYTES = 1024 * 1024 };

/* The installer's DVD has contrib, but is about to be disabled. */
static bool
lacks_contrib(void)
{
    return !setup_prints(SETUP_ARGV("apt-cache", "madison", "zfs-dkms"), "| http");
}

static bool
has_running_module(const char *running)
{
    return setup_exists(ZFS_MODULE) || zfs_module_exists("", running);
}

static bool
lacks_tools(void)
{
    g_autofree char *tool = g_find_program_in_path("zpool");
    g_autofree char *state =
        setup_output(SETUP_ARGV("dpkg-query", "-Wf", "${db:Status-Status}", "zfsutils-linux"));

    return tool == NULL || q_is_word_of("half-installed unpacked half-configured", state);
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
           && !setup_prints(test, "already enrolled") && !setup_prints(test, "already in db")
           && !setup_prints(test, "trusted keyring");
}

/* ------------------------------------------------------------------ the choice of packages */

/* What the host needs, whatever apt offers. */
typedef struct {
    const char *running;
    const ZfsBoot *boot;
    const char *unbuilt[3]; /* the kernels without a module */
} Needs;

/* Returns: (nullable): a kernel for which the zfs-dkms of @record does not build */
static const char *
find_unsupported(const Needs *needs, const char *record)
{
    for (const char *const *kernel = needs->unbuilt; *kernel != NULL; kernel++) {
        if (!setup_zfs_supports(record, *kernel)) {
            return *kernel;
        }
    }
    return NULL;
}

/* The tools have to come from the suite of the module.
 * Returns: "" for apt's own choice, or the suite; NULL if no version supports the kernels */
static const char *
choose_suite(Setup *setup, SetupApt *apt, const Needs *needs)
{
    g_autofree char *usual = setup_apt_query(apt, "show", "zfs-dkms");
    g_autofree char *versions = setup_apt_query(apt, "madison", "zfs-dkms");
    g_autofree char *suite = setup_backports_suite(versions);
    const char *kernel = find_unsupported(needs, usual);

    if (kernel == NULL && (suite == NULL || !setup_is_backport(usual))) {
        return "";
    }
    if (suite != NULL) {
        g_autofree char *package = g_strconcat("zfs-dkms/", suite, NULL);
        g_autofree char *backport = setup_apt_query(apt, "show", package);

        if ((kernel = find_unsupported(needs, backport)) == NULL) {
            return setup_keep(setup, g_steal_pointer(&suite));
        }
    }
    setup->zfs.unsupported_kernel = setup_keep(setup, g_strdup(kernel));
    return NULL;
}

static void
add_word(Setup *setup, GPtrArray *words, const char *start, const char *end)
{
    char *word = setup_keep(setup, g_strconcat(start, end, NULL));

    if (!g_ptr_array_find_with_equal_func(words, word, g_str_equal, NULL)) {
        g_ptr_array_add(words, word);
    }
}

static void
choose_headers(Setup *setup, SetupApt *apt, const Needs *needs)
{
    const char *next = needs->boot->kernel;
    g_autofree char *later = g_strconcat("linux-headers-", kernel_flavour(next), NULL);
    g_autofree char *installed = kernel_package_version("", "headers", next);
    g_autofree char *image = kernel_package_version("", "image", next);
    g_autofree char *versions = setup_apt_query(apt, "madison", later);
    g_autofree char *argument = setup_headers_argument(later, versions, image);
    g_autofree char *own = g_strconcat("linux-headers-", next, NULL);
    g_autofree char *own_versions = setup_apt_query(apt, "madison", own);

    for (const char *const *kernel = needs->unbuilt; *kernel != NULL; kernel++) {
        if (!kernel_has_headers("", *kernel)) {
            add_word(setup, setup->zfs.headers, "linux-headers-", *kernel);
        }
    }
    /* Mirrors drop old kernels. One that has its module can do without headers. */
    if (needs->boot->lacks_headers && *own_versions != '\0') {
        add_word(setup, setup->zfs.headers, own, NULL);
    }
    if (installed == NULL && argument != NULL) {
        add_word(setup, setup->zfs.headers, argument, NULL);
    }
}

static void
simulate(Setup *setup, SetupApt *apt)
{
    SetupZfsPackages *zfs = &setup->zfs;
    g_autoptr(GPtrArray) all = g_ptr_array_copy(zfs->headers, NULL, NULL);
    g_autoptr(GError) error = NULL;

    g_ptr_array_extend(all, zfs->module, NULL, NULL);
    for (guint i = 0; i < zfs->tools->len; i++) {
        add_word(setup, all, zfs->tools->pdata[i], NULL);
    }
    g_ptr_array_add(all, NULL);
    zfs->all = setup_keep(setup, g_strjoinv(" ", (char **)all->pdata));
    if (setup_apt_simulate(apt, (const char *const *)all->pdata, &error)) {
        return;
    }
    for (guint i = 0; i < zfs->headers->len; i++) {
        g_autofree char *versions = setup_apt_query(apt, "madison", zfs->headers->pdata[i]);

        if (q_matches("linux-headers-\\d.*", zfs->headers->pdata[i]) && *versions == '\0'
            && !setup_apt_has_failed(apt)) {
            zfs->missing_headers = zfs->headers->pdata[i];
            return;
        }
    }
    zfs->apt_problem = setup_keep(setup, g_strdup(error->message));
}

/* The host's own package lists may be old, or come from the installer's DVD. */
static void
choose_packages(Setup *setup, const Needs *needs)
{
    SetupZfsPackages *zfs = &setup->zfs;
    g_autoptr(GError) error = NULL;

    ops_log(setup->ops, "checking that apt's mirror has OpenZFS");
    zfs->headers = g_ptr_array_new();
    zfs->module = g_ptr_array_new();
    zfs->tools = g_ptr_array_new();
    g_autoptr(SetupApt) apt = setup_apt_open(SETUP_APT_DIR, APT_SCRATCH, true, &error);
    if (apt == NULL) {
        zfs->apt_problem = setup_keep(setup, g_strdup(error->message));
        return;
    }
    const char *suite = choose_suite(setup, apt, needs);
    if (suite == NULL) {
        return;
    }
    bool builds = needs->unbuilt[0] != NULL;
    zfs->is_backport = *suite != '\0' && (builds || lacks_tools());
    if (builds || needs->boot->uses_dkms) {
        choose_headers(setup, apt, needs);
    }
    if (builds) {
        add_word(setup, zfs->module, "zfs-dkms", NULL);
    }
    if (lacks_tools() || zfs->is_backport) {
        add_word(setup, zfs->tools, "zfsutils-linux", NULL);
        add_word(setup, zfs->tools, "zfs-zed", NULL);
    }
    /* With "NAME/SUITE", apt would take some of the libraries from the stable suite, and fail. */
    if (zfs->is_backport) {
        add_word(setup, zfs->tools, "--target-release=", suite);
    }
    if (zfs->is_backport && builds) {
        add_word(setup, zfs->module, "--target-release=", suite);
    }
    simulate(setup, apt);
}

void
setup_zfs_packages_clear(SetupZfsPackages *zfs)
{
    g_clear_pointer(&zfs->headers, g_ptr_array_unref);
    g_clear_pointer(&zfs->module, g_ptr_array_unref);
    g_clear_pointer(&zfs->tools, g_ptr_array_unref);
    *zfs = (SetupZfsPackages){ 0 };
}

/* ------------------------------------------------------------------ the facts */

static void
gather_packages(Setup *setup, const char *running, const ZfsBoot *boot)
{
    SetupFacts *facts = &setup->facts;
    const SetupZfsPackages *zfs = &setup->zfs;
    Needs needs = { running, boot, { NULL } };
    size_t count = 0;

    if (!has_running_module(running)) {
        needs.unbuilt[count++] = running;
    }
    if (boot->state == ZFS_MODULE_MISSING) {
        needs.unbuilt[count] = boot->kernel;
    }
    facts->lacks_mirror = setup_lacks_mirror();
    if (!facts->lacks_mirror && zfs->headers == NULL) {
        choose_packages(setup, &needs);
    }
    facts->zfs_packages = zfs->all;
    facts->zfs_is_backport = zfs->is_backport;
    facts->unsupported_kernel = zfs->unsupported_kernel;
    facts->missing_headers = zfs->missing_headers;
    facts->apt_problem = zfs->apt_problem;
}

void
setup_gather_zfs(Setup *setup)
{
    SetupFacts *facts = &setup->facts;
    g_autofree char *running = kernel_running();

    if (facts->disk_count == 0 && !zfs_module_is_installed("", running)) {
        return;
    }
    g_auto(ZfsBoot) boot = zfs_boot_read("", running);
    bool is_loaded = setup_exists(ZFS_MODULE), is_missing = boot.state == ZFS_MODULE_MISSING;

    facts->zfs = lacks_tools() || !has_running_module(running) ? SETUP_ZFS_MISSING
                 : is_loaded                                   ? SETUP_ZFS_USABLE
                                                               : SETUP_ZFS_UNLOADED;
    facts->rejects_dkms = !is_loaded && rejects_dkms();
    facts->has_arc_limit = setup_prints(SETUP_ARGV("modprobe", "--showconfig"), "zfs_arc_max=");
    facts->memory_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    facts->next_lacks_zfs = is_missing;
    facts->zfs_gap =
        setup_keep(setup, is_missing ? zfs_boot_fault(&boot) : zfs_boot_warning(&boot));
    if (!is_missing && boot.state != ZFS_MODULE_OK) {
        g_autofree char *fault = zfs_boot_fault(&boot), *remedy = zfs_boot_remedy(&boot);

        facts->zfs_rejection = setup_keep(setup, g_strconcat(fault, "; ", remedy, NULL));
    }
    if (facts->zfs_gap != NULL || (facts->disk_count > 0 && facts->zfs == SETUP_ZFS_MISSING)) {
        gather_packages(setup, running, &boot);
    }
}

/* ------------------------------------------------------------------ the steps */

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
install(Setup *setup, const GPtrArray *packages, GError **error)
{
    g_autoptr(GPtrArray) words = g_ptr_array_copy((GPtrArray *)packages, NULL, NULL);

    g_ptr_array_add(words, NULL);
    return packages->len == 0 || setup_apt_install(setup, (const char *const *)words->pdata, error);
}

/* DKMS believes its own records, also if the module's files or modules.dep are damaged. */
static bool
build_module(Setup *setup, const char *kernel, GError **error)
{
    g_autofree char *status = setup_output(SETUP_ARGV("dkms", "status", "-m", "zfs"));
    g_autofree char *module = g_strndup(status, strcspn(status, ",:"));
    bool is_known = q_matches("zfs/\\S+", module);

    if (!zfs_module_exists("", kernel)
        && !setup_run_logged(setup,
                             is_known
                                 ? SETUP_ARGV("dkms", "install", "--force", module, "-k", kernel)
                                 : SETUP_ARGV("dkms", "autoinstall", "-k", kernel),
                             error)) {
        return false;
    }
    return zfs_module_exists("", kernel)
           || q_set_error(error, Q_ERROR_IO, "DKMS has built no ZFS module for kernel %s", kernel);
}

static bool
install_module(Setup *setup, GError **error)
{
    const SetupZfsPackages *zfs = &setup->zfs;
    g_autofree char *running = kernel_running();

    if (!setup_prepare_apt(setup, zfs->is_backport || lacks_contrib(), error)) {
        return false;
    }
    /* New headers start a build, which an OpenZFS that is too old for them would fail. The old
     * tools conflict with the new module. */
    if (zfs->is_backport && zfs_module_is_installed("", running)) {
        g_autoptr(GPtrArray) both = g_ptr_array_copy(zfs->module, NULL, NULL);

        g_ptr_array_extend(both, zfs->tools, NULL, NULL);
        if (!install(setup, both, error)) {
            return false;
        }
    }
    if (!install(setup, zfs->headers, error) || !install(setup, zfs->module, error)) {
        return false;
    }
    g_autofree char *next = kernel_next("", running); /* headers may have brought a kernel */
    return (has_running_module(running) || build_module(setup, running, error))
           && build_module(setup, next, error);
}

bool
setup_install_zfs(Setup *setup, GError **error)
{
    bool installs = setup->plan->installs_zfs;

    /* The services of the tools start only if the module is loaded. */
    bool done = (!installs || install_module(setup, error))
                && (setup->facts.disk_count == 0
                    || setup_run_logged(setup, SETUP_ARGV("modprobe", "zfs"), error))
                && (!installs || install(setup, setup->zfs.tools, error));

    setup_zfs_packages_clear(&setup->zfs);
    return done;
}
