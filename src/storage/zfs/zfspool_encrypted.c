#include "host/zfs_module.h"
#include "storage/node/command.h"
#include "storage/zfs/zfspool_priv.h"
#include "sys/clock.h"

/* Old releases of OpenZFS can damage the snapshots of an encrypted dataset when they send it
 * decrypted (OpenZFS issue 12014). Such a volume is copied like one on a storage without streams.
 */

constexpr int64_t REMEMBER_MS = 60000; /* a run asks many times, and a session every second */

typedef struct {
    bool is_encrypted;
    int64_t until_ms;
} Known;

static GMutex known_lock;
static GHashTable *known; /* dataset -> Known */

/* A volume that does not exist yet will inherit the property. */
static bool
read_encrypted(const QSection *section, const char *dataset, bool *is_encrypted, GError **error)
{
    g_autofree char *cipher = nullptr, *inherited = nullptr;
    bool exists = storage_command(&cipher, nullptr, "zfs", "get", "-H", "-o", "value", "encryption",
                                  dataset, nullptr);

    if (!exists
        && !storage_command(&inherited, error, "zfs", "get", "-H", "-o", "value", "encryption",
                            zfs_pool(section), nullptr)) {
        return q_prefix_error(error, "cannot read whether '%s' is encrypted: ", dataset);
    }
    *is_encrypted = !g_str_has_prefix(exists ? cipher : inherited, "off");
    return true;
}

static bool
recall(const char *dataset, bool *is_encrypted)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&known_lock);
    const Known *entry = known != nullptr ? g_hash_table_lookup(known, dataset) : nullptr;

    if (entry == nullptr || entry->until_ms < q_clock_mono_ms()) {
        return false;
    }
    *is_encrypted = entry->is_encrypted;
    return true;
}

static void
remember(const char *dataset, bool is_encrypted)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&known_lock);
    Known entry = { is_encrypted, q_clock_mono_ms() + REMEMBER_MS };

    if (known == nullptr) {
        known = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    }
    g_hash_table_insert(known, g_strdup(dataset), g_memdup2(&entry, sizeof entry));
}

bool
zfs_check_send(const QSection *section, const char *name, GError **error)
{
    g_autofree char *version = zfs_module_send_fault("");

    if (version == nullptr) {
        return true;
    }
    g_autofree char *dataset = zfs_dataset(section, name);
    bool is_encrypted = false;
    if (!recall(dataset, &is_encrypted)) {
        if (!read_encrypted(section, dataset, &is_encrypted, error)) {
            return false;
        }
        remember(dataset, is_encrypted);
    }
    return !is_encrypted
           || q_set_error(error, Q_ERROR_UNSUPPORTED,
                          "OpenZFS %s can damage an encrypted dataset when it sends it; that needs "
                          "OpenZFS 2.2.8, 2.3.3 or later",
                          version);
}
