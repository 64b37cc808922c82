#include "replication/core/replica.h"
#include <string.h>
#include "replication/core/invariants.h"

static const char *const state_names[] = { "empty", "idle", "receive", "apply", "promoted" };
/* Earlier releases refuse this state, and so take no half-written image for a replica. */
#define RESYNC "resync"

/* ------------------------------------------------------------------ generations */

static void
generation_clear(ReplicaGeneration *generation)
{
    g_free(generation->id);
    g_clear_pointer(&generation->volumes, g_ptr_array_unref);
    g_clear_pointer(&generation->staged, json_object_unref);
    *generation = (ReplicaGeneration){ 0 };
}

static void
generation_reset(ReplicaGeneration *generation)
{
    generation_clear(generation);
    generation->volumes = g_ptr_array_new_with_free_func(g_free);
}

static GPtrArray *
copy_volumes(GPtrArray *volumes)
{
    GPtrArray *copy = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < volumes->len; i++) {
        g_ptr_array_add(copy, g_strdup(volumes->pdata[i]));
    }
    return copy;
}

static bool
is_in(GPtrArray *volumes, const char *volid)
{
    return volumes != NULL && g_ptr_array_find_with_equal_func(volumes, volid, g_str_equal, NULL);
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

static void
volumes_read(JsonObject *object, GPtrArray *volumes)
{
    JsonArray *names = q_json_array(object, "volumes");

    for (guint i = 0; names != NULL && i < json_array_get_length(names); i++) {
        g_ptr_array_add(volumes, g_strdup(q_json_string_at(names, i)));
    }
}

static void
generation_read(JsonObject *object, ReplicaGeneration *generation)
{
    if (object == NULL) {
        return;
    }
    generation->seq = q_json_int(object, "seq", 0);
    generation->id = g_strdup(q_json_string(object, "id", NULL));
    generation->time_s = q_json_int(object, "time", 0);
    generation->serial = q_json_int(object, "serial", 0);
    generation->position = data_position_parse(q_json_string(object, "position", NULL));
    volumes_read(object, generation->volumes);
    if (q_json_object(object, "staged") != NULL) {
        generation->staged = json_object_ref(q_json_object(object, "staged"));
    }
}

static JsonObject *
generation_json(const ReplicaGeneration *generation)
{
    JsonObject *object = json_object_new();
    JsonArray *volumes = json_array_new();

    json_object_set_int_member(object, "seq", generation->seq);
    if (generation->id != NULL) {
        json_object_set_string_member(object, "id", generation->id);
    }
    json_object_set_int_member(object, "time", generation->time_s);
    if (generation->position.branch != 0) {
        g_autofree char *position = data_position_text(generation->position);

        json_object_set_string_member(object, "position", position);
    }
    if (generation->serial != 0) {
        json_object_set_int_member(object, "serial", generation->serial);
    }
    for (guint i = 0; i < generation->volumes->len; i++) {
        json_array_add_string_element(volumes, generation->volumes->pdata[i]);
    }
    json_object_set_array_member(object, "volumes", volumes);
    if (generation->staged != NULL) {
        json_object_set_object_member(object, "staged", json_object_ref(generation->staged));
    }
    return object;
}

/* ------------------------------------------------------------------ the record */

/* @value: (nullable): NULL makes it empty */
static void
set_table(JsonObject **table, JsonObject *value)
{
    g_clear_pointer(table, json_object_unref);
    *table = value != NULL ? json_object_ref(value) : json_object_new();
}

static void
put_table(JsonObject *object, const char *name, JsonObject *table)
{
    if (json_object_get_size(table) > 0) {
        json_object_set_object_member(object, name, json_object_ref(table));
    }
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
        g_free(replica->job);
        g_free(replica->source);
        g_free(replica->session);
        generation_clear(&replica->now);
        generation_clear(&replica->next);
        g_ptr_array_unref(replica->partial);
        g_clear_pointer(&replica->undo, g_ptr_array_unref);
        json_object_unref(replica->labels);
        json_object_unref(replica->uuids);
        json_object_unref(replica->faults);
        g_clear_pointer(&replica->marks, json_object_unref);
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
    replica = replica_record_new(q_json_string(object, "job", ""),
                                 (uint32_t)q_json_int(object, "vmid", 0));
    replica->source = g_strdup(q_json_string(object, "source", ""));
    replica->changed_s = q_json_int(object, "changed", 0);
    replica->missed = (int)q_json_int(object, "missed", 0);
    replica->serial = q_json_int(object, "serial", 0);
    replica->vm_created_s = q_json_int(object, "vm-created", 0);
    replica->snapshots_serial = q_json_int(object, "snapshots-serial", 0);
    generation_read(q_json_object(object, "now"), &replica->now);
    generation_read(q_json_object(object, "next"), &replica->next);
    if (q_json_object(object, "partial") != NULL) {
        volumes_read(q_json_object(object, "partial"), replica->partial);
    }
    replica->session = g_strdup(q_json_string(object, "session", NULL));
    replica->in_session = q_json_bool(object, "in-session", false);
    replica->found = q_json_bool(object, "found", false);
    set_table(&replica->labels, q_json_object(object, "labels"));
    set_table(&replica->uuids, q_json_object(object, "uuids"));
    set_table(&replica->faults, q_json_object(object, "faults"));
    replica->accepted = q_json_bool(object, "accepted", false);
    if (q_json_object(object, "marks") != NULL) {
        replica->marks = json_object_ref(q_json_object(object, "marks"));
    }
    const char *state = q_json_string(object, "state", "");
    if (strcmp(state, RESYNC) == 0 && q_json_object(object, "undo") != NULL) {
        replica->undo = g_ptr_array_new_with_free_func(g_free);
        volumes_read(q_json_object(object, "undo"), replica->undo);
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
    g_autoptr(JsonObject) object = json_object_new();

    json_object_set_string_member(object, "job", replica->job);
    json_object_set_int_member(object, "vmid", replica->vmid);
    json_object_set_string_member(object, "source", replica->source != NULL ? replica->source : "");
    json_object_set_string_member(object, "state",
                                  replica->undo != NULL ? RESYNC : state_names[replica->state]);
    json_object_set_int_member(object, "changed", replica->changed_s);
    json_object_set_int_member(object, "missed", replica->missed);
    if (replica->serial != 0) {
        json_object_set_int_member(object, "serial", replica->serial);
    }
    if (replica->vm_created_s != 0) {
        json_object_set_int_member(object, "vm-created", replica->vm_created_s);
    }
    if (replica->snapshots_serial != 0) {
        json_object_set_int_member(object, "snapshots-serial", replica->snapshots_serial);
    }
    if (replica->now.seq > 0) {
        json_object_set_object_member(object, "now", generation_json(&replica->now));
    }
    if (replica->state == REPLICA_RECEIVE || replica->state == REPLICA_APPLY) {
        json_object_set_object_member(object, "next", generation_json(&replica->next));
    }
    if (replica->partial->len > 0) {
        ReplicaGeneration partial = { .volumes = replica->partial };
        json_object_set_object_member(object, "partial", generation_json(&partial));
    }
    if (replica->undo != NULL) {
        ReplicaGeneration undo = { .volumes = replica->undo };
        json_object_set_object_member(object, "undo", generation_json(&undo));
    }
    q_json_set_optional(object, "session", replica->session);
    if (replica->in_session) {
        json_object_set_boolean_member(object, "in-session", TRUE);
    }
    put_table(object, "labels", replica->labels);
    put_table(object, "uuids", replica->uuids);
    put_table(object, "faults", replica->faults);
    if (replica->found) {
        json_object_set_boolean_member(object, "found", TRUE);
    }
    if (replica->accepted) {
        json_object_set_boolean_member(object, "accepted", TRUE);
    }
    if (replica->marks != NULL) {
        json_object_set_object_member(object, "marks", json_object_ref(replica->marks));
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
    return replica->now.seq > 0 && is_in(replica->now.volumes, volid);
}

bool
replica_is_partial(const Replica *replica, const char *volid)
{
    return is_in(replica->partial, volid);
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
                                            .volumes = copy_volumes(old->now.volumes) };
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
    replica->next.volumes = copy_volumes(volumes);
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
    replica->undo = copy_volumes(volids);
    replica->in_session = true;
    assert_invariants(replica, was_consistent);
}

bool
replica_needs_undo(const Replica *replica, const char *volid)
{
    return is_in(replica->undo, volid);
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
    GPtrArray *accepted = copy_volumes(volumes);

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
            if (!is_in(volids, lists[k]->pdata[i])) {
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
        if (newest->seq == 0 || !is_in(newest->volumes, volumes->pdata[i])) {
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
            && !is_in(replica_newest(replica)->volumes, volumes->pdata[i])) {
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
