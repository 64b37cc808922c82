#include "ha/core/lrm/suspended.h"

/* ------------------------------------------------------------------ values */

bool
ha_suspended_may_have_thawed(const HaSuspended *vm)
{
    return vm->phase == HA_VM_THAWING || vm->thaw_failed;
}

HaSuspended *
ha_suspended_copy(const HaSuspended *vm)
{
    HaSuspended *copy = g_memdup2(vm, sizeof *vm);

    copy->sid = g_strdup(vm->sid);
    copy->start_id = g_strdup(vm->start_id);
    return copy;
}

void
ha_suspended_free(HaSuspended *vm)
{
    if (vm != NULL) {
        g_free(vm->sid);
        g_free(vm->start_id);
        g_free(vm);
    }
}

GPtrArray *
ha_suspended_list(void)
{
    return g_ptr_array_new_with_free_func((GDestroyNotify)ha_suspended_free);
}

GPtrArray *
ha_suspended_list_copy(const GPtrArray *vms)
{
    GPtrArray *copy = ha_suspended_list();

    for (guint i = 0; i < vms->len; i++) {
        g_ptr_array_add(copy, ha_suspended_copy(vms->pdata[i]));
    }
    return copy;
}

HaSuspended *
ha_suspended_find(const GPtrArray *vms, const char *sid)
{
    for (guint i = 0; vms != NULL && i < vms->len; i++) {
        HaSuspended *vm = vms->pdata[i];

        if (g_str_equal(vm->sid, sid)) {
            return vm;
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ S53, S54 */

void
ha_frozen_free(HaFrozen *frozen)
{
    if (frozen != NULL) {
        ha_suspended_free(frozen->vm);
        g_free(frozen->obstacle);
        g_free(frozen->unblockable);
        g_free(frozen);
    }
}

static const char *
why_not_drained(const HaFrozen *frozen)
{
    if (frozen->directory) {
        return "it has a shared directory";
    }
    if (!frozen->stopped) {
        return "QEMU did not finish its writes in time";
    }
    if (!frozen->frozen) {
        return "its threads did not stop in time";
    }
    if (frozen->unsent) {
        return "a connection to its storage holds unsent data";
    }
    if (frozen->continued) {
        return "a task resumed it before the freeze";
    }
    if (frozen->io_error) {
        return "a disk has an I/O error";
    }
    if (frozen->writers) {
        return "a block job, an export or a helper can write to its disks";
    }
    return frozen->unsynced ? "its cached writes could not be flushed in time" : NULL;
}

bool
ha_frozen_is_drained(const HaFrozen *frozen)
{
    return why_not_drained(frozen) == NULL;
}

char *
ha_frozen_judge(HaFrozen *frozen)
{
    HaSuspended *vm = frozen->vm;

    if (frozen->obstacle != NULL) {
        return g_strdup(frozen->obstacle);
    }
    if (vm->start_id == NULL) {
        return g_strdup("it has no run record on this node");
    }
    if (!frozen->shared || ha_frozen_is_drained(frozen)) {
        vm->block = HA_BLOCK_NONE;
        return NULL;
    }
    if (frozen->unblockable == NULL && vm->block != HA_BLOCK_NONE) {
        return NULL;
    }
    return g_strdup_printf("%s, and %s", why_not_drained(frozen),
                           frozen->unblockable != NULL ? frozen->unblockable
                                                       : "its storage cannot be blocked");
}

/* ------------------------------------------------------------------ the note */

static const char *const phase_names[] = { "suspended", "committed", "moved",
                                           "thawing",   "dying",     NULL };
static const char *const block_names[] = { "none", "qemu", "kernel", NULL };
static const char *const storage_names[] = { "open", "changing", "blocked", NULL };

static int
read_name(JsonObject *object, const char *member, const char *const *names)
{
    const char *name = q_json_string(object, member, "");

    for (int i = 0; names[i] != NULL; i++) {
        if (g_str_equal(names[i], name)) {
            return i;
        }
    }
    return 0;
}

static HaSuspended *
read_vm(JsonObject *row)
{
    HaSuspended *vm = g_new0(HaSuspended, 1);

    vm->sid = g_strdup(q_json_string(row, "sid", ""));
    vm->start_id = g_strdup(q_json_string(row, "start", ""));
    vm->phase = read_name(row, "phase", phase_names);
    ha_generation_parse(q_json_string(row, "resumed", NULL), &vm->resumed);
    vm->block = read_name(row, "block", block_names);
    vm->lineage = (uint64_t)q_json_int(row, "lineage", 0);
    vm->since_s = q_json_int(row, "since", 0);
    vm->was_running = q_json_bool(row, "running", false);
    vm->was_migrating = q_json_bool(row, "migrating", false);
    vm->thaw_failed = q_json_bool(row, "thaw_failed", false);
    return vm;
}

HaSuspensionNote *
ha_suspension_note_parse(const char *text)
{
    g_autoptr(JsonObject) object = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    HaSuspensionNote *note = g_new0(HaSuspensionNote, 1);

    note->vms = ha_suspended_list();
    if (object == NULL) {
        return note;
    }
    note->storage = read_name(object, "storage", storage_names);
    note->doomed = q_json_bool(object, "doomed", false);
    ha_generation_parse(q_json_string(object, "ended", NULL), &note->ended);
    JsonArray *rows = q_json_array(object, "vms");
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonNode *row = json_array_get_element(rows, i);

        if (JSON_NODE_HOLDS_OBJECT(row)) {
            g_ptr_array_add(note->vms, read_vm(json_node_get_object(row)));
        }
    }
    return note;
}

static void
write_generation(JsonObject *object, const char *member, HaGeneration generation)
{
    g_autofree char *text = ha_generation_text(generation);

    json_object_set_string_member(object, member, text);
}

static JsonObject *
write_vm(const HaSuspended *vm)
{
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "sid", vm->sid);
    json_object_set_string_member(row, "start", vm->start_id);
    json_object_set_string_member(row, "phase", phase_names[vm->phase]);
    write_generation(row, "resumed", vm->resumed);
    json_object_set_string_member(row, "block", block_names[vm->block]);
    json_object_set_int_member(row, "lineage", (int64_t)vm->lineage);
    json_object_set_int_member(row, "since", vm->since_s);
    json_object_set_boolean_member(row, "running", vm->was_running);
    json_object_set_boolean_member(row, "migrating", vm->was_migrating);
    json_object_set_boolean_member(row, "thaw_failed", vm->thaw_failed);
    return row;
}

char *
ha_suspension_note_text(const HaSuspensionNote *note)
{
    g_autoptr(JsonObject) object = json_object_new();
    JsonArray *rows = json_array_new();

    json_object_set_string_member(object, "storage", storage_names[note->storage]);
    json_object_set_boolean_member(object, "doomed", note->doomed);
    write_generation(object, "ended", note->ended);
    for (guint i = 0; i < note->vms->len; i++) {
        json_array_add_object_element(rows, write_vm(note->vms->pdata[i]));
    }
    json_object_set_array_member(object, "vms", rows);
    return q_json_object_text(object, Q_JSON_COMPACT);
}

void
ha_suspension_note_free(HaSuspensionNote *note)
{
    if (note != NULL) {
        g_ptr_array_unref(note->vms);
        g_free(note);
    }
}

const HaSuspended *
ha_suspension_note_holds(const HaSuspensionNote *note, const char *sid)
{
    const HaSuspended *vm = ha_suspended_find(note->vms, sid);

    return vm != NULL && !ha_suspended_may_have_thawed(vm) ? vm : NULL;
}

const char *
ha_suspension_outlook(const HaSuspensionNote *note, const HaSuspended *vm)
{
    if (note->doomed) {
        return "the watchdog is about to reset this node";
    }
    if (vm->phase == HA_VM_DYING) {
        return "it cannot be resumed and is being killed";
    }
    if (vm->phase != HA_VM_SUSPENDED) {
        return "it is being resumed";
    }
    return vm->block == HA_BLOCK_KERNEL
               ? "it resumes when this node has quorum again; if it was recovered on another node "
                 "by then, this node resets"
               : "it resumes when this node has quorum again, unless it was recovered on another "
                 "node by then";
}
