#include "host/kernel.h"
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>
#include "base/property_string.h"
#include "host/grub.h"
#include "sys/file.h"
#include "sys/process.h"

#define IMAGE_PREFIX "vmlinuz-"

enum { DPKG_MS = 30000, GRUB_MAX_BYTES = 4 * 1024 * 1024 };

char *
kernel_running(void)
{
    struct utsname name = { 0 };

    uname(&name);
    return g_strdup(name.release);
}

const char *
kernel_flavour(const char *release)
{
    const char *part = release;

    while (g_ascii_isdigit(*part) || (g_str_has_prefix(part, "rc") && g_ascii_isdigit(part[2]))) {
        part += strcspn(part, "-");
        part += *part == '-';
    }
    return part;
}

/* With its flavour, 6.12.74+deb13-cloud-amd64 would rank above 6.12.74+deb13+1-cloud-amd64. */
static char *
version_of(const char *release)
{
    GString *version = g_string_new_len(release, kernel_flavour(release) - release);

    if (g_str_has_suffix(version->str, "-")) {
        g_string_truncate(version, version->len - 1);
    }
    g_string_replace(version, "-rc", "~rc", 1);
    return g_string_free(version, FALSE);
}

static int
run_dpkg(const char *const *argv, char **out)
{
    g_autofree char *complaints = NULL;

    return q_run(argv, &(QRunOptions){ .timeout_ms = DPKG_MS }, out, &complaints, NULL);
}

bool
kernel_is_newer(const char *release, const char *other)
{
    g_autofree char *a = version_of(release), *b = version_of(other), *out = NULL;

    if (strcmp(a, b) == 0) {
        return false;
    }
    int status =
        run_dpkg((const char *const[]){ "dpkg", "--compare-versions", a, "gt", b, NULL }, &out);
    return status == 0 || (status != 1 && strverscmp(a, b) > 0);
}

char *
kernel_newest(const char *root, const char *running)
{
    g_autofree char *boot = g_strconcat(root, "/boot", NULL);
    g_autoptr(GPtrArray) images = q_dir_names(boot, IMAGE_PREFIX "*");
    const char *newest = running;

    for (guint i = 0; i < images->len; i++) {
        const char *release = (char *)images->pdata[i] + strlen(IMAGE_PREFIX);

        if (!g_ascii_isdigit(*release) || q_matches(".*\\.(dpkg-\\w+|old|bak|sig)", release)) {
            continue;
        }
        /* Of two flavours of one version, the running one is the likelier. */
        if (kernel_is_newer(release, newest)
            || (strcmp(kernel_flavour(release), kernel_flavour(running)) == 0
                && !kernel_is_newer(newest, release))) {
            newest = release;
        }
    }
    return g_strdup(newest);
}

static bool
exists(const char *root, const char *before, const char *release, const char *after)
{
    g_autofree char *path = g_strconcat(root, before, release, after, NULL);

    return access(path, F_OK) == 0;
}

static char *
read_grub_file(const char *root, const char *name)
{
    g_autofree char *path = g_strconcat(root, "/boot/grub/", name, NULL);
    char *text = q_file_read(path, GRUB_MAX_BYTES, NULL, NULL);

    return text != NULL ? text : g_strdup("");
}

char *
kernel_next(const char *root, const char *running)
{
    g_autofree char *config = read_grub_file(root, "grub.cfg");
    g_autofree char *environment = read_grub_file(root, "grubenv");
    g_autofree char *release = grub_default_kernel(config, environment);

    /* A menu with a removed kernel is left from a GRUB that is not in use. */
    return release != NULL && exists(root, "/boot/" IMAGE_PREFIX, release, "")
               ? g_steal_pointer(&release)
               : kernel_newest(root, running);
}

bool
kernel_has_headers(const char *root, const char *release)
{
    return exists(root, "/lib/modules/", release, "/build/Makefile");
}

char *
kernel_package_version(const char *root, const char *kind, const char *release)
{
    static const char installed[] = "installed ";
    g_autofree char *database = g_strconcat("--root=", root, "/", NULL);
    g_autofree char *package = g_strjoin("-", "linux", kind, kernel_flavour(release), NULL);
    const char *const argv[] = {
        "dpkg-query", database, "-Wf", "${db:Status-Status} ${Version}", package, NULL,
    };
    g_autofree char *out = NULL;

    return run_dpkg(argv, &out) == 0 && g_str_has_prefix(out, installed)
               ? g_strdup(out + strlen(installed))
               : NULL;
}
