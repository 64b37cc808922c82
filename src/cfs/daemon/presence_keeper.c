#include "cfs/daemon/presence_keeper.h"
#include <inttypes.h>
#include <string.h>
#include <unistd.h>
#include "base/presence.h"
#include "sys/clock.h"
#include "sys/fd.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/record.h"

#define RECORD_PATH Q_STATE_DIR "/presence.json"

enum {
    TICK_MS = 1000,
    UNKNOWN_TICKS_MAX = 5, /* for which a member may be there without having named its boot */
};

struct CfsPresenceKeeper {
    CfsDaemon *daemon;
    Presence *presence;  /* NULL: there is nothing to record */
    GThreadPool *writer; /* of one thread, because the disk may hang */
    guint timer;
    int64_t noted_ms, saved_ms; /* boot time */
    bool is_unsaved;
    int unknown_ticks;
};

/* @text: (transfer full); "" removes the record. One that cannot be kept current must not stay. */
static void
write_record(gpointer text, gpointer unused)
{
    g_autofree char *content = text;
    g_autoptr(GError) error = NULL;

    if (!q_record_check_not_newer(Q_RECORD_PRESENCE, RECORD_PATH, NULL)) {
        return; /* logged at the start */
    }
    if (*content != '\0'
        && q_file_write_atomic(RECORD_PATH, content, strlen(content), 0600, &error)) {
        return;
    }
    if (unlink(RECORD_PATH) == 0) {
        Q_BEST_EFFORT(q_sync_path(Q_STATE_DIR, 0, NULL));
        if (error != NULL) {
            q_warn("a blackout now would count towards max-loss: %s", error->message);
        }
    }
}

static bool
is_wanted(const CfsDaemon *daemon)
{
    const TreeEntry *jobs = tree_lookup(cfs_host_tree(daemon->host), "replication.cfg");

    return jobs != NULL && jobs->data != NULL && g_bytes_get_size(jobs->data) > 1;
}

/* Two quorums need not share a node after a forced recovery, or across changes of the voters. */
static char *
voters_digest(const Replica *replica)
{
    g_autoptr(GArray) voters = replica_voters(replica);
    g_autoptr(GString) text = g_string_new(NULL);

    g_string_printf(text, "%" PRIx64, replica_lineage(replica));
    for (guint i = 0; i < voters->len; i++) {
        const ReplicaVoter *voter = &g_array_index(voters, ReplicaVoter, i);

        g_string_append_printf(text, " %u:%u:%" PRIx64, voter->node_id, voter->weight,
                               voter->database);
    }
    return g_compute_checksum_for_string(G_CHECKSUM_SHA1, text->str, -1);
}

/* @are_all: (out): false if a member has not named its boot */
static char **
member_boots(const CfsDaemon *daemon, bool *are_all)
{
    g_autoptr(GArray) members = replica_members(cfs_host_replica(daemon->host));
    g_autoptr(GStrvBuilder) boots = g_strv_builder_new();

    *are_all = true;
    g_strv_builder_add(boots, cfs_host_boot(daemon->host));
    for (guint i = 0; i < members->len; i++) {
        uint32_t id = g_array_index(members, uint32_t, i);

        if (id == cfs_host_node_id(daemon->host)) {
            continue;
        }
        g_autoptr(JsonObject) clock = cfs_status_clock(daemon->status, id);
        const char *boot = clock != NULL ? q_json_string(clock, "boot", NULL) : NULL;
        if (boot != NULL) {
            g_strv_builder_add(boots, boot);
        }
        *are_all = *are_all && boot != NULL;
    }
    return g_strv_builder_end(boots);
}

static void
publish(const CfsPresenceKeeper *keeper)
{
    g_autofree char *report = presence_report(keeper->presence);

    cfs_status_set_own(keeper->daemon->status, PRESENCE_STATUS_KEY, report, NULL); /* it is small */
}

static void
note_members(CfsPresenceKeeper *keeper)
{
    g_autofree char *voters = voters_digest(cfs_host_replica(keeper->daemon->host));
    int64_t now_ms = q_clock_boot_ms();
    bool are_all = false;
    g_auto(GStrv) boots = member_boots(keeper->daemon, &are_all);

    keeper->unknown_ticks = are_all ? 0 : keeper->unknown_ticks + 1;
    if (keeper->presence == NULL || strcmp(voters, presence_voters(keeper->presence)) != 0
        || keeper->unknown_ticks > UNKNOWN_TICKS_MAX) {
        presence_free(keeper->presence);
        keeper->presence = presence_new(voters, q_clock_wall_s());
        keeper->unknown_ticks = 0;
    }
    if (presence_note(keeper->presence, (const char *const *)boots, q_clock_wall_s(),
                      (now_ms - keeper->noted_ms) / 1000)) {
        keeper->is_unsaved = true;
        publish(keeper);
    }
    keeper->noted_ms = now_ms;
    if ((keeper->is_unsaved || now_ms - keeper->saved_ms > PRESENCE_SAVE_S * 1000 - TICK_MS / 2)
        && g_thread_pool_unprocessed(keeper->writer) == 0) {
        g_thread_pool_push(keeper->writer, presence_text(keeper->presence), NULL);
        keeper->saved_ms = now_ms;
        keeper->is_unsaved = false;
    }
}

static gboolean
on_tick(gpointer data)
{
    CfsPresenceKeeper *keeper = data;

    if (is_wanted(keeper->daemon)) {
        note_members(keeper);
        return G_SOURCE_CONTINUE;
    }
    g_clear_pointer(&keeper->presence, presence_free);
    cfs_status_set_own(keeper->daemon->status, PRESENCE_STATUS_KEY, "", NULL);
    g_thread_pool_push(keeper->writer, g_strdup(""), NULL);
    keeper->timer = 0;
    return G_SOURCE_REMOVE;
}

void
cfs_presence_keeper_check(CfsPresenceKeeper *keeper)
{
    if (keeper != NULL && keeper->timer == 0
        && (keeper->presence != NULL || is_wanted(keeper->daemon))) {
        keeper->timer = g_timeout_add(TICK_MS, on_tick, keeper);
    }
}

CfsPresenceKeeper *
cfs_presence_keeper_new(CfsDaemon *daemon)
{
    CfsPresenceKeeper *keeper = g_new0(CfsPresenceKeeper, 1);
    g_autofree char *text = NULL;
    g_autoptr(GError) error = NULL;
    QRecordResult result = q_record_read_text(Q_RECORD_PRESENCE, RECORD_PATH, &text, &error);

    if (result == Q_RECORD_DAMAGED || result == Q_RECORD_NEWER) {
        q_warn("continuing without the record of earlier members: %s", error->message);
    }
    keeper->daemon = daemon;
    keeper->writer = g_thread_pool_new(write_record, NULL, 1, FALSE, NULL);
    keeper->presence = presence_parse(text);
    if (keeper->presence != NULL) {
        presence_resume(keeper->presence);
    }
    q_file_forget_attempts(RECORD_PATH);
    cfs_presence_keeper_check(keeper);
    return keeper;
}

void
cfs_presence_keeper_free(CfsPresenceKeeper *keeper)
{
    if (keeper != NULL) {
        g_clear_handle_id(&keeper->timer, g_source_remove);
        g_thread_pool_free(keeper->writer, FALSE, FALSE);
        presence_free(keeper->presence);
        g_free(keeper);
    }
}
