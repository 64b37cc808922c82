#include "backup/host_options.h"
#include <string.h>
#include "backup/archive.h"
#include "backup/vm_config.h"
#include "guest/core/schema.h"
#include "storage/files/approvals.h"
#include "storage/files/trust.h"
#include "sys/log.h"

static bool
reaches_host(const GuestSection *section, const char *key)
{
    const GuestKey *row = guest_key_find(key, nullptr);
    const char *family = row != nullptr ? row->name : "";

    if (backup_key_is_drive(key)) {
        g_autoptr(QPropertyString) drive = guest_get_properties(section, key, nullptr);

        return drive != nullptr && q_property_get(drive, "file", "")[0] == '/';
    }
    if (q_is_word_of("serial usb", family)) {
        return !q_matches("socket|(?i)(host=)?spice(,usb3=\\w+)?", guest_get(section, key));
    }
    return q_is_word_of("args hookscript hostpci ivshmem parallel virtiofs", family)
           || (strcmp(family, "confine") == 0 && !guest_get_bool(section, key, true));
}

static char *
approval_key(uint32_t vmid, const GuestSection *section, const char *key)
{
    g_autofree char *line = g_strconcat(key, ": ", guest_get(section, key), nullptr);
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, line, -1);

    return g_strdup_printf("option %u %s", vmid, digest);
}

void
backup_add_host_options(JsonObject *approvals, uint32_t vmid, const GuestSection *section)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        if (reaches_host(section, keys->pdata[i])) {
            g_autofree char *key = approval_key(vmid, section, keys->pdata[i]);

            json_object_set_string_member(approvals, key, "1");
        }
    }
}

void
backup_record_host_options(CfsClient *cfs, uint32_t vmid, const GuestSection *section)
{
    g_autoptr(JsonObject) options = json_object_new();
    g_autoptr(GError) error = nullptr;

    backup_add_host_options(options, vmid, section);
    if (json_object_get_size(options) > 0 && !approvals_add(cfs, APPROVALS_FILE, options, &error)) {
        q_warn("VM %u: cannot record its root-only options, continuing: %s", vmid, error->message);
    }
}

uint32_t
backup_archive_vmid(const char *archive)
{
    static constexpr char prefix[] = "/vzdump-qemu-";
    const char *name = strrchr(archive, '/');

    return name != nullptr && g_str_has_prefix(name, prefix)
               ? (uint32_t)g_ascii_strtoull(name + strlen(prefix), nullptr, 10)
               : 0;
}

/* @section: (out) (nullable): its storage, if @archive is a volume */
static bool
is_untrusted(StorageSet *set, const char *archive, const QSection **section)
{
    g_autofree char *id = g_strndup(archive, strcspn(archive, ":")), *root = nullptr;

    if (archive[0] != '/') {
        *section = storage_set_section(set, id, nullptr);
        return *section != nullptr && !storage_is_trusted(*section);
    }
    g_free(backup_is_stream_path(archive) ? nullptr : storage_locate_path(archive, &root));
    return root != nullptr;
}

bool
backup_check_host_option(CfsClient *cfs, StorageSet *set, const char *archive,
                         const GuestSection *section, const char *key, GError **error)
{
    const QSection *storage = nullptr;

    if (!reaches_host(section, key) || !is_untrusted(set, archive, &storage)
        || approvals_are_awaited(cfs, storage)) {
        return true;
    }
    g_autoptr(JsonObject) approvals = approvals_read(cfs, APPROVALS_FILE, nullptr, error);
    g_autofree char *wanted = approval_key(backup_archive_vmid(archive), section, key);
    if (approvals == nullptr || json_object_has_member(approvals, wanted)) {
        return approvals != nullptr;
    }
    g_autofree char *shown = g_strescape(guest_get(section, key), nullptr);
    g_autofree char *remedy = storage_approval_remedy(archive);
    return q_set_error(error, Q_ERROR_DENIED,
                       "the archive is on an untrusted storage, and its option '%s: %s' would give "
                       "the VM access to the host%s",
                       key, shown, remedy);
}
