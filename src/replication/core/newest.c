#include "replication/core/newest.h"

static bool
is_approved(const DataHistory *history, const OwnDisks *own)
{
    return g_strcmp0(history->approved_node, own->node) == 0
           && data_rank(history, own->position, history->approved) >= 0;
}

/* A mirror may have writes beyond a later sync point of its session, which ranks higher. The
 * writer of the head may have published its position before its last sync points. */
static bool
may_be_newer(const DataHistory *history, DataPosition a, DataPosition b)
{
    return data_rank(history, a, b) > 0
           || (data_is_current(history, a) && !data_is_current(history, b))
           || (data_history_resolve(history, a).branch == data_history_resolve(history, b).branch
               && !data_is_contained(history, a, b));
}

/* @than: (nullable): only copies that may be newer than it count */
static const OtherCopy *
find_best(const DataHistory *history, const OtherCopy *others, size_t count, char **ignored,
          const DataPosition *than)
{
    const OtherCopy *best = NULL;

    for (size_t i = 0; i < count; i++) {
        if ((ignored == NULL || !g_strv_contains((const char *const *)ignored, others[i].node))
            && (than == NULL || may_be_newer(history, others[i].position, *than))
            && (best == NULL || data_rank(history, others[i].position, best->position) > 0)) {
            best = &others[i];
        }
    }
    return best;
}

OwnVerdict
newest_judge(const DataHistory *history, const OwnDisks *own, const OtherCopy *others, size_t count,
             const OtherCopy **best)
{
    bool approved = !own->lost && is_approved(history, own);
    bool has_position = data_history_resolve(history, own->position).branch != 0;
    char **ignored = approved ? history->considered : NULL;
    const OtherCopy *newer = !own->lost && has_position
                                 ? find_best(history, others, count, ignored, &own->position)
                                 : NULL;

    if (best != NULL) {
        *best = newer != NULL ? newer : find_best(history, others, count, ignored, NULL);
    }
    if (own->lost && own->replaced) {
        return OWN_REPLACED;
    }
    if (own->lost) {
        return OWN_LOST;
    }
    if (!has_position && !own->is_replica && history->is_damaged) {
        return OWN_REPLACED;
    }
    /* Without a position, they were written by an older release, or they have lost it. */
    if (!has_position && !own->is_replica) {
        return g_strcmp0(history->owner, own->node) == 0 ? OWN_REPLACED : OWN_USABLE;
    }
    if (newer != NULL) {
        return OWN_OUTRANKED;
    }
    bool is_current = data_history_head(history) != 0 ? data_is_current(history, own->position)
                                                      : !own->is_replica;
    return approved || is_current ? OWN_USABLE : OWN_BEHIND;
}

bool
newest_may_start(const DataHistory *history, OwnVerdict verdict, bool by_ha)
{
    if (history->is_damaged) { /* G7: it may have recorded a shutdown */
        return verdict == OWN_USABLE;
    }
    return verdict == OWN_USABLE || (verdict == OWN_BEHIND && !by_ha && !history->shutdown);
}

bool
newest_is_writer(const DataHistory *history, const OwnDisks *own)
{
    return data_is_current(history, own->position) && g_strcmp0(history->owner, own->node) == 0
           && g_strcmp0(history->writer, own->boot) == 0;
}

DataPosition
newest_arrive(const DataHistory *history, const OwnDisks *own, const SyncRecord *record,
              const char *session)
{
    SyncFacts facts = { .owner = record->source, .node = own->node, .session = session };
    bool has_all = sync_record_holds(record, &facts) && record->start_id != NULL
                   && g_strcmp0(record->target_boot, own->boot) == 0 && !own->lost && !own->modified
                   && own->position.extent == DATA_MIRROR
                   && own->position.branch == data_history_head(history);

    return has_all ? data_position_final(own->position.branch) : own->position;
}

SourceStep
newest_source_step(const DataHistory *history, const OwnDisks *own, bool writing)
{
    DataPosition position = data_history_resolve(history, own->position);
    bool is_open = position.extent == DATA_WRITER;

    if (is_open && newest_is_writer(history, own)) {
        return writing ? SOURCE_READY : SOURCE_FINISH;
    }
    if (writing) {
        return SOURCE_BRANCH;
    }
    /* A run would give old data a new time, and max-loss would then allow it. */
    bool is_recorded = position.branch != 0 && data_history_head(history) != 0;
    if (newest_judge(history, own, NULL, 0, NULL) != OWN_USABLE
        || (is_recorded && !data_is_current(history, position))) {
        return SOURCE_REFUSE;
    }
    return is_recorded && !is_open && !own->modified ? SOURCE_READY : SOURCE_BRANCH;
}

DataPosition
newest_advance(DataPosition *own, bool mirrored)
{
    own->count += !mirrored;
    own->tick = mirrored ? own->tick + 1 : 0;
    return (DataPosition){ own->branch, own->count, own->tick, DATA_POINT };
}

TargetAction
newest_target_action(const DataHistory *history, DataPosition target, bool doubtful,
                     DataPosition source)
{
    /* A published position may be that of disks that have been replaced since. */
    doubtful = doubtful || source.branch < data_history_restart(history);
    if (!doubtful && data_is_contained(history, target, source)) {
        return TARGET_OVERWRITE;
    }
    return source.branch != 0 && data_rank(history, target, source) > 0 ? TARGET_REFUSE
                                                                        : TARGET_SET_ASIDE;
}

static bool
is_next_step(DataPosition from, DataPosition to)
{
    if (from.branch != to.branch || from.extent != DATA_WRITER) {
        return false;
    }
    return to.extent == DATA_FINAL || (to.count == from.count + 1 && to.tick == 0)
           || (to.count == from.count && to.tick == from.tick + 1);
}

DataPosition
newest_combine(const DataHistory *history, const DataPosition *positions, size_t count)
{
    DataPosition first = data_history_resolve(history, positions[0]), last = first;

    for (size_t i = 1; i < count; i++) {
        DataPosition position = data_history_resolve(history, positions[i]);

        first = data_position_order(position, first) < 0 ? position : first;
        last = data_position_order(position, last) > 0 ? position : last;
    }
    return data_position_order(first, last) == 0 || is_next_step(first, last) ? first
                                                                              : (DataPosition){ 0 };
}
