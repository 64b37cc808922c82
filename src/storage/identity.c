#include "storage/identity.h"
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include "storage/core/claim_file.h"
#include "storage/core/storage_cfg.h"
#include "storage/core/trust.h"
#include "storage/core/type.h"
#include "storage/core/volume_id.h"
#include "storage/medium.h"
#include "storage/node/deadline.h"
#include "storage/plugins/dir_priv.h"
#include "sys/file.h"

enum { BATCH_MS = 5000, BATCH_VOLUMES = 64 };

/* Two identities are the same object if they have a name in common. A name is an absolute path, or
 * "KIND:…" in a namespace such as that of inodes or of Ceph images. */
struct VolumeIdentity {
    GPtrArray *names;
    bool timed_out;
};

struct VolumeResolver {
    StorageSet *set;
    GHashTable *known;        /* volume ID -> VolumeIdentity */
    GHashTable *unresponsive; /* storage IDs, and directories of absolute paths */
};

static void
identity_free(gpointer data)
{
    VolumeIdentity *identity = data;

    g_ptr_array_unref(identity->names);
    g_free(identity);
}

VolumeResolver *
volume_resolver_new(StorageSet *set)
{
    VolumeResolver *resolver = g_new0(VolumeResolver, 1);

    resolver->set = set;
    resolver->known = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, identity_free);
    resolver->unresponsive = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    return resolver;
}

void
volume_resolver_free(VolumeResolver *resolver)
{
    if (resolver != NULL) {
        g_hash_table_unref(resolver->known);
        g_hash_table_unref(resolver->unresponsive);
        g_free(resolver);
    }
}

/* ------------------------------------------------------------------ names from storage.cfg */

static void
add_path(GPtrArray *names, const char *path)
{
    /* POSIX keeps two leading slashes, Linux does not distinguish them. */
    g_ptr_array_add(names, g_canonicalize_filename(path + strspn(path, "/"), "/"));
}

/* udev and multipath name a LUN after its WWID. */
static void
add_wwid(GPtrArray *names, const char *path)
{
    if (q_matches("/dev/(disk/by-id/(scsi|dm-uuid-mpath)-|mapper/)[23][0-9a-f]{16,}", path)) {
        const char *name = strrchr(path, '/') + 1, *hyphen = strrchr(name, '-');

        g_ptr_array_add(names, g_strconcat("wwid:", hyphen != NULL ? hyphen + 1 : name, NULL));
    } else if (q_matches("/dev/disk/by-id/wwn-0x[0-9a-f]{16,}", path)) {
        g_ptr_array_add(names, g_strconcat("wwid:3", strrchr(path, 'x') + 1, NULL));
    }
}

static void
add_file_names(GPtrArray *names, const QSection *section, const char *name)
{
    g_auto(FileVolume) parsed = { 0 };

    if (!file_volume_parse(name, &parsed, NULL)) {
        return;
    }
    g_autofree char *path = dir_volume_path(section, &parsed);
    add_path(names, path);
}

static void
add_storage_names(GPtrArray *names, const QSection *section, const char *name)
{
    const StoragePlugin *plugin = storage_plugin_find(q_section_type(section));
    g_autoptr(GPtrArray) others = g_ptr_array_new_with_free_func(g_free);
    const char *slash = strrchr(name, '/');
    bool is_file = storage_type_of(section)->layout == STORAGE_LAYOUT_FILES;

    if (is_file) {
        add_file_names(names, section, name);
    }
    if (plugin != NULL && plugin->names != NULL) {
        plugin->names(section, is_file || slash == NULL ? name : slash + 1, others);
    }
    for (guint i = 0; i < others->len; i++) {
        const char *other = others->pdata[i];

        if (other[0] == '/') {
            add_path(names, other);
        } else {
            g_ptr_array_add(names, g_strdup(other));
        }
    }
}

/* ------------------------------------------------------------------ names from the kernel */

static void
add_mapper_name(GPtrArray *names, dev_t device)
{
    g_autofree char *file =
        g_strdup_printf("/sys/dev/block/%u:%u/dm/name", major(device), minor(device));
    g_autofree char *name = q_file_read_or_empty(file);

    if (*g_strchomp(name) != '\0') {
        g_ptr_array_add(names, g_strconcat("/dev/mapper/", name, NULL));
    }
}

/* A missing file is named after the nearest directory above it that exists. */
static void
stat_path(GPtrArray *names, const char *path)
{
    g_autofree char *head = g_strdup(path);
    struct stat found;

    while (stat(head, &found) != 0) {
        char *slash = strrchr(head, '/');

        if (slash == NULL) {
            return;
        }
        *slash = '\0';
    }
    const char *rest = path + strlen(head);
    g_ptr_array_add(names, S_ISBLK(found.st_mode)
                               ? g_strdup_printf("device:%ju%s", (uintmax_t)found.st_rdev, rest)
                               : g_strdup_printf("inode:%ju:%ju%s", (uintmax_t)found.st_dev,
                                                 (uintmax_t)found.st_ino, rest));
    if (S_ISBLK(found.st_mode) && *rest == '\0') {
        add_mapper_name(names, found.st_rdev);
    }
    char *real = realpath(head, NULL);
    if (real != NULL) {
        g_ptr_array_add(names, g_strconcat(real, rest, NULL));
        free(real);
    }
}

static void
stat_paths(GPtrArray *names)
{
    for (guint i = 0, count = names->len; i < count; i++) {
        if (g_path_is_absolute(names->pdata[i])) {
            stat_path(names, names->pdata[i]);
        }
    }
}

/* Runs in a thread, which owns @data if it misses its deadline. */
static void
stat_batch(gpointer data)
{
    GPtrArray *lists = data;

    for (guint i = 0; i < lists->len; i++) {
        stat_paths(lists->pdata[i]);
    }
}

static gpointer
copy_name(gconstpointer name, gpointer unused)
{
    return g_strdup(name);
}

/* Returns: false if the file system did not respond in time */
static bool
add_kernel_names(VolumeIdentity **identities, guint count)
{
    GPtrArray *lists = g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref);

    for (guint i = 0; i < count; i++) {
        g_ptr_array_add(lists, g_ptr_array_copy(identities[i]->names, copy_name, NULL));
    }
    if (!storage_within(BATCH_MS, stat_batch, lists, (GDestroyNotify)g_ptr_array_unref)) {
        return false;
    }
    for (guint i = 0; i < count; i++) {
        g_ptr_array_unref(identities[i]->names);
        identities[i]->names = g_ptr_array_ref(lists->pdata[i]);
    }
    g_ptr_array_unref(lists);
    return true;
}

/* @place: the storage ID or the directory that all of @identities are in */
static void
query_place(VolumeResolver *resolver, const char *place, GPtrArray *identities)
{
    for (guint first = 0; first < identities->len; first += BATCH_VOLUMES) {
        VolumeIdentity **batch = (VolumeIdentity **)identities->pdata + first;
        guint count = MIN(BATCH_VOLUMES, identities->len - first);

        if (g_hash_table_contains(resolver->unresponsive, place)
            || !add_kernel_names(batch, count)) {
            g_hash_table_add(resolver->unresponsive, g_strdup(place));
            for (guint i = 0; i < count; i++) {
                batch[i]->timed_out = true;
            }
        }
    }
}

/* ------------------------------------------------------------------ identities */

/* Returns: (transfer full): the place to query for more names; NULL: none, or known to be offline
 */
static char *
add_configured_names(VolumeResolver *resolver, GPtrArray *names, const char *volid)
{
    if (volid[0] == '/') {
        /* Also as it is written: the kernel follows links before it applies "..". */
        g_ptr_array_add(names, g_strdup(volid));
        add_path(names, volid);
        add_wwid(names, volid);
        return g_path_get_dirname(volid);
    }
    const char *colon = strchr(volid, ':');
    g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));
    const QSection *section = colon != NULL ? storage_set_section(resolver->set, id, NULL) : NULL;

    g_ptr_array_add(names, g_strconcat("volume:", volid, NULL));
    if (section == NULL) {
        return NULL;
    }
    add_storage_names(names, section, colon + 1);
    const Storage *storage = storage_get(resolver->set, id, NULL);
    return storage == NULL || !storage_is_lost(storage) ? g_steal_pointer(&id) : NULL;
}

void
volume_resolve_all(VolumeResolver *resolver, GPtrArray *volids)
{
    g_autoptr(GHashTable) places =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_ptr_array_unref);
    GHashTableIter iter;
    gpointer key, identities;

    for (guint i = 0; i < volids->len; i++) {
        if (g_hash_table_contains(resolver->known, volids->pdata[i])) {
            continue;
        }
        VolumeIdentity *identity = g_new0(VolumeIdentity, 1);
        identity->names = g_ptr_array_new_with_free_func(g_free);
        g_hash_table_insert(resolver->known, g_strdup(volids->pdata[i]), identity);
        g_autofree char *place = add_configured_names(resolver, identity->names, volids->pdata[i]);
        if (place == NULL) {
            continue;
        }
        if (!g_hash_table_contains(places, place)) {
            g_hash_table_insert(places, g_strdup(place), g_ptr_array_new());
        }
        g_ptr_array_add(g_hash_table_lookup(places, place), identity);
    }
    g_hash_table_iter_init(&iter, places);
    while (g_hash_table_iter_next(&iter, &key, &identities)) {
        query_place(resolver, key, identities);
    }
}

const VolumeIdentity *
volume_resolve(VolumeResolver *resolver, const char *volid)
{
    if (!g_hash_table_contains(resolver->known, volid)) {
        g_autoptr(GPtrArray) volids = g_ptr_array_new();

        g_ptr_array_add(volids, (gpointer)volid);
        volume_resolve_all(resolver, volids);
    }
    return g_hash_table_lookup(resolver->known, volid);
}

bool
volume_identity_timed_out(const VolumeIdentity *identity)
{
    return identity->timed_out;
}

static bool
name_covers(const char *name, const char *other)
{
    size_t length = strlen(name);

    return strncmp(name, other, length) == 0
           && (other[length] == '\0' || (name[0] == '/' && other[length] == '/'));
}

bool
volume_identity_overlaps(const VolumeIdentity *volume, const VolumeIdentity *other)
{
    for (guint i = 0; i < volume->names->len; i++) {
        for (guint k = 0; k < other->names->len; k++) {
            if (name_covers(volume->names->pdata[i], other->names->pdata[k])) {
                return true;
            }
        }
    }
    return false;
}

bool
volume_is_shared(VolumeResolver *resolver, const char *volid)
{
    const char *name = volid[0] != '/' ? strchr(volid, ':') : NULL;
    g_autoptr(GPtrArray) ids = storage_set_ids(resolver->set);

    for (guint i = 0; name != NULL && i < ids->len; i++) {
        const Storage *storage = storage_get(resolver->set, ids->pdata[i], NULL);
        g_autofree char *there = g_strconcat(ids->pdata[i], name, NULL);

        if (storage != NULL
            && (storage_is_shared(storage)
                || storage_is_same_on(resolver->set, there, storage_set_node(resolver->set), NULL))
            && volume_identity_overlaps(volume_resolve(resolver, volid),
                                        volume_resolve(resolver, there))) {
            return true;
        }
    }
    return false;
}

static bool
is_on_storage(VolumeResolver *resolver, const char *path, const QSection *section)
{
    const VolumeIdentity *identity = volume_resolve(resolver, path);
    g_autofree char *root = storage_section_path(section);

    if (root == NULL) {
        g_autofree char *volid =
            g_strconcat(q_section_id(section), ":", volume_own_name(path), NULL);

        return volume_identity_overlaps(identity, volume_resolve(resolver, volid));
    }
    for (guint i = 0; i < identity->names->len; i++) {
        if (storage_path_beneath(root, identity->names->pdata[i]) != NULL) {
            return true;
        }
    }
    return false;
}

bool
volume_path_is_shared(VolumeResolver *resolver, const char *path)
{
    g_autoptr(GPtrArray) ids = storage_set_ids(resolver->set);

    for (guint i = 0; i < ids->len; i++) {
        const QSection *section = storage_set_section(resolver->set, ids->pdata[i], NULL);

        if (storage_section_is_shared(section) && is_on_storage(resolver, path, section)) {
            return true;
        }
    }
    /* Only a server leaves a request unanswered. */
    return volume_resolve(resolver, path)->timed_out
           || (g_file_test(path, G_FILE_TEST_EXISTS) && q_path_is_on_network(path));
}

GArray *
volume_identity_owners(const VolumeIdentity *identity)
{
    GArray *owners = g_array_new(FALSE, TRUE, sizeof(uint32_t));

    for (guint i = 0; i < identity->names->len; i++) {
        uint32_t owner = claim_owner_of(identity->names->pdata[i]);
        guint at = 0;

        while (at < owners->len && g_array_index(owners, uint32_t, at) != owner) {
            at++;
        }
        if (owner != 0 && at == owners->len) {
            g_array_append_val(owners, owner);
        }
    }
    return owners->len > 0 ? owners : g_array_set_size(owners, 1);
}

static const char *
wwid_of(const VolumeIdentity *identity)
{
    for (guint i = 0; i < identity->names->len; i++) {
        if (g_str_has_prefix(identity->names->pdata[i], "wwid:")) {
            return identity->names->pdata[i];
        }
    }
    return NULL;
}

bool
volume_identities_are_other_luns(const VolumeIdentity *one, const VolumeIdentity *other)
{
    const char *a = wwid_of(one), *b = wwid_of(other);

    return a != NULL && b != NULL && strcmp(a, b) != 0;
}
