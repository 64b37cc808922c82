#include "guest/disk/plug.h"
#include <string.h>
#include "guest/config/host.h"
#include "guest/config/volume_claims.h"
#include "guest/core/balloon.h"
#include "guest/core/drive.h"
#include "guest/core/pending.h"
#include "guest/core/plug.h"
#include "guest/core/volumes.h"
#include "guest/device/devices.h"
#include "guest/device/hardware.h"
#include "guest/device/ports.h"
#include "guest/disk/copy.h"
#include "guest/operation/stored.h"
#include "guest/power/lifecycle_priv.h"
#include "guest/qemu/nfs_writes.h"
#include "guest/volume/disks.h"
#include "sys/clock.h"

#define LET_GO_MS 15000 /* a guest's answer to the wish to take a device out */
#define ASK_MS 200
#define MEDIUM_MS 10000
#define TRAY_TRIES 5

#define DRIVE_KEY "(ide|sata|scsi|virtio)\\d+"

typedef struct {
    const GuestCall *call;
    char *machine; /* as it runs */
    Qmp *qmp;
    GuestFile *file;
    GPtrArray *freed;
    const char *const *named; /* the keys of the request */
    const char *interrupted;  /* (nullable): only this key, of which QEMU may have parts already */
} Plug;

static void
plug_clear(Plug *plug)
{
    g_free(plug->machine);
    qmp_free(plug->qmp);
    guest_file_free(plug->file);
    g_clear_pointer(&plug->freed, g_ptr_array_unref);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Plug, plug_clear)

/* ------------------------------------------------------------------ single steps */

static bool
is_plugged(Plug *plug, const char *id)
{
    g_autoptr(JsonNode) type = qmp_device_property(plug->qmp, id, "type", QMP_COMMAND_MS);

    return type != NULL;
}

/* PCI devices go when the guest lets go of them. QEMU tells it, but not of the USB controller. */
static bool
wait_deleted(Plug *plug, const char *id, GError **error)
{
    int64_t deadline_ms = q_clock_mono_ms() + LET_GO_MS;
    bool is_silent = strcmp(id, "xhci") == 0;

    for (int64_t left_ms = LET_GO_MS; left_ms > 0; left_ms = deadline_ms - q_clock_mono_ms()) {
        if (is_silent && !is_plugged(plug, id)) {
            return true;
        }
        g_autoptr(JsonObject) event =
            qmp_event(plug->qmp, is_silent ? MIN(left_ms, ASK_MS) : left_ms, NULL);
        const char *name = event != NULL ? q_json_string(event, "event", "") : "";
        JsonObject *data = event != NULL ? q_json_object(event, "data") : NULL;

        if (strcmp(name, "DEVICE_DELETED") == 0 && data != NULL
            && strcmp(q_json_string(data, "device", ""), id) == 0) {
            return true;
        }
        if (strcmp(name, "DEVICE_UNPLUG_GUEST_ERROR") == 0) {
            return q_set_error(error, Q_ERROR_IO, "the guest refuses to release '%s'", id);
        }
    }
    return q_set_error(error, Q_ERROR_TIMEOUT, "the guest did not release '%s' within %d s", id,
                       LET_GO_MS / 1000);
}

/* "cpu3" is the third: once it has been taken out there are two. One that QEMU was started with is
 * not found either, but there. */
static bool
is_gone(Plug *plug, const char *id)
{
    if (!q_matches("cpu\\d+", id)) {
        return true;
    }
    g_autoptr(JsonNode) answer =
        qmp_command(plug->qmp, "query-cpus-fast", NULL, QMP_COMMAND_MS, NULL);
    return answer != NULL && JSON_NODE_HOLDS_ARRAY(answer)
           && json_array_get_length(json_node_get_array(answer))
                  < g_ascii_strtoull(id + strlen("cpu"), NULL, 10);
}

/* An earlier try may have got this far, and failed at a later step. */
static bool
is_missing(const GError *failed)
{
    return strstr(q_error_quote(failed), "not found") != NULL
           || strstr(q_error_quote(failed), "Failed to find") != NULL;
}

static bool
remove_part(Plug *plug, const GuestPlugStep *step, GError **error)
{
    static const struct {
        const char *option, *command, *name;
    } commands[] = { { "-device", "device_del", "id" },
                     { "-blockdev", "blockdev-del", "node-name" },
                     { "-netdev", "netdev_del", "id" },
                     { "-object", "object-del", "id" } };
    g_autoptr(GError) failed = NULL;
    size_t i = 0;

    while (strcmp(commands[i].option, step->option) != 0) {
        g_assert(++i < G_N_ELEMENTS(commands));
    }
    bool told = qmp_do(plug->qmp, commands[i].command,
                       q_json_with_string(commands[i].name, step->id), QMP_COMMAND_MS, &failed);
    if (strcmp(step->option, "-netdev") == 0) {
        guest_port_remove(plug->call->vmid, step->id);
    }
    if (g_str_has_prefix(step->id, "drive-")) {
        guest_close_moved(plug->qmp, step->id + strlen("drive-"));
    }
    if (told) {
        return strcmp(step->option, "-device") != 0 || wait_deleted(plug, step->id, error);
    }
    return (is_missing(failed) && is_gone(plug, step->id))
           || (g_propagate_error(error, g_steal_pointer(&failed)), false);
}

/* An unknown driver has no properties; device_add then reports it. */
static JsonObject *
arguments_of(Plug *plug, const GuestPlugStep *step)
{
    JsonObject *arguments = guest_plug_arguments(step);
    g_autoptr(JsonNode) properties =
        strcmp(step->option, "-device") == 0
            ? qmp_command(plug->qmp, "device-list-properties",
                          q_json_with_string("typename", q_json_string(arguments, "driver", "")),
                          QMP_COMMAND_MS, NULL)
            : NULL;

    if (properties != NULL && JSON_NODE_HOLDS_ARRAY(properties)) {
        guest_plug_type_device(arguments, json_node_get_array(properties));
    }
    return arguments;
}

static bool
add_part(Plug *plug, const GuestCommand *after, const GuestPlugStep *step, GError **error)
{
    static const struct {
        const char *option, *command;
    } commands[] = { { "-device", "device_add" },
                     { "-blockdev", "blockdev-add" },
                     { "-object", "object-add" },
                     { "-netdev", "netdev_add" } };
    const GuestPort *port =
        strcmp(step->option, "-netdev") == 0 ? guest_plug_port(after, step->id) : NULL;

    if (port != NULL && !guest_port_make(plug->call, port, error)) {
        return false;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(commands); i++) {
        if (strcmp(commands[i].option, step->option) == 0) {
            g_autoptr(GError) failed = NULL;

            return (qmp_do(plug->qmp, commands[i].command, arguments_of(plug, step), QMP_COMMAND_MS,
                           &failed)
                    || (plug->interrupted != NULL
                        && strcasestr(q_error_quote(failed), "duplicate") != NULL)
                    || q_propagate_error(error, &failed))
                   && nfs_writes_record(plug->call->vmid, error);
        }
    }
    g_assert_not_reached();
}

static bool
set_limits(Plug *plug, const GuestPlugStep *step, GError **error)
{
    g_autoptr(JsonObject) group = guest_plug_arguments(step);
    JsonObject *arguments = json_object_new();
    g_autofree char *path = g_strdup_printf("/objects/%s", step->id);

    json_object_set_string_member(arguments, "path", path);
    json_object_set_string_member(arguments, "property", "limits");
    json_object_set_object_member(arguments, "value",
                                  json_object_ref(q_json_object(group, "limits")));
    return qmp_do(plug->qmp, "qom-set", arguments, QMP_COMMAND_MS, error);
}

static bool
set_link(Plug *plug, const char *id, bool up, GError **error)
{
    JsonObject *arguments = q_json_with_string("name", id);

    json_object_set_boolean_member(arguments, "up", up);
    return qmp_do(plug->qmp, "set_link", arguments, QMP_COMMAND_MS, error);
}

/* In another network the link is down for a moment, so that the guest asks for an address. */
static bool
change_port(Plug *plug, const GuestPort *was, const GuestPort *port, GError **error)
{
    bool flaps =
        !was->link_down && (strcmp(was->bridge, port->bridge) != 0 || was->tag != port->tag);

    if (flaps && !set_link(plug, port->id, false, error)) {
        return false;
    }
    bool changed = guest_port_change(plug->call, port, false, error);
    return (!flaps || (changed && port->link_down)
            || set_link(plug, port->id, true, changed ? error : NULL))
           && changed;
}

static bool
set_boot_index(Plug *plug, const char *id, const char *index, GError **error)
{
    g_autofree char *path = g_strconcat("/machine/peripheral/", id, NULL);
    JsonObject *arguments = q_json_with_string("path", path);

    json_object_set_string_member(arguments, "property", "bootindex");
    json_object_set_int_member(arguments, "value", g_ascii_strtoll(index, NULL, 10));
    return qmp_do(plug->qmp, "qom-set", arguments, QMP_COMMAND_MS, error);
}

static bool
take_step(Plug *plug, const GuestCommand *before, const GuestCommand *after,
          const GuestPlugStep *step, GError **error)
{
    switch (step->kind) {
    case GUEST_PLUG_REMOVE:
        return remove_part(plug, step, error);
    case GUEST_PLUG_ADD:
        return add_part(plug, after, step, error);
    case GUEST_PLUG_LIMITS:
        return set_limits(plug, step, error);
    case GUEST_PLUG_PORT:
        return change_port(plug, guest_plug_port(before, step->id),
                           guest_plug_port(after, step->id), error);
    case GUEST_PLUG_RATE:
        return guest_port_change(plug->call, guest_plug_port(after, step->id), true, error);
    case GUEST_PLUG_FREE_BOOT_INDEX:
        return set_boot_index(plug, step->id, "-1", error);
    case GUEST_PLUG_BOOT_INDEX:
        return set_boot_index(plug, step->id, step->value, error);
    case GUEST_PLUG_LINK:
        return set_link(plug, step->id, strcmp(step->value, "on") == 0, error);
    }
    g_assert_not_reached();
}

/* A part of a card, with its cable as it was. */
static bool
put_back(Plug *plug, const GuestCommand *before, const GuestPlugStep *step, GError **error)
{
    bool is_cut =
        strcmp(step->option, "-device") == 0
        && g_ptr_array_find_with_equal_func(before->links_down, step->id, g_str_equal, NULL);

    return add_part(plug, before, step, error)
           && (!is_cut || set_link(plug, step->id, false, error));
}

/* What has been put in goes out again, so that a second try finds no half of the first; a card that
 * was to be replaced comes back, so that the guest keeps its network. */
static void
undo(Plug *plug, const GuestCommand *before, GPtrArray *steps, guint done)
{
    for (guint i = done; i-- > 0;) {
        const GuestPlugStep *step = steps->pdata[i];
        g_autoptr(GError) failed = NULL;

        if (step->kind == GUEST_PLUG_ADD) {
            remove_part(plug, step, NULL);
        } else if (step->kind == GUEST_PLUG_BOOT_INDEX) {
            set_boot_index(plug, step->id, "-1", NULL);
        } else if (step->kind == GUEST_PLUG_FREE_BOOT_INDEX) {
            set_boot_index(plug, step->id, step->value, NULL);
        } else if (step->kind == GUEST_PLUG_REMOVE && q_matches("net\\d+", step->id)
                   && !put_back(plug, before, step, &failed)) {
            guest_say(plug->call, "WARN: '%s' is unplugged until the VM's next start: %s", step->id,
                      failed->message);
        }
    }
}

static bool
carry_out(Plug *plug, const GuestCommand *before, const GuestCommand *after, GPtrArray *steps,
          GError **error)
{
    for (guint i = 0; i < steps->len; i++) {
        if (!take_step(plug, before, after, steps->pdata[i], error)) {
            undo(plug, before, steps, i);
            return false;
        }
    }
    return true;
}

/* ------------------------------------------------------------------ media */

/* A medium is changed in the drive; the drive itself stays. */
static bool
is_medium_change(const GuestSection *before, const GuestSection *after, const char *key)
{
    const char *old = guest_get(before, key), *new = guest_get(after, key);
    g_autoptr(GuestDrive) was = old != NULL ? guest_drive_parse(key, old, NULL) : NULL;
    g_autoptr(GuestDrive) now = new != NULL ? guest_drive_parse(key, new, NULL) : NULL;

    return was != NULL && now != NULL && was->cdrom && now->cdrom;
}

/* The guest can close the tray at any time, as firmware does when it resets the drive.
 * @arguments: (transfer full) */
static bool
with_open_tray(Plug *plug, const char *key, const char *command, JsonObject *arguments,
               GError **error)
{
    g_autoptr(JsonObject) owned = arguments;

    for (int tries = 1;; tries++) {
        JsonObject *open = q_json_with_string("id", key);

        json_object_set_boolean_member(open, "force", TRUE);
        if (!qmp_do(plug->qmp, "blockdev-open-tray", open, MEDIUM_MS, error)) {
            return false;
        }
        bool is_last = tries == TRAY_TRIES;
        if (qmp_do(plug->qmp, command, json_object_ref(owned), MEDIUM_MS, is_last ? error : NULL)) {
            return true;
        }
        if (is_last) {
            return false;
        }
    }
}

static bool
take_medium_out(Plug *plug, const char *key, GError **error)
{
    g_autofree char *node = g_strdup_printf("drive-%s", key);

    if (!with_open_tray(plug, key, "blockdev-remove-medium", q_json_with_string("id", key),
                        error)) {
        return false;
    }
    qmp_do(plug->qmp, "blockdev-del", q_json_with_string("node-name", node), MEDIUM_MS,
           NULL); /* none: empty */
    return true;
}

static bool
put_medium_in(Plug *plug, const GuestCommand *after, const char *key, GError **error)
{
    g_autofree char *node = g_strdup_printf("drive-%s", key);
    g_autofree char *group = g_strdup_printf("throttle-drive-%s", key);
    const char *medium = guest_command_blockdev(after, node);

    if (medium != NULL) {
        JsonObject *insert = q_json_with_string("id", key);
        JsonObject *object = q_json_with_string("id", group);

        /* The group is there unless the drive was empty at the start. */
        json_object_set_string_member(object, "qom-type", "throttle-group");
        qmp_do(plug->qmp, "object-add", object, MEDIUM_MS, NULL);
        json_object_set_string_member(insert, "node-name", node);
        if (!qmp_do(plug->qmp, "blockdev-add", q_json_parse_object(medium, -1, NULL), MEDIUM_MS,
                    error)
            || !with_open_tray(plug, key, "blockdev-insert-medium", insert, error)) {
            return false;
        }
    }
    return qmp_do(plug->qmp, "blockdev-close-tray", q_json_with_string("id", key), MEDIUM_MS,
                  error);
}

/* ------------------------------------------------------------------ one key */

static bool
build_for(Plug *plug, const GuestSection *section, const char *cpu, GuestBuild *build,
          GError **error)
{
    GuestCall quiet = *plug->call;

    quiet.say = guest_say_nothing;
    build->machine = plug->machine;
    build->cpu = cpu;
    return guest_build(&quiet, section, build, error);
}

static bool
set_balloon(Plug *plug, const GuestSection *section, GError **error)
{
    int64_t memory = guest_config_memory_mib(section);
    int64_t target = guest_get_int(section, "balloon", 0);
    GuestBalloon automatic;

    if (guest_balloon_bounds(section, &automatic)) {
        return true; /* a bound, not a size: the next round of ballooning heeds it */
    }
    return qmp_do(plug->qmp, "balloon",
                  q_json_with_int("value", (target > 0 ? MIN(target, memory) : memory) << 20),
                  QMP_COMMAND_MS, error);
}

/* A guest whose system disk vanishes is lost; nobody means that by taking the disk out. */
static bool
takes_boot_disk(GPtrArray *steps, const GuestSection *as_it_runs)
{
    g_autofree char *disk = guest_boot_disk(as_it_runs);

    for (guint i = 0; disk != NULL && i < steps->len; i++) {
        const GuestPlugStep *step = steps->pdata[i];

        if (step->kind == GUEST_PLUG_REMOVE && strcmp(step->option, "-device") == 0
            && strcmp(step->id, disk) == 0) {
            return true;
        }
    }
    return false;
}

/* Until the configuration is written, it does not describe QEMU's block graph. */
static bool
record_drive(const Plug *plug, const char *key, GError **error)
{
    return plug->interrupted != NULL || !q_matches(DRIVE_KEY, key)
           || operation_record(plug->call->vmid, &(Effect){ EFFECT_PLUGGED, .subject = key },
                               error);
}

/* D5: the volume that @key has in @wanted is claimed before QEMU opens it, and the one that it had
 * is released after QEMU has closed it. @steps: NULL for the medium of a CD-ROM drive */
static bool
change_key(Plug *plug, const char *key, const GuestSection *wanted, const GuestCommand *before,
           const GuestCommand *after, GPtrArray *steps, GError **error)
{
    const GuestCall *call = plug->call;
    bool is_drive = q_matches(DRIVE_KEY, key);

    if (!record_drive(plug, key, error)
        || (is_drive && !guest_claims_add(call, wanted, key, error))) {
        return false;
    }
    if (steps != NULL
            ? carry_out(plug, before, after, steps, error)
            : take_medium_out(plug, key, error) && put_medium_in(plug, after, key, error)) {
        return !is_drive || guest_claims_keep_only(call, wanted, key, error);
    }
    g_autoptr(GError) cause = NULL;
    g_autofree char *volume = is_drive ? guest_volume_of(wanted, key) : NULL;
    g_autofree char *present = guest_volume_of(guest_config_main(plug->file->config), key);
    if (volume != NULL && g_strcmp0(volume, present) != 0
        && !guest_claims_release(call, key, volume, &cause)) {
        guest_say(call, "WARN: the new volume of %s stays claimed until the VM stops: %s", key,
                  cause->message);
    }
    return false;
}

/* Returns: (transfer full) (nullable): GuestBuild.nets_mtu for the running virtio NIC @key.
 * @stays: (out): whether that also holds for @wanted */
static char *
running_mtu(Plug *plug, const char *key, const GuestSection *wanted, bool *stays)
{
    const GuestSection *main = guest_config_main(plug->file->config);
    g_autoptr(JsonNode) told = q_matches("net\\d+", key) && guest_get(main, key) != NULL
                                   ? qmp_device_property(plug->qmp, key, "host_mtu", QMP_COMMAND_MS)
                                   : NULL;

    if (told == NULL || !JSON_NODE_HOLDS_VALUE(told)) {
        return NULL;
    }
    g_autoptr(QPropertyString) before = guest_get_properties(main, key, NULL);
    g_autoptr(QPropertyString) after = guest_get_properties(wanted, key, NULL);
    const char *bridge = after != NULL ? q_property_get(after, "bridge", NULL) : NULL;
    *stays = before != NULL && after != NULL
             && guest_plug_keeps_mtu(before, after, json_node_get_int(told),
                                     bridge != NULL ? guest_host_interface_mtu(bridge) : 0);
    return g_strdup_printf("%s=%d", key, (int)json_node_get_int(told));
}

/* For a change that is invalid alone, such as more vCPUs than the VM has cores until its next
 * start.
 */
static bool
needs_other_changes(Plug *plug)
{
    g_autoptr(GuestConfig) next = guest_config_effective(plug->file->config);
    g_auto(GuestBuild) build = { 0 };
    GuestCall quiet = *plug->call;

    quiet.say = guest_say_nothing;
    return guest_build(&quiet, guest_config_main(next), &build, NULL);
}

/* Returns: false with @error unset: it must wait; set: it should have worked */
static bool
plug_key(Plug *plug, const char *key, GError **error)
{
    const GuestSection *main = guest_config_main(plug->file->config);
    g_autofree char *text = guest_config_text(plug->file->config);
    g_autoptr(GuestConfig) wanted = guest_config_parse(text);
    g_auto(GuestBuild) before = { 0 }, after = { 0 };
    g_autoptr(GPtrArray) ignored = g_ptr_array_new_with_free_func(g_free);
    GuestChange change = { .vmid = plug->call->vmid, .freed = ignored };
    g_autofree char *why = NULL;
    bool is_named = g_strv_contains(plug->named, key), mtu_stays = false;

    if (strcmp(key, "hotplug") == 0) {
        return false; /* it says how QEMU is started, or it would not wait */
    }
    guest_pending_apply_key(wanted, key, &change);
    g_autofree char *mtu = running_mtu(plug, key, guest_config_main(wanted), &mtu_stays);
    before.nets_mtu = mtu;
    after.nets_mtu = mtu_stays ? mtu : NULL;
    /* A new vCPU is of the running model, even if a custom model has changed. For other keys the
     * configured CPU must show in the comparison. */
    g_auto(GuestHardware) hardware = { 0 };
    if (strcmp(key, "vcpus") == 0
        && !guest_hardware_ask(plug->call->vmid, plug->qmp, main, &hardware, error)) {
        return false;
    }
    g_autoptr(GError) invalid = NULL;
    if (!build_for(plug, guest_config_main(wanted), hardware.cpu, &after, &invalid)) {
        return !needs_other_changes(plug) && q_propagate_error(error, &invalid);
    }
    if (is_medium_change(main, guest_config_main(wanted), key)) {
        return is_named
               && change_key(plug, key, guest_config_main(wanted), NULL, after.command, NULL,
                             error);
    }
    if (!build_for(plug, guest_config_main(plug->file->config), hardware.cpu, &before, NULL)) {
        return false; /* what it was started with is gone, an ISO image perhaps */
    }
    g_autoptr(GPtrArray) steps =
        guest_plug_plan(before.command, after.command, key, guest_get(main, "hotplug"), &why);
    if (!is_named && (steps == NULL || steps->len > 0)) {
        return false;
    }
    if (steps == NULL) {
        guest_say(plug->call, "%s waits for the next start: %s cannot be changed while it runs",
                  key, why);
        return false;
    }
    if (takes_boot_disk(steps, main)) {
        guest_say(plug->call, "%s waits for the next start: the VM has booted from it", key);
        return false;
    }
    if (steps->len == 0 && q_matches("(virtiofs|hostpci)\\d+", key)) {
        guest_say(plug->call, "%s waits for the next start", key); /* more than QEMU's words */
        return false;
    }
    if (q_is_word_of("cpulimit cpuunits", key)) {
        guest_share_cpu(plug->call, guest_config_main(wanted));
    }
    int64_t more_mib =
        guest_config_memory_mib(guest_config_main(wanted)) - guest_config_memory_mib(main);
    return guest_devices_ready(plug->call->cfs, guest_config_main(wanted), key, error)
           && guest_huge_pages_ready(main, more_mib, error)
           && change_key(plug, key, guest_config_main(wanted), before.command, after.command, steps,
                         error)
           && (strcmp(key, "balloon") != 0 || set_balloon(plug, guest_config_main(wanted), error));
}

/* Controllers and the like first: devices are plugged into them. */
static void
plug_some(Plug *plug, bool devices, GError **problems)
{
    g_autoptr(GPtrArray) rows = guest_pending_rows(plug->file->config);
    GuestChange change = { .vmid = plug->call->vmid, .freed = plug->freed };

    for (guint i = 0; i < rows->len; i++) {
        const GuestPendingRow *row = rows->pdata[i];
        g_autoptr(GError) failed = NULL;

        const GuestKey *key = guest_key_find(row->key, NULL);
        bool is_device = key != NULL && key->count > 0;

        if ((row->pending == NULL && row->removal == 0) || is_device != devices
            || (plug->interrupted != NULL && strcmp(row->key, plug->interrupted) != 0)) {
            continue;
        }
        if (plug_key(plug, row->key, &failed)) {
            guest_pending_apply_key(plug->file->config, row->key, &change);
        } else if (failed != NULL) {
            q_error_blame(problems, row->key, "hotplug problem - %s", failed->message);
        }
    }
}

/* A conversation with the guest as it runs. */
static bool
plug_open(Plug *plug, GuestCall *as_it_runs, GError **error)
{
    const GuestCall *call = as_it_runs;
    g_auto(GuestRecord) record = { 0 };

    plug->call = as_it_runs;
    if (!guest_check_recorded(call->cfs, call->vmid, error)
        || !guest_record_read(call->cfs, call->vmid, &record, error)) {
        return false;
    }
    as_it_runs->generation = record.guard; /* under HA disks are opened with more care */
    plug->freed = g_ptr_array_new_with_free_func(g_free);
    plug->file = guest_file_read(call->cfs, NULL, call->vmid, error);
    plug->machine = plug->file != NULL ? guest_running_machine(call->vmid, error) : NULL;
    plug->qmp = plug->machine != NULL ? qmp_connect(call->vmid, QMP_CONNECT_MS, error) : NULL;
    return plug->qmp != NULL;
}

bool
guest_change_medium(const GuestCall *call, const char *key,
                    bool (*between)(gpointer data, GError **error), gpointer data, GError **error)
{
    GuestCall as_it_runs = *call;
    g_auto(Plug) plug = { 0 };
    g_auto(GuestBuild) build = { 0 };

    if (!plug_open(&plug, &as_it_runs, error) || !take_medium_out(&plug, key, error)) {
        return false;
    }
    bool done = between(data, error);
    return build_for(&plug, guest_config_main(plug.file->config), NULL, &build, done ? error : NULL)
           && put_medium_in(&plug, build.command, key, done ? error : NULL) && done;
}

static bool
is_disk(const char *value)
{
    return value != NULL && strstr(value, "media=cdrom") == NULL;
}

static bool
is_same_volume(const char *key, const char *one, const char *other)
{
    g_autoptr(GuestDrive) a = guest_drive_parse(key, one, NULL);
    g_autoptr(GuestDrive) b = other != NULL ? guest_drive_parse(key, other, NULL) : NULL;

    return a != NULL && b != NULL && g_strcmp0(guest_drive_file(a), guest_drive_file(b)) == 0;
}

/* QEMU can abort if a disk is unplugged while a replication run reads it. If the configuration
 * cannot be read, anything may be pending. */
static OperationKind
kind_of_pending(const GuestCall *call)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, NULL);
    g_autoptr(GPtrArray) rows = file != NULL ? guest_pending_rows(file->config) : NULL;
    OperationKind found = rows != NULL ? OPERATION_CONFIGURE : OPERATION_DISK_DETACH;

    for (guint i = 0; rows != NULL && i < rows->len; i++) {
        const GuestPendingRow *row = rows->pdata[i];
        const char *now = guest_get(guest_config_main(file->config), row->key);

        if ((row->pending == NULL && row->removal == 0) || !q_matches(DRIVE_KEY, row->key)) {
            continue;
        }
        if (is_disk(now) && !is_same_volume(row->key, now, row->pending)) {
            return OPERATION_DISK_DETACH;
        }
        if (is_disk(now) || is_disk(row->pending)) {
            found = OPERATION_DISK_ATTACH;
        }
    }
    return found;
}

/* The boot order may have waited only for a device that has now been removed. */
static void
retry_boot_order(Plug *plug)
{
    static const char *const none[] = { NULL };
    GuestChange change = { .vmid = plug->call->vmid, .freed = plug->freed };

    plug->named = none;
    if (guest_get(guest_config_pending(plug->file->config), "boot") != NULL
        && plug_key(plug, "boot", NULL)) {
        guest_pending_apply_key(plug->file->config, "boot", &change);
    }
}

bool
guest_plug(const GuestCall *call, const char *const *keys, GError **error)
{
    GuestCall as_it_runs = *call;
    g_autoptr(Operation) operation = operation_begin(call, kind_of_pending(call), error);
    g_auto(Plug) plug = { .named = keys };
    g_autoptr(GError) problems = NULL;

    if (operation == NULL || !plug_open(&plug, &as_it_runs, error)) {
        return false;
    }
    plug_some(&plug, false, &problems);
    plug_some(&plug, true, &problems);
    retry_boot_order(&plug);
    if (!operation_write(call, plug.file, (OperationUpdate){ plug.freed }, error)) {
        return false;
    }
    operation_forget(call->vmid, EFFECT_PLUGGED, NULL);
    if (problems != NULL) {
        return q_propagate_error(error, &problems);
    }
    return true;
}

bool
guest_plug_complete(const GuestCall *call, const char *key, GError **error)
{
    GuestCall as_it_runs = *call;
    const char *const keys[] = { key, NULL };
    g_auto(Plug) plug = { .named = keys, .interrupted = key };
    g_autoptr(GError) refused = NULL;

    if (!plug_open(&plug, &as_it_runs, error)) {
        return false;
    }
    plug_some(&plug, true, &refused);
    if (refused != NULL) {
        guest_say(call, "WARN: VM %u: the change of %s stays pending", call->vmid, key);
    }
    return operation_write(call, plug.file, (OperationUpdate){ plug.freed }, error);
}
