#include "host/zfs_module.h"
#include <string.h>
#include <sys/stat.h>
#include "base/property_string.h"
#include "host/kernel.h"
#include "sys/file.h"
#include "sys/process.h"

#define EFI_DIR "/sys/firmware/efi/"
#define KSTAT_DIR "/proc/spl/kstat/zfs/"

enum { FILE_MAX_BYTES = 16 * 1024 * 1024, MODINFO_MS = 30000 };

/* Returns: (transfer full): "" if it cannot be read */
static char *
read_file(const char *root, const char *name, size_t *length)
{
    g_autofree char *path = g_strconcat(root, name, NULL);
    char *content = q_file_read(path, FILE_MAX_BYTES, length, NULL);

    *length = content != NULL ? *length : 0;
    return content != NULL ? content : g_strdup("");
}

static bool
file_has(const char *root, const char *name, const char *text)
{
    size_t length = 0;
    g_autofree char *content = read_file(root, name, &length);

    return strstr(content, text) != NULL;
}

static bool
exists(const char *root, const char *name)
{
    g_autofree char *path = g_strconcat(root, name, NULL);

    return g_file_test(path, G_FILE_TEST_EXISTS);
}

/* Fixed in 2.2.8 and 2.3.3. Debian reported it against its package 2.3.2-1, and ships 2.3.2-2. */
char *
zfs_module_send_fault(const char *root)
{
    size_t length = 0;
    g_autofree char *version = g_strchomp(read_file(root, "/sys/module/zfs/version", &length));

    return q_matches("2\\.([01]\\.\\d+|2\\.[0-7]|3\\.[01])(\\D.*)?|2\\.3\\.2-1(\\D.*)?", version)
               ? g_steal_pointer(&version)
               : NULL;
}

/* ------------------------------------------------------------------ the module's files */

/* A power cut during the installation leaves empty files.
 * Returns: (transfer full) (nullable): the path of zfs.ko, if all modules that it needs are there
 */
static char *
find_module(const char *root, const char *release)
{
    g_autofree char *directory = g_strconcat(root, "/lib/modules/", release, "/", NULL);
    size_t length = 0;
    g_autofree char *index = read_file(directory, "modules.dep", &length);
    const char *line = strstr(index, "/zfs.ko");

    /* A line names a module, a colon, and its dependencies. */
    while (line != NULL && line[strcspn(line, ": \n")] != ':') {
        line = strstr(line + 1, "/zfs.ko");
    }
    if (line == NULL) {
        return NULL;
    }
    while (line > index && line[-1] != '\n') {
        line--;
    }
    g_autofree char *text = g_strndup(line, strcspn(line, "\n"));
    if (strstr(text, "/spl.ko") == NULL) { /* depmod could not read one of the two */
        return NULL;
    }
    g_auto(GStrv) names = g_strsplit_set(text, ": ", -1);
    for (char **name = names; *name != NULL; name++) {
        g_autofree char *path = g_strconcat(directory, *name, NULL);
        struct stat file;

        if (**name != '\0' && (stat(path, &file) != 0 || file.st_size == 0)) {
            return NULL;
        }
    }
    return g_strconcat(directory, names[0], NULL);
}

bool
zfs_module_exists(const char *root, const char *release)
{
    g_autofree char *path = find_module(root, release);

    return path != NULL;
}

static bool
uses_dkms(const char *root)
{
    g_autofree char *sources = g_strconcat(root, "/usr/src/", NULL);
    g_autoptr(GPtrArray) names = q_dir_names(sources, "zfs-*");

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *name = g_strconcat(names->pdata[i], "/dkms.conf", NULL);

        if (exists(sources, name)) {
            return true;
        }
    }
    return false;
}

bool
zfs_module_is_installed(const char *root, const char *running)
{
    return exists(root, "/sys/module/zfs") || uses_dkms(root) || zfs_module_exists(root, running);
}

bool
zfs_module_has_pools(const char *root)
{
    g_autofree char *directory = g_strconcat(root, KSTAT_DIR, NULL);
    g_autoptr(GPtrArray) names = q_dir_names(directory, "*");

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *name = g_strconcat(names->pdata[i], "/state", NULL);

        if (exists(directory, name)) {
            return true;
        }
    }
    return false;
}

/* ------------------------------------------------------------------ its signature */

/* Debian's kernels lock themselves down under Secure Boot. Source: kernel_lockdown(7) */
static bool
demands_signature(const char *root)
{
    return file_has(root, "/sys/kernel/security/lockdown", "[integrity]")
           || file_has(root, "/sys/kernel/security/lockdown", "[confidentiality]")
           || file_has(root, "/sys/module/module/parameters/sig_enforce", "Y");
}

/* Returns: (transfer full) (nullable): the serial number of the certificate in hexadecimal digits,
 * "" without a signature, and NULL if that is unknown */
static char *
read_key(const char *module)
{
    g_autofree char *found = g_find_program_in_path("modinfo");
    const char *const argv[] = { found != NULL ? found : "/sbin/modinfo", "-F", "sig_key", module,
                                 NULL };
    g_autofree char *out = NULL;

    if (!q_run_ok(argv, &(QRunOptions){ .timeout_ms = MODINFO_MS }, &out, NULL)) {
        return NULL;
    }
    GString *digits = g_string_new(NULL);
    for (const char *c = out; *c != '\0'; c++) {
        g_string_append_len(digits, c, g_ascii_isxdigit(*c) ? 1 : 0);
    }
    return g_string_free(digits, FALSE);
}

/* The lists of the machine owner and of the firmware hold certificates in DER. */
static bool
is_enrolled(const char *root, const char *key)
{
    static const char *const lists[] = {
        EFI_DIR "mok-variables/MokListRT",
        EFI_DIR "efivars/MokListRT-605dab50-e046-4300-abb6-3dd810dd8b23",
        EFI_DIR "efivars/db-d719b2cb-3d3a-4596-a3bc-dad00e67656f",
    };
    g_autoptr(GString) serial = g_string_new(NULL);

    for (; key[0] != '\0' && key[1] != '\0'; key += 2) {
        g_string_append_c(serial,
                          (char)(g_ascii_xdigit_value(key[0]) * 16 + g_ascii_xdigit_value(key[1])));
    }
    for (size_t i = 0; i < G_N_ELEMENTS(lists); i++) {
        size_t length = 0;
        g_autofree char *list = read_file(root, lists[i], &length);

        if (memmem(list, length, serial->str, serial->len) != NULL) {
            return true;
        }
    }
    return false;
}

static ZfsModuleState
read_state(const char *root, const char *release)
{
    g_autofree char *module = find_module(root, release);

    if (module == NULL) {
        return ZFS_MODULE_MISSING;
    }
    g_autofree char *key = demands_signature(root) ? read_key(module) : NULL;
    if (key != NULL && *key == '\0') {
        return ZFS_MODULE_UNSIGNED;
    }
    /* Keys that are built into the kernel cannot be listed before it runs. They sign the modules
     * that come with it, and without UEFI there are no others. */
    return key == NULL || strstr(module, "/updates/") == NULL || !exists(root, EFI_DIR)
                   || is_enrolled(root, key)
               ? ZFS_MODULE_OK
               : ZFS_MODULE_UNTRUSTED;
}

/* ------------------------------------------------------------------ the next boot */

ZfsBoot
zfs_boot_read(const char *root, const char *running)
{
    ZfsBoot boot = { .kernel = kernel_next(root, running), .uses_dkms = uses_dkms(root) };
    g_autofree char *image = kernel_package_version(root, "image", boot.kernel);
    g_autofree char *headers = kernel_package_version(root, "headers", boot.kernel);

    boot.state = read_state(root, boot.kernel);
    boot.lacks_headers = !kernel_has_headers(root, boot.kernel);
    boot.lacks_later_headers = image != NULL && headers == NULL;
    return boot;
}

void
zfs_boot_clear(ZfsBoot *boot)
{
    g_clear_pointer(&boot->kernel, g_free);
}

char *
zfs_boot_fault(const ZfsBoot *boot)
{
    static const char *const causes[] = {
        [ZFS_MODULE_MISSING] = "has no ZFS module",
        [ZFS_MODULE_UNSIGNED] = "would reject its ZFS module, which is not signed",
        [ZFS_MODULE_UNTRUSTED] = "would reject its ZFS module, whose key is not enrolled",
    };

    return boot->state != ZFS_MODULE_OK ? g_strdup_printf("kernel %s, which boots next, %s",
                                                          boot->kernel, causes[boot->state])
                                        : NULL;
}

char *
zfs_boot_warning(const ZfsBoot *boot)
{
    if (boot->uses_dkms && boot->lacks_later_headers) {
        return g_strdup_printf("linux-headers-%s is not installed, so DKMS will skip new kernels",
                               kernel_flavour(boot->kernel));
    }
    return boot->uses_dkms && boot->lacks_headers
               ? g_strdup_printf("linux-headers-%s is not installed, so DKMS cannot build an "
                                 "update of OpenZFS",
                                 boot->kernel)
               : NULL;
}

char *
zfs_boot_remedy(const ZfsBoot *boot)
{
    switch (boot->state) {
    case ZFS_MODULE_UNSIGNED:
        return g_strdup_printf("rebuild the module with 'dpkg-reconfigure zfs-dkms', and check it "
                               "with 'modinfo -k %s -F signer zfs'",
                               boot->kernel);
    case ZFS_MODULE_UNTRUSTED:
        return g_strdup("run 'mokutil --import /var/lib/dkms/mok.pub', reboot and confirm the key "
                        "at the machine's console");
    case ZFS_MODULE_MISSING:
        return g_strdup_printf("build the module with 'pvecm setup', or with 'apt install "
                               "linux-headers-%s && dkms autoinstall -k %s'",
                               boot->kernel, boot->kernel);
    case ZFS_MODULE_OK:
        break;
    }
    return g_strdup("run 'pvecm setup', which installs the headers");
}
