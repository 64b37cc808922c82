#include "storage/plugins/iscsi.h"
#include <stdio.h>
#include <string.h>
#include "base/image_address.h"
#include "base/json.h"
#include "storage/core/iscsi_text.h"
#include "storage/core/secret.h"
#include "storage/node/iscsi_client.h"
#include "storage/node/iscsi_device.h"
#include "storage/node/iscsi_session.h"
#include "storage/node/lab_clients.h"
#include "storage/node/reach.h"
#include "storage/plugins/plugin.h"
#include "sys/file.h"
#include "sys/process.h"

/*
 * Storage types iscsi and iscsidirect: the LUNs of a target. iscsi uses the kernel's sessions.
 * For iscsidirect, for a LUN whose name has no WWID, and in the lab, QEMU is the initiator.
 *
 * iscsidirect names a volume "lun1"; iscsi "CHANNEL.ID.LUN.NAME", as "0.0.1.scsi-36000…", where the
 * third number says which it is, and a WWID in the name is checked before each use.
 */

#define ISCSI_PORT 3260
#define LUN_MAX 16383
#define REACH_MS 2000
#define COMMAND_MS 5000
#define PASSWORD_MAX_BYTES 4096

static bool
is_direct(const QSection *section)
{
    return strcmp(q_section_type(section), "iscsidirect") == 0;
}

static bool
by_kernel(const QSection *section)
{
    return !is_direct(section) && !storage_has_lab_clients();
}

/* (transfer full) (nullable): the WWID of volume @name, if the kernel provides its device */
static char *
device_wwid(const QSection *section, const char *name)
{
    return by_kernel(section) ? iscsi_text_volume_wwid(name) : NULL;
}

static bool
parse_lun(const QSection *section, const char *name, guint64 *lun, GError **error)
{
    g_auto(GStrv) parts = g_strsplit(name, ".", 4);
    const char *digits = is_direct(section)          ? name + strlen("lun")
                         : g_strv_length(parts) == 4 ? parts[2]
                                                     : "";

    return (g_str_has_prefix(is_direct(section) ? name : "lun", "lun")
            && g_ascii_string_to_unsigned(digits, 10, 0, LUN_MAX, lun, NULL))
           || q_set_error(error, Q_ERROR_INVALID, "unable to parse iscsi volume name '%s'", name);
}

static bool
read_login(const QSection *section, IscsiLogin *login, GError **error)
{
    g_autofree char *file =
        storage_secret_path(q_section_type(section), "password", q_section_id(section));
    g_autofree char *path = g_strconcat("/etc/pve/", file, NULL);

    login->initiator = iscsi_node_initiator();
    login->user = g_strdup(q_section_get(section, "username", NULL));
    login->password =
        login->user != NULL ? q_file_read(path, PASSWORD_MAX_BYTES, NULL, error) : NULL;
    return login->user == NULL || login->password != NULL
           || q_prefix_error(error, "CHAP needs the option password: ");
}

/* A URL cannot carry an initiator name, and would expose the password. */
static char *
address_of(const QSection *section, guint64 lun)
{
    const char *portal = q_section_get(section, "portal", ""),
               *target = q_section_get(section, "target", "");
    const char *user = q_section_get(section, "username", NULL);
    g_autofree char *initiator = iscsi_node_initiator();
    g_autofree char *secret =
        user != NULL ? q_image_address_secret_id(q_section_id(section)) : NULL;

    if (initiator == NULL && user == NULL) {
        return g_strdup_printf("iscsi://%s/%s/%" G_GUINT64_FORMAT, portal, target, lun);
    }
    JsonObject *node = json_object_new();
    json_object_set_string_member(node, "driver", "iscsi");
    json_object_set_string_member(node, "transport", "tcp");
    json_object_set_string_member(node, "portal", portal);
    json_object_set_string_member(node, "target", target);
    json_object_set_int_member(node, "lun", (gint64)lun);
    q_json_set_optional(node, "initiator-name", initiator);
    q_json_set_optional(node, "user", user);
    q_json_set_optional(node, "password-secret", secret);
    return q_image_address_new(node);
}

static char *
iscsi_path(const QSection *section, const char *name, char **format, uint32_t *vmid, char **content,
           GError **error)
{
    guint64 lun;

    if (!parse_lun(section, name, &lun, error)) {
        return NULL;
    }
    if (format != NULL) {
        *format = g_strdup("raw");
    }
    if (vmid != NULL) {
        *vmid = 0;
    }
    if (content != NULL) {
        *content = g_strdup("images");
    }
    g_autofree char *wwid = device_wwid(section, name);
    return wwid != NULL ? iscsi_device_path(wwid) : address_of(section, lun);
}

/* What the portal offers: "Target:NAME Portal:…", and behind each its "Lun:N Type:…". */
static char *
ask_portal(const QSection *section, GError **error)
{
    const char *portal = q_section_get(section, "portal", "");
    g_auto(IscsiLogin) login = { 0 };

    return storage_reach(portal, ISCSI_PORT, REACH_MS, error) && read_login(section, &login, error)
               ? iscsi_list_portal(&login, portal, true, error)
               : NULL;
}

/* Numbers of the disks of our target; false: there is no such target. */
static bool
parse_luns(const QSection *section, const char *text, GArray *luns)
{
    g_autofree char *ours = g_strdup_printf("Target:%s ", q_section_get(section, "target", ""));
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    bool inside = false, found = false;

    for (int i = 0; lines[i] != NULL; i++) {
        if (g_str_has_prefix(lines[i], "Target:")) {
            inside = !found && g_str_has_prefix(lines[i], ours); /* it is listed for each portal */
            found = found || inside;
        } else if (inside && g_str_has_prefix(lines[i], "Lun:")
                   && strstr(lines[i], "Type:DIRECT_ACCESS") != NULL) {
            int lun = (int)g_ascii_strtoll(lines[i] + strlen("Lun:"), NULL, 10);
            g_array_append_val(luns, lun);
        }
    }
    return found;
}

static bool
read_luns(const QSection *section, GArray *luns, GError **error)
{
    g_autofree char *text = ask_portal(section, error);

    return text != NULL
           && (parse_luns(section, text, luns)
               || q_set_error(error, Q_ERROR_NOT_FOUND, "portal '%s' has no target '%s'",
                              q_section_get(section, "portal", ""),
                              q_section_get(section, "target", "")));
}

static bool
reach_portal(const QSection *section, GError **error)
{
    return storage_reach(q_section_get(section, "portal", ""), ISCSI_PORT, REACH_MS, error);
}

static bool
iscsi_activate(const QSection *section, GError **error)
{
    g_auto(IscsiLogin) login = { 0 };

    if (!by_kernel(section)) {
        return reach_portal(section, error);
    }
    return read_login(section, &login, error)
           && iscsi_session_open(&login, q_section_get(section, "portal", ""),
                                 q_section_get(section, "target", ""), error);
}

static void
iscsi_status(const QSection *section, StorageStatus *status)
{
    g_autoptr(GArray) luns = g_array_new(FALSE, FALSE, sizeof(int));
    g_autoptr(GError) error = NULL;

    status->active =
        by_kernel(section) ? iscsi_activate(section, &error) : read_luns(section, luns, &error);
    status->why = error != NULL ? g_strdup(error->message) : NULL;
}

static GPtrArray *
read_wwids(const QSection *section, int lun, GError **error)
{
    g_auto(IscsiLogin) login = { 0 };

    return reach_portal(section, error) && read_login(section, &login, error)
               ? iscsi_read_wwids(&login, q_section_get(section, "portal", ""),
                                  q_section_get(section, "target", ""), lun, error)
               : NULL;
}

/* Returns: (nullable): the storage of @volid, if that is a LUN */
static const QSection *
find_lun(StorageSet *set, const char *volid, guint64 *lun)
{
    g_auto(GStrv) parts = g_strsplit(volid, ":", 2);
    const QSection *section =
        g_strv_length(parts) == 2 ? storage_set_section(set, parts[0], NULL) : NULL;

    return section != NULL && g_str_has_prefix(q_section_type(section), "iscsi")
                   && parse_lun(section, parts[1], lun, NULL)
               ? section
               : NULL;
}

GPtrArray *
iscsi_volume_current_wwids(StorageSet *set, const char *volid, GError **error)
{
    guint64 lun = 0;
    const QSection *section = find_lun(set, volid, &lun);

    return section != NULL ? read_wwids(section, (int)lun, error)
                           : g_ptr_array_new_with_free_func(g_free);
}

GPtrArray *
iscsi_volume_wwids(StorageSet *set, const char *volid, GError **error)
{
    guint64 lun = 0;
    char *named =
        find_lun(set, volid, &lun) != NULL ? iscsi_text_volume_wwid(strchr(volid, ':') + 1) : NULL;

    if (named == NULL) {
        return iscsi_volume_current_wwids(set, volid, error);
    }
    GPtrArray *wwids = g_ptr_array_new_with_free_func(g_free);
    g_ptr_array_add(wwids, named);
    return wwids;
}

bool
iscsi_volume_is_direct(StorageSet *set, const char *volid)
{
    guint64 lun = 0;
    const QSection *section = find_lun(set, volid, &lun);
    g_autofree char *wwid = section != NULL ? device_wwid(section, strchr(volid, ':') + 1) : NULL;

    return section != NULL && wwid == NULL;
}

/* The number of a LUN can be given to another disk. */
static bool
check_wwid(const QSection *section, const char *name, GError **error)
{
    guint64 lun;
    g_autofree char *wanted = iscsi_text_volume_wwid(name);

    if (wanted == NULL) {
        return true;
    }
    g_autoptr(GPtrArray) wwids =
        parse_lun(section, name, &lun, error) ? read_wwids(section, (int)lun, error) : NULL;
    return wwids != NULL
           && (g_ptr_array_find_with_equal_func(wwids, wanted, g_str_equal, NULL)
               || q_set_error(error, Q_ERROR_IO,
                              "LUN %d is another disk now (WWID %s, not %s): find the disk's new "
                              "name with pvesm list %s",
                              (int)lun, wwids->len > 0 ? (char *)wwids->pdata[0] : "none", wanted,
                              q_section_id(section)));
}

static char *
name_of(const QSection *section, int lun, GError **error)
{
    if (is_direct(section)) {
        return g_strdup_printf("lun%d", lun);
    }
    g_autoptr(GPtrArray) wwids = read_wwids(section, lun, error);
    if (wwids == NULL) {
        return NULL;
    }
    return wwids->len > 0 ? g_strdup_printf("0.0.%d.scsi-%s", lun, (char *)wwids->pdata[0])
                          : g_strdup_printf("0.0.%d.lun%d", lun, lun);
}

static StorageVolume *
new_volume(const QSection *section, const char *name, uint64_t size_bytes)
{
    StorageVolume *volume = storage_raw_volume(section, NULL, name, 0, size_bytes);

    volume->used_bytes = size_bytes;
    return volume;
}

static StorageVolume *
describe(const QSection *section, const char *name, GError **error)
{
    g_autofree char *path = iscsi_path(section, name, NULL, NULL, NULL, error);
    g_autofree char *secret = path != NULL ? q_image_address_secret(path, NULL) : NULL;
    const char *const argv[] = { "qemu-img", "info", "-U", "--output=json",
                                 "-f",       "raw",  path, secret != NULL ? "--object" : NULL,
                                 secret,     NULL };
    g_autofree char *text = NULL;

    if (path == NULL || !reach_portal(section, error)
        || !q_run_ok(argv, &(QRunOptions){ .timeout_ms = COMMAND_MS }, &text, error)) {
        return NULL;
    }
    g_autoptr(JsonObject) info = q_json_parse_object(text, -1, error);
    return info != NULL ? new_volume(section, name, q_json_int(info, "virtual-size", 0)) : NULL;
}

/* @size_bytes: (out) (optional): set only for a device of the kernel */
static bool
open_lun(const QSection *section, const char *name, uint64_t *size_bytes, GError **error)
{
    g_autofree char *wwid = device_wwid(section, name);

    if (wwid == NULL) {
        return check_wwid(section, name, error);
    }
    return iscsi_activate(section, error)
           && iscsi_device_open(q_section_get(section, "target", ""), wwid, size_bytes, error);
}

static bool
iscsi_open(const QSection *section, const char *name, GError **error)
{
    return open_lun(section, name, NULL, error);
}

static StorageVolume *
iscsi_stat(const QSection *section, const char *name, GError **error)
{
    uint64_t size_bytes = 0;

    if (!open_lun(section, name, &size_bytes, error)) {
        return NULL;
    }
    return size_bytes > 0 ? new_volume(section, name, size_bytes) : describe(section, name, error);
}

static void
iscsi_names(const QSection *section, const char *name, GPtrArray *names)
{
    g_autofree char *wwid = iscsi_text_volume_wwid(name);
    guint64 lun;

    if (wwid != NULL) {
        g_ptr_array_add(names, g_strconcat("wwid:", wwid, NULL));
    }
    if (parse_lun(section, name, &lun, NULL)) {
        g_ptr_array_add(
            names, g_strdup_printf("iscsi:%s:%d", q_section_get(section, "target", ""), (int)lun));
    }
}

static bool
iscsi_list(const QSection *section, const char *content, uint32_t vmid, GPtrArray *volumes,
           GError **error)
{
    g_autoptr(GArray) luns = g_array_new(FALSE, FALSE, sizeof(int));

    if (vmid != 0 || (content != NULL && strcmp(content, "images") != 0)) {
        return true; /* a LUN has no owner */
    }
    if (by_kernel(section)) {
        g_autoptr(GPtrArray) found = iscsi_device_list(q_section_get(section, "target", ""));

        for (guint i = 0; i < found->len; i++) {
            const IscsiLun *lun = found->pdata[i];

            g_ptr_array_add(volumes, new_volume(section, lun->name, lun->size_bytes));
        }
        return true;
    }
    if (!read_luns(section, luns, error)) {
        return false;
    }
    for (guint i = 0; i < luns->len; i++) {
        int lun = g_array_index(luns, int, i);
        g_autofree char *name = name_of(section, lun, error);
        StorageVolume *volume = name != NULL ? describe(section, name, error) : NULL;

        if (volume == NULL) {
            return false;
        }
        g_ptr_array_add(volumes, volume);
    }
    return true;
}

/* clang-format off */
const StoragePlugin storage_iscsi = {
    .type = "iscsi iscsidirect",
    .activate = iscsi_activate,
    .status = iscsi_status,
    .list = iscsi_list,
    .path = iscsi_path,
    .stat = iscsi_stat,
    .names = iscsi_names,
    .open = iscsi_open,
};
/* clang-format on */
