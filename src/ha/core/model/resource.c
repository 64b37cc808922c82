#include "ha/core/model/resource.h"
#include <string.h>
#include "base/section_fault.h"
#include "base/section_lines.h"
#include "ha/core/model/json_out.h"

/* ------------------------------------------------------------------ state */

static char *
state_parse(const QKey *field, const char *text, void *member)
{
    if (ha_request_parse(text, member)) {
        return NULL;
    }
    *(HaRequest *)member = HA_REQUEST_IGNORED;
    return g_strdup_printf("state '%s' is unknown; the service is left alone", text);
}

static void
state_put(const QKey *field, const void *member, GString *out)
{
    ha_put_string(out, field->json, ha_request_name(*(const HaRequest *)member));
}

static void
state_get(const QKey *field, JsonObject *object, void *member)
{
    if (!ha_request_parse(q_json_string(object, field->json, NULL), member)) {
        *(HaRequest *)member = HA_REQUEST_IGNORED;
    }
}

static const QKeyCodec state_type = { sizeof(HaRequest), state_parse, state_put, state_get };

/* ------------------------------------------------------------------ max-loss */

static char *
loss_parse(const QKey *field, const char *text, void *member)
{
    if (ha_loss_parse(text, member)) {
        return NULL;
    }
    *(int64_t *)member = HA_LOSS_AUTO;
    return g_strdup("max-loss is not a number of seconds, 'auto' or 'unlimited'");
}

static void
loss_put(const QKey *field, const void *member, GString *out)
{
    ha_put_int(out, field->json, *(const int64_t *)member, HA_LOSS_AUTO);
}

static void
loss_get(const QKey *field, JsonObject *object, void *member)
{
    *(int64_t *)member = q_json_int(object, field->json, HA_LOSS_AUTO);
}

static bool
loss_check(const char *name, const char *text, GError **error)
{
    int64_t max_loss_s;

    return ha_loss_parse(text, &max_loss_s)
           || q_set_error(error, Q_ERROR_INVALID,
                          "'%s' is not a number of seconds, 'auto' or 'unlimited'", text);
}

static_assert(HA_LOSS_AUTO == 0); /* the value of an option that is not set */
static const QKeyCodec loss_type = { sizeof(int64_t), loss_parse, loss_put, loss_get };

/* ------------------------------------------------------------------ probe */

static char *
probe_parse(const QKey *field, const char *text, void *member)
{
    g_autoptr(GError) error = NULL;

    *(HaProbe **)member = ha_probe_parse(text, &error);
    return error != NULL ? g_strdup_printf("%s; it is not probed", error->message) : NULL;
}

static void
probe_put(const QKey *field, const void *member, GString *out)
{
    const HaProbe *probe = *(HaProbe *const *)member;

    if (probe == NULL) {
        return;
    }
    /* Its query may be a secret, and only the node that asks needs it. */
    g_autofree char *path =
        probe->path != NULL ? g_strndup(probe->path, strcspn(probe->path, "?")) : NULL;
    ha_put_name(out, field->json);
    g_string_append_c(out, '{');
    ha_put_int(out, "type", probe->type, -1);
    ha_put_string(out, "address", probe->address);
    ha_put_int(out, "port", probe->port, 0);
    ha_put_string(out, "path", path);
    ha_put_int(out, "interval_s", probe->interval_s, 0);
    ha_put_int(out, "timeout_s", probe->timeout_s, 0);
    ha_put_int(out, "failures", probe->failures, 0);
    ha_put_int(out, "grace_s", probe->grace_s, 0);
    ha_put_int(out, "quiet", probe->quiet, 0);
    g_string_append_c(out, '}');
}

static void
probe_get(const QKey *field, JsonObject *object, void *member)
{
    JsonObject *row = q_json_object(object, field->json);

    if (row == NULL) {
        return;
    }
    HaProbe *probe = g_new0(HaProbe, 1);
    probe->type = (HaProbeType)q_json_int(row, "type", 0);
    probe->address = g_strdup(q_json_string(row, "address", NULL));
    probe->port = (int)q_json_int(row, "port", 0);
    probe->path = g_strdup(q_json_string(row, "path", NULL));
    probe->interval_s = (int)q_json_int(row, "interval_s", 0);
    probe->timeout_s = (int)q_json_int(row, "timeout_s", 0);
    probe->failures = (int)q_json_int(row, "failures", 0);
    probe->grace_s = (int)q_json_int(row, "grace_s", 0);
    probe->quiet = q_json_bool(row, "quiet", false);
    *(HaProbe **)member = probe;
}

static bool
probe_check(const char *name, const char *text, GError **error)
{
    g_autoptr(HaProbe) probe = ha_probe_parse(text, error);

    return probe != NULL;
}

static void
probe_duplicate(void *member)
{
    *(HaProbe **)member = ha_probe_copy(*(HaProbe **)member);
}

static void
probe_clear(void *member)
{
    g_clear_pointer((HaProbe **)member, ha_probe_free);
}

static const QKeyCodec probe_type = { sizeof(HaProbe *), probe_parse,     probe_put,
                                      probe_get,         probe_duplicate, probe_clear };

/* ------------------------------------------------------------------ the table */

/* clang-format off */
const QKey ha_resource_options[] = {
    { "state", Q_KEY_ENUM, .codec = &state_type, Q_MEMBER(HaConfig, state), .json = "state", .standard = "started",
      Q_VALUES("started", "stopped", "enabled", "disabled", "ignored"),
      .doc = "Requested state of the resource.",
      .summary = "Requested state." },
    { "group", Q_KEY_STRING, .codec = &q_field_string, Q_MEMBER(HaConfig, group), .json = "group", .format = "pve-configid",
      .doc = "HA group (deprecated; use a node affinity rule).",
      .summary = "HA group (deprecated)." },
    { "comment", Q_KEY_STRING, .codec = &q_field_string, .max_length = 4096,
      .doc = "Free-form description.",
      .summary = "Free-form description." },
    { "failback", Q_KEY_BOOL, .codec = &q_field_bool, Q_MEMBER(HaConfig, failback), .json = "failback", .standard = "1",
      .doc = "Migrate it back when a node of higher priority returns.",
      .summary = "Migrates back to a node of higher priority." },
    { "max_restart", Q_KEY_INT, Q_MIN(0), .codec = &q_field_count, Q_MEMBER(HaConfig, max_restart), .json = "max_restart", .standard = "1",
      .doc = "Maximum number of restarts on one node after a failed start.",
      .summary = "Maximum number of restarts on one node." },
    { "max_relocate", Q_KEY_INT, Q_MIN(0), .codec = &q_field_count, Q_MEMBER(HaConfig, max_relocate), .json = "max_relocate", .standard = "1",
      .doc = "Maximum number of relocations after failed starts.",
      .summary = "Maximum number of relocations." },
    { "probe", Q_KEY_TEXT, .check = probe_check, .codec = &probe_type, Q_MEMBER(HaConfig, probe), .json = "probe", .properties = ha_probe_rows,
      .doc_type = "[type=]agent|tcp|http|panic[,address=HOST,port=N,…]",
      .doc = "Health probe. After three resets in an hour the VM is relocated.",
      .summary = "Health probe." },
    { "max-loss", Q_KEY_TEXT, .check = loss_check, .codec = &loss_type, Q_MEMBER(HaConfig, max_loss_s), .json = "max_loss_s",
      .doc_type = "auto|unlimited|SECONDS",
      .doc = "Maximum age of a replica that the VM may be recovered from; auto: three replication intervals, "
             "and at least a minute; 0: only a replica in sync.",
      .summary = "Maximum age of a replica that it may be recovered from." },
    { "storage-loss", Q_KEY_ENUM, .codec = &q_field_switch, Q_MEMBER(HaConfig, leaves_lost_storage),
      .standard = "report", Q_VALUES("report", "relocate"),
      .doc = "Action when a storage of its disks is lost for 30 s: the VM stays, or is stopped and started on a "
             "node that has the storage.",
      .summary = "Action when its storage is lost." },
    { "network-loss", Q_KEY_ENUM, .codec = &q_field_switch, Q_MEMBER(HaConfig, follows_uplink), .json = "follows_uplink",
      .standard = "report", Q_VALUES("report", "migrate", "relocate"),
      .doc = "Action when a bridge of its NICs has lost its uplink for 10 s: the VM stays, or is live-migrated to "
             "a node that has one. relocate is the same as migrate.",
      .summary = "Action when its uplink is lost." },
    { "on-poweroff", Q_KEY_ENUM, .codec = &q_field_switch, Q_MEMBER(HaConfig, stays_off), .json = "stays_off",
      .standard = "restart", Q_VALUES("restart", "stop"),
      .doc = "Action when the guest powers itself off: the VM is started again, or its requested state becomes "
             "stopped. A crashed VM is restarted.",
      .summary = "Action when the guest powers off." },
    { "depends", Q_KEY_LIST, .codec = &q_field_list, Q_MEMBER(HaConfig, depends), .json = "depends", .format = "pve-ha-resource-id-list",
      .doc = "Resources that must be up before it is started, on any node.",
      .summary = "Resources that must be up first." },
    { 0 },
};
/* clang-format on */

char *
ha_resource_fault(const QSection *section)
{
    /* With the default of a harmless key, HA neither moves nor stops a working VM. Proxmox VE
     * writes `auto-rebalance`. */
    static const char harmless[] =
        "max_restart max_relocate probe storage-loss network-loss on-poweroff auto-rebalance";
    g_autofree char *known = q_key_names(ha_resource_options + 1, "state");

    if (!loss_check("max-loss", q_section_get(section, "max-loss", "auto"), nullptr)) {
        return g_strdup_printf("line %d: the value of 'max-loss' is invalid",
                               q_section_line_number(section, "max-loss", nullptr));
    }
    return q_section_fault(section, &(QSectionKeys){ known, "failback", harmless });
}
