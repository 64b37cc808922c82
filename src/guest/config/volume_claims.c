#include "guest/config/volume_claims.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "storage/volume/claims.h"

constexpr int COMMIT_TRIES = 64; /* VMs with LUNs that start for the first time share one file */
constexpr int BACKOFF_MAX_US = 20'000;

typedef struct {
    const GuestCall *call;
    StorageSet *set;
    ClaimView *view;
} Claimant;

static void
claimant_clear(Claimant *claimant)
{
    claim_view_free(claimant->view);
    storage_set_free(claimant->set);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Claimant, claimant_clear)

static bool
claimant_open(Claimant *claimant, GError **error)
{
    claimant->set = storage_set_read(claimant->call->cfs, error);
    if (claimant->set == nullptr) {
        return false;
    }
    claimant->view = claim_view_new(claimant->call->cfs, claimant->set);
    return true;
}

static bool
has_claim(GPtrArray *claims, const VolumeClaim *claim)
{
    return g_ptr_array_find_with_equal_func(claims, claim, volume_claim_equal, nullptr);
}

/* Returns: (transfer full) (nullable) */
static VolumeClaim *
claim_of_drive(const Claimant *claimant, const GuestSection *section, const char *key)
{
    g_autoptr(GPtrArray) claims = volume_claims_of(claimant->set, section, claimant->call->vmid);

    for (guint i = 0; i < claims->len; i++) {
        if (g_str_equal(((const VolumeClaim *)claims->pdata[i])->key, key)) {
            return g_ptr_array_steal_index(claims, i);
        }
    }
    return nullptr;
}

/* ------------------------------------------------------------------ one claim */

/* A VM that does not run keeps its volumes while it is hibernated, and while HA is to start it, as
 * in the middle of a failover. */
static bool
check_idle_holder(const Claimant *claimant, const VolumeClaim *claim, const ClaimHolder *holder,
                  const GuestFile *file, GError **error)
{
    const GuestSection *section = guest_config_main(file->config);
    g_autoptr(GPtrArray) configured = volume_claims_of(claimant->set, section, file->vmid);
    g_auto(GuestHa) ha = { 0 };

    if (!has_claim(configured, holder->claim)) {
        return true;
    }
    if (g_strcmp0(guest_get(section, "lock"), "suspended") == 0) {
        return q_set_error(error, Q_ERROR_BUSY,
                           "'%s' is %s of the hibernated VM %u; to release it, run: qm start %u && "
                           "qm shutdown %u",
                           claim->volume, holder->claim->key, file->vmid, file->vmid, file->vmid);
    }
    if (!guest_ha_read(claimant->call->cfs, file->vmid, &ha, error)) {
        return false;
    }
    return !ha.managed || g_strcmp0(ha.state, "started") != 0
           || q_set_error(error, Q_ERROR_BUSY,
                          "'%s' is %s of VM %u, which HA is to start; to release it, run: "
                          "ha-manager set vm:%u --state disabled",
                          claim->volume, holder->claim->key, file->vmid, file->vmid);
}

/* @was_ours: this VM's last run had @claim too, so two VMs that an older release ran together do
 * not keep each other down */
static bool
take_from(const Claimant *claimant, const VolumeClaim *claim, bool was_ours,
          const ClaimHolder *holder, GError **error)
{
    CfsClient *cfs = claimant->call->cfs;

    if (claim_run_is_alive(holder->run)) {
        return !claim_view_reaches(claimant->view, claim, holder->claim, holder->node, true)
               || claim_holder_refuse(cfs, holder, claim->volume, error);
    }
    g_autoptr(GError) cause = nullptr;
    g_autofree char *node = guest_find_node(cfs, holder->claim->vmid, &cause);
    if (cause != nullptr) {
        return q_propagate_error(error, &cause);
    }
    if (node != nullptr && !claim_view_reaches(claimant->view, claim, holder->claim, node, true)) {
        return true;
    }
    g_autoptr(GuestFile) file = node != nullptr && !was_ours
                                    ? guest_file_read(cfs, node, holder->claim->vmid, nullptr)
                                    : nullptr;
    if (file != nullptr && !check_idle_holder(claimant, claim, holder, file, error)) {
        return false;
    }
    claim_view_evict(claimant->view, holder);
    return true;
}

static bool
take_from_others(const Claimant *claimant, const VolumeClaim *claim, GError **error)
{
    ClaimView *view = claimant->view;
    g_autoptr(GPtrArray) earlier = claim_view_of_run(view, claim->vmid, nullptr, nullptr, error);
    g_autoptr(GPtrArray) holders =
        earlier != nullptr ? claim_view_holders(view, claim->volume, claim->vmid, error) : nullptr;

    for (guint i = 0; holders != nullptr && i < holders->len; i++) {
        const ClaimHolder *holder = holders->pdata[i];

        if (claim_modes_conflict(claim->mode, holder->claim->mode)
            && !take_from(claimant, claim, has_claim(earlier, claim), holder, error)) {
            return false;
        }
    }
    return holders != nullptr;
}

/* @own: the other claims of this run */
static bool
take(const Claimant *claimant, const VolumeClaim *claim, const GPtrArray *own, GError **error)
{
    for (guint i = 0; i < own->len; i++) {
        const VolumeClaim *other = own->pdata[i];

        if (!g_str_equal(other->key, claim->key) && claim_modes_conflict(claim->mode, other->mode)
            && claim_view_overlaps(claimant->view, claim->volume, other->volume)) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "%s and %s would both write to '%s'; to detach one, run: qm set %u "
                               "--delete %s",
                               other->key, claim->key, claim->volume, claim->vmid, claim->key);
        }
    }
    return take_from_others(claimant, claim, error) || q_prefix_error(error, "%s: ", claim->key);
}

bool
guest_claims_check(const GuestCall *call, const GuestSection *section, const char *key,
                   GError **error)
{
    g_auto(Claimant) claimant = { call };

    if (!claimant_open(&claimant, error)) {
        return false;
    }
    g_autoptr(GPtrArray) claims = volume_claims_of(claimant.set, section, call->vmid);
    if (key == nullptr) {
        claim_view_resolve(claimant.view, claims);
    }
    for (guint i = claims->len; i-- > 0;) {
        const VolumeClaim *claim = claims->pdata[i];

        if ((key == nullptr || g_str_equal(claim->key, key))
            && !take(&claimant, claim, claims, error)) {
            return false;
        }
    }
    return true;
}

/* Returns: whether the update that failed with @cause has lost a race for the claims */
static bool
should_retry(const Claimant *claimant, const GError *cause, int tries)
{
    if (cause->code != Q_ERROR_CONFLICT || tries == COMMIT_TRIES
        || !claim_view_is_outdated(claimant->view)) {
        return false;
    }
    g_usleep((gulong)g_random_int_range(0, BACKOFF_MAX_US));
    return true;
}

/* ------------------------------------------------------------------ a new run */

static bool
claim_all(const Claimant *claimant, const GuestSection *section, const char *start_id,
          GError **error)
{
    uint32_t vmid = claimant->call->vmid;
    g_autoptr(GPtrArray) wanted =
        section != nullptr ? volume_claims_of(claimant->set, section, vmid) : volume_claims_new();
    g_autoptr(GPtrArray) taken = g_ptr_array_new();

    claim_view_resolve(claimant->view, wanted);
    for (guint i = 0; i < wanted->len; i++) {
        if (!take(claimant, wanted->pdata[i], taken, error)) {
            return false;
        }
        g_ptr_array_add(taken, wanted->pdata[i]);
    }
    return claim_view_set(claimant->view, vmid, wanted->len > 0 ? start_id : nullptr, wanted,
                          error);
}

bool
guest_claims_commit_run(const GuestCall *call, const GuestSection *section, const char *start_id,
                        GuestRunUpdate build, gconstpointer data, GError **error)
{
    bool has_space = true;

    for (int tries = 1;; tries++) {
        g_auto(Claimant) claimant = { call };
        g_autoptr(GError) cause = nullptr;

        if (!claimant_open(&claimant, error) || !claim_all(&claimant, section, start_id, error)) {
            return false;
        }
        CfsTxn *txn = build(data, error);
        if (txn == nullptr) {
            return false;
        }
        claim_view_add_conditions(claimant.view, txn);
        bool writes = has_space && claim_view_add_changes(claimant.view, txn);
        if (cfs_txn_commit(call->cfs, txn, nullptr, &cause)) {
            return true;
        }
        /* A9: a full /etc/pve prevents no failover. The run is judged by its configuration. */
        if (writes && cause->code == Q_ERROR_FULL) {
            has_space = false;
        } else if (!should_retry(&claimant, cause, tries)) {
            return q_propagate_error(error, &cause);
        }
    }
}

/* ------------------------------------------------------------------ a running VM */

typedef enum { DRIVE_ADD, DRIVE_RELEASE, DRIVE_KEEP_ONLY } DriveStep;

typedef struct {
    DriveStep step;
    const char *key;
    const GuestSection *section; /* NULL with DRIVE_RELEASE */
    const char *released;
} DriveChange;

/* @claims: (inout): those of the run. It grows or shrinks, or stays the same. */
static bool
apply_change(const Claimant *claimant, const DriveChange *change, GPtrArray *claims, GError **error)
{
    g_autoptr(VolumeClaim) claim = change->section != nullptr
                                       ? claim_of_drive(claimant, change->section, change->key)
                                       : nullptr;

    if (change->step == DRIVE_ADD && claim != nullptr && !has_claim(claims, claim)) {
        if (!take(claimant, claim, claims, error)) {
            return false;
        }
        g_ptr_array_add(claims, g_steal_pointer(&claim));
    }
    for (guint i = claims->len; change->step != DRIVE_ADD && i-- > 0;) {
        const VolumeClaim *held = claims->pdata[i];
        bool ends = change->step == DRIVE_RELEASE
                        ? g_str_equal(held->volume, change->released)
                        : claim == nullptr || !volume_claim_equal(held, claim);

        if (ends && g_str_equal(held->key, change->key)) {
            g_ptr_array_remove_index(claims, i);
        }
    }
    return true;
}

/* @change: (nullable): NULL only stores the claims of a run that has none */
static bool
update_run(const GuestCall *call, const CfsRun *run, const DriveChange *change, GError **error)
{
    for (int tries = 1;; tries++) {
        g_auto(Claimant) claimant = { call };
        g_autoptr(GError) cause = nullptr;
        bool is_stored = false;

        if (!claimant_open(&claimant, error)) {
            return false;
        }
        g_autoptr(GPtrArray) claims =
            claim_view_of_run(claimant.view, call->vmid, run, &is_stored, error);
        if (claims == nullptr) {
            return false;
        }
        guint before = claims->len;
        if (change != nullptr && !apply_change(&claimant, change, claims, error)) {
            return false;
        }
        if (claims->len == before && (change != nullptr || is_stored || before == 0)) {
            return true;
        }
        if (!claim_view_set(claimant.view, call->vmid, run->start_id, claims, error)) {
            return false;
        }
        CfsTxn *txn = cfs_txn_new();
        cfs_txn_if_run(txn, call->vmid, run->start_id);
        claim_view_add_conditions(claimant.view, txn);
        claim_view_add_changes(claimant.view, txn);
        if (cfs_txn_commit(call->cfs, txn, nullptr, &cause)) {
            return true;
        }
        if (!should_retry(&claimant, cause, tries)) {
            q_prefix_error(&cause, "cannot store the claims of VM %u on its volumes: ", call->vmid);
            return q_propagate_error(error, &cause);
        }
    }
}

static bool
change_drive(const GuestCall *call, const DriveChange *change, GError **error)
{
    g_autoptr(GPtrArray) runs = cfs_runs(call->cfs, call->vmid, error);

    if (runs == nullptr) {
        return false;
    }
    const CfsRun *run = cfs_runs_find(runs, call->vmid);
    if (run == nullptr || !g_str_equal(run->node, cfs_client_node(call->cfs))) {
        return change->step != DRIVE_ADD
               || q_set_error(error, Q_ERROR_CONFLICT, "VM %u not running", call->vmid);
    }
    return update_run(call, run, change, error);
}

bool
guest_claims_add(const GuestCall *call, const GuestSection *section, const char *key,
                 GError **error)
{
    return change_drive(call, &(DriveChange){ DRIVE_ADD, key, section }, error);
}

bool
guest_claims_release(const GuestCall *call, const char *key, const char *volume, GError **error)
{
    return change_drive(call, &(DriveChange){ DRIVE_RELEASE, key, .released = volume }, error);
}

bool
guest_claims_keep_only(const GuestCall *call, const GuestSection *section, const char *key,
                       GError **error)
{
    return change_drive(call, &(DriveChange){ DRIVE_KEEP_ONLY, key, section }, error);
}

/* The node calls this every minute for each of its VMs, so the usual case reads one file. */
bool
guest_claims_adopt(CfsClient *cfs, const CfsRun *run, GError **error)
{
    g_autofree char *path = g_strdup_printf(CLAIM_DIR "/%u", run->vmid);
    g_autofree char *text = cfs_read_or_empty(cfs, path, nullptr, error);

    if (text == nullptr) {
        return false;
    }
    g_autoptr(ClaimFile) file = claim_file_parse(text);
    return g_strcmp0(file->run, run->start_id) == 0
           || update_run(&(GuestCall){ .cfs = cfs, .vmid = run->vmid }, run, nullptr, error);
}

bool
guest_claims_remove_in(CfsTxn *txn, CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autoptr(ClaimView) view = claim_view_new(cfs, nullptr);
    g_autoptr(GPtrArray) none = volume_claims_new();

    if (!claim_view_set(view, vmid, nullptr, none, error)) {
        return false;
    }
    claim_view_add_conditions(view, txn);
    claim_view_add_changes(view, txn);
    return true;
}
