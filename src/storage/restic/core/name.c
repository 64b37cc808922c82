#include "storage/restic/core/name.h"
#include <string.h>
#include "base/property_string.h"

#define VMID "[1-9][0-9]{2,8}"
#define VOLUME_PREFIX "backup/vm/"

char *
restic_time_text(int64_t time_s)
{
    g_autoptr(GDateTime) time = g_date_time_new_from_unix_utc(time_s);

    return time != NULL ? g_date_time_format(time, "%Y-%m-%dT%H:%M:%SZ") : g_strdup("");
}

bool
restic_time_parse(const char *text, int64_t *time_s)
{
    g_autoptr(GDateTime) time = g_date_time_new_from_iso8601(text, NULL);

    if (time != NULL) {
        *time_s = g_date_time_to_unix(time);
    }
    return time != NULL;
}

char *
restic_volume_name(uint32_t vmid, int64_t time_s)
{
    g_autofree char *time = restic_time_text(time_s);

    return g_strdup_printf(VOLUME_PREFIX "%u/%s", vmid, time);
}

size_t
restic_volume_plain_length(const char *name)
{
    const char *end = strrchr(name, 'Z');

    return end != nullptr && end[1] != '\0' && q_matches("-[0-9a-f]{8}", end + 1)
               ? (size_t)(end + 1 - name)
               : strlen(name);
}

bool
restic_volume_parse(const char *name, uint32_t *vmid, int64_t *time_s, GError **error)
{
    g_autofree char *plain = g_strndup(name, restic_volume_plain_length(name));

    if (!q_matches(VOLUME_PREFIX VMID "/[0-9]{4}(-[0-9]{2}){2}T[0-9]{2}(:[0-5][0-9]){2}Z", plain)
        || !restic_time_parse(strrchr(plain, '/') + 1, time_s)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "'%s' is not the name of a backup, such as "
                           "backup/vm/100/2027-01-01T02:30:00Z",
                           name);
    }
    *vmid = (uint32_t)g_ascii_strtoull(name + strlen(VOLUME_PREFIX), NULL, 10);
    return true;
}

ResticName
restic_name_first(const char *cluster, uint32_t vmid, int64_t created_s)
{
    g_autofree char *safe =
        g_strcanon(g_strndup(cluster, 64), G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "-", '_');
    ResticName name = { .vmid = vmid, .generation = 1 };

    g_snprintf(name.series, sizeof name.series, "%s-vm-%u-%" G_GINT64_FORMAT, safe, vmid,
               MAX(created_s, 0));
    return name;
}

char *
restic_name_text(const ResticName *name)
{
    return name->generation > 1 ? g_strdup_printf("%s.%u", name->series, name->generation)
                                : g_strdup(name->series);
}

bool
restic_name_parse(const char *text, ResticName *name)
{
    if (!q_matches("[-_A-Za-z0-9]{1,64}-vm-" VMID "-[0-9]{1,19}(\\.([2-9]|[1-9][0-9]{1,5}))?",
                   text)) {
        return false;
    }
    const char *dot = strchr(text, '.');
    *name = (ResticName){
        .vmid = (uint32_t)g_ascii_strtoull(g_strrstr(text, "-vm-") + strlen("-vm-"), NULL, 10),
        .generation = dot != NULL ? (unsigned)g_ascii_strtoull(dot + 1, NULL, 10) : 1,
    };
    memcpy(name->series, text, strcspn(text, "."));
    return true;
}

char *
restic_name_cluster(const ResticName *name)
{
    return g_strndup(name->series, (size_t)(g_strrstr(name->series, "-vm-") - name->series));
}
