#include "storage/core/mount_command.h"
#include <string.h>
#include "base/network_fs.h"
#include "storage/core/trust.h"

/* A comma in a value would start another option. */
static bool
add_option(GString *options, const char *name, const char *value, GError **error)
{
    if (value != NULL && strchr(value, ',') != NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "%s '%s' must not contain a comma", name, value);
    }
    if (value != NULL) {
        g_string_append_printf(options, ",%s=%s", name, value);
    }
    return true;
}

/* The storage's own `options` come last, and so override ours. */
char *
mount_command_options(const QSection *section, const char *defaults)
{
    g_autofree char *options =
        g_strjoin(",", defaults, q_section_get(section, "options", NULL), NULL);

    return g_strconcat(
        options, storage_trust_option(section) == STORAGE_TRUST_ON ? NULL : ",nodev,nosuid", NULL);
}

static char **
mount_words(const QSection *section, const char *type, const char *source, const GString *options)
{
    g_autofree char *all = mount_command_options(section, options->str);
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();

    g_strv_builder_add_many(words, "mount", "-t", type, "-o", all, "--", source,
                            q_section_get(section, "path", ""), NULL);
    return g_strv_builder_end(words);
}

static char *
subdirectory(const QSection *section)
{
    return g_canonicalize_filename(q_section_get(section, "subdir", "/"), "/");
}

static char *
cifs_source(const QSection *section)
{
    g_autofree char *below = subdirectory(section);

    return g_strdup_printf("//%s/%s%s", q_section_get(section, "server", ""),
                           q_section_get(section, "share", ""), below[1] != '\0' ? below : "");
}

char **
mount_command_cifs(const QSection *section, const MountFiles *files, GError **error)
{
    const char *version = q_section_get(section, "smbversion", "default");
    g_autofree char *source = cifs_source(section);
    /* A soft mount fails a write that the server may still receive. SMB's byte-range locks are
     * mandatory, so QEMU's locks on an image would refuse its own writes. `guest` stops the prompt
     * for a password. */
    g_autoptr(GString) options =
        g_string_new(files->secret != NULL ? "hard,nobrl" : "hard,nobrl,guest");

    return add_option(options, "username", q_section_get(section, "username", "guest"), error)
                   && add_option(options, "credentials", files->secret, error)
                   && add_option(options, "domain", q_section_get(section, "domain", NULL), error)
                   && add_option(options, "vers", strcmp(version, "default") != 0 ? version : NULL,
                                 error)
               ? mount_words(section, "cifs", source, options)
               : NULL;
}

/* (transfer full): with commas; empty if ceph.conf names them */
static char *
ceph_monitors(const QSection *section)
{
    g_auto(GStrv) monitors = q_split_list(q_section_get(section, "monhost", ""));

    for (char **monitor = monitors; *monitor != NULL; monitor++) {
        if (q_matches("[0-9a-fA-F.]*(:[0-9a-fA-F.]*){2,}", *monitor)) {
            g_autofree char *address = *monitor;

            *monitor = g_strdup_printf("[%s]", address);
        }
    }
    return g_strjoinv(",", monitors);
}

static void
add_pair(GStrvBuilder *words, const char *option, const char *value)
{
    if (value != NULL && *value != '\0') {
        g_strv_builder_add_many(words, option, value, NULL);
    }
}

/* With recover_session=clean, a kernel client that Ceph has evicted and
 * blocklisted reconnects and drops its unwritten data. Source: Ceph's documentation, "Ceph file
 * system client eviction" and mount.ceph(8). */
char **
mount_command_cephfs(const QSection *section, const MountFiles *files, GError **error)
{
    const char *user = q_section_get(section, "username", "admin");
    const char *name = q_section_get(section, "fs-name", NULL);
    g_autofree char *monitors = ceph_monitors(section), *below = subdirectory(section);

    if (q_section_get_bool(section, "fuse", false)) {
        g_autoptr(GStrvBuilder) words = g_strv_builder_new();

        g_strv_builder_add_many(words, "ceph-fuse", "--id", user, "-r", below, "-c",
                                files->ceph_conf != NULL ? files->ceph_conf : "/dev/null", NULL);
        add_pair(words, "-m", monitors);
        add_pair(words, "--keyfile", files->secret);
        add_pair(words, "--client_fs", name);
        add_pair(words, "-o", q_section_get(section, "options", NULL));
        g_strv_builder_add(words, q_section_get(section, "path", ""));
        return g_strv_builder_end(words);
    }
    g_autofree char *source = g_strdup_printf("%s:%s", monitors, below);
    g_autoptr(GString) options = g_string_new("recover_session=clean");
    return add_option(options, "name", user, error)
                   && add_option(options, "secretfile", files->secret, error)
                   && add_option(options, "conf", files->ceph_conf, error)
                   && add_option(options, "mds_namespace", name, error)
               ? mount_words(section, "ceph", source, options)
               : NULL;
}

bool
mount_command_matches(const QSection *section, const char *source, const char *filesystem)
{
    QNetworkFs fs = q_network_fs_of(filesystem);

    if (q_section_get(section, "share", NULL) == NULL) {
        return fs == Q_NETWORK_FS_CEPH || fs == Q_NETWORK_FS_CEPH_FUSE;
    }
    /* `subdir` can be changed, and takes effect at the next mount. */
    g_autofree char *share = g_strdup_printf("//%s/%s/", q_section_get(section, "server", ""),
                                             q_section_get(section, "share", ""));
    g_autofree char *mounted = g_strdelimit(g_strconcat(source, "/", NULL), "\\", '/');
    return fs == Q_NETWORK_FS_SMB && g_ascii_strncasecmp(mounted, share, strlen(share)) == 0;
}
