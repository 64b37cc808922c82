#include <string.h>
#include <unistd.h>
#include "storage/node/command.h"
#include "storage/node/pump.h"
#include "storage/zfs/zfspool_fork.h"
#include "storage/zfs/zfspool_priv.h"
#include "sys/log.h"
#include "sys/process.h"

/*
 * `zfs receive` into a volume first takes it back to the base, and what it had beyond that is gone:
 * after a migration or a rollback that is the only complete copy. So streams go into a clone of the
 * base. ZFS wants that clone to own the base: it is promoted, and has the volume's older snapshots
 * until it takes the volume's name, or gives them back. Only a zvol that has nothing beyond the
 * base needs no clone (zfspool_direct.c).
 */

typedef struct {
    const QSection *section;
    char *volume;
    char *room;        /* the parent of the next two: nothing below it is ever mounted */
    char *next;        /* the stage */
    char *spent;       /* what the volume was, on its way out */
    GHashTable *found; /* those of the datasets above that exist */
} Stage;

static void
stage_clear(Stage *stage)
{
    g_free(stage->volume);
    g_free(stage->room);
    g_free(stage->next);
    g_free(stage->spent);
    g_clear_pointer(&stage->found, g_hash_table_unref);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Stage, stage_clear)

/* @snapshot: (nullable): of the stage, to be looked up as well */
static bool
stage_look(const QSection *section, const char *name, const char *snapshot, Stage *stage,
           GError **error)
{
    stage->section = section;
    stage->volume = zfs_dataset(section, name);
    const char *own = strrchr(stage->volume, '/') + 1;
    stage->room = zfs_dataset(section, ZFS_STAGE_ROOM);
    stage->next = g_strdup_printf("%s/next-%s", stage->room, own);
    stage->spent = g_strdup_printf("%s/spent-%s", stage->room, own);
    g_autofree char *more = snapshot != NULL ? g_strconcat(stage->next, "@", snapshot, NULL) : NULL;
    const char *const names[] = {
        stage->volume, stage->room, stage->next, stage->spent, more, NULL
    };
    stage->found = zfs_get_existing(section, names, "type,origin,mounted", error);
    return stage->found != NULL;
}

static bool
exists(const Stage *stage, const char *what)
{
    return g_hash_table_contains(stage->found, what);
}

static const char *
property(const Stage *stage, const char *what, const char *name)
{
    GHashTable *values = g_hash_table_lookup(stage->found, what);
    const char *value = values != NULL ? g_hash_table_lookup(values, name) : NULL;

    return value != NULL ? value : "";
}

static bool
unmount(const Stage *stage, const char *what, GError **error)
{
    return strcmp(property(stage, what, "mounted"), "yes") != 0
           || zfs_insist("unmount", what, NULL, error);
}

/* The volume has all of its snapshots again. */
static bool
take_back(const Stage *stage, GError **error)
{
    g_autofree char *of_next = g_strconcat(stage->next, "@", NULL);
    bool has_lent = g_str_has_prefix(property(stage, stage->volume, "origin"), of_next);

    return !has_lent || zfs_insist("promote", stage->volume, NULL, error);
}

static bool
clear_away(const Stage *stage, GError **error)
{
    if (exists(stage, stage->spent) && !zfs_discard(stage->section, stage->spent, error)) {
        return false;
    }
    if (!exists(stage, stage->next)) {
        return true;
    }
    zfs_first_abort(stage->next, NULL); /* which destroys a stage that has no snapshot yet */
    g_autofree char *type = zfs_get_one(stage->next, "type", NULL);
    return type == NULL || zfs_discard(stage->section, stage->next, error);
}

static void
remove_first_file(const QSection *section, const char *name)
{
    g_autofree char *path = zfs_first_file(section, name, NULL);

    unlink(path);
}

static bool
stage_drop(const QSection *section, const char *name, GError **error)
{
    g_auto(Stage) stage = { 0 };

    if (!stage_look(section, name, NULL, &stage, error) || !take_back(&stage, error)
        || !(exists(&stage, stage.volume) ? zfs_direct_drop(section, name, error)
                                          : zfs_direct_commit(stage.volume, error))) {
        return false;
    }
    remove_first_file(section, name);
    if (exists(&stage, stage.room)) {
        zfs_sweep(section);
    }
    clear_away(&stage, NULL); /* no reason not to start a guest: the next stage says it */
    return true;
}

static bool
begin(const QSection *section, const char *name, const char *base, bool may_be_direct,
      GError **error)
{
    g_auto(Stage) stage = { 0 };
    bool direct = false;

    if (!stage_look(section, name, NULL, &stage, error) || !take_back(&stage, error)
        || !clear_away(&stage, error)
        || !zfs_direct_begin(stage.volume, may_be_direct ? base : NULL, &direct, error)) {
        return false;
    }
    if (direct) {
        return true;
    }
    if (!exists(&stage, stage.room)
        && !ZFS(error, "create", "-p", "-o", "mountpoint=none", stage.room)) {
        return false;
    }
    if (base == NULL) {
        return true;
    }
    g_autofree char *origin = g_strconcat(stage.volume, "@", base, NULL);
    bool is_file = strcmp(property(&stage, stage.volume, "type"), "volume") != 0;
    return zfs_clone_dataset(origin, stage.next, is_file, error)
           && zfs_insist("promote", stage.next, NULL, error);
}

static bool
stage_begin(const QSection *section, const char *name, const char *base, GError **error)
{
    return begin(section, name, base, true, error);
}

bool
zfs_check_arrived(const char *dataset, const char *snapshot, GError **error)
{
    g_autofree char *what = g_strconcat(dataset, "@", snapshot, NULL);
    g_autofree char *type = zfs_get_one(what, "type", NULL);

    return type != NULL
           || q_set_error(error, Q_ERROR_INVALID, "the stream held no snapshot '%s'", snapshot);
}

static bool
receive_beside(const QSection *section, const char *name, const char *snapshot, int fd,
               GError **error)
{
    g_auto(Stage) stage = { 0 };

    if (!stage_look(section, name, snapshot, &stage, error)) {
        return false;
    }
    g_autofree char *what = g_strconcat(stage.next, "@", snapshot, NULL);
    bool creates_zvol = !exists(&stage, stage.next) && !zfs_is_file(section, name);
    const char *const plain[] = { "zfs", "receive", "-F", stage.next, NULL };
    const char *const of_zvol[] = { "zfs", "receive", "-o", ZFS_NO_PARTITIONS, stage.next, NULL };
    const char *const *argv = creates_zvol ? of_zvol : plain;
    /* One of this name that is here was deleted at home, and the name given again. */
    return (!exists(&stage, what) || zfs_free_snapshot_name(what, error))
           && zfs_run(argv, &(QRunOptions){ .input_fd = fd }, error)
           && zfs_check_arrived(stage.next, snapshot, error);
}

static bool
stage_receive(const QSection *section, const char *name, const char *snapshot, int fd,
              GError **error)
{
    g_autofree char *volume = zfs_dataset(section, name);

    return zfs_direct_is_open(volume) ? zfs_direct_receive(volume, snapshot, fd, error)
                                            && zfs_check_arrived(volume, snapshot, error)
                                      : receive_beside(section, name, snapshot, fd, error);
}

/* A stream carries no reservation. A pool without space to reserve still has a good replica. */
void
zfs_reserve_space(const QSection *section, const char *volume)
{
    g_autoptr(GError) error = NULL;

    if (q_section_get_bool(section, "sparse", false)) {
        return;
    }
    g_autofree char *size = zfs_get_one(volume, "volsize", NULL);
    g_autofree char *reserved = zfs_get_one(volume, "refreservation", NULL);
    bool is_reserved = size != NULL && reserved != NULL
                       && g_ascii_strtoull(reserved, NULL, 10) >= g_ascii_strtoull(size, NULL, 10);
    if (!is_reserved && !zfs_insist("set", "refreservation=auto", volume, &error)) {
        q_warn("cannot reserve space for %s, which stays thin-provisioned: %s", volume,
               error->message);
    }
}

static bool
give_name(const Stage *stage, const char *what, const char *name, GError **error)
{
    bool is_file = strcmp(property(stage, what, "type"), "volume") != 0;

    return unmount(stage, what, error) && zfs_fork_rename(what, name, is_file, error);
}

static bool
commit_beside(const QSection *section, const char *name, GError **error)
{
    g_auto(Stage) stage = { 0 };

    if (!stage_look(section, name, NULL, &stage, error)) {
        return false;
    }
    bool waits = exists(&stage, stage.next), replaces = waits && exists(&stage, stage.volume);
    if (!waits && !exists(&stage, stage.volume)) {
        return true;
    }
    if ((replaces && !give_name(&stage, stage.volume, stage.spent, error))
        || (waits && !give_name(&stage, stage.next, stage.volume, error))) {
        return false;
    }
    if (replaces || exists(&stage, stage.spent)) {
        zfs_discard(section, stage.spent, NULL); /* if it fails, the next stage reports it */
    }
    if (strcmp(property(&stage, waits ? stage.next : stage.volume, "type"), "volume") == 0) {
        zfs_reserve_space(section, stage.volume);
    }
    return zfs_open(section, name, error);
}

static bool
stage_commit(const QSection *section, const char *name, GError **error)
{
    g_autofree char *volume = zfs_dataset(section, name);
    bool direct = zfs_direct_is_open(volume);

    if (direct) {
        zfs_reserve_space(section, volume);
    }
    remove_first_file(section, name);
    return zfs_direct_commit(volume, error) && (direct || commit_beside(section, name, error));
}

/* ------------------------------------------------------------------ inside the pool */

typedef struct {
    const QSection *section;
    const char *name, *base, *snapshot;
} Sending;

static bool
send_into(int fd, gpointer data, GError **error)
{
    const Sending *sending = data;

    return zfs_send(sending->section, sending->name, sending->base, sending->snapshot, fd, error);
}

/* A clone would cost no room, but neither its origin nor that volume could be deleted any more. */
static bool
pass_on(const QSection *section, const char *from, const char *base, const char *snapshot,
        const char *to, GError **error)
{
    Sending sending = { section, from, base, snapshot };
    StoragePump *pump = begin(section, to, base, false, error)
                            ? storage_pump_new(STORAGE_PUMP_WRITES, send_into, &sending, error)
                            : NULL;

    if (pump == NULL) {
        return false;
    }
    bool ok = receive_beside(section, to, snapshot, storage_pump_fd(pump), error);
    if (!storage_pump_end(pump, ok ? error : NULL) || !ok) {
        stage_drop(section, to, NULL); /* else the next stage does */
        return false;
    }
    return commit_beside(section, to, error);
}

/* zfs-fuse does not have the property. */
static bool
is_unwritten(const QSection *section, const char *name)
{
    g_autofree char *what = zfs_dataset(section, name);
    g_autofree char *written = zfs_get_one(what, "written", NULL);

    return g_strcmp0(written, "0") == 0 && !zfs_fork_hides_newest(what);
}

static StorageStageMode
stage_mode(const QSection *section, const char *name, const char *base)
{
    g_autofree char *volume = zfs_dataset(section, name);

    return zfs_direct_is_possible(volume, base) ? STORAGE_STAGE_IN_PLACE : STORAGE_STAGE_REPLACES;
}

/* This is called after each run, so it usually runs no command: a dataset that was set aside for a
 * hold keeps a snapshot of the volume from being destroyed, unless it had none in common. */
static void
stage_sweep(const QSection *section, const char *name)
{
    g_autofree char *volume = zfs_dataset(section, name);
    g_autoptr(GHashTable) found = zfs_get(volume, "defer_destroy", true, NULL);
    g_autoptr(GList) all = found != NULL ? g_hash_table_get_values(found) : NULL;

    for (const GList *item = all; item != NULL; item = item->next) {
        if (g_strcmp0(g_hash_table_lookup(item->data, "defer_destroy"), "on") == 0) {
            zfs_sweep(section);
            return;
        }
    }
}

const StorageStage zfs_stage = {
    .begin = stage_begin,
    .receive = stage_receive,
    .commit = stage_commit,
    .drop = stage_drop,
    .pass_on = pass_on,
    .is_unwritten = is_unwritten,
    .mode = stage_mode,
    .sweep = stage_sweep,
    .send_rest = zfs_send_rest,
    .first_snapshots = zfs_first_snapshots,
    .first_receive = zfs_first_receive,
    .first_file = zfs_first_file,
};
