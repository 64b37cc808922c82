#include "ops/bandwidth.h"
#include <string.h>
#include "cfs/client/datacenter.h"
#include "storage/storage.h"

int64_t
bandwidth_parse(const char *text, const char *operation)
{
    g_autofree char *value = datacenter_effective("bwlimit", text, NULL);
    g_autoptr(QPropertyString) limits = q_property_string_parse(
        datacenter_properties("bwlimit"), value != NULL ? value : "", Q_PROPERTY_LENIENT, NULL);
    double kib_s = q_property_number(limits, operation, q_property_number(limits, "default", -1));

    /* Less than one is not "no limit". */
    return kib_s > 0 && kib_s < 1 ? 1 : (int64_t)kib_s;
}

int64_t
bandwidth_stricter(int64_t a, int64_t b)
{
    return a <= 0 ? MAX(b, 0) : b <= 0 ? a : MIN(a, b);
}

int64_t
bandwidth_limit(CfsClient *cfs, const char *operation, GPtrArray *storages)
{
    g_autofree char *option = datacenter_get(cfs, "bwlimit");
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, NULL) : NULL;
    int64_t everywhere = bandwidth_parse(option, operation);
    int64_t limit = storages->len == 0 ? everywhere : 0;

    for (guint i = 0; i < storages->len; i++) {
        const QSection *section =
            set != NULL ? storage_set_section(set, storages->pdata[i], NULL) : NULL;
        int64_t own = bandwidth_parse(
            section != NULL ? q_section_get(section, "bwlimit", NULL) : NULL, operation);

        limit = bandwidth_stricter(limit, own >= 0 ? own : everywhere);
    }
    return MAX(limit, 0);
}
