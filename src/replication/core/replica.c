#include "replication/core/replica.h"
#include <string.h>
#include "base/json_fields.h"
#include "base/string_list.h"
#include "replication/core/invariants.h"

static const char *const state_names[] = { "empty", "idle", "receive", "apply", "promoted" };
/* Earlier releases refuse this state, and so take no half-written image for a replica. */
#define RESYNC "resync"

static void
parse_position(const char *text, void *position)
{
    *(DataPosition *)position = data_position_parse(text);
}

static char *
format_position(const void *position)
{
    return data_position_text(*(const DataPosition *)position);
}

static const QJsonCoding position_coding = { parse_position, format_position };

static const QJsonField generation_fields[] = {
    Q_JSON_FIELD(ReplicaGeneration, seq, "seq", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(ReplicaGeneration, id, "id", Q_FIELD_STRING),
    Q_JSON_FIELD(ReplicaGeneration, time_s, "time", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(ReplicaGeneration, serial, "serial", Q_FIELD_INT),
    Q_JSON_FIELD(ReplicaGeneration, position, "position", Q_FIELD_CODED,
                 .coding = &position_coding),
    Q_JSON_FIELD(ReplicaGeneration, volumes, "volumes", Q_FIELD_STRINGS),
    Q_JSON_FIELD(ReplicaGeneration, staged, "staged", Q_FIELD_OBJECT),
    { 0 },
};

static const QJsonField replica_fields[] = {
    Q_JSON_FIELD(Replica, job, "job", Q_FIELD_TEXT, .is_required = true),
    Q_JSON_FIELD(Replica, vmid, "vmid", Q_FIELD_ID, .is_required = true),
    Q_JSON_FIELD(Replica, source, "source", Q_FIELD_TEXT, .is_required = true),
    Q_JSON_FIELD(Replica, changed_s, "changed", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(Replica, missed, "missed", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(Replica, serial, "serial", Q_FIELD_INT),
    Q_JSON_FIELD(Replica, vm_created_s, "vm-created", Q_FIELD_INT),
    Q_JSON_FIELD(Replica, snapshots_serial, "snapshots-serial", Q_FIELD_INT),
    Q_JSON_FIELD(Replica, session, "session", Q_FIELD_STRING),
    Q_JSON_FIELD(Replica, in_session, "in-session", Q_FIELD_FLAG),
    Q_JSON_FIELD(Replica, found, "found", Q_FIELD_FLAG),
    Q_JSON_FIELD(Replica, accepted, "accepted", Q_FIELD_FLAG),
    Q_JSON_FIELD(Replica, marks, "marks", Q_FIELD_OBJECT),
    Q_JSON_FIELD(Replica, labels, "labels", Q_FIELD_TABLE),
    Q_JSON_FIELD(Replica, uuids, "uuids", Q_FIELD_TABLE),
    Q_JSON_FIELD(Replica, faults, "faults", Q_FIELD_TABLE),
    { 0 },
};

/* ------------------------------------------------------------------ generations */

static void
generation_clear(ReplicaGeneration *generation)
{
    q_json_fields_clear(generation_fields, generation);
    *generation = (ReplicaGeneration){ 0 };
}

static void
generation_reset(ReplicaGeneration *generation)
{
    generation_clear(generation);
    generation->volumes = g_ptr_array_new_with_free_func(g_free);
}

static bool
take_out(GPtrArray *volumes, const char *volid)
{
    guint place;

    if (volumes == NULL || !g_ptr_array_find_with_equal_func(volumes, volid, g_str_equal, &place)) {
        return false;
    }
    g_ptr_array_remove_index(volumes, place);
    return true;
}

/* @object: (nullable) */
static void
generation_read(JsonObject *object, ReplicaGeneration *generation)
{
    generation_clear(generation);
    q_json_fields_read(generation_fields, object, generation);
}

static void
put_generation(JsonObject *object, const char *name, const ReplicaGeneration *generation)
{
    json_object_set_object_member(object, name, q_json_fields_write(generation_fields, generation));
}

/* ------------------------------------------------------------------ the record */

/* @value: (nullable): NULL makes it empty */
static void
set_table(JsonObject **table, JsonObject *value)
{
    g_clear_pointer(table, json_object_unref);
    *table = value != NULL ? json_object_ref(value) : json_object_new();
}

Replica *
replica_record_new(const char *job, uint32_t vmid)
{
    Replica *replica = g_new0(Replica, 1);

    replica->job = g_strdup(job);
    replica->vmid = vmid;
    generation_reset(&replica->now);
    generation_reset(&replica->next);
    replica->labels = json_object_new();
    replica->uuids = json_object_new();
    replica->faults = json_object_new();
    replica->partial = g_ptr_array_new_with_free_func(g_free);
    return replica;
}

void
replica_record_free(Replica *replica)
{
    if (replica != NULL) {
        q_json_fields_clear(replica_fields, replica);
        generation_clear(&replica->now);
        generation_clear(&replica->next);
        g_ptr_array_unref(replica->partial);
        g_clear_pointer(&replica->undo, g_ptr_array_unref);
        g_free(replica);
    }
}

Replica *
replica_parse(const char *text, GError **error)
{
    g_autoptr(JsonObject) object = q_json_parse_object(text, -1, error);
    g_autoptr(Replica) replica = NULL;

    if (object == NULL) {
        return NULL;
    }
    replica = replica_record_new(NULL, 0);
    q_json_fields_clear(replica_fields, replica);
    q_json_fields_read(replica_fields, object, replica);
    generation_read(q_json_object(object, "now"), &replica->now);
    generation_read(q_json_object(object, "next"), &replica->next);
    if (q_json_object(object, "partial") != NULL) {
        g_ptr_array_extend_and_steal(
            replica->partial,
            q_json_strings_of(q_json_array(q_json_object(object, "partial"), "volumes")));
    }
    const char *state = q_json_string(object, "state", "");
    if (strcmp(state, RESYNC) == 0 && q_json_object(object, "undo") != NULL) {
        replica->undo = q_json_strings_of(q_json_array(q_json_object(object, "undo"), "volumes"));
        state = state_names[REPLICA_RECEIVE];
    }
    const ReplicaGeneration *next = &replica->next;
    if (strcmp(state, state_names[REPLICA_APPLY]) == 0 && next->seq <= 0 && next->id == NULL
        && next->volumes->len == 0) {
        q_set_error(error, Q_ERROR_INVALID, "the generation to apply is missing");
        return NULL;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(state_names); i++) {
        if (strcmp(state_names[i], state) == 0) {
            replica->state = (ReplicaState)i;
            return g_steal_pointer(&replica);
        }
    }
    q_set_error(error, Q_ERROR_INVALID, "unknown replica state '%s'", state);
    return NULL;
}

char *
replica_text(const Replica *replica)
{
    g_autoptr(JsonObject) object = q_json_fields_write(replica_fields, replica);

    json_object_set_string_member(object, "state",
                                  replica->undo != NULL ? RESYNC : state_names[replica->state]);
    if (replica->now.seq > 0) {
        put_generation(object, "now", &replica->now);
    }
    if (replica->state == REPLICA_RECEIVE || replica->state == REPLICA_APPLY) {
        put_generation(object, "next", &replica->next);
    }
    if (replica->partial->len > 0) {
        put_generation(object, "partial", &(ReplicaGeneration){ .volumes = replica->partial });
    }
    if (replica->undo != NULL) {
        put_generation(object, "undo", &(ReplicaGeneration){ .volumes = replica->undo });
    }
    return q_json_object_text(object, Q_JSON_PRETTY);
}

/* ------------------------------------------------------------------ marks */

/* "SECONDS.NANOSECONDS" of a mark */
static const char *
mark_time(const char *mark)
{
    const char *colon = strrchr(mark, ':');

    return colon != NULL ? colon + 1 : "";
}

int64_t
replica_mark_s(const char *mark)
{
    return g_ascii_strtoll(mark_time(mark), NULL, 10);
}

static bool
is_older(const char *mark, const char *found)
{
    int64_t then_s = replica_mark_s(mark), found_s = replica_mark_s(found);

    /* The part behind the point always has nine digits. */
    return found_s != then_s
               ? found_s < then_s
               : strcmp(strchrnul(mark_time(found), '.'), strchrnul(mark_time(mark), '.')) < 0;
}

#define EDITED_PREFIX "!"

bool
replica_mark_shows_edit(const char *mark)
{
    return mark != NULL && g_str_has_prefix(mark, EDITED_PREFIX);
}

bool
replica_note_edit(Replica *replica, const char *volid)
{
    const char *mark = replica->marks != NULL ? q_json_string(replica->marks, volid, NULL) : NULL;

    if (replica->state != REPLICA_IDLE || mark == NULL) {
        return false;
    }
    if (!replica_mark_shows_edit(mark)) {
        g_autofree char *edited = g_strconcat(EDITED_PREFIX, mark, NULL);

        replica_set_mark(replica, volid, edited);
    }
    return true;
}

ReplicaImage
replica_image_since(const char *mark, const char *found)
{
    if (mark == NULL) {
        return REPLICA_IMAGE_AS_LEFT;
    }
    if (found == NULL) {
        return REPLICA_IMAGE_GONE;
    }
    if (replica_mark_shows_edit(mark)) {
        return REPLICA_IMAGE_CHANGED;
    }
    size_t inode = strcspn(mark, ":"), other = strcspn(found, ":");
    if (mark[inode] == ':' && strcmp(mark + inode, found + other) == 0) {
        return REPLICA_IMAGE_AS_LEFT;
    }
    /* A clock that was set back makes the same image look older when it is written to. */
    bool same = inode == other && strncmp(mark, found, inode) == 0;
    return !same && is_older(mark, found) ? REPLICA_IMAGE_OLDER : REPLICA_IMAGE_CHANGED;
}

/* ------------------------------------------------------------------ moves */

static bool
is_consistent(const Replica *replica)
{
    return replica_record_broken_invariant(replica) == NULL;
}

static void
assert_invariants(const Replica *replica, bool was_consistent)
{
    if (was_consistent) {
        g_assert_cmpstr(replica_record_broken_invariant(replica), ==, NULL);
    }
}

ReplicaDuty
replica_duty(const Replica *replica)
{
    return replica->state == REPLICA_RECEIVE ? REPLICA_DROP_PARTS
           : replica->state == REPLICA_APPLY ? REPLICA_FINISH_APPLY
                                             : REPLICA_NOTHING_TO_DO;
}

bool
replica_has(const Replica *replica, const char *volid)
{
    return replica->now.seq > 0 && q_strings_contain(replica->now.volumes, volid);
}

bool
replica_is_partial(const Replica *replica, const char *volid)
{
    return q_strings_contain(replica->partial, volid);
}

void
replica_add_partial(Replica *replica, const char *volid)
{
    if (!replica_has(replica, volid) && !replica_is_partial(replica, volid)) {
        g_ptr_array_add(replica->partial, g_strdup(volid));
    }
}

void
replica_lose(Replica *replica, const char *volid)
{
    bool was_consistent = is_consistent(replica);
    g_autofree char *name = g_strdup(volid); /* which may be of a list that loses it */

    take_out(replica->now.volumes, name);
    json_object_remove_member(replica->faults, name);
    if (replica->state == REPLICA_APPLY) {
        take_out(replica->next.volumes, name);
    }
    replica_add_partial(replica, name);
    assert_invariants(replica, was_consistent);
}

void
replica_regain(Replica *replica, const char *volid)
{
    bool was_consistent = is_consistent(replica);

    g_assert(replica->state == REPLICA_IDLE);
    g_ptr_array_add(replica->now.volumes, g_strdup(volid));
    take_out(replica->partial, volid);
    assert_invariants(replica, was_consistent);
}

/* Images are named after the guest: two records may speak of the same one. */
static bool
has_written_over(const Replica *replica, const Replica *old)
{
    for (guint i = 0; i < old->now.volumes->len; i++) {
        if (replica_is_partial(replica, old->now.volumes->pdata[i])) {
            return true;
        }
    }
    return false;
}

void
replica_inherit(Replica *replica, const Replica *old)
{
    bool was_consistent = is_consistent(replica);

    /* Found images must not become parts, which are overwritten without a comparison. */
    if (old->state == REPLICA_PROMOTED
        || (old->found && (replica->state != REPLICA_EMPTY || replica->partial->len > 0))) {
        return;
    }
    if (replica->state == REPLICA_EMPTY && old->state == REPLICA_IDLE
        && !has_written_over(replica, old)) {
        generation_clear(&replica->now);
        replica->now = (ReplicaGeneration){ .seq = old->now.seq,
                                            .id = g_strdup(old->now.id),
                                            .time_s = old->now.time_s,
                                            .serial = old->now.serial,
                                            .position = old->now.position,
                                            .volumes = q_strings_copy(old->now.volumes) };
        g_free(replica->source);
        replica->source = g_strdup(old->source);
        g_clear_pointer(&replica->marks, json_object_unref);
        replica->marks = old->marks != NULL ? json_object_ref(old->marks) : NULL;
        replica->in_session = old->in_session;
        replica->found = old->found;
        set_table(&replica->labels, old->labels);
        set_table(&replica->uuids, old->uuids);
        set_table(&replica->faults, old->faults);
        replica->state = REPLICA_IDLE;
    }
    for (guint i = 0; i < old->partial->len; i++) {
        replica_add_partial(replica, old->partial->pdata[i]);
    }
    for (guint i = 0; i < old->now.volumes->len; i++) {
        replica_add_partial(replica, old->now.volumes->pdata[i]);
    }
    assert_invariants(replica, was_consistent);
}

void
replica_begin(Replica *replica, const char *source, GPtrArray *volumes)
{
    bool was_consistent = is_consistent(replica);

    g_assert(replica->state == REPLICA_EMPTY || replica->state == REPLICA_IDLE);
    g_free(replica->source);
    replica->source = g_strdup(source);
    generation_clear(&replica->next);
    replica->next.volumes = q_strings_copy(volumes);
    for (guint i = 0; i < volumes->len; i++) {
        replica_add_partial(replica, volumes->pdata[i]);
    }
    replica->state = REPLICA_RECEIVE;
    assert_invariants(replica, was_consistent);
}

void
replica_identify(Replica *replica, int64_t serial, int64_t vm_created_s)
{
    replica->serial = serial;
    replica->vm_created_s = vm_created_s;
    if (replica->state == REPLICA_RECEIVE) {
        replica->next.serial = serial;
    }
}

void
replica_stage(Replica *replica, const char *volid, const char *snapshot)
{
    g_assert(replica->state == REPLICA_RECEIVE);
    if (replica->next.staged == NULL) {
        replica->next.staged = json_object_new();
    }
    json_object_set_string_member(replica->next.staged, volid, snapshot);
}

const char *
replica_staged(const Replica *replica, const char *volid)
{
    return replica->next.staged != NULL ? q_json_string(replica->next.staged, volid, NULL) : NULL;
}

void
replica_begin_undo(Replica *replica, GPtrArray *volids)
{
    bool was_consistent = is_consistent(replica);

    g_assert(replica->state == REPLICA_RECEIVE && replica->undo == NULL);
    replica->undo = q_strings_copy(volids);
    replica->in_session = true;
    assert_invariants(replica, was_consistent);
}

bool
replica_needs_undo(const Replica *replica, const char *volid)
{
    return q_strings_contain(replica->undo, volid);
}

void
replica_dropped(Replica *replica)
{
    bool was_consistent = is_consistent(replica);

    g_assert(replica->state == REPLICA_RECEIVE);
    replica->in_session = replica->in_session && replica->undo == NULL;
    g_clear_pointer(&replica->undo, g_ptr_array_unref);
    generation_reset(&replica->next);
    replica->state = replica->now.seq > 0 ? REPLICA_IDLE : REPLICA_EMPTY;
    assert_invariants(replica, was_consistent);
}

void
replica_complete(Replica *replica, int64_t seq, const char *id, int64_t time_s)
{
    bool was_consistent = is_consistent(replica);

    g_assert(replica->state == REPLICA_RECEIVE);
    g_clear_pointer(&replica->undo, g_ptr_array_unref);
    replica->next.seq = seq;
    replica->next.id = g_strdup(id);
    replica->next.time_s = time_s;
    replica->state = REPLICA_APPLY;
    assert_invariants(replica, was_consistent);
}

void
replica_applied(Replica *replica)
{
    bool was_consistent = is_consistent(replica);

    g_assert(replica->state == REPLICA_APPLY);
    ReplicaGeneration old = replica->now;

    g_clear_pointer(&replica->marks, json_object_unref);
    replica->accepted = replica->in_session = replica->found = false;
    set_table(&replica->faults, NULL);
    set_table(&replica->uuids, NULL); /* a stream may have replaced the volumes */
    g_clear_pointer(&replica->session, g_free);
    g_clear_pointer(&replica->next.staged, json_object_unref);
    replica->now = replica->next;
    replica->next = (ReplicaGeneration){ 0 };
    generation_reset(&replica->next);
    replica->state = REPLICA_IDLE;
    for (guint i = 0; i < replica->now.volumes->len; i++) {
        take_out(replica->partial, replica->now.volumes->pdata[i]);
    }
    for (guint i = 0; i < old.volumes->len; i++) {
        replica_add_partial(replica, old.volumes->pdata[i]);
    }
    generation_clear(&old);
    assert_invariants(replica, was_consistent);
}

void
replica_begin_session(Replica *replica, const char *session)
{
    g_assert(replica->state == REPLICA_IDLE);
    g_free(replica->session);
    replica->session = g_strdup(session);
    replica->in_session = true;
}

void
replica_advance(Replica *replica, const char *id, int64_t time_s)
{
    g_assert(replica->in_session);
    if (id != NULL) {
        g_free(replica->now.id);
        replica->now.id = g_strdup(id);
    }
    replica->now.time_s = time_s;
}

void
replica_end_session(Replica *replica)
{
    replica->in_session = false;
}

const char *
replica_session(const Replica *replica)
{
    if (replica->state == REPLICA_PROMOTED || replica->state == REPLICA_EMPTY
        || replica->accepted) {
        return NULL;
    }
    return replica->session != NULL ? replica->session : replica->now.id;
}

void
replica_promote(Replica *replica)
{
    bool was_consistent = is_consistent(replica);

    g_assert(replica->state == REPLICA_IDLE || replica->state == REPLICA_PROMOTED);
    replica->state = REPLICA_PROMOTED;
    assert_invariants(replica, was_consistent);
}

void
replica_accept(Replica *replica, GPtrArray *volumes, int64_t time_s)
{
    g_assert(replica_duty(replica) == REPLICA_NOTHING_TO_DO);
    GPtrArray *accepted = q_strings_copy(volumes);

    g_clear_pointer(&replica->now.volumes, g_ptr_array_unref);
    replica->now.volumes = accepted;
    g_clear_pointer(&replica->now.id, g_free);
    replica->now.time_s = replica->now.time_s > 0 ? MIN(replica->now.time_s, time_s) : time_s;
    replica->accepted = true;
    set_table(&replica->faults, NULL);
}

void
replica_open(Replica *replica)
{
    bool was_consistent = is_consistent(replica);

    g_assert(replica->state == REPLICA_IDLE || replica->state == REPLICA_EMPTY);
    replica->found = false;
    generation_reset(&replica->now);
    replica->state = REPLICA_EMPTY;
    assert_invariants(replica, was_consistent);
}

void
replica_change_position(Replica *replica, DataPosition position, int64_t time_s)
{
    replica->now.position = position;
    replica->now.time_s = time_s;
    replica->in_session = replica->accepted = false;
    g_clear_pointer(&replica->now.id, g_free);
    g_clear_pointer(&replica->session, g_free);
}

void
replica_set_mark(Replica *replica, const char *volid, const char *mark)
{
    if (replica->marks == NULL) {
        replica->marks = json_object_new();
    }
    json_object_remove_member(replica->marks, volid);
    q_json_set_optional(replica->marks, volid, mark);
}

void
replica_void(Replica *replica)
{
    ReplicaGeneration *generations[] = { &replica->now, &replica->next };

    for (size_t i = 0; i < G_N_ELEMENTS(generations); i++) {
        g_clear_pointer(&generations[i]->id, g_free);
        generations[i]->time_s -= generations[i]->time_s > REPLICA_VOID_S ? REPLICA_VOID_S : 0;
    }
    g_clear_pointer(&replica->session, g_free);
}

void
replica_keep_only(Replica *replica, GPtrArray *volids)
{
    bool was_consistent = is_consistent(replica);
    GPtrArray *lists[] = { replica->now.volumes, replica->partial };

    for (size_t k = 0; k < G_N_ELEMENTS(lists); k++) {
        for (guint i = lists[k] != NULL ? lists[k]->len : 0; i-- > 0;) {
            if (!q_strings_contain(volids, lists[k]->pdata[i])) {
                g_ptr_array_remove_index(lists[k], i);
            }
        }
    }
    assert_invariants(replica, was_consistent);
}

void
replica_yield(Replica *replica)
{
    bool was_consistent = is_consistent(replica);

    g_assert(replica->state == REPLICA_PROMOTED || replica->state == REPLICA_IDLE);
    set_table(&replica->labels, NULL);
    set_table(&replica->faults, NULL);
    generation_reset(&replica->now);
    g_ptr_array_set_size(replica->partial, 0);
    g_clear_pointer(&replica->session, g_free);
    replica->in_session = replica->found = replica->accepted = false;
    replica->state = REPLICA_EMPTY;
    assert_invariants(replica, was_consistent);
}

const ReplicaGeneration *
replica_newest(const Replica *replica)
{
    return replica->state == REPLICA_APPLY ? &replica->next : &replica->now;
}

bool
replica_usable(const Replica *replica, GPtrArray *volumes, const char **missing)
{
    const ReplicaGeneration *newest = replica_newest(replica);

    for (guint i = 0; i < volumes->len; i++) {
        if (newest->seq == 0 || !q_strings_contain(newest->volumes, volumes->pdata[i])) {
            if (missing != NULL) {
                *missing = volumes->pdata[i];
            }
            return false;
        }
    }
    return replica->state != REPLICA_PROMOTED && newest->seq > 0;
}

const char *
replica_half(const Replica *replica, GPtrArray *volumes)
{
    for (guint i = 0; replica->state != REPLICA_PROMOTED && i < volumes->len; i++) {
        if (replica_is_partial(replica, volumes->pdata[i])
            && !q_strings_contain(replica_newest(replica)->volumes, volumes->pdata[i])) {
            return volumes->pdata[i];
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ who may write? */

ReplicaAdmission
replica_admit(const ReplicaRequest *request)
{
    if (!request->quorate) {
        return REPLICA_NO_QUORUM;
    }
    if (g_strcmp0(request->owner, request->here) == 0) {
        return REPLICA_ARRIVED;
    }
    if (g_strcmp0(request->owner, request->sender) != 0) {
        return REPLICA_NOT_OWNER;
    }
    return request->runs_here && !request->expected ? REPLICA_RUNS_HERE : REPLICA_ADMITTED;
}

/* ------------------------------------------------------------------ does anybody want it? */

bool
replica_look(Replica *replica, bool wanted)
{
    int missed = wanted ? 0 : MIN(replica->missed + 1, REPLICA_LOOKS);
    bool changed = missed != replica->missed;

    replica->missed = missed;
    return changed;
}

bool
replica_is_nobodys(const Replica *replica, const ReplicaWorld *world)
{
    if ((world->wanted && !world->destroyed) || world->moving || world->lost || world->own
        || replica->state == REPLICA_PROMOTED || replica->changed_s == 0) {
        return false;
    }
    if (world->destroyed) {
        return true;
    }
    return world->of_move ? world->now_s - replica->changed_s >= REPLICA_MOVE_S
                          : replica->missed >= REPLICA_LOOKS;
}
