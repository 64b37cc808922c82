#include "cfs/core/lease_times.h"
#include <string.h>

static GBytes *
encode(Generation generation, LeaseTimesRecord times)
{
    GByteArray *bytes = g_byte_array_new();

    generation_put(bytes, generation);
    q_put_svar(bytes, times.fires_ms);
    q_put_u32(bytes, times.serial);
    return g_byte_array_free_to_bytes(bytes);
}

/* Returns: false if @bytes (nullable) are malformed or belong to another generation */
static bool
decode(GBytes *bytes, Generation generation, LeaseTimesRecord *times)
{
    QReader reader;

    if (bytes == NULL) {
        return false;
    }
    q_reader_init_bytes(&reader, bytes);
    Generation found = generation_get(&reader);
    times->fires_ms = q_get_svar(&reader);
    times->serial = q_get_u32(&reader);
    return q_reader_done(&reader) && generation_compare(found, generation) == 0;
}

LeaseTimesRecord
lease_times_of(const Records *records, const char *name, Generation generation)
{
    char key[RECORD_TEXT_MAX];
    LeaseTimesRecord times;

    record_key(key, sizeof key, "times", name);
    return decode(records_get(records, key), generation, &times) ? times : (LeaseTimesRecord){ 0 };
}

Update *
lease_times_update(const LeaseOp *op)
{
    Update *update = update_new();
    UpdateChange *change = update_add_change(update, CHANGE_LEASE_TIMES);

    change->text[0] = g_strdup(op->name);
    change->generation = op->generation;
    change->number = op->hold_ms;
    change->number2 = op->lapse_ms;
    change->data = encode(op->generation, (LeaseTimesRecord){ op->fires_ms, op->serial });
    return update;
}

UpdateCode
lease_times_apply(Edit *edit, const UpdateChange *change, const UpdateEnvelope *envelope)
{
    const Records *records = edit->state->records;
    const char *name = change->text[0];
    char key[RECORD_TEXT_MAX];
    LeaseTimesRecord times;
    LeaseRecord lease;

    if (!decode(change->data, change->generation, &times) || change->number <= 0
        || times.fires_ms <= change->number || change->number2 <= times.fires_ms) {
        return UPDATE_BAD;
    }
    if (!record_lease(records, name, &lease) || lease.state != LEASE_HELD
        || generation_compare(lease.generation, change->generation) != 0
        || strcmp(lease.node, envelope->node) != 0 || strcmp(lease.boot, envelope->boot) != 0) {
        return UPDATE_OVER;
    }
    if (lease_times_of(records, name, lease.generation).serial != times.serial) {
        return UPDATE_CONFLICT;
    }
    times.serial++;
    record_key(key, sizeof key, "times", name);
    edit_record(edit, key, encode(lease.generation, times));
    lease.hold_ms = change->number;
    lease.lapse_ms = change->number2;
    record_key(key, sizeof key, "lease", name);
    edit_record(edit, key, lease_record_encode(&lease));
    return UPDATE_DONE;
}
