#include "guest/device/hardware.h"
#include <string.h>
#include "guest/core/qemu_args.h"
#include "guest/device/cpu.h"

char *
guest_running_machine(uint32_t vmid, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, error);
    JsonObject *arguments;

    if (qmp == NULL) {
        return NULL;
    }
    arguments = json_object_new();
    json_object_set_string_member(arguments, "path", "/machine");
    json_object_set_string_member(arguments, "property", "type");
    g_autoptr(JsonNode) type = qmp_command(qmp, "qom-get", arguments, QMP_COMMAND_MS, error);
    if (type == NULL) {
        return NULL;
    }
    char *name = json_node_dup_string(type);
    if (name != NULL && g_str_has_suffix(name, "-machine")) {
        name[strlen(name) - strlen("-machine")] = '\0';
    }
    return name;
}

void
guest_hardware_clear(GuestHardware *hardware)
{
    g_clear_pointer(&hardware->machine, g_free);
    g_clear_pointer(&hardware->cpu, g_free);
    g_clear_pointer(&hardware->nets_mtu, g_free);
}

/* Cards of other kinds have no such property. */
static char *
read_nets_mtu(Qmp *qmp, const GuestSection *section)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);
    GString *text = g_string_new(NULL);

    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];
        g_autoptr(JsonNode) mtu = g_str_has_prefix(key, "net")
                                      ? qmp_device_property(qmp, key, "host_mtu", QMP_COMMAND_MS)
                                      : NULL;

        if (mtu != NULL && JSON_NODE_HOLDS_VALUE(mtu)) {
            g_string_append_printf(text, "%s%s=%d", text->len > 0 ? "," : "", key,
                                   (int)json_node_get_int(mtu));
        }
    }
    return g_string_free(text, text->len == 0);
}

static bool
read_padding(Qmp *qmp, const GuestSection *section, GuestHardware *hardware, GError **error)
{
    g_autoptr(JsonNode) memory =
        qmp_command(qmp, "query-memory-size-summary", NULL, QMP_COMMAND_MS, error);
    g_autoptr(JsonNode) version =
        memory != NULL ? qmp_command(qmp, "query-version", NULL, QMP_COMMAND_MS, error) : NULL;

    if (version == NULL) {
        return false;
    }
    int64_t rest_bytes =
        q_json_int(json_node_get_object(memory), "base-memory", 0) % GUEST_UNSAFE_MEMORY_BYTES;
    int64_t major = q_json_int(q_json_object(json_node_get_object(version), "qemu"), "major", 0);
    const char *args = guest_get(section, "args");
    /* A size in args overrides ours, and applies wherever the VM continues. */
    hardware->is_padded =
        rest_bytes == GUEST_PADDING_BYTES
        && (args == NULL || !q_matches("(?s)(.*\\s)?--?m\\s+(\\d|.*size=).*", args));
    hardware->may_lose_writes = !hardware->kvm && rest_bytes == 0 && major < GUEST_SAFE_QEMU;
    return true;
}

bool
guest_hardware_ask(uint32_t vmid, Qmp *qmp, const GuestSection *section, GuestHardware *hardware,
                   GError **error)
{
    g_autoptr(JsonNode) kvm = qmp_command(qmp, "query-kvm", NULL, QMP_COMMAND_MS, error);

    if (kvm == NULL) {
        return false;
    }
    hardware->kvm =
        JSON_NODE_HOLDS_OBJECT(kvm) && q_json_bool(json_node_get_object(kvm), "enabled", false);
    hardware->nets_mtu = read_nets_mtu(qmp, section);
    hardware->cpu = guest_cpu_running(vmid, qmp, section, hardware->kvm, error);
    return hardware->cpu != NULL && read_padding(qmp, section, hardware, error);
}

bool
guest_hardware_read(uint32_t vmid, const GuestSection *section, GuestHardware *hardware,
                    GError **error)
{
    g_autofree char *machine = guest_running_machine(vmid, error);
    g_autoptr(Qmp) qmp = machine != NULL ? qmp_connect(vmid, QMP_CONNECT_MS, error) : NULL;

    if (qmp == NULL || !guest_hardware_ask(vmid, qmp, section, hardware, error)) {
        return false;
    }
    hardware->machine = g_steal_pointer(&machine);
    return true;
}
