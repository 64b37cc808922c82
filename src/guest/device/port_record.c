#include "guest/device/port_record.h"
#include <net/if.h>
#include <string.h>
#include <unistd.h>
#include "sys/log.h"
#include "sys/paths.h"

#define PORTS_DIR Q_RUN_DIR "/ports"
#define GROUP "port"

enum { RECORD_MAX_BYTES = 64 * 1024, LOCK_WAIT_MS = 2000 };

static char *
path_of(const char *tap)
{
    return g_build_filename(PORTS_DIR, tap, NULL);
}

static GuestPort *
parse_port(GKeyFile *file, const char *tap)
{
    GuestPort *port = g_new0(GuestPort, 1);

    port->ifname = g_strdup(tap);
    port->id = g_key_file_get_string(file, GROUP, "id", NULL);
    port->bridge = g_key_file_get_string(file, GROUP, "bridge", NULL);
    port->mac = g_key_file_get_string(file, GROUP, "mac", NULL);
    port->trunks = g_key_file_get_string(file, GROUP, "trunks", NULL);
    port->tag = g_key_file_get_integer(file, GROUP, "tag", NULL);
    port->rate_mbps = g_key_file_get_double(file, GROUP, "rate", NULL);
    port->firewall = g_key_file_get_boolean(file, GROUP, "firewall", NULL);
    port->has_hook = g_key_file_get_boolean(file, GROUP, "hook", NULL);
    if (port->id == NULL || port->bridge == NULL || port->mac == NULL) {
        g_clear_pointer(&port, guest_port_free);
    }
    return port;
}

GuestPortRecord *
guest_port_record_read(const char *tap)
{
    g_autofree char *path = path_of(tap);
    g_autofree char *text = q_file_read(path, RECORD_MAX_BYTES, NULL, NULL);
    g_autoptr(GKeyFile) file = g_key_file_new();

    if (text == NULL || !g_key_file_load_from_data(file, text, strlen(text), 0, NULL)) {
        return NULL;
    }
    int index = g_key_file_get_integer(file, GROUP, "index", NULL);
    if (index == 0 || index != (int)if_nametoindex(tap)) {
        return NULL;
    }
    GuestPortRecord *record = g_new0(GuestPortRecord, 1);
    *record = (GuestPortRecord){ index, parse_port(file, tap), g_steal_pointer(&text) };
    return record;
}

void
guest_port_record_free(GuestPortRecord *record)
{
    if (record != NULL) {
        guest_port_free(record->port);
        g_free(record->text);
        g_free(record);
    }
}

bool
guest_port_record_exists(const char *tap)
{
    g_autofree char *path = path_of(tap);

    return access(path, F_OK) == 0;
}

/* Without a record the port is restored by the configuration, which is better than by an old one.
 */
static void
save(const char *tap, GKeyFile *file)
{
    g_autofree char *path = path_of(tap);
    g_autoptr(GError) error = NULL;
    int index = (int)if_nametoindex(tap);

    if (index == 0) {
        unlink(path);
        return;
    }
    g_key_file_set_integer(file, GROUP, "index", index);
    g_autofree char *text = g_key_file_to_data(file, NULL, NULL);
    if (!q_file_make_dir(PORTS_DIR, 0755, &error)
        || !q_file_write_atomic(path, text, strlen(text), 0600, &error)) {
        q_warn("continuing without a record of port '%s': %s", tap, error->message);
        unlink(path);
    }
}

void
guest_port_record_write(const GuestPort *port)
{
    g_autoptr(GKeyFile) file = g_key_file_new();

    g_key_file_set_string(file, GROUP, "id", port->id);
    g_key_file_set_string(file, GROUP, "bridge", port->bridge);
    g_key_file_set_string(file, GROUP, "mac", port->mac);
    if (port->trunks != NULL) {
        g_key_file_set_string(file, GROUP, "trunks", port->trunks);
    }
    g_key_file_set_integer(file, GROUP, "tag", port->tag);
    g_key_file_set_double(file, GROUP, "rate", port->rate_mbps);
    g_key_file_set_boolean(file, GROUP, "firewall", port->firewall);
    g_key_file_set_boolean(file, GROUP, "hook", port->has_hook);
    save(port->ifname, file);
}

void
guest_port_record_remove(const char *tap)
{
    g_autoptr(GKeyFile) empty = g_key_file_new();

    save(tap, empty);
}

static QFileLock *
lock_port(const char *tap, int wait_ms)
{
    g_autofree char *path = g_strconcat(PORTS_DIR "/", tap, ".lock", NULL);

    return q_file_make_dir(PORTS_DIR, 0755, NULL) ? q_file_lock(path, wait_ms, NULL) : NULL;
}

QFileLock *
guest_port_lock(const char *tap)
{
    return lock_port(tap, LOCK_WAIT_MS);
}

QFileLock *
guest_port_try_lock(const char *tap)
{
    return lock_port(tap, 0);
}
