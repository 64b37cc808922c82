#include "ha/core/model/resource_limits.h"
#include <string.h>
#include "base/section_config.h"
#include "ha/core/model/status_groups.h"

#define STATE_LINE "\tstate stopped\n"

typedef struct {
    size_t resources;
    size_t bytes; /* as the CRM would write it, with a state for each resource */
} Size;

static Size
measure(const char *text)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    const GPtrArray *sections = q_section_config_sections(config);
    g_autofree char *written = q_section_config_text(config);
    Size size = { sections->len, strlen(written) };

    for (guint i = 0; i < sections->len; i++) {
        if (q_section_get(sections->pdata[i], "state", NULL) == NULL) {
            size.bytes += strlen(STATE_LINE);
        }
    }
    return size;
}

bool
ha_resources_fit(const char *before, const char *after, GError **error)
{
    Size size = measure(after);

    if (size.resources <= HA_RESOURCES_MAX && size.bytes <= HA_STATUS_PLAIN_MAX_BYTES) {
        return true;
    }
    Size present = measure(before);
    if (size.resources > MAX(present.resources, HA_RESOURCES_MAX)) {
        return q_set_error(error, Q_ERROR_FULL,
                           "'ha/resources.cfg' would have %zu HA resources; the limit is %d",
                           size.resources, HA_RESOURCES_MAX);
    }
    return size.bytes <= MAX(present.bytes, HA_STATUS_PLAIN_MAX_BYTES)
           || q_set_error(error, Q_ERROR_FULL,
                          "'ha/resources.cfg' would exceed its limit of 1 MiB by %zu bytes, "
                          "counting a state line for each resource; shorten or remove comments",
                          size.bytes - HA_STATUS_PLAIN_MAX_BYTES);
}
