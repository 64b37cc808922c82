#include "ha/core/model/disks.h"
#include "base/sorted.h"

/* ------------------------------------------------------------------ ranking */

static bool
has_position(const HaCopy *copy)
{
    return copy->position.branch != 0;
}

static bool
is_abandoned(const DataHistory *history, DataPosition position)
{
    DataPosition begin = { .branch = data_history_resolve(history, position).branch };

    return (begin.branch != 0 && begin.branch < data_history_restart(history))
           || data_compare(history, begin, data_position_final(data_history_head(history)))
                  == DATA_DIVERGED;
}

/* A copy of an older release has no position. It gets the highest rank of the copies that were
 * captured no later, and its time then decides. */
static void
rank_copies(HaCopy **copies, const DataHistory *history, bool complete)
{
    for (guint i = 0; copies[i] != NULL; i++) {
        copies[i]->current = complete && data_is_current(history, copies[i]->position);
        copies[i]->abandoned = is_abandoned(history, copies[i]->position);
        copies[i]->rank = 0;
        for (guint k = 0; has_position(copies[i]) && copies[k] != NULL; k++) {
            bool outranked = data_rank(history, copies[i]->position, copies[k]->position) < 0;

            copies[i]->rank += !outranked;
            /* A restored image of the VM's own disks looks current by itself. */
            copies[i]->current = copies[i]->current && !outranked;
        }
    }
    for (guint i = 0; copies[i] != NULL; i++) {
        for (guint k = 0; !has_position(copies[i]) && copies[k] != NULL; k++) {
            if (copies[k]->time_s <= copies[i]->time_s) {
                copies[i]->rank = MAX(copies[i]->rank, copies[k]->rank);
            }
        }
    }
}

/* A copy with the same writes as a damaged one is as recent, even if it was captured earlier. It
 * must lose neither the choice nor the check of max-loss for its time. */
static void
share_times_of_damaged(HaCopy **copies, const DataHistory *history)
{
    for (guint i = 0; copies[i] != NULL; i++) {
        for (guint k = 0; copies[i]->damaged && copies[k] != NULL; k++) {
            if (data_compare(history, copies[i]->position, copies[k]->position) == DATA_EQUAL) {
                copies[k]->time_s = MAX(copies[k]->time_s, copies[i]->time_s);
            }
        }
    }
}

void
ha_disks_apply(HaConfig *config, const DataHistory *history, uint64_t version, const char *fault)
{
    HaDisks *disks = &config->disks;

    disks->version = version;
    disks->shutdown = history->shutdown;
    disks->owner = history->owner == NULL                         ? HA_OWNER_NONE
                   : g_strcmp0(history->owner, config->node) == 0 ? HA_OWNER_HOME
                                                                  : HA_OWNER_OTHER;
    disks->replaced = disks->replaced || (history->replaced && disks->owner == HA_OWNER_HOME);
    if (fault != NULL) {
        g_free(disks->fault);
        disks->fault = g_strdup(fault);
    }
    if (config->copies != NULL) {
        g_autofree HaCopy **copies = q_sorted_values(config->copies);

        rank_copies(copies, history, disks->owner == HA_OWNER_HOME || fault != NULL);
        share_times_of_damaged(copies, history);
    }
}

/* An unguarded VM writes on without a quorum. A record that is gone may have been of such a run,
 * unless the writer has removed it itself, or its node is online and knows when that boot ended. */
void
ha_disks_find_last_write(HaConfig *config, const DataHistory *history, const HaNode *home,
                         const GPtrArray *reports)
{
    const char *boot = NULL;

    if (config->run != NULL) {
        boot = !ha_generation_none(config->run->guard) ? config->run->boot : NULL;
    } else if (config->disks.owner == HA_OWNER_HOME && home != NULL
               && (home->online || g_strcmp0(home->boot, history->writer) == 0)) {
        boot = history->writer;
    }
    config->disks.writer = boot != NULL ? presence_end(reports, boot) : (PresenceEnd){ 0 };
}

/* ------------------------------------------------------------------ the choice */

const char *
ha_disks_home(const HaConfig *config, const char *node)
{
    return config->disks.fault == NULL && g_strcmp0(config->node, node) == 0 ? node : NULL;
}

static HaAccess
access_of(const HaDisksQuery *query, const char *node)
{
    return node != NULL ? query->access(node, query->data) : HA_ACCESS_OFFLINE;
}

static bool
loses_nothing(const HaDisksQuery *query, const char *node)
{
    return g_strcmp0(node, query->home) == 0 || ha_copies_lossless(query->config->copies, node);
}

bool
ha_disks_is_damaged(const HaConfig *config, const char *node)
{
    const HaCopy *copy = node != NULL ? g_hash_table_lookup(config->copies, node) : NULL;

    return copy != NULL && copy->damaged;
}

/* An accept-loss does not count: it was given for the loss of the newest copy. */
static bool
can_replace_damaged(const HaDisksQuery *query, const char *node)
{
    HaDisksQuery unaccepted = *query;

    unaccepted.accepted = false;
    return !ha_disks_is_damaged(query->config, node)
           && ha_disks_hold(&unaccepted, node, NULL) == HA_HOLD_NONE;
}

static const char *
choose_replica(const HaDisksQuery *query, bool intact_only)
{
    GHashTable *copies = query->config->copies;
    g_autoptr(GPtrArray) nodes = q_sorted_keys(copies);
    HaAccess best_access = HA_ACCESS_OFFLINE;
    const char *best = NULL;

    for (guint i = 0; i < nodes->len; i++) {
        if (intact_only && !can_replace_damaged(query, nodes->pdata[i])) {
            continue;
        }
        HaAccess access = access_of(query, nodes->pdata[i]);
        int order = best != NULL ? ha_copies_compare(copies, NULL, nodes->pdata[i], best) : 1;

        if (access >= HA_ACCESS_AVOIDED && (order > 0 || (order == 0 && access > best_access))) {
            best = nodes->pdata[i];
            best_access = access;
        }
    }
    return best;
}

const char *
ha_disks_choose(const HaDisksQuery *query)
{
    if (access_of(query, query->home) >= HA_ACCESS_AVOIDED) {
        return query->home;
    }
    const char *newest = choose_replica(query, false);
    const char *intact =
        ha_disks_is_damaged(query->config, newest) ? choose_replica(query, true) : NULL;
    return intact != NULL ? intact : newest;
}

const char *
ha_disks_awaited(const HaDisksQuery *query, const char *node)
{
    const HaConfig *config = query->config;
    g_autoptr(GPtrArray) nodes = q_sorted_keys(config->copies);

    if (config->disks.replaced) {
        return NULL;
    }
    for (guint i = 0; ha_disks_is_damaged(config, node) && i < nodes->len; i++) {
        if (access_of(query, nodes->pdata[i]) == HA_ACCESS_SOON
            && can_replace_damaged(query, nodes->pdata[i])) {
            return nodes->pdata[i];
        }
    }
    if (loses_nothing(query, node)) {
        return NULL;
    }
    if (access_of(query, query->home) == HA_ACCESS_SOON) {
        return query->home;
    }
    /* Missing disks may be on a file system that is mounted late. After a move by hand, the node
     * has yet to judge them. */
    if (query->home == NULL && access_of(query, config->node) != HA_ACCESS_OFFLINE
        && !g_hash_table_contains(config->copies, config->node)) {
        return config->node;
    }
    for (char **other = config->disks.unreported; other != NULL && *other != NULL; other++) {
        if (access_of(query, *other) != HA_ACCESS_OFFLINE) {
            return *other;
        }
    }
    for (guint i = 0; i < nodes->len; i++) {
        if (ha_copies_compare(config->copies, NULL, nodes->pdata[i], node) > 0
            && access_of(query, nodes->pdata[i]) == HA_ACCESS_SOON) {
            return nodes->pdata[i];
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ holds */

static bool
has_online_sync_replica(const HaDisksQuery *query)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(query->config->copies);

    for (guint i = 0; i < nodes->len; i++) {
        if (ha_copies_sync_version(query->config->copies, nodes->pdata[i]) != 0
            && !ha_disks_is_damaged(query->config, nodes->pdata[i])
            && access_of(query, nodes->pdata[i]) != HA_ACCESS_OFFLINE) {
            return true;
        }
    }
    return access_of(query, query->config->disks.unconfirmed_sync) != HA_ACCESS_OFFLINE;
}

/* A node of an older release starts the VM without clearing the flag. */
static bool
was_shut_down(const HaConfig *config)
{
    bool ran_since = config->disks.owner == HA_OWNER_OTHER && config->run != NULL
                     && g_strcmp0(config->run->node, config->node) == 0;

    return config->disks.shutdown && !ran_since;
}

int64_t
ha_disks_loss_end_s(const HaDisksQuery *query, const char *node)
{
    const HaCopy *copy = g_hash_table_lookup(query->config->copies, node);
    const PresenceEnd *writer = &query->config->disks.writer;

    if (writer->seen_s == 0 || copy == NULL) {
        return query->now_s;
    }
    int64_t end_s = writer->seen_s + query->lapse_s;
    /* A time before that is a clock that was set back, as after a blackout without a battery. */
    if (query->now_s >= writer->seen_s - PRESENCE_MARGIN_S - HA_COPY_WAIT_S) {
        end_s = MIN(end_s, query->now_s);
    }
    bool predates_step = copy->time_s < writer->set_back_at_s || copy->time_s > writer->seen_s;
    return end_s + (predates_step ? writer->set_back_s : 0);
}

HaHold
ha_disks_hold(const HaDisksQuery *query, const char *node, int64_t *loss_s)
{
    const HaConfig *config = query->config;
    const HaCopy *copy = g_hash_table_lookup(config->copies, node);
    bool too_old = false;
    int64_t age_s = ha_copies_loss(config->copies, query->home, node,
                                   ha_disks_loss_end_s(query, node), config->max_loss_s, &too_old);

    if (loss_s != NULL) {
        *loss_s = age_s;
    }
    if (copy != NULL && config->disks.replaced && !query->accepted) {
        return HA_HOLD_REPLACED;
    }
    if (copy == NULL || loses_nothing(query, node)) {
        return HA_HOLD_NONE;
    }
    if (copy->doubt != NULL) {
        return HA_HOLD_DOUBT;
    }
    if (query->accepted) {
        return HA_HOLD_NONE;
    }
    if (was_shut_down(config)) {
        return HA_HOLD_SHUTDOWN;
    }
    if (has_online_sync_replica(query)) {
        return HA_HOLD_IN_SYNC;
    }
    if (copy->abandoned && config->max_loss_s != HA_LOSS_UNLIMITED
        && copy->max_loss_s != HA_LOSS_UNLIMITED) {
        return HA_HOLD_ABANDONED;
    }
    return too_old ? HA_HOLD_MAX_LOSS : HA_HOLD_NONE;
}

const char *
ha_hold_text(HaHold hold)
{
    static const char *const texts[] = {
        [HA_HOLD_DOUBT] = "the replica may be inconsistent",
        [HA_HOLD_REPLACED] = "the VM's own disks were replaced by hand, and may be newer",
        [HA_HOLD_SHUTDOWN] =
            "its node has begun to shut down, and the replica lacks the last writes",
        [HA_HOLD_IN_SYNC] = "a replica is in sync on an online node that cannot start the VM",
        [HA_HOLD_ABANDONED] = "the replica has diverged from the disks that the VM used last",
        [HA_HOLD_MAX_LOSS] = "the replica is older than max-loss allows",
    };

    return texts[hold];
}

/* ------------------------------------------------------------------ updates of the history */

void
ha_disks_approval(const HaConfig *config, HaChange *change)
{
    const HaCopy *copy = g_hash_table_lookup(config->copies, change->to);

    change->approves = true;
    change->position = copy->position;
    change->considered = g_strdupv(config->disks.publishers);
    change->history_version = config->disks.version;
}

void
ha_disks_record(DataHistory *history, const HaChange *change)
{
    if (change->kind == HA_CHANGE_SHUTDOWN) {
        history->shutdown = change->count != 0;
        return;
    }
    data_history_approve(history, change->to, change->position,
                         (const char *const *)change->considered);
    /* The target may run an older release, which would never clear it. */
    history->shutdown = history->shutdown && change->position.branch != 0;
}
