#pragma once
#include "guest/core/qemu_args.h"
#include "base/json.h"

/*
 * Changing a running guest. Both command lines, of the configuration as it runs and as it is
 * wanted, are made in full; what differs is what QEMU must be told. A difference that it cannot
 * take waits for the next start, and so does one in a device that the changed key does not name.
 */
typedef enum {
    GUEST_PLUG_REMOVE, /* in this order: away with devices first, then with what they used */
    GUEST_PLUG_ADD,
    GUEST_PLUG_LIMITS, /* of a drive: @value is the throttle group */
    GUEST_PLUG_PORT,   /* the host's side of a network card */
    GUEST_PLUG_LINK,   /* its cable: @value "on" or "off" */
    GUEST_PLUG_RATE,   /* only the rate limit of its port */

    /* Without `boot: order=`, NICs are numbered as they are present. No two may share an index. */
    GUEST_PLUG_FREE_BOOT_INDEX, /* @value: the index that it had */
    GUEST_PLUG_BOOT_INDEX,
} GuestPlugKind;

typedef struct {
    GuestPlugKind kind;
    const char *option; /* "-device", "-blockdev", "-object", "-netdev"; static */
    char *id;
    char *value; /* as on the command line */
} GuestPlugStep;

/**
 * guest_plug_plan:
 * @key: the one in which the two configurations differ
 * @hotplug: (nullable): the key `hotplug`: what may be plugged
 * @why: (out) (transfer full): if it is not possible: what stands against it
 *
 * Returns: (transfer full) (element-type GuestPlugStep): nothing to do for an empty list; NULL if
 *   the change must wait for the next start
 */
GPtrArray *guest_plug_plan(const GuestCommand *before, const GuestCommand *after, const char *key,
                           const char *hotplug, char **why);

/**
 * guest_plug_keeps_mtu:
 * @told_mtu: what the running NIC has announced to the guest; 0: nothing
 * @bridge_mtu: of the bridge of @after; 0: it has none
 *
 * Returns: whether a NIC whose options change from @before to @after can keep @told_mtu. A NIC is
 *   not replugged only to announce the larger MTU of its new bridge.
 */
bool guest_plug_keeps_mtu(const QPropertyString *before, const QPropertyString *after,
                          int64_t told_mtu, int bridge_mtu);

/** guest_plug_arguments: (transfer full): @step->value as arguments of its machine command. */
JsonObject *guest_plug_arguments(const GuestPlugStep *step);

/** guest_plug_type_device: gives the values of a device's @arguments the types that QEMU requires
 *  from version 9.2 on. @properties: its response to device-list-properties. */
void guest_plug_type_device(JsonObject *arguments, JsonArray *properties);

/** guest_plug_port: the port of @command with that @id, or NULL */
const GuestPort *guest_plug_port(const GuestCommand *command, const char *id);
