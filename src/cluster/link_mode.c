#include "cluster/link_mode.h"
#include <glib.h>

#define AT_START_KEY "quorate.link_active_at_start"

cs_error_t
link_mode_read(cmap_handle_t map, bool *is_active)
{
    uint8_t at_start = 0;
    char *mode = NULL;
    cs_error_t result = cmap_get_uint8(map, AT_START_KEY, &at_start);

    if (result == CS_ERR_NOT_EXIST) {
        result = cmap_get_string(map, "totem.link_mode", &mode);
        if (result == CS_OK) {
            at_start = g_str_equal(mode, "active");
            g_free(mode);
        }
        if (result == CS_OK || result == CS_ERR_NOT_EXIST) {
            result = cmap_set_uint8(map, AT_START_KEY, at_start);
        }
    }
    if (result == CS_OK) {
        *is_active = at_start != 0;
    }
    return result;
}
