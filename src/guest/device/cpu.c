#include "guest/device/cpu.h"
#include <string.h>
#include "guest/config/host.h"
#include "guest/core/cpu_features.h"
#include "guest/core/cpu_model.h"
#include "guest/qemu/process.h"
#include "sys/file.h"
#include "sys/paths.h"

enum { CMDLINE_BYTES = 1 << 20, NOTE_BYTES = 16384, PUBLISHED_BYTES = 8192 };

/* ------------------------------------------------------------------ a running VM */

static char *
read_command_line(uint32_t vmid, GError **error)
{
    GuestProcess process;
    g_autofree char *path =
        guest_process(vmid, &process) ? g_strdup_printf("/proc/%d/cmdline", process.pid) : NULL;
    size_t length = 0;
    g_autofree char *words = path != NULL ? q_file_read(path, CMDLINE_BYTES, &length, NULL) : NULL;

    for (size_t at = 0; words != NULL && at < length; at += strlen(words + at) + 1) {
        if (strcmp(words + at, "-cpu") == 0 && at + sizeof "-cpu" < length) {
            return g_strdup(words + at + sizeof "-cpu");
        }
    }
    q_set_error(error, Q_ERROR_IO, "cannot read the CPU of VM %u from its QEMU", vmid);
    return NULL;
}

/* The first vCPU. After a failure, which .error keeps, nothing more is requested. */
typedef struct {
    Qmp *qmp;
    const char *path;
    GString *pins;
    GError *error;
} Reader;

static JsonNode *
request(Reader *reader, const char *command, JsonObject *arguments)
{
    if (reader->error != NULL) {
        g_clear_pointer(&arguments, json_object_unref);
        return NULL;
    }
    return qmp_command(reader->qmp, command, arguments, QMP_COMMAND_MS, &reader->error);
}

static JsonNode *
read_property(Reader *reader, const char *name)
{
    JsonObject *arguments = q_json_with_string("path", reader->path);

    json_object_set_string_member(arguments, "property", name);
    return request(reader, "qom-get", arguments);
}

static bool
is_on(Reader *reader, const char *name)
{
    g_autoptr(JsonNode) value = read_property(reader, name);

    return value != NULL && json_node_get_boolean(value);
}

static void
pin_property(Reader *reader, const char *name, const char *option)
{
    g_autoptr(JsonNode) value = read_property(reader, name);
    const char *text = value != NULL ? json_node_get_string(value) : NULL;

    if (value != NULL && json_node_get_value_type(value) == G_TYPE_INT64) {
        g_string_append_printf(reader->pins, ",%s=%" G_GINT64_FORMAT, option,
                               json_node_get_int(value));
    } else if (text != NULL
               && q_matches("[ -+\\--~]+", text)) { /* -cpu has no way to quote a comma */
        g_string_append_printf(reader->pins, ",%s=%s", option, text);
    }
}

static void
pin_dropped_features(Reader *reader)
{
    g_autoptr(JsonNode) value = read_property(reader, "unavailable-features");
    JsonArray *names = q_json_rows(value);

    for (guint i = 0; names != NULL && i < json_array_get_length(names); i++) {
        g_string_append_printf(reader->pins, ",-%s", json_array_get_string_element(names, i));
    }
}

/* The names come from the VM's own QEMU, which may be older than the installed one. */
static void
pin_passthrough(Reader *reader)
{
    static const char *const identity[] = { "model-id", "family", "model",
                                            "stepping", "level",  "xlevel" };
    JsonObject *arguments = q_json_with_string("type", "static");

    json_object_set_object_member(arguments, "model", q_json_with_string("name", "max"));
    g_autoptr(JsonNode) expansion = request(reader, "query-cpu-model-expansion", arguments);
    JsonObject *model =
        expansion != NULL ? q_json_object(json_node_get_object(expansion), "model") : NULL;
    g_autoptr(GPtrArray) names =
        guest_cpu_feature_names(model != NULL ? q_json_object(model, "props") : NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(identity); i++) {
        pin_property(reader, identity[i], identity[i]);
    }
    for (guint i = 0; i < names->len; i++) {
        if (is_on(reader, names->pdata[i])) {
            g_string_append_printf(reader->pins, ",+%s", (const char *)names->pdata[i]);
        }
    }
}

char *
guest_cpu_running(uint32_t vmid, Qmp *qmp, const GuestSection *section, bool kvm, GError **error)
{
    g_autofree char *cpu = read_command_line(vmid, error);

    if (cpu == NULL || guest_is_arm(section) || strstr(cpu, GUEST_CPU_PINNED) != NULL) {
        return g_steal_pointer(&cpu);
    }
    g_autoptr(GString) pins = g_string_new(NULL);
    Reader reader = { .qmp = qmp, .pins = pins };
    g_autoptr(JsonNode) cpus = request(&reader, "query-cpus-fast", NULL);
    JsonArray *rows = q_json_rows(cpus);
    JsonObject *first = rows != NULL && json_array_get_length(rows) > 0
                            ? json_array_get_object_element(rows, 0)
                            : NULL;

    reader.path = first != NULL ? q_json_string(first, "qom-path", "") : "";
    pin_dropped_features(&reader);
    if ((kvm || guest_cpu_is_passthrough(cpu)) && strstr(cpu, ",vendor=") == NULL) {
        pin_property(&reader, "vendor", "vendor");
    }
    if (kvm && is_on(&reader, "host-phys-bits")) {
        pin_property(&reader, "phys-bits", "host-phys-bits-limit");
    }
    if (guest_cpu_is_passthrough(cpu)) {
        pin_passthrough(&reader);
    }
    if (reader.error != NULL) {
        g_propagate_prefixed_error(error, reader.error, "cannot read the CPU of VM %u: ", vmid);
        return NULL;
    }
    return g_strconcat(cpu, pins->len > 0 ? GUEST_CPU_PINNED : "", pins->str, NULL);
}

char *
guest_cpu_continue(const char *node, const GuestSection *section, const char *cpu, bool kvm,
                   GError **error)
{
    if (guest_is_arm(section)) {
        return g_strdup(cpu);
    }
    g_autoptr(JsonObject) offer = guest_host_cpu_offer(kvm, error);
    if (offer == NULL || !guest_cpu_check(offer, node, cpu, false, error)) {
        q_prefix_error(error, "cannot continue the VM with the CPU that it had: ");
        return NULL;
    }
    return guest_cpu_mask(offer, cpu);
}

/* ------------------------------------------------------------------ predictions */

static bool
has_any_model(const char *model)
{
    return true;
}

/* (transfer full) (nullable). @vendor: (nullable): as in GuestHost */
static char *
configured_cpu(CfsClient *cfs, const GuestSection *section, bool kvm, const char *vendor)
{
    bool is_custom = strstr(guest_get(section, "cpu"), "custom-") != NULL;
    g_autoptr(QSectionConfig) models = is_custom ? guest_cpu_models(cfs) : NULL;
    GuestHost host = {
        .kvm = kvm, .cpu_vendor = vendor, .cpu_models = models, .has_cpu = has_any_model
    };

    guest_host_qemu_version(&host.newest_major, &host.newest_minor, NULL);
    return guest_qemu_cpu(section, &host, NULL);
}

bool
guest_cpu_check_option(CfsClient *cfs, const char *option, GError **error)
{
    g_autoptr(JsonObject) offer = guest_host_cpu_offer_known(true);

    if (offer == NULL) {
        return true;
    }
    g_autoptr(GuestConfig) config = guest_config_parse(NULL);
    GuestSection *section = guest_config_main(config);
    guest_set(section, "cpu", option);

    /* An invalid option and a missing standard model have messages of their own. */
    g_autofree char *cpu = configured_cpu(cfs, section, true, q_json_string(offer, "vendor", NULL));
    g_autofree char *standard = guest_needed_cpu(section);
    return cpu == NULL || (standard != NULL && !guest_host_check_cpu(standard, NULL))
           || guest_cpu_check(offer, cfs_client_node(cfs), cpu, false, error);
}

bool
guest_cpu_check_target(const GuestSection *section, const char *cpu, const char *target,
                       JsonObject *offer, GError **error)
{
    return guest_is_arm(section) || offer == NULL
           || guest_cpu_check(offer, target, cpu, true, error) || q_prefix_error(error, "cpu: ");
}

/* ------------------------------------------------------------------ VMs with the host's CPU */

static char *
note_path(uint32_t vmid)
{
    return g_strdup_printf(Q_GUEST_RUN_DIR "/%u.host-cpu", vmid);
}

void
guest_cpu_note(uint32_t vmid, const GuestSection *section, const GuestCommand *command)
{
    const char *cpu = guest_command_option(command, "-cpu");

    if (cpu != NULL && !guest_is_arm(section) && guest_cpu_is_passthrough(cpu)) {
        g_autofree char *path = note_path(vmid);
        g_autofree char *disabled = guest_cpu_disabled(cpu);

        /* Without the note HA may try a migration that is then refused. */
        Q_BEST_EFFORT(q_file_write_atomic(path, disabled, strlen(disabled), 0644, NULL));
    }
}

JsonObject *
guest_cpu_passthrough_vms(void)
{
    g_autoptr(GPtrArray) names = q_dir_names(Q_GUEST_RUN_DIR, "*.host-cpu");
    JsonObject *vms = json_object_new();
    size_t bytes = 0;

    for (guint i = 0; i < names->len && bytes < PUBLISHED_BYTES; i++) {
        uint32_t vmid = (uint32_t)g_ascii_strtoull(names->pdata[i], NULL, 10);
        g_autofree char *path = note_path(vmid);
        g_autofree char *disabled = q_file_read(path, NOTE_BYTES, NULL, NULL);

        if (disabled != NULL) {
            const char *others = q_json_string(vms, disabled, NULL);
            g_autofree char *list = others != NULL ? g_strdup_printf("%s %u", others, vmid)
                                                   : g_strdup_printf("%u", vmid);

            bytes +=
                others != NULL ? strlen(list) - strlen(others) : strlen(list) + strlen(disabled);
            json_object_set_string_member(vms, disabled, list);
        }
    }
    return vms;
}
