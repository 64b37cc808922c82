#include "storage/core/disk_layout.h"
#include <string.h>
#include "base/property_string.h"

enum { DRAID_MAX = 255, DRAID_DATA = 8, DEFAULT_BLOCK_SHIFT = 13 /* of OpenZFS 2.1 */ };

static const QPropertyRow draid_rows[] = {
    { "data", Q_PROPERTY_INT, .required = true, .min = 1, .max = DRAID_MAX },
    { "spares", Q_PROPERTY_INT, .required = true, .min = 0, .max = DRAID_MAX },
    { NULL },
};

/* (transfer full): "draid2:4d:1s". @least: (out): the number of disks that it needs */
static char *
draid_type(const char *level, guint parity, const char *draid, guint *least, GError **error)
{
    g_autoptr(QPropertyString) config =
        q_property_string_parse(draid_rows, draid, Q_PROPERTY_STRICT, error);

    if (config == NULL) {
        q_prefix_error(error, "draid-config: ");
        return NULL;
    }
    guint data = (guint)q_property_int(config, "data", 0);
    guint spares = (guint)q_property_int(config, "spares", 0);
    *least = parity + data + spares;
    return g_strdup_printf("%s:%ud:%us", level, data, spares);
}

static bool
check_count(const char *level, guint count, guint least, GError **error)
{
    if (strcmp(level, "single") == 0) {
        return count == 1 || q_set_error(error, Q_ERROR_INVALID, "single needs exactly one disk");
    }
    if (count < least) {
        return q_set_error(error, Q_ERROR_INVALID, "%s needs at least %u disks", level, least);
    }
    return strcmp(level, "raid10") != 0 || count % 2 == 0
           || q_set_error(error, Q_ERROR_INVALID, "raid10 needs an even number of disks");
}

static guint
parity_of(const char *level)
{
    return g_str_has_suffix(level, "3") ? 3 : g_str_has_suffix(level, "2") ? 2 : 1;
}

char **
disk_layout_vdevs(const char *level, const char *draid, char **devices, GError **error)
{
    bool is_striped = strcmp(level, "raid10") == 0;
    guint parity = parity_of(level);
    guint least = is_striped ? 4 : strcmp(level, "mirror") == 0 ? 2 : parity + 2;

    if (draid != NULL && !g_str_has_prefix(level, "draid")) {
        q_set_error(error, Q_ERROR_INVALID, "draid-config needs a draid level, not %s", level);
        return NULL;
    }
    g_autofree char *type = draid != NULL ? draid_type(level, parity, draid, &least, error)
                                          : g_strdup(is_striped ? "mirror" : level);
    if (type == NULL || !check_count(level, g_strv_length(devices), least, error)) {
        return NULL;
    }
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();
    for (guint i = 0; devices[i] != NULL; i++) {
        if (is_striped ? i % 2 == 0 : i == 0 && strcmp(level, "single") != 0) {
            g_strv_builder_add(words, type);
        }
        g_strv_builder_add(words, devices[i]);
    }
    return g_strv_builder_end(words);
}

static guint
round_up(guint value, guint unit)
{
    return (value + unit - 1) / unit * unit;
}

/* The data disks of a stripe. Source: zpoolconcepts(7) */
static guint
data_disks(const char *level, const char *draid, guint disks)
{
    g_autoptr(QPropertyString) config =
        draid != NULL ? q_property_string_parse(draid_rows, draid, Q_PROPERTY_STRICT, NULL) : NULL;
    guint rest = disks > parity_of(level) ? disks - parity_of(level) : 1;

    return config != NULL                     ? (guint)q_property_int(config, "data", 1)
           : g_str_has_prefix(level, "draid") ? MIN(rest, DRAID_DATA)
                                              : rest;
}

const char *
disk_layout_blocksize(const char *level, const char *draid, guint disks, int ashift)
{
    static const char *const sizes[] = { "16k", "32k", "64k", "128k" };
    bool is_draid = g_str_has_prefix(level, "draid");
    bool has_parity = is_draid || g_str_has_prefix(level, "raidz");
    guint parity = has_parity ? parity_of(level) : 0;
    guint data = has_parity ? data_disks(level, draid, disks) : 1;

    if (!has_parity && ashift <= DEFAULT_BLOCK_SHIFT) {
        return NULL;
    }
    for (guint i = 0; i + 1 < G_N_ELEMENTS(sizes); i++) {
        guint sectors = (16384U << i) >> ashift, stripes = round_up(sectors, data) / data;
        guint used =
            is_draid ? stripes * (data + parity) : round_up(sectors + stripes * parity, parity + 1);

        /* sectors / used >= 0.9 * data / (data + parity) */
        if (sectors > 0 && 10 * sectors * (data + parity) >= 9 * data * used) {
            return sizes[i];
        }
    }
    return sizes[G_N_ELEMENTS(sizes) - 1];
}

bool
disk_layout_is_wasteful(const char *blocksize, const char *derived)
{
    g_autofree char *present = g_ascii_strup(blocksize != NULL ? blocksize : "8k", -1);
    g_autofree char *wanted = g_ascii_strup(derived != NULL ? derived : "0", -1);
    uint64_t present_bytes = 0, wanted_bytes = 0;

    return q_parse_size(present, &present_bytes) && q_parse_size(wanted, &wanted_bytes)
           && present_bytes < wanted_bytes;
}

/* LVM's default leaves no room for snapshots, and a pool with full metadata needs a repair. The
 * upper limit is below the kernel's, 15.88 GiB (lvmthin(7)). */
uint64_t
disk_layout_thin_metadata_bytes(uint64_t group_bytes)
{
    const uint64_t mib = UINT64_C(1) << 20;

    return CLAMP(group_bytes / 100 / mib, 16, 15 * UINT64_C(1024)) * mib;
}

/* systemd.unit(5), "String escaping": of the characters of a storage ID, only '-' is escaped. */
char *
disk_layout_unit_name(const char *name)
{
    g_autoptr(GString) escaped = g_string_new(name);

    g_string_replace(escaped, "-", "\\x2d", 0);
    return g_strdup_printf("mnt-pve-%s.mount", escaped->str);
}

char *
disk_layout_unit_text(const char *name, const char *uuid, const char *filesystem)
{
    return g_strdup_printf("[Mount]\nWhat=/dev/disk/by-uuid/%s\nWhere=/mnt/pve/%s\nType=%s\n"
                           "Options=defaults\n\n[Install]\nWantedBy=multi-user.target\n",
                           uuid, name, filesystem);
}
