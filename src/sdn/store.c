#include "sdn/store.h"
#include <string.h>
#include "base/round_trip.h"
#include "sys/clock.h"

#define HOLDER_PATH "sdn/.lock-holder"

enum { CATCH_UP_MS = 3000, CATCH_UP_POLL_MS = 10 };

bool
sdn_file_read(CfsClient *cfs, const char *path, SdnFile *file, GError **error)
{
    g_autoptr(GError) cause = NULL;

    sdn_file_clear(file);
    *file = (SdnFile){ .path = path, .version = CFS_ABSENT };
    file->text = cfs_read(cfs, path, &file->version, NULL, &cause);
    if (file->text == NULL && cause->code != Q_ERROR_NOT_FOUND) {
        g_propagate_prefixed_error(error, g_steal_pointer(&cause), "cannot read %s: ", path);
        return false;
    }
    return true;
}

void
sdn_file_clear(SdnFile *file)
{
    g_clear_pointer(&file->text, g_free);
}

SdnConfig *
sdn_running_read(CfsClient *cfs, GError **error)
{
    g_auto(SdnFile) file = { 0 };

    return sdn_file_read(cfs, SDN_RUNNING_PATH, &file, error)
               ? sdn_config_parse_running(file.text, error)
               : NULL;
}

SdnStatus *
sdn_status_read(CfsClient *cfs, const char *node)
{
    g_autofree char *text = cfs_status_get(cfs, node, SDN_STATUS_KEY, NULL);

    return sdn_status_parse(text);
}

char *
sdn_zone_of(CfsClient *cfs, const char *vnet)
{
    g_autoptr(SdnConfig) running = sdn_running_read(cfs, NULL);
    const SdnItem *item = running != NULL ? sdn_config_find(running, SDN_VNET, vnet) : NULL;

    if (item != NULL) {
        return g_strdup(sdn_get(item, "zone"));
    }
    g_autofree char *text = cfs_read(cfs, sdn_schema(SDN_VNET)->path, NULL, NULL, NULL);
    g_autoptr(QSectionConfig) pending = q_section_config_parse(text);
    const QSection *section = q_section_config_find(pending, vnet);
    return section != NULL ? g_strdup(q_section_get(section, "zone", NULL)) : NULL;
}

/* ------------------------------------------------------------------ the store */

SdnStore *
sdn_store_read(CfsClient *cfs, GError **error)
{
    g_autoptr(SdnStore) store = g_new0(SdnStore, 1);

    store->cfs = cfs;
    /* Children first: a parent is created before its children, so each finds its parent. */
    for (int i = 0; i < SDN_KINDS; i++) {
        static const SdnKind order[SDN_KINDS] = { SDN_SUBNET, SDN_VNET, SDN_ZONE, SDN_CONTROLLER };
        SdnKind kind = order[i];

        if (!sdn_file_read(cfs, sdn_schema(kind)->path, &store->files[kind], error)) {
            return NULL;
        }
        store->sections[kind] = q_section_config_parse(store->files[kind].text);
    }
    if (!sdn_file_read(cfs, SDN_RUNNING_PATH, &store->running_file, error)
        || !sdn_file_read(cfs, SDN_LOCK_PATH, &store->lock_file, error)) {
        return NULL;
    }
    if (store->lock_file.text != NULL) {
        g_strstrip(store->lock_file.text);
    }
    store->pending = sdn_config_from_files(store->sections);
    store->running = sdn_config_parse_running(store->running_file.text, &store->running_error);
    if (store->running == NULL) {
        store->running = sdn_config_parse_running(NULL, NULL);
    }
    return g_steal_pointer(&store);
}

void
sdn_store_free(SdnStore *store)
{
    if (store == NULL) {
        return;
    }
    for (int kind = 0; kind < SDN_KINDS; kind++) {
        sdn_file_clear(&store->files[kind]);
        q_section_config_free(store->sections[kind]);
    }
    sdn_file_clear(&store->running_file);
    sdn_file_clear(&store->lock_file);
    sdn_file_clear(&store->ipam_file);
    sdn_config_free(store->pending);
    sdn_config_free(store->running);
    g_clear_error(&store->running_error);
    sdn_ipam_free(store->ipam);
    g_free(store);
}

SdnIpam *
sdn_store_ipam(SdnStore *store, GError **error)
{
    if (store->ipam == NULL && sdn_file_read(store->cfs, SDN_IPAM_PATH, &store->ipam_file, error)) {
        store->ipam = sdn_ipam_parse(store->ipam_file.text, error);
    }
    return store->ipam;
}

char *
sdn_store_digest(const SdnStore *store, SdnKind kind)
{
    const char *text = store->files[kind].text;

    return g_compute_checksum_for_string(G_CHECKSUM_SHA1, text != NULL ? text : "", -1);
}

char *
sdn_store_state(const SdnStore *store)
{
    GString *state = g_string_new(NULL);

    g_string_printf(state, "%" G_GUINT64_FORMAT, store->running_file.version);
    for (int kind = 0; kind < SDN_KINDS; kind++) {
        g_string_append_printf(state, "-%" G_GUINT64_FORMAT, store->files[kind].version);
    }
    return g_string_free(state, FALSE);
}

static uint64_t
newest_version(const char *state)
{
    g_auto(GStrv) versions = g_strsplit(state, "-", SDN_KINDS + 1);
    uint64_t newest = 0;

    for (char **version = versions; *version != NULL; version++) {
        newest = MAX(newest, g_ascii_strtoull(*version, NULL, 10));
    }
    return newest;
}

SdnStore *
sdn_store_read_state(CfsClient *cfs, const char *state, GError **error)
{
    for (int64_t end_ms = q_clock_mono_ms() + CATCH_UP_MS;;) {
        g_autoptr(SdnStore) store = sdn_store_read(cfs, error);
        g_autofree char *own = store != NULL ? sdn_store_state(store) : NULL;

        if (store == NULL || strcmp(own, state) == 0) {
            return g_steal_pointer(&store);
        }
        if (newest_version(own) > newest_version(state) || q_clock_mono_ms() > end_ms) {
            q_set_error(error, Q_ERROR_CONFLICT, "its SDN files differ from those to be applied");
            return NULL;
        }
        g_usleep(CATCH_UP_POLL_MS * G_TIME_SPAN_MILLISECOND);
    }
}

/* The directory is created by an update of its own, which several callers may attempt at once. */
static bool
make_directory(const SdnStore *store, GError **error)
{
    g_autoptr(GPtrArray) entries =
        store->files[SDN_ZONE].text == NULL ? cfs_list(store->cfs, SDN_DIR, NULL) : NULL;
    g_autoptr(GError) cause = NULL;

    if (store->files[SDN_ZONE].text != NULL || entries != NULL) {
        return true;
    }
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_mkdir(txn, SDN_DIR);
    if (!cfs_txn_commit(store->cfs, txn, NULL, &cause) && cause->code != Q_ERROR_EXISTS) {
        g_propagate_error(error, g_steal_pointer(&cause));
        return false;
    }
    return true;
}

CfsTxn *
sdn_store_begin(SdnStore *store, GError **error)
{
    if (!make_directory(store, error)) {
        return NULL;
    }
    CfsTxn *txn = cfs_txn_new();
    for (int kind = 0; kind < SDN_KINDS; kind++) {
        cfs_txn_if_version(txn, store->files[kind].path, store->files[kind].version);
    }
    cfs_txn_if_version(txn, SDN_RUNNING_PATH, store->running_file.version);
    cfs_txn_if_version(txn, SDN_LOCK_PATH, store->lock_file.version);
    if (store->ipam != NULL) {
        cfs_txn_if_version(txn, SDN_IPAM_PATH, store->ipam_file.version);
    }
    if (store->ipam != NULL && sdn_ipam_changed(store->ipam)) {
        g_autofree char *text = sdn_ipam_text(store->ipam);
        cfs_txn_write(txn, SDN_IPAM_PATH, text);
    }
    return txn;
}

bool
sdn_store_write(const SdnStore *store, SdnKind kind, CfsTxn *txn, GError **error)
{
    const SdnFile *file = &store->files[kind];
    g_autofree char *text = q_section_config_checked_text(store->sections[kind], error);

    if (text != NULL && strcmp(text, file->text != NULL ? file->text : "") != 0) {
        cfs_txn_write(txn, file->path, text);
    }
    return text != NULL;
}

/* ------------------------------------------------------------------ the lock */

const char *
sdn_lock_token(const SdnStore *store)
{
    const char *text = store->lock_file.text;

    return text != NULL && *text != '\0' ? text : NULL;
}

bool
sdn_lock_check(const SdnStore *store, const char *token, GError **error)
{
    const char *held = sdn_lock_token(store);

    token = token != NULL && *token != '\0' ? token : NULL;
    if (g_strcmp0(held, token) == 0) {
        return true;
    }
    if (held == NULL) {
        return q_set_error(error, Q_ERROR_BUSY,
                           "invalid lock token: the SDN configuration is not locked");
    }
    g_autofree char *holder = cfs_read(store->cfs, HOLDER_PATH, NULL, NULL, NULL);
    return q_set_error(error, Q_ERROR_BUSY,
                       "%sthe SDN configuration is locked%s%s: pass its lock-token, or release it "
                       "with 'pvesh delete /cluster/sdn/lock --force 1'",
                       token != NULL ? "invalid lock token: " : "", holder != NULL ? " by " : "",
                       holder != NULL ? g_strstrip(holder) : "");
}

void
sdn_lock_take(CfsTxn *txn, const char *token, const char *user)
{
    g_autoptr(GDateTime) now = g_date_time_new_now_utc();
    g_autofree char *time = g_date_time_format(now, "%F %T UTC");
    g_autofree char *holder = g_strdup_printf("%s since %s\n", user, time);

    cfs_txn_write(txn, SDN_LOCK_PATH, token);
    cfs_txn_write(txn, HOLDER_PATH, holder);
}

void
sdn_lock_release(const SdnStore *store, CfsTxn *txn)
{
    if (store->lock_file.text == NULL) {
        return;
    }
    g_autofree char *holder = cfs_read(store->cfs, HOLDER_PATH, NULL, NULL, NULL);
    cfs_txn_remove(txn, SDN_LOCK_PATH);
    if (holder != NULL) {
        cfs_txn_remove(txn, HOLDER_PATH);
    }
}
