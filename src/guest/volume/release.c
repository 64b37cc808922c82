#include "guest/volume/release.h"
#include <string.h>
#include "guest/config/file.h"
#include "guest/config/history.h"
#include "guest/config/record.h"
#include "guest/core/references.h"
#include "guest/operation/core/effect.h"
#include "guest/qemu/frozen.h"
#include "storage/config/lock.h"
#include "storage/core/storage_cfg.h"
#include "storage/core/volume_id.h"
#include "storage/identity.h"
#include "storage/volume/allocate.h"
#include "storage/volume/deletion_gate.h"
#include "storage/volume/reserve.h"
#include "storage/volume/stage.h"
#include "storage/volume/volume.h"

/* A volume that is to be freed or renamed. */
typedef struct {
    const char *volid;
    const VolumeIdentity *identity;
    uint32_t owner; /* 0: none */
    bool is_image;
    bool is_shared;
} Target;

typedef struct {
    const VolumeRelease *release;
    VolumeResolver *resolver;
    GArray *targets; /* Target */
} Search;

/* A VM or container whose configuration is searched. */
typedef struct {
    uint32_t vmid;
    const char *node;
    bool is_container;
    bool is_destroyed;
} User;

static void
search_clear(Search *search)
{
    volume_resolver_free(search->resolver);
    g_array_unref(search->targets);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Search, search_clear)

/* ------------------------------------------------------------------ one reference */

static bool
is_given_up(const VolumeRelease *release, const Target *target, const User *user,
            const VolumeReference *reference)
{
    if (!target->is_image && reference->use == VOLUME_USE_CDROM) {
        return true;
    }
    if (user->vmid != (release->vmid != 0 ? release->vmid : target->owner)) {
        return false;
    }
    if (release->others_only || user->is_destroyed || reference->use == VOLUME_USE_UNUSED) {
        return true;
    }
    /* Pending changes that name the same ID follow the drive. */
    return release->key != NULL && strcmp(reference->volume, target->volid) == 0
           && reference->snapshot == NULL
           && (reference->pending || strcmp(reference->key, release->key) == 0);
}

/* On another node, the same name on a local storage is a different object. */
static bool
can_reach(const VolumeRelease *release, const Target *target, const User *user,
          const VolumeReference *reference)
{
    if (target->is_shared || strcmp(user->node, cfs_client_node(release->cfs)) == 0) {
        return true;
    }
    if (reference->volume[0] == '/') {
        return reference->shared;
    }
    g_autofree char *id = g_strndup(reference->volume, strcspn(reference->volume, ":"));
    const QSection *section = storage_set_section(release->set, id, NULL);
    return section != NULL && storage_section_is_shared(section)
           && storage_section_is_on(section, cfs_client_node(release->cfs));
}

static bool
is_relevant(const Search *search, const Target *target, const User *user,
            const VolumeReference *reference)
{
    return !is_given_up(search->release, target, user, reference)
           && can_reach(search->release, target, user, reference);
}

static bool
refuse(const Target *target, const User *user, const VolumeReference *reference, GError **error)
{
    g_autofree char *use = volume_reference_describe(reference);
    g_autofree char *alias = strcmp(reference->volume, target->volid) != 0
                                 ? g_strdup_printf(" (as '%s')", reference->volume)
                                 : g_strdup("");
    const char *kind = user->is_container ? "container" : "VM";

    if (reference->use == VOLUME_USE_BASE) {
        return q_set_error(error, Q_ERROR_BUSY,
                           "base volume '%s' is still in use by linked clones: it is %s of %s %u",
                           target->volid, use, kind, user->vmid);
    }
    return q_set_error(error, Q_ERROR_BUSY, "'%s' is %s of %s %u%s: remove it there first",
                       target->volid, use, kind, user->vmid, alias);
}

static bool
check_references(const Search *search, const User *user, GPtrArray *references, GError **error)
{
    for (guint i = 0; i < references->len; i++) {
        const VolumeReference *reference = references->pdata[i];

        for (guint k = 0; k < search->targets->len; k++) {
            const Target *target = &g_array_index(search->targets, Target, k);

            if (is_relevant(search, target, user, reference)
                && volume_identity_overlaps(target->identity,
                                            volume_resolve(search->resolver, reference->volume))) {
                return refuse(target, user, reference, error);
            }
        }
    }
    return true;
}

/* ------------------------------------------------------------------ the whole cluster */

typedef struct {
    User user;
    GPtrArray *references; /* VolumeReference */
} Config;

static void
config_clear(gpointer data)
{
    g_ptr_array_unref(((Config *)data)->references);
}

/* One batch is much faster than a thread for each volume. */
static void
resolve_references(const Search *search, GArray *configs)
{
    g_autoptr(GPtrArray) volumes = g_ptr_array_new();

    for (guint n = 0; n < configs->len; n++) {
        const Config *config = &g_array_index(configs, Config, n);

        for (guint i = 0; i < config->references->len; i++) {
            const VolumeReference *reference = config->references->pdata[i];

            for (guint k = 0; k < search->targets->len; k++) {
                if (is_relevant(search, &g_array_index(search->targets, Target, k), &config->user,
                                reference)) {
                    g_ptr_array_add(volumes, reference->volume);
                    break;
                }
            }
        }
    }
    volume_resolve_all(search->resolver, volumes);
}

/* @last: (inout): the highest VM ID seen */
static bool
check_page(const Search *search, JsonArray *rows, uint32_t *last, GError **error)
{
    g_autoptr(GArray) configs = g_array_new(FALSE, FALSE, sizeof(Config));

    g_array_set_clear_func(configs, config_clear);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        Config config = { .user = { .vmid = (uint32_t)q_json_int(row, "vmid", 0),
                                    .node = q_json_string(row, "node", ""),
                                    .is_container =
                                        strcmp(q_json_string(row, "type", ""), "qemu") != 0 } };

        config.references =
            guest_references(q_json_string(row, "config", ""), &config.user.is_destroyed);
        g_array_append_val(configs, config);
        *last = config.user.vmid;
    }
    resolve_references(search, configs);
    for (guint i = 0; i < configs->len; i++) {
        const Config *config = &g_array_index(configs, Config, i);

        if (!check_references(search, &config->user, config->references, error)) {
            return false;
        }
    }
    return true;
}

static bool
check_cluster(const Search *search, GError **error)
{
    uint32_t last = 0;

    for (bool more = true; more;) {

        g_autoptr(JsonObject) page = cfs_client_call(
            search->release->cfs, "guests", q_json_with_int("after", last), CFS_TIMEOUT_MS, error);
        if (page == NULL) {
            return q_prefix_error(error, "cannot check which VMs use the volume: ");
        }
        if (!check_page(search, q_json_array(page, "guests"), &last, error)) {
            return false;
        }
        more = q_json_bool(page, "more", false);
    }
    return true;
}

/* A volume whose storage is not usable here is left to the operation itself, which then fails. */
static bool
add_target(Search *search, const char *volid, GError **error)
{
    const VolumeRelease *release = search->release;
    Target target = { .volid = volid };
    g_autofree char *content = NULL;
    g_autofree char *path = storage_path(release->set, volid, NULL, &target.owner, &content, NULL);

    if (path == NULL) {
        return true;
    }
    if (release->vmid != 0 && target.owner != release->vmid) {
        return target.owner != 0
                   ? q_set_error(error, Q_ERROR_DENIED, "'%s' belongs to VM %u, not to VM %u",
                                 volid, target.owner, release->vmid)
                   : q_set_error(error, Q_ERROR_DENIED, "'%s' does not belong to VM %u", volid,
                                 release->vmid);
    }
    target.identity = volume_resolve(search->resolver, volid);
    if (volume_identity_timed_out(target.identity)) {
        return q_set_error(error, Q_ERROR_TIMEOUT,
                           "cannot check which VMs use '%s': its storage does not respond", volid);
    }
    target.is_image = g_strcmp0(content, "images") == 0;
    target.is_shared = volume_is_shared(search->resolver, volid);
    g_array_append_val(search->targets, target);
    return true;
}

/* The storage also knows linked clones that no configuration names. */
static bool
check_clones(const Search *search, GError **error)
{
    for (guint i = 0; i < search->targets->len; i++) {
        const char *volid = g_array_index(search->targets, Target, i).volid;
        g_autoptr(GError) cause = NULL;

        if (!storage_check_unused(search->release->set, volid, &cause)
            && g_error_matches(cause, Q_ERROR, Q_ERROR_BUSY)) {
            return q_propagate_error(error, &cause);
        }
    }
    return true;
}

/* A running VM may use a volume that its configuration has ceased to name. */
static bool
check_claims(const Search *search, GError **error)
{
    const VolumeRelease *release = search->release;

    for (guint i = 0; i < search->targets->len; i++) {
        const Target *target = &g_array_index(search->targets, Target, i);
        bool gives_up = release->others_only || release->key != NULL;
        uint32_t owner = release->vmid != 0 ? release->vmid : target->owner;

        if (!deletion_gate_check_claims(release->set, release->cfs, target->volid,
                                        gives_up ? owner : 0, error)) {
            return false;
        }
    }
    return true;
}

/* No configuration names a disk between its renaming and the end of its reassignment. */
static bool
check_reassignments(const Search *search, GError **error)
{
    const VolumeRelease *release = search->release;
    g_autoptr(GPtrArray) effects = storage_journal_entries(release->cfs, error);

    for (guint i = 0; effects != NULL && !release->takes_back && i < effects->len; i++) {
        const Effect *effect = effects->pdata[i];

        for (guint k = 0; k < search->targets->len; k++) {
            const Target *target = &g_array_index(search->targets, Target, k);

            if (storage_effect_matches(search->resolver, effect_lends, effect, target->volid)
                && (target->is_shared
                    || g_str_equal(effect->node, cfs_client_node(release->cfs)))) {
                return q_set_error(error, Q_ERROR_BUSY,
                                   "'%s' is the disk '%s', whose reassignment on node '%s' has "
                                   "not finished",
                                   target->volid, effect->volume, effect->node);
            }
        }
    }
    return effects != NULL;
}

bool
volume_release_check(const VolumeRelease *release, GPtrArray *volumes, GError **error)
{
    g_auto(Search) search = { release, volume_resolver_new(release->set),
                              g_array_new(FALSE, FALSE, sizeof(Target)) };

    for (guint i = 0; i < volumes->len; i++) {
        if (!add_target(&search, volumes->pdata[i], error)) {
            return false;
        }
    }
    return (search.targets->len == 0 || release->cfs == NULL
            || (check_reassignments(&search, error) && check_cluster(&search, error)
                && check_claims(&search, error)))
           && check_clones(&search, error);
}

bool
volume_release_check_one(const VolumeRelease *release, const char *volid, GError **error)
{
    g_autoptr(GPtrArray) volumes = g_ptr_array_new();

    g_ptr_array_add(volumes, (gpointer)volid);
    return volume_release_check(release, volumes, error);
}

bool
volume_release_check_migration(StorageSet *set, CfsClient *cfs, const GPtrArray *volumes,
                               GError **error)
{
    VolumeRelease release = { .set = set, .cfs = cfs, .others_only = true };
    g_autoptr(GPtrArray) left = g_ptr_array_new();

    for (guint i = 0; i < volumes->len; i++) {
        /* Base images never change. */
        if (storage_volume_is_local(set, volumes->pdata[i])
            && !g_str_has_prefix(volume_own_name(volumes->pdata[i]), "base-")) {
            g_ptr_array_add(left, volumes->pdata[i]);
        }
    }
    return volume_release_check(&release, left, error);
}

/* ------------------------------------------------------------------ freeing and renaming */

/* If a local volume of a VM on this node goes, its replicas on other nodes are invalid: the name
 * may be reused. On any other node, the volume is itself a replica or a leftover. */
static bool
invalidate_replicas(const VolumeRelease *release, const char *volid, GError **error)
{
    g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));
    const Storage *storage = storage_get(release->set, id, error);
    uint32_t owner = 0;
    g_autofree char *content = NULL;
    g_autofree char *path =
        storage != NULL ? storage_path(release->set, volid, NULL, &owner, &content, error) : NULL;

    if (path == NULL || release->cfs == NULL || release->keeps_replicas
        || storage_is_shared(storage) || g_strcmp0(content, "images") != 0) {
        return path != NULL;
    }
    g_autofree char *config = guest_file_path(cfs_client_node(release->cfs), owner);
    g_autofree char *text = cfs_read(release->cfs, config, NULL, NULL, NULL);
    return text == NULL
           || guest_history_record(release->cfs, owner, DISK_EVENT_VOLUME_REPLACED, volid, error);
}

/* S57: the owner may be suspended on another node, with this volume open. */
static bool
void_owner(const VolumeRelease *release, const char *volid, GError **error)
{
    g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));
    const Storage *storage = storage_get(release->set, id, NULL);
    uint32_t owner = 0;
    g_autofree char *content = NULL;
    g_autofree char *path = storage_path(release->set, volid, NULL, &owner, &content, NULL);
    g_auto(GuestRecord) record = { 0 };

    if (path != NULL && owner != 0 && !guest_check_not_frozen(owner, error)) {
        return false; /* S58 */
    }
    if (path == NULL || owner == 0 || release->cfs == NULL || storage == NULL
        || !storage_is_shared(storage) || g_strcmp0(content, "images") != 0) {
        return true;
    }
    return guest_record_read(release->cfs, owner, &record, error)
           && (record.kind != GUEST_RECORD_DEAD || guest_record_void(release->cfs, owner, error));
}

/* Returns: the lock that keeps the volume from being attached until it is gone */
static StorageLock *
release_volume(const VolumeRelease *release, const char *volid, GError **error)
{
    g_autoptr(StorageLock) lock =
        storage_lock_volume(release->set, release->cfs, volid, STORAGE_LOCK_WAIT_MS, error);

    return lock != NULL && volume_release_check_one(release, volid, error)
                   && void_owner(release, volid, error)
                   && invalidate_replicas(release, volid, error)
               ? g_steal_pointer(&lock)
               : NULL;
}

bool
volume_release_free(const VolumeRelease *release, const char *volid, GError **error)
{
    g_autoptr(StorageLock) lock = release_volume(release, volid, error);

    return lock != NULL
           && (release->is_replica ? storage_free_replica
                                   : storage_free)(release->set, release->cfs, volid, error);
}

char *
volume_release_rename(const VolumeRelease *release, const char *volid, uint32_t to,
                      const char *name, GError **error)
{
    g_autoptr(StorageLock) lock = release_volume(release, volid, error);

    return lock != NULL ? storage_rename(release->set, release->cfs, volid, to, name, error) : NULL;
}

char *
volume_release_to_base(const VolumeRelease *release, const char *volid, GError **error)
{
    g_autoptr(StorageLock) lock = release_volume(release, volid, error);

    return lock != NULL ? storage_make_template(release->set, release->cfs, volid, error) : NULL;
}

bool
guest_free_volume(StorageSet *set, CfsClient *cfs, uint32_t vmid, const char *volid, GError **error)
{
    return volume_release_free(&(VolumeRelease){ .set = set, .cfs = cfs, .vmid = vmid }, volid,
                               error);
}
