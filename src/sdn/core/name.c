#include "sdn/core/name.h"
#include "base/property_string.h"

bool
sdn_name_is_port(const char *name)
{
    return (g_str_has_prefix(name, "tap") || g_str_has_prefix(name, "fw"))
           && q_matches("(tap|fwbr?|fwln?)[0-9]+i[0-9]+|fwpr?[0-9]+p[0-9]+", name);
}

SdnName
sdn_name_resolve(const SdnConfig *running, const char *name, SdnDeviceOwner owner)
{
    const SdnItem *vnet = running != NULL ? sdn_config_find(running, SDN_VNET, name) : NULL;

    if (sdn_name_is_port(name)) {
        return (SdnName){ SDN_NAME_INTERNAL, NULL };
    }
    if (vnet != NULL && vnet->parent != NULL) {
        return (SdnName){ owner == SDN_DEVICE_FOREIGN ? SDN_NAME_CONFLICT : SDN_NAME_VNET, vnet };
    }
    return (SdnName){ owner == SDN_DEVICE_OURS ? SDN_NAME_INTERNAL : SDN_NAME_INTERFACE, NULL };
}

bool
sdn_name_check_attach(const char *name, SdnName meaning, GError **error)
{
    if (meaning.kind == SDN_NAME_INTERNAL) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "'%s' is an internal device: attach the NIC to a bridge or a vnet",
                           name);
    }
    return meaning.kind != SDN_NAME_CONFLICT
           || q_set_error(error, Q_ERROR_INVALID,
                          "'%s' is both a vnet and an interface of this node: rename one of them",
                          name);
}
