#include "replication/core/sync.h"
#include "base/json_fields.h"
#include "base/shared_record.h"
#include "replication/core/invariants.h"

enum { RETRY_DOUBLINGS = 5 };

/* ------------------------------------------------------------------ the committed record */

static const QJsonField fields[] = {
    Q_JSON_FIELD(SyncRecord, in_sync, "in-sync", Q_FIELD_BOOL, .is_required = true),
    Q_JSON_FIELD(SyncRecord, since_s, "since", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(SyncRecord, job, "job", Q_FIELD_STRING),
    Q_JSON_FIELD(SyncRecord, source, "source", Q_FIELD_STRING),
    Q_JSON_FIELD(SyncRecord, target, "target", Q_FIELD_STRING),
    Q_JSON_FIELD(SyncRecord, target_boot, "target-boot", Q_FIELD_STRING),
    Q_JSON_FIELD(SyncRecord, start_id, "start-id", Q_FIELD_STRING),
    Q_JSON_FIELD(SyncRecord, session, "session", Q_FIELD_STRING),
    Q_JSON_FIELD(SyncRecord, reason, "reason", Q_FIELD_STRING),
    { 0 },
};

void
sync_record_free(SyncRecord *record)
{
    q_json_fields_free(fields, record);
}

char *
sync_record_path(uint32_t vmid)
{
    return g_strdup_printf(SYNC_RECORD_DIR "/%u", vmid);
}

SyncRecord *
sync_record_parse(const char *text)
{
    bool is_damaged = false;
    g_autoptr(JsonObject) object = shared_record_parse(text, "in-sync", &is_damaged);
    SyncRecord *record = g_new0(SyncRecord, 1);

    if (is_damaged) {
        record->reason = g_strdup("its record in /etc/pve/" SYNC_RECORD_DIR " was damaged");
        return record;
    }
    q_json_fields_read(fields, object, record);
    record->in_sync = record->in_sync && record->source != NULL && record->target != NULL
                      && record->session != NULL;
    return record;
}

char *
sync_record_text(const SyncRecord *record)
{
    return q_json_fields_text(fields, record);
}

void
sync_record_end(SyncRecord *record, const char *reason, int64_t now_s)
{
    char *copy = g_strdup(reason);

    if (record->in_sync || record->since_s == 0) {
        record->since_s = now_s;
    }
    record->in_sync = false;
    g_clear_pointer(&record->session, g_free);
    g_free(record->reason);
    record->reason = copy;
}

/* The target's boot does not count: the target makes a write durable before it acknowledges it. */
bool
sync_record_holds(const SyncRecord *record, const SyncFacts *facts)
{
    return record->in_sync && g_strcmp0(record->source, facts->owner) == 0
           && (facts->start_id == NULL || g_strcmp0(record->start_id, facts->start_id) == 0)
           && g_strcmp0(record->target, facts->node) == 0
           && g_strcmp0(record->session, facts->session) == 0;
}

/* ------------------------------------------------------------------ the source of a session */

SyncSource
sync_source_new(SyncBegin begin)
{
    return (SyncSource){ .phase = begin == SYNC_BEGIN_INHERITED ? SYNC_LEAVING : SYNC_COPYING,
                         .holds = begin != SYNC_BEGIN_BEHIND };
}

static void
assert_invariants(const SyncSource *before, const SyncSource *after, bool may_leave)
{
    g_assert_cmpstr(sync_source_broken_invariant(before, after, may_leave), ==, NULL);
}

static SyncAction
decide(SyncSource *source, const SyncView *view)
{
    bool leaves = view->must_leave || (!source->holds && view->waited_ms >= view->timeout_ms);

    if (source->holds && source->phase < SYNC_LEAVING && view->waited_ms >= view->hold_ms) {
        source->holds = false;
        return SYNC_STOP_HOLDING;
    }
    if (view->vm_exited) {
        source->phase = SYNC_ALONE; /* no write can complete any more, so the record stays true */
    }
    if (leaves && source->phase < SYNC_IN_SYNC) {
        source->phase = SYNC_ALONE;
    }
    if (leaves && source->phase == SYNC_IN_SYNC) {
        source->phase = SYNC_LEAVING;
    }
    switch (source->phase) {
    case SYNC_CAUGHT_UP:
        source->phase = SYNC_IN_SYNC; /* whatever the outcome of the update */
        return SYNC_COMMIT_IN_SYNC;
    case SYNC_LEAVING:
        return SYNC_COMMIT_ALONE;
    case SYNC_ALONE:
        return SYNC_RELEASE;
    case SYNC_COPYING:
    case SYNC_FINISHING:
    case SYNC_IN_SYNC:
        break;
    }
    return SYNC_WAIT;
}

SyncAction
sync_source_next(SyncSource *source, const SyncView *view)
{
    const SyncSource before = *source;
    SyncAction action = decide(source, view);

    assert_invariants(&before, source, view->vm_exited);
    return action;
}

void
sync_source_copied(SyncSource *source)
{
    const SyncSource before = *source;

    if (source->phase == SYNC_COPYING) {
        source->phase = SYNC_FINISHING;
    }
    assert_invariants(&before, source, false);
}

void
sync_source_caught_up(SyncSource *source)
{
    const SyncSource before = *source;

    if (source->phase == SYNC_FINISHING) {
        source->phase = SYNC_CAUGHT_UP;
    }
    assert_invariants(&before, source, false);
}

void
sync_source_committed(SyncSource *source)
{
    const SyncSource before = *source;

    source->holds = false;
    assert_invariants(&before, source, false);
}

void
sync_source_left(SyncSource *source)
{
    const SyncSource before = *source;

    source->phase = SYNC_ALONE;
    assert_invariants(&before, source, true);
}

/* After one write has completed without the target, a later one would tear the replica (Y6). */
bool
sync_source_forwards(const SyncSource *source)
{
    return source->phase != SYNC_ALONE;
}

static uint64_t
number_next(SyncSource *source)
{
    return source->phase != SYNC_COPYING && sync_source_forwards(source) ? ++source->sent : 0;
}

uint64_t
sync_source_send(SyncSource *source)
{
    const SyncSource before = *source;
    uint64_t number = number_next(source);

    assert_invariants(&before, source, false);
    return number;
}

bool
sync_source_acknowledge(SyncSource *source, uint64_t number)
{
    const SyncSource before = *source;

    if (number > source->sent) {
        return false;
    }
    source->acknowledged = MAX(source->acknowledged, number);
    assert_invariants(&before, source, false);
    return true;
}

bool
sync_source_may_complete(const SyncSource *source, uint64_t number)
{
    g_assert(source->acknowledged <= source->sent);
    return source->phase == SYNC_ALONE || (!source->holds && number <= source->acknowledged);
}

GArray *
sync_copy_parts(uint64_t offset, uint64_t length, const GArray *written)
{
    g_autoptr(GArray) read = q_ranges_new();

    q_ranges_add(read, offset, offset + length);
    return q_ranges_subtract(read, written);
}

int64_t
sync_retry_s(int64_t last_try_s, int fail_count)
{
    return fail_count > 0 && last_try_s > 0
               ? last_try_s + ((int64_t)1 << MIN(fail_count, RETRY_DOUBLINGS))
               : 1;
}
