#include "cluster/knet_mtu.h"

#define MTU_KEY "totem.knet_mtu"
/* The previous and the last value that we gave MTU_KEY, 16 bits each. It outlives this daemon. */
#define OURS_KEY "quorate.knet_mtu"

enum { HEADER_BYTES = 28 }; /* IPv4 and UDP; on an IPv6 link, knet then stays 20 bytes below */

static cs_error_t
read_or_zero(cmap_handle_t map, const char *key, uint32_t *value)
{
    cs_error_t result = cmap_get_uint32(map, key, value);

    if (result == CS_ERR_NOT_EXIST) {
        *value = 0;
        return CS_OK;
    }
    return result;
}

cs_error_t
knet_mtu_limit(cmap_handle_t map, uint32_t payload_bytes)
{
    uint32_t wanted = payload_bytes != 0 ? payload_bytes + HEADER_BYTES : 0;
    uint32_t current = 0;
    uint32_t ours = 0;
    cs_error_t result = read_or_zero(map, MTU_KEY, &current);

    if (result != CS_OK || current == wanted) {
        return result;
    }
    result = read_or_zero(map, OURS_KEY, &ours);
    if (result != CS_OK
        || (current != 0 && current != (ours & UINT16_MAX) && current != ours >> 16)) {
        return result;
    }
    /* Both are noted first, because the second request may fail. */
    result = cmap_set_uint32(map, OURS_KEY, current << 16 | wanted);
    return result == CS_OK ? cmap_set_uint32(map, MTU_KEY, wanted) : result;
}
