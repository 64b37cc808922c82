#include "cfs/client/join_record.h"
#include <string.h>
#include <unistd.h>
#include "cfs/client/queries.h"
#include "cluster/cluster_paths.h"
#include "cluster/corosync_conf.h"
#include "cluster/join_token.h"
#include "cluster/pki.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/record.h"

void
join_record_note_origin(JoinState *state, CfsClient *cfs)
{
    g_autofree char *conf = cfs != NULL ? cfs_read(cfs, "corosync.conf", NULL, NULL, NULL) : NULL;

    g_free(state->origin);
    state->origin = conf != NULL ? q_records_cluster(Q_STATE_DIR) : NULL;
}

static bool
is_in_origin(const JoinState *state)
{
    g_autofree char *present = q_records_cluster(Q_STATE_DIR);

    return state->origin != NULL && g_strcmp0(present, state->origin) == 0;
}

/* Every cluster makes its own certificates, whatever its name. */
static bool
has_contacted_member(const JoinState *state, CfsClient *cfs, const CorosyncConf *conf)
{
    static const char *const names[] = { "pveproxy-ssl.pem", "pve-ssl.pem" };
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);

    for (guint i = 0; i < nodes->len; i++) {
        const char *node = g_array_index(nodes, CorosyncNode, i).name;

        for (size_t k = 0; k < G_N_ELEMENTS(names) && strcmp(node, state->node) != 0; k++) {
            g_autofree char *path = g_strdup_printf("nodes/%s/%s", node, names[k]);
            g_autofree char *pem = cfs_read(cfs, path, NULL, NULL, NULL);
            g_autofree char *fingerprint = pem != NULL ? pki_fingerprint(pem, NULL) : NULL;

            if (fingerprint != NULL && pki_fingerprint_same(fingerprint, state->fingerprint)) {
                return true;
            }
        }
    }
    return false;
}

/* A forced join has not replaced the database yet. Without an id in the record, the proof is that
 * the join has saved the database's corosync.conf, and that its own file is still in place. */
static bool
precedes_join(const JoinState *state, const char *conf_text)
{
    g_autofree char *saved = q_file_read_or_empty(COROSYNC_CONF_FILE JOIN_KEPT_SUFFIX);
    g_autofree char *installed = q_file_read_or_empty(COROSYNC_CONF_FILE);

    if (state->origin != NULL) {
        return is_in_origin(state);
    }
    return strcmp(saved, conf_text) == 0 && strcmp(installed, conf_text) != 0
           && (state->step == JOIN_FILES || join_database_is_unreplaced());
}

/* @conf: the corosync.conf of this node's database */
static bool
concerns_cluster(const JoinState *state, CfsClient *cfs, const char *conf_text,
                 const CorosyncConf *conf)
{
    CorosyncNode self;
    bool votes = corosync_conf_node(conf, cfs_client_node(cfs), &self) && self.votes > 0;
    g_autofree char *pending = cfs_read(cfs, JOIN_PENDING_FILE, NULL, NULL, NULL);

    if (join_pending_knows(pending, state->node, state->secret)) {
        return true;
    }
    if (state->leaves && votes && state->step >= JOIN_DATABASE && !join_database_is_unreplaced()) {
        return false; /* it has got this database after the leave */
    }
    if (state->leaves) {
        return state->origin != NULL ? is_in_origin(state) : !votes;
    }
    if (precedes_join(state, conf_text)) {
        return true;
    }
    /* A replacement keeps the votes of the old entry after its pending entry has expired. */
    return state->step >= JOIN_DATABASE
           && (state->step == JOIN_VOTE || state->may_replace || !votes)
           && has_contacted_member(state, cfs, conf);
}

/* The node was cleared by hand, or what the undo would restore is gone. */
static bool
cannot_be_undone(const JoinState *state)
{
    return (state->step >= (state->had_key ? JOIN_FILES : JOIN_DATABASE)
            && access(COROSYNC_KEY_FILE, F_OK) != 0)
           || (state->step >= JOIN_DATABASE && !join_database_is_set_aside());
}

JoinRecordAge
join_record_age(const JoinState *state, CfsClient *cfs)
{
    if (!state->leaves && cannot_be_undone(state)) {
        return JOIN_RECORD_OBSOLETE;
    }
    if ((!state->leaves && state->step < JOIN_FILES) || !join_database_exists()) {
        return JOIN_RECORD_CURRENT; /* there is nothing to lose */
    }
    g_autofree char *text =
        cfs != NULL ? cfs_read_or_empty(cfs, "corosync.conf", NULL, NULL) : NULL;
    if (text == NULL) {
        return is_in_origin(state) ? JOIN_RECORD_CURRENT : JOIN_RECORD_UNDECIDED;
    }
    if (*text == '\0') {
        return JOIN_RECORD_CURRENT; /* it is not in any cluster */
    }
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(text, NULL);
    if (conf == NULL) {
        return JOIN_RECORD_UNDECIDED;
    }
    return concerns_cluster(state, cfs, text, conf) ? JOIN_RECORD_CURRENT : JOIN_RECORD_OBSOLETE;
}
