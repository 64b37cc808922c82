#include "ops/vm/config.h"
#include <crypt.h>
#include <string.h>
#include "cfs/client/datacenter.h"
#include "guest/core/confine_rule.h"
#include "guest/core/drive.h"
#include "guest/core/machine.h"
#include "guest/core/pending.h"
#include "guest/core/shell_split.h"
#include "guest/core/tags.h"
#include "guest/volume/disks.h"
#include "guest/effects.h"
#include "guest/device/firmware.h"
#include "guest/device/hook_script.h"
#include "replication/replica/claim.h"
#include "replication/replica/own_start.h"
#include "replication/replica/removal_guard.h"
#include "replication/sync/sync_start.h"
#include "replication/replica/store.h"

bool
qemu_imports(GHashTable *keys)
{
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, keys);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        if (strstr(value, "import-from=") != NULL) {
            return true;
        }
    }
    return false;
}

char *
qemu_new_mac(Ops *ops)
{
    g_autofree char *prefix = datacenter_get(ops_cfs(ops, NULL), "mac_prefix");
    guint8 bytes[6];

    for (int i = 0; i < 6; i++) {
        bytes[i] = g_random_int_range(0, 256);
    }
    bytes[0] = (bytes[0] & 0x3c) | 0x02; /* locally administered, for one: nobody else's address */
    g_auto(GStrv) given = g_strsplit(prefix != NULL ? prefix : "", ":", -1);
    for (int i = 0; i < 6 && given[i] != NULL && given[i][0] != '\0'; i++) {
        bytes[i] = g_ascii_strtoull(given[i], NULL, 16);
    }
    bytes[0] &= 0xfe; /* never a group's address */
    return g_strdup_printf("%02X:%02X:%02X:%02X:%02X:%02X", bytes[0], bytes[1], bytes[2], bytes[3],
                           bytes[4], bytes[5]);
}

static char *
prepare_net(Ops *ops, const char *value, GError **error)
{
    g_autoptr(QPropertyString) net =
        q_property_string_parse(guest_net_rows, value, Q_PROPERTY_STRICT, error);

    if (net == NULL) {
        return NULL;
    }
    const char *given = q_property_get(net, "macaddr", NULL);
    g_autofree char *mac = given != NULL ? g_ascii_strup(given, -1) : qemu_new_mac(ops);
    q_property_set(net, "macaddr", mac);
    return q_property_string_text(net);
}

static char *
prepare_disk(StorageSet *set, const GuestCall *guest, const char *key, const char *value,
             GPtrArray *made, GError **error)
{
    g_autoptr(GuestDrive) drive = guest_drive_parse(key, value, error);

    return drive != NULL
                   && replica_check_attachable(guest->cfs, set, guest->vmid,
                                               guest_drive_file(drive), error)
               ? guest_disk_prepare(set, guest, key, value, made, error)
               : NULL;
}

char *
qemu_trim_value(const GuestKey *key, const char *value)
{
    char *copy = g_strdup(value);

    return key->type == GUEST_PROPERTIES || strcmp(key->name, "args") == 0 ? g_strstrip(copy)
                                                                           : copy;
}

char *
qemu_prepare_value(Ops *ops, StorageSet *set, uint32_t vmid, const char *arch, const char *key,
                   const char *value, GPtrArray *made, GError **error)
{
    const GuestKey *row = guest_key_find(key, NULL);
    g_autoptr(GError) cause = NULL;
    char *prepared = NULL;

    if (guest_key_is_disk(row)) {
        GuestCall guest;
        prepared = ops_guest_call(ops, vmid, &guest, error)
                       ? prepare_disk(set, &guest, key, value, made, &cause)
                       : NULL;
        /* What the storage refuses is no mistake in the parameter's form; what is not there is one,
         * and no 404, which would say that the guest is gone. */
        if (prepared == NULL && cause != NULL && cause->code != Q_ERROR_INVALID
            && cause->code != Q_ERROR_NOT_FOUND) {
            g_propagate_prefixed_error(error, g_steal_pointer(&cause), "%s: ", key);
            return NULL;
        }
    } else if (row->properties == guest_efidisk_rows || row->properties == guest_tpm_rows) {
        GuestCall guest;
        prepared = ops_guest_call(ops, vmid, &guest, error)
                       ? guest_firmware_prepare(set, &guest, arch, key, value, made, &cause)
                       : NULL;
    } else if (row->properties == guest_net_rows) {
        prepared = prepare_net(ops, value, &cause);
    } else if (strcmp(key, "tags") == 0) {
        g_autofree char *style = datacenter_get(ops_cfs(ops, NULL), "tag-style");
        prepared = guest_tags_text(value, style);
    } else if (strcmp(key, "vmgenid") == 0 && strcmp(value, "1") == 0) {
        prepared = g_uuid_string_random();
    } else if (strcmp(key, "args") == 0) {
        g_autoptr(GPtrArray) words = guest_shell_split(value, &cause);
        prepared = words != NULL ? g_strdup(value) : NULL;
    } else if (strcmp(key, "hookscript") == 0) {
        prepared = hook_script_check(set, value, &cause) ? g_strdup(value) : NULL;
    } else {
        prepared = guest_key_check(row, value, Q_PROPERTY_STRICT, &cause);
    }
    if (prepared == NULL && cause != NULL) {
        ops_blame(ops, error, key, cause->message);
    }
    g_autofree char *untrimmed = prepared;
    return untrimmed != NULL ? qemu_trim_value(row, untrimmed) : NULL;
}

/* Two drives of one volume destroy what is on it. */
static bool
check_disks(Ops *ops, const GuestSection *section, GHashTable *changed, GError **error)
{
    g_autoptr(GPtrArray) images = guest_images(section);
    g_autoptr(GHashTable) seen = g_hash_table_new(g_str_hash, g_str_equal);

    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];
        const char *other = g_hash_table_lookup(seen, image->volume);
        const char *blamed = g_hash_table_contains(changed, image->key) ? image->key : other;

        if (q_matches("[^:]+:[\\d.]+", image->volume)) {
            continue; /* a size: yet to be made */
        }
        if (other != NULL && g_hash_table_contains(changed, blamed)) {
            g_autofree char *why =
                g_strdup_printf("'%s' is already the VM's disk '%s'", image->volume,
                                blamed == other ? image->key : other);
            return ops_blame(ops, error, blamed, why);
        }
        g_hash_table_insert(seen, image->volume, image->key);
    }
    return true;
}

/* It would wait for the next start and make that fail. */
static bool
check_cpus(Ops *ops, const GuestSection *section, GHashTable *changed, GError **error)
{
    static const char *const keys[] = { "vcpus", "cores", "sockets" };
    int64_t all = guest_get_int(section, "sockets", 1) * guest_get_int(section, "cores", 1);

    for (size_t i = 0; guest_get_int(section, "vcpus", all) > all && i < G_N_ELEMENTS(keys); i++) {
        if (g_hash_table_contains(changed, keys[i])) {
            return ops_blame(ops, error, keys[i], "vcpus must be between 1 and sockets x cores");
        }
    }
    return true;
}

bool
qemu_check_section(Ops *ops, const GuestSection *section, GHashTable *changed, GError **error)
{
    g_autoptr(GError) bad_boot = NULL, needs_root = NULL;
    bool memory =
        g_hash_table_contains(changed, "balloon") || g_hash_table_contains(changed, "memory");

    /* A new VM may get its boot disk later. */
    if (g_hash_table_contains(changed, "boot") && !guest_check_boot(section, true, &bad_boot)) {
        return ops_blame(ops, error, "boot", bad_boot->message);
    }
    if (g_hash_table_contains(changed, "args")
        && !guest_confine_check(section, section, &needs_root)) {
        return ops_blame(ops, error, "args", needs_root->message);
    }
    if (!check_disks(ops, section, changed, error) || !check_cpus(ops, section, changed, error)) {
        return false;
    }
    return !memory || guest_get_int(section, "balloon", 0) <= guest_config_memory_mib(section)
           || ops_blame(ops, error, "balloon",
                        "balloon value too large (must be smaller than assigned memory)");
}

bool
qemu_claim_disks(const GuestCall *call, GError **error)
{
    /* A replica that may not be used must stay a replica. */
    return (guest_running(call->vmid) || !replica_is_unclaimed(call->vmid)
            || own_disks_check_start(call, error))
           && replica_claim(call->cfs, call->vmid, call->say, call->data, error);
}

bool
ops_guest_call(Ops *ops, uint32_t vmid, GuestCall *guest, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);

    *guest = (GuestCall){ .cfs = cfs,
                          .vmid = vmid,
                          .claim = qemu_claim_disks,
                          .check_disks = own_disks_check_start,
                          .begin_writes = own_disks_begin_writes,
                          .protect = &sync_start_protect,
                          .undo = &guest_effects,
                          .say = ops_say,
                          .data = ops };
    return cfs != NULL;
}

/* As crypt(5) describes them: what only begins like one is a password that somebody has chosen. */
static bool
is_hash(const char *text)
{
#define LETTERS "[./A-Za-z0-9]"
    static const char *const forms[] = {
        "\\$g?y\\$" LETTERS "+\\$" LETTERS "{0,86}\\$" LETTERS "{43}",
        "\\$7\\$" LETTERS "{11,97}\\$" LETTERS "{43}",
        "\\$2[abxy]\\$[0-9]{2}\\$" LETTERS "{53}",
        "\\$6\\$(rounds=[1-9][0-9]+\\$)?[^$:\n]{1,16}\\$" LETTERS "{86}",
        "\\$5\\$(rounds=[1-9][0-9]+\\$)?[^$:\n]{1,16}\\$" LETTERS "{43}",
        "\\$1\\$[^$:\n]{1,8}\\$" LETTERS "{22}",
    };
#undef LETTERS

    for (size_t i = 0; i < G_N_ELEMENTS(forms); i++) {
        if (q_matches(forms[i], text)) {
            return true;
        }
    }
    return false;
}

char *
qemu_hash_password(const char *password, const char *ostype)
{
    struct crypt_data data = { 0 };
    char salt[CRYPT_GENSALT_OUTPUT_SIZE];

    /* Windows takes it as it is; a hash is one already. */
    if (is_hash(password) || guest_windows_version(ostype) > 0
        || crypt_gensalt_rn("$6$", 0, NULL, 0, salt, sizeof(salt)) == NULL) {
        return g_strdup(password);
    }
    return g_strdup(crypt_r(password, salt, &data));
}
