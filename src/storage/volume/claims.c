#include "storage/volume/claims.h"
#include <string.h>
#include "base/hold_id.h"
#include "base/sorted.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/queries.h"
#include "guest/core/drive.h"
#include "storage/core/volume_id.h"
#include "storage/medium.h"

constexpr int CLAIMS_SINCE_VERSION = 6;

/* Names that HA, too, takes for one disk on all nodes. */
#define GLOBAL_DEVICE "/dev/(disk/by-(id|[a-z]*uuid)/|mapper/(mpath|[23][0-9a-f]{16})).*"

typedef struct {
    ClaimFile *content;
    char *text; /* as read */
    uint64_t version;
} StoredFile;

struct ClaimView {
    CfsClient *cfs;
    StorageSet *set;
    VolumeResolver *resolver;
    GHashTable *files;    /* path -> StoredFile */
    GHashTable *evicted;  /* VM ID -> ClaimRun */
    bool all_nodes_claim; /* known to be so; the cluster version does not fall */
};

static void
stored_file_free(gpointer data)
{
    StoredFile *file = data;

    claim_file_free(file->content);
    g_free(file->text);
    g_free(file);
}

ClaimView *
claim_view_new(CfsClient *cfs, StorageSet *set)
{
    ClaimView *view = g_new0(ClaimView, 1);

    view->cfs = cfs;
    view->set = set;
    view->resolver = volume_resolver_new(set);
    view->files = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, stored_file_free);
    view->evicted = g_hash_table_new(nullptr, nullptr);
    return view;
}

void
claim_view_free(ClaimView *view)
{
    if (view != nullptr) {
        volume_resolver_free(view->resolver);
        g_hash_table_unref(view->files);
        g_hash_table_unref(view->evicted);
        g_free(view);
    }
}

/* Returns: (transfer none): empty if it does not exist */
static ClaimFile *
read_file(ClaimView *view, uint32_t vmid, GError **error)
{
    g_autofree char *path = g_strdup_printf(CLAIM_DIR "/%u", vmid);
    StoredFile *file = g_hash_table_lookup(view->files, path);
    uint64_t version = CFS_ABSENT;

    if (file != nullptr) {
        return file->content;
    }
    char *text = cfs_read_or_empty(view->cfs, path, &version, error);
    if (text == nullptr) {
        q_prefix_error(error, "cannot read the claims on volumes: ");
        return nullptr;
    }
    file = g_new(StoredFile, 1);
    *file = (StoredFile){ claim_file_parse(text), text, version };
    g_hash_table_insert(view->files, g_steal_pointer(&path), file);
    return file->content;
}

/* ------------------------------------------------------------------ the claims of one VM */

/* Two writers corrupt the metadata of a qcow2 or vmdk image, whatever the guests agree on. */
static ClaimMode
mode_of(const QPropertyString *options, const char *volume)
{
    bool is_raw = !g_str_has_suffix(volume, ".qcow2") && !g_str_has_suffix(volume, ".vmdk")
                  && g_str_equal(q_property_get(options, "format", "raw"), "raw");

    if (q_property_bool(options, "ro", false)) {
        return CLAIM_READ;
    }
    return is_raw && q_property_bool(options, "shared", false) ? CLAIM_SHARED : CLAIM_WRITE;
}

static bool
is_disk_image(StorageSet *set, const char *volume)
{
    g_autofree char *content = nullptr;
    g_autofree char *path = storage_path(set, volume, nullptr, nullptr, &content, nullptr);

    return g_strcmp0(content, "images") == 0;
}

static void
add_claim(GPtrArray *claims, uint32_t vmid, ClaimMode mode, const char *key, const char *volume)
{
    VolumeClaim claim = { vmid, mode, .key = (char *)key, .volume = (char *)volume };

    g_ptr_array_add(claims, volume_claim_copy(&claim));
}

GPtrArray *
volume_claims_of(StorageSet *set, const GuestSection *section, uint32_t vmid)
{
    static const char *const firmware_keys[] = { "efidisk0", "tpmstate0" };
    g_autoptr(GPtrArray) drives = guest_drives(section, nullptr);
    GPtrArray *claims = volume_claims_new();

    for (guint i = 0; drives != nullptr && i < drives->len; i++) {
        const GuestDrive *drive = drives->pdata[i];
        const char *volume = guest_drive_file(drive);

        if (guest_drive_is_empty(drive)) {
            continue;
        }
        if (guest_drive_is_cloudinit(drive)) { /* each start writes it */
            add_claim(claims, vmid, CLAIM_WRITE, drive->id, volume);
        } else if (!drive->cdrom) {
            add_claim(claims, vmid, mode_of(drive->options, volume), drive->id, volume);
        } else if (is_disk_image(set, volume)) {
            add_claim(claims, vmid, CLAIM_READ, drive->id, volume);
        }
    }
    for (size_t i = 0; i < G_N_ELEMENTS(firmware_keys); i++) {
        const char *key = firmware_keys[i];
        g_autoptr(QPropertyString) options = guest_get_properties(section, key, nullptr);
        const char *volume =
            options != nullptr ? q_property_get(options, "file", nullptr) : nullptr;

        if (volume != nullptr
            && (g_str_equal(key, "tpmstate0") || guest_key_is_in_qemu(section, key))) {
            add_claim(claims, vmid, CLAIM_WRITE, key, volume);
        }
    }
    return claims;
}

static GPtrArray *
claims_of_configuration(ClaimView *view, const CfsRun *run, GError **error)
{
    g_autofree char *path = g_strdup_printf("nodes/%s/qemu-server/%u.conf", run->node, run->vmid);
    g_autofree char *text = cfs_read_or_empty(view->cfs, path, nullptr, error);

    if (text == nullptr) {
        return nullptr;
    }
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    return volume_claims_of(view->set, guest_config_main(config), run->vmid);
}

GPtrArray *
claim_view_of_run(ClaimView *view, uint32_t vmid, const CfsRun *run, bool *is_stored,
                  GError **error)
{
    const ClaimFile *file = read_file(view, vmid, error);

    if (file == nullptr) {
        return nullptr;
    }
    bool is_current = run == nullptr || g_strcmp0(file->run, run->start_id) == 0;
    if (is_stored != nullptr) {
        *is_stored = is_current;
    }
    if (!is_current) {
        return claims_of_configuration(view, run, error);
    }
    GPtrArray *claims = volume_claims_new();
    for (guint i = 0; i < file->claims->len; i++) {
        const VolumeClaim *claim = file->claims->pdata[i];

        if (claim->vmid == vmid) {
            g_ptr_array_add(claims, volume_claim_copy(claim));
        }
    }
    return claims;
}

/* ------------------------------------------------------------------ the holders of one volume */

static void
holder_free(gpointer data)
{
    ClaimHolder *holder = data;

    volume_claim_free(holder->claim);
    g_free(holder->node);
    g_free(holder);
}

ClaimHolder *
claim_holder_new(const VolumeClaim *claim, ClaimRun run, const char *node)
{
    ClaimHolder *holder = g_new(ClaimHolder, 1);

    *holder = (ClaimHolder){ volume_claim_copy(claim), run, g_strdup(node) };
    return holder;
}

GPtrArray *
claim_holders_new(void)
{
    return g_ptr_array_new_with_free_func(holder_free);
}

/* The target of a migration may continue a run whose source is dead. */
static ClaimRun
state_of(const CfsRun *run)
{
    if (run == nullptr) {
        return CLAIM_RUN_NONE;
    }
    if (run->dead && run->mig_id == nullptr) {
        return run->is_void ? CLAIM_RUN_VOID : CLAIM_RUN_SUSPENDED;
    }
    return q_is_hold_id(run->start_id) ? CLAIM_RUN_TASK : CLAIM_RUN_VM;
}

bool
claim_view_overlaps(ClaimView *view, const char *volume, const char *other)
{
    const VolumeIdentity *a = volume_resolve(view->resolver, volume);
    const VolumeIdentity *b = volume_resolve(view->resolver, other);

    return !volume_identities_are_other_luns(a, b)
           && (volume_identity_overlaps(a, b) || volume_identity_overlaps(b, a));
}

void
claim_view_resolve(ClaimView *view, const GPtrArray *claims)
{
    g_autoptr(GPtrArray) volumes = g_ptr_array_new();

    for (guint i = 0; i < claims->len; i++) {
        g_ptr_array_add(volumes, ((const VolumeClaim *)claims->pdata[i])->volume);
    }
    volume_resolve_all(view->resolver, volumes);
}

/* Another VM's unrelated volumes are not resolved: their storage may hang. */
static bool
shares_owner(const VolumeClaim *claim, const GArray *owners)
{
    g_auto(GStrv) theirs = g_strsplit(claim->owners != nullptr ? claim->owners : "", ",", -1);

    for (char **owner = theirs; *owner != nullptr; owner++) {
        for (guint i = 0; i < owners->len; i++) {
            if (g_ascii_strtoull(*owner, nullptr, 10) == g_array_index(owners, uint32_t, i)) {
                return true;
            }
        }
    }
    return claim->owners == nullptr;
}

/* @volume, @owners: NULL for all volumes */
static bool
add_holders(ClaimView *view, uint32_t vmid, const CfsRun *run, const char *volume,
            const GArray *owners, GPtrArray *holders, GError **error)
{
    g_autoptr(GPtrArray) claims = claim_view_of_run(view, vmid, run, nullptr, error);

    for (guint i = 0; claims != nullptr && i < claims->len; i++) {
        const VolumeClaim *claim = claims->pdata[i];

        if (volume == nullptr
            || (shares_owner(claim, owners) && claim_view_overlaps(view, volume, claim->volume))) {
            g_ptr_array_add(holders, claim_holder_new(claim, state_of(run),
                                                      run != nullptr ? run->node : nullptr));
        }
    }
    return claims != nullptr;
}

static void
add_candidate(GArray *vmids, uint32_t vmid, uint32_t except)
{
    for (guint i = 0; i < vmids->len; i++) {
        if (g_array_index(vmids, uint32_t, i) == vmid) {
            return;
        }
    }
    if (vmid != 0 && vmid != except) {
        g_array_append_val(vmids, vmid);
    }
}

/* Nodes of release 0.5.0 make no claims. */
static bool
add_configured_users(ClaimView *view, const char *volume, uint32_t except, GArray *vmids,
                     GError **error)
{
    uint32_t last = 0;

    view->all_nodes_claim =
        view->all_nodes_claim || cluster_version_at_least(view->cfs, CLAIMS_SINCE_VERSION);
    for (bool more = !view->all_nodes_claim; more;) {
        JsonObject *arguments = q_json_with_int("after", last);

        json_object_set_string_member(arguments, "containing", volume_own_name(volume));
        g_autoptr(JsonObject) page =
            cfs_client_call(view->cfs, "guests", arguments, CFS_TIMEOUT_MS, error);
        if (page == nullptr) {
            return false;
        }
        JsonArray *rows = q_json_array(page, "guests");
        for (guint i = 0; rows != nullptr && i < json_array_get_length(rows); i++) {
            last = (uint32_t)q_json_int(json_array_get_object_element(rows, i), "vmid", 0);
            add_candidate(vmids, last, except);
        }
        more = q_json_bool(page, "more", false);
    }
    return true;
}

static bool
add_indexed_users(ClaimView *view, uint32_t owner, const char *volume, uint32_t except,
                  GArray *vmids, GError **error)
{
    const ClaimFile *file = read_file(view, owner, error);
    g_autoptr(GPtrArray) copies = g_ptr_array_new();

    if (file == nullptr) {
        return false;
    }
    add_candidate(vmids, owner, except);
    for (guint i = 0; i < file->claims->len; i++) {
        VolumeClaim *claim = file->claims->pdata[i];

        if (claim->vmid != owner && claim->vmid != except) {
            g_ptr_array_add(copies, claim);
        }
    }
    claim_view_resolve(view, copies);
    for (guint i = 0; i < copies->len; i++) {
        const VolumeClaim *claim = copies->pdata[i];

        if (claim_view_overlaps(view, volume, claim->volume)) {
            add_candidate(vmids, claim->vmid, except);
        }
    }
    return true;
}

GPtrArray *
claim_view_holders(ClaimView *view, const char *volume, uint32_t except, GError **error)
{
    g_autoptr(GArray) owners = volume_identity_owners(volume_resolve(view->resolver, volume));
    g_autoptr(GArray) vmids = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    g_autoptr(GPtrArray) holders = claim_holders_new();

    for (guint i = 0; i < owners->len; i++) {
        if (!add_indexed_users(view, g_array_index(owners, uint32_t, i), volume, except, vmids,
                               error)) {
            return nullptr;
        }
    }
    if (!add_configured_users(view, volume, except, vmids, error)) {
        return nullptr;
    }
    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        g_autoptr(GPtrArray) runs = cfs_runs(view->cfs, vmid, error);

        if (runs == nullptr
            || !add_holders(view, vmid, cfs_runs_find(runs, vmid), volume, owners, holders,
                            error)) {
            return nullptr;
        }
    }
    return g_steal_pointer(&holders);
}

GPtrArray *
claim_view_all_holders(ClaimView *view, GError **error)
{
    g_autoptr(GPtrArray) runs = cfs_runs(view->cfs, 0, error);
    g_autoptr(GPtrArray) holders = claim_holders_new();

    for (guint i = 0; runs != nullptr && i < runs->len; i++) {
        const CfsRun *run = runs->pdata[i];

        if (!add_holders(view, run->vmid, run, nullptr, nullptr, holders, error)) {
            return nullptr;
        }
    }
    return runs != nullptr ? g_steal_pointer(&holders) : nullptr;
}

bool
claim_view_is_on_all_nodes(ClaimView *view, const VolumeClaim *claim)
{
    if (claim->volume[0] == '/') {
        return claim->mode == CLAIM_SHARED || q_matches(GLOBAL_DEVICE, claim->volume)
               || volume_path_is_shared(view->resolver, claim->volume);
    }
    g_autoptr(VolumeId) id = volume_id_parse(claim->volume, nullptr);
    const QSection *section =
        id != nullptr ? storage_set_section(view->set, volume_id_storage(id), nullptr) : nullptr;
    return section != nullptr && storage_section_is_shared(section);
}

bool
claim_view_reaches(ClaimView *view, const VolumeClaim *ours, const VolumeClaim *theirs,
                   const char *node, bool finds_aliases)
{
    return g_str_equal(node, cfs_client_node(view->cfs)) || claim_view_is_on_all_nodes(view, ours)
           || claim_view_is_on_all_nodes(view, theirs)
           || (ours->volume[0] != '/'
               && storage_is_same_on(view->set, ours->volume, cfs_client_node(view->cfs), node))
           || (finds_aliases && volume_is_shared(view->resolver, ours->volume));
}

bool
claim_holder_refuse(CfsClient *cfs, const ClaimHolder *holder, const char *volume, GError **error)
{
    const VolumeClaim *claim = holder->claim;
    g_autofree char *alias = g_str_equal(volume, claim->volume)
                                 ? g_strdup("")
                                 : g_strdup_printf(" ('%s')", claim->volume);
    g_autofree char *remedy =
        cfs_node_is_away(cfs, holder->node, CFS_TIMEOUT_MS)
            ? g_strdup_printf("that node is offline; if you know that it is off, run: qm recover "
                              "%u --node-is-off %s",
                              claim->vmid, holder->node)
        : holder->run == CLAIM_RUN_TASK
            ? g_strdup("wait until the task that works on its disks has ended")
            : g_strdup_printf("to release it, run: qm shutdown %u", claim->vmid);

    return q_set_error(error, Q_ERROR_BUSY, "'%s' is in use as %s%s of VM %u on node '%s'; %s",
                       volume, claim->key, alias, claim->vmid, holder->node, remedy);
}

/* ------------------------------------------------------------------ changes */

/* Returns: (transfer full) (element-type ClaimFile): the files that have @claim, each once */
static GPtrArray *
files_of(ClaimView *view, const VolumeClaim *claim, GError **error)
{
    g_autofree char *all = g_strdup_printf("%u,%s", claim->vmid, claim->owners);
    g_auto(GStrv) ids = g_strsplit(all, ",", -1);
    g_autoptr(GPtrArray) files = g_ptr_array_new();

    for (char **id = ids; *id != nullptr; id++) {
        ClaimFile *file = read_file(view, (uint32_t)g_ascii_strtoull(*id, nullptr, 10), error);

        if (file == nullptr) {
            return nullptr;
        }
        if (!g_ptr_array_find(files, file, nullptr)) {
            g_ptr_array_add(files, file);
        }
    }
    return g_steal_pointer(&files);
}

static void
remove_from(ClaimFile *file, const VolumeClaim *claim)
{
    guint at = 0;

    while (g_ptr_array_find_with_equal_func(file->claims, claim, volume_claim_equal, &at)) {
        g_ptr_array_remove_index(file->claims, at);
    }
}

/* Removes @claim from its files; with @is_present, adds it again. */
static bool
put_claim(ClaimView *view, const VolumeClaim *claim, bool is_present, GError **error)
{
    g_autoptr(GPtrArray) files = files_of(view, claim, error);

    for (guint i = 0; files != nullptr && i < files->len; i++) {
        ClaimFile *file = files->pdata[i];

        remove_from(file, claim);
        if (is_present) {
            g_ptr_array_add(file->claims, volume_claim_copy(claim));
        }
    }
    return files != nullptr;
}

char *
claim_view_owners(ClaimView *view, const char *volume)
{
    g_autoptr(GArray) owners = volume_identity_owners(volume_resolve(view->resolver, volume));
    GString *text = g_string_new(nullptr);

    for (guint i = 0; i < owners->len; i++) {
        g_string_append_printf(text, "%s%u", i > 0 ? "," : "", g_array_index(owners, uint32_t, i));
    }
    return g_string_free(text, FALSE);
}

bool
claim_view_set(ClaimView *view, uint32_t vmid, const char *start_id, const GPtrArray *claims,
               GError **error)
{
    g_autoptr(GPtrArray) before = claim_view_of_run(view, vmid, nullptr, nullptr, error);

    if (before == nullptr) {
        return false;
    }
    for (guint i = 0; i < before->len; i++) {
        if (!put_claim(view, before->pdata[i], false, error)) {
            return false;
        }
    }
    for (guint i = 0; i < claims->len; i++) {
        g_autoptr(VolumeClaim) claim = volume_claim_copy(claims->pdata[i]);

        if (claim->owners == nullptr) {
            claim->owners = claim_view_owners(view, claim->volume);
        }
        if (!put_claim(view, claim, true, error)) {
            return false;
        }
    }
    ClaimFile *file = read_file(view, vmid, nullptr); /* it was read above */
    g_free(file->run);
    file->run = g_strdup(start_id);
    return true;
}

void
claim_view_evict(ClaimView *view, const ClaimHolder *holder)
{
    GHashTableIter iter;
    gpointer file;

    g_assert(!claim_run_is_alive(holder->run));
    g_hash_table_iter_init(&iter, view->files);
    while (g_hash_table_iter_next(&iter, nullptr, &file)) {
        remove_from(((StoredFile *)file)->content, holder->claim);
    }
    g_hash_table_insert(view->evicted, GUINT_TO_POINTER(holder->claim->vmid),
                        GUINT_TO_POINTER(holder->run));
}

void
claim_view_add_conditions(ClaimView *view, CfsTxn *txn)
{
    GHashTableIter iter;
    gpointer key, value;

    g_hash_table_iter_init(&iter, view->files);
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        cfs_txn_if_version(txn, key, ((const StoredFile *)value)->version);
    }
    g_hash_table_iter_init(&iter, view->evicted);
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        if (GPOINTER_TO_UINT(value) == CLAIM_RUN_SUSPENDED) {
            cfs_txn_if_dead(txn, GPOINTER_TO_UINT(key));
        } else if (GPOINTER_TO_UINT(value) == CLAIM_RUN_NONE) {
            cfs_txn_if_run(txn, GPOINTER_TO_UINT(key), nullptr);
        }
    }
}

static void
make_directory(CfsClient *cfs)
{
    g_autoptr(GError) cause = nullptr;
    g_autofree char *text = cfs_read(cfs, CLAIM_DIR, nullptr, nullptr, &cause);

    if (g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        cfs_try_mkdir(cfs, "priv");
        cfs_try_mkdir(cfs, CLAIM_DIR);
    }
}

bool
claim_view_add_changes(ClaimView *view, CfsTxn *txn)
{
    g_autoptr(GPtrArray) paths = q_sorted_keys(view->files);
    bool has_changes = false;

    for (guint i = 0; i < paths->len; i++) {
        const StoredFile *file = g_hash_table_lookup(view->files, paths->pdata[i]);
        g_autofree char *text = claim_file_text(file->content);

        if (g_str_equal(text, file->text)) {
            continue;
        }
        if (file->version == CFS_ABSENT) {
            make_directory(view->cfs);
        }
        if (*text != '\0') {
            cfs_txn_write(txn, paths->pdata[i], text);
        } else {
            cfs_txn_remove(txn, paths->pdata[i]);
        }
        has_changes = true;
    }
    return has_changes;
}

bool
claim_view_is_outdated(ClaimView *view)
{
    GHashTableIter iter;
    gpointer key, value;

    g_hash_table_iter_init(&iter, view->files);
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        uint64_t version = CFS_ABSENT;
        g_autofree char *text = cfs_read_or_empty(view->cfs, key, &version, nullptr);

        if (text != nullptr && version != ((const StoredFile *)value)->version) {
            return true;
        }
    }
    g_hash_table_iter_init(&iter, view->evicted);
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        g_autoptr(GPtrArray) runs = cfs_runs(view->cfs, GPOINTER_TO_UINT(key), nullptr);

        if (runs != nullptr
            && state_of(cfs_runs_find(runs, GPOINTER_TO_UINT(key))) != GPOINTER_TO_UINT(value)) {
            return true;
        }
    }
    return false;
}

static void
rename_claim(VolumeClaim *claim, char **pairs)
{
    size_t length = strlen(claim->volume);

    for (char **pair = pairs; *pair != nullptr; pair++) {
        if (strncmp(*pair, claim->volume, length) == 0 && (*pair)[length] == '=') {
            g_free(claim->volume);
            g_free(claim->owners);
            claim->volume = g_strdup(*pair + length + 1);
            claim->owners = g_strdup_printf("%u", claim->vmid); /* only own disks are copied */
            return;
        }
    }
}

bool
volume_claims_migrate_in(CfsTxn *txn, CfsClient *cfs, uint32_t vmid, const char *from,
                         const char *to, const char *renamed, GError **error)
{
    g_autoptr(ClaimView) view = claim_view_new(cfs, nullptr);
    g_auto(GStrv) pairs = g_strsplit(renamed != nullptr ? renamed : "", " ", -1);
    ClaimFile *file = read_file(view, vmid, error);

    /* A target of an older release would change drives without updating the claims. */
    if (file == nullptr || g_strcmp0(file->run, from) != 0
        || !cluster_version_at_least(cfs, CLAIMS_SINCE_VERSION)) {
        return file != nullptr;
    }
    g_free(file->run);
    file->run = g_strdup(to);
    for (guint i = 0; i < file->claims->len; i++) {
        VolumeClaim *claim = file->claims->pdata[i];

        if (claim->vmid == vmid) {
            rename_claim(claim, pairs);
        }
    }
    claim_view_add_conditions(view, txn);
    claim_view_add_changes(view, txn);
    return true;
}
