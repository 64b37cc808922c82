#include "ha/core/model/probe.h"

static const char *const type_names[] = { "agent", "tcp", "http", "panic" };

/* clang-format off */
const QPropertyRow ha_probe_rows[] = {
    { "type", Q_PROPERTY_STRING, .required = true, .is_default = true, .words = "agent tcp http panic",
      .doc = "Type of the probe." },
    { "address", Q_PROPERTY_STRING, .pattern = "[0-9A-Za-z.:_-]+", .max_length = 255,
      .doc = "Address of the VM (tcp, http)." },
    { "port", Q_PROPERTY_INT, .min = 1, .max = 65535, .doc = "Port (tcp; http: 80)." },
    { "path", Q_PROPERTY_STRING, .pattern = "/[!-+./-~-]*", .max_length = 1024, .standard = "/",
      .doc = "URL path (http)." },
    { "interval", Q_PROPERTY_INT, .min = 1, .max = 3600, .standard = "10", .doc = "Seconds between two checks." },
    { "timeout", Q_PROPERTY_INT, .min = 1, .max = 60, .standard = "3", .doc = "Timeout of a check, in seconds." },
    { "failures", Q_PROPERTY_INT, .min = 1, .max = 100, .standard = "3",
      .doc = "Number of consecutive failed checks after which the resource has failed." },
    { "grace", Q_PROPERTY_INT, .min = 0, .max = 86400, .standard = "120",
      .doc = "Seconds after a start, reboot or pause during which failed checks are ignored; ends with the first response." },
    { "quiet", Q_PROPERTY_BOOL, .standard = "0",
      .doc = "Ignore a failed check while the VM's disks or NICs are still active." },
    { 0 },
};
/* clang-format on */

const char *
ha_probe_type_name(HaProbeType type)
{
    return type_names[type];
}

void
ha_probe_free(HaProbe *probe)
{
    if (probe == NULL)
        return;
    g_free(probe->address);
    g_free(probe->path);
    g_free(probe);
}

HaProbe *
ha_probe_copy(const HaProbe *probe)
{
    if (probe == NULL)
        return NULL;
    HaProbe *copy = g_memdup2(probe, sizeof *probe);
    copy->address = g_strdup(probe->address);
    copy->path = g_strdup(probe->path);
    return copy;
}

static HaProbeType
type_of(const char *word)
{
    HaProbeType type = HA_PROBE_AGENT;

    for (size_t i = 0; i < G_N_ELEMENTS(type_names); i++) {
        if (g_strcmp0(word, type_names[i]) == 0)
            type = i;
    }
    return type;
}

HaProbe *
ha_probe_parse(const char *text, GError **error)
{
    g_autoptr(QPropertyString) properties =
        q_property_string_parse(ha_probe_rows, text, Q_PROPERTY_STRICT, error);

    if (properties == NULL)
        return NULL;
    g_autoptr(HaProbe) probe = g_new0(HaProbe, 1);
    probe->type = type_of(q_property_get(properties, "type", NULL));
    bool asks_network = probe->type == HA_PROBE_TCP || probe->type == HA_PROBE_HTTP;
    probe->address = g_strdup(q_property_get(properties, "address", NULL));
    probe->port = (int)q_property_int(properties, "port", probe->type == HA_PROBE_HTTP ? 80 : 0);
    probe->path = g_strdup(q_property_get(properties, "path", "/"));
    probe->interval_s = (int)q_property_int(properties, "interval", 10);
    probe->timeout_s = (int)q_property_int(properties, "timeout", 3);
    probe->failures = (int)q_property_int(properties, "failures", 3);
    probe->grace_s = (int)q_property_int(properties, "grace", 120);
    probe->quiet = q_property_bool(properties, "quiet", false);
    if (asks_network && (probe->address == NULL || probe->port == 0)) {
        q_set_error(error, Q_ERROR_INVALID, "probe: %s needs address and port",
                    type_names[probe->type]);
        return NULL;
    }
    return g_steal_pointer(&probe);
}
