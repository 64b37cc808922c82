#include "ha/core/lrm/suspended.h"
#include "ha/core/model/fields.h"

static const char *const phase_names[] = { "suspended", "committed", "moved",
                                           "thawing",   "dying",     NULL };
static const char *const block_names[] = { "none", "qemu", "kernel", NULL };
static const char *const storage_names[] = { "open", "changing", "blocked", NULL };

static const QJsonField vm_fields[] = {
    Q_JSON_FIELD(HaSuspended, sid, "sid", Q_FIELD_TEXT, .is_required = true),
    Q_JSON_FIELD(HaSuspended, start_id, "start", Q_FIELD_TEXT, .is_required = true),
    Q_JSON_FIELD(HaSuspended, phase, "phase", Q_FIELD_ENUM, .words = phase_names, .is_closed = true,
                 .is_required = true),
    Q_JSON_FIELD(HaSuspended, resumed, "resumed", Q_FIELD_CODED, .coding = &ha_generation_coding,
                 .is_required = true),
    Q_JSON_FIELD(HaSuspended, block, "block", Q_FIELD_ENUM, .words = block_names, .is_closed = true,
                 .is_required = true),
    Q_JSON_FIELD(HaSuspended, lineage, "lineage", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(HaSuspended, since_s, "since", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(HaSuspended, was_running, "running", Q_FIELD_FLAG, .is_required = true),
    Q_JSON_FIELD(HaSuspended, was_migrating, "migrating", Q_FIELD_FLAG, .is_required = true),
    Q_JSON_FIELD(HaSuspended, thaw_failed, "thaw_failed", Q_FIELD_FLAG, .is_required = true),
    { 0 },
};

static const QJsonField note_fields[] = {
    Q_JSON_FIELD(HaSuspensionNote, storage, "storage", Q_FIELD_ENUM, .words = storage_names,
                 .is_closed = true, .is_required = true),
    Q_JSON_FIELD(HaSuspensionNote, doomed, "doomed", Q_FIELD_FLAG, .is_required = true),
    Q_JSON_FIELD(HaSuspensionNote, ended, "ended", Q_FIELD_CODED, .coding = &ha_generation_coding,
                 .is_required = true),
    Q_JSON_FIELD(HaSuspensionNote, vms, "vms", Q_FIELD_RECORDS,
                 Q_JSON_NESTED(HaSuspended, vm_fields, ha_suspended_free)),
    { 0 },
};

/* ------------------------------------------------------------------ values */

bool
ha_suspended_may_have_thawed(const HaSuspended *vm)
{
    return vm->phase == HA_VM_THAWING || vm->thaw_failed;
}

HaSuspended *
ha_suspended_copy(const HaSuspended *vm)
{
    return q_json_fields_dup(vm_fields, vm, sizeof *vm);
}

void
ha_suspended_free(HaSuspended *vm)
{
    q_json_fields_free(vm_fields, vm);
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

HaSuspensionNote *
ha_suspension_note_parse(const char *text)
{
    g_autoptr(JsonObject) object = q_json_parse_or_empty(text);

    return q_json_fields_new(note_fields, object, sizeof(HaSuspensionNote));
}

char *
ha_suspension_note_text(const HaSuspensionNote *note)
{
    return q_json_fields_text(note_fields, note);
}

void
ha_suspension_note_free(HaSuspensionNote *note)
{
    q_json_fields_free(note_fields, note);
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
