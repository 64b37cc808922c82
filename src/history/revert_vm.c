/* A VM's file also describes its disks, snapshots and running QEMU. So changes by commands are
 * undone option by option, as `qm set` would, and only edits by hand are undone in the text. */
#include "guest/core/restore_lock.h"
#include "history/revert_priv.h"
#include <string.h>
#include "guest/core/cloudinit.h"
#include "guest/core/volumes.h"

typedef enum { BY_TEXT, BY_OPTION, BY_OPTION_UNATTRIBUTED, OPERATION, DELETION } Method;

/* Consecutive changes that are undone by the same method. */
typedef struct {
    const Undo *undo;
    Method method;
    const GuestSection *before, *after, *current; /* with pending changes applied */
    GuestConfig *config;                          /* the result */
    GuestChange change;
} Run;

static Method
method_for(const Undo *undo, const HistoryChange *change)
{
    const HistoryVersion *after = change->after;

    if (after->size_bytes == 0 || change->before == NULL || change->before->size_bytes == 0) {
        return DELETION; /* or the restoration after one */
    }
    if (after->source == HISTORY_BY_HAND && undo->request->may_edit_by_hand) {
        return BY_TEXT;
    }
    if (after->source <= HISTORY_SEEN) {
        return BY_OPTION_UNATTRIBUTED;
    }
    return after->task[0] == '\0' || strcmp(after->command, "qmconfig") == 0 ? BY_OPTION
                                                                             : OPERATION;
}

/* Returns: (transfer full) (nullable): the value of @key, with the size that its volume has now */
static char *
value_of(const Run *run, const GuestSection *section, const char *key)
{
    g_autofree char *volume = guest_volume_of(section, key),
                    *present = guest_volume_of(run->current, key);
    const char *value = guest_get(section, key);
    bool is_same = volume != NULL && g_strcmp0(volume, present) == 0;
    const char *old = is_same ? strstr(value, ",size=") : NULL;
    const char *new = is_same ? strstr(guest_get(run->current, key), ",size=") : NULL;

    if (old == NULL || new == NULL) {
        return g_strdup(value);
    }
    return g_strdup_printf("%.*s%.*s%s", (int)(old - value), value, (int)strcspn(new + 1, ",") + 1,
                           new, strchrnul(old + 1, ','));
}

static bool
is_own_volume(const Run *run, const char *volume)
{
    return volume != NULL && guest_volume_is_owned(volume, run->change.vmid);
}

static char *
effective_value(const Undo *undo, const HistoryVersion *version, const char *key)
{
    g_autoptr(GBytes) content = NULL;

    if (!history_log_content(undo->log, version, &content, NULL)) {
        return g_strdup_printf("unknown %p", (const void *)version);
    }
    g_autofree char *text = history_text(content);
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    g_autoptr(GuestConfig) effective = guest_config_effective(config);
    return g_strdup(guest_get(guest_config_main(effective), key));
}

/* Whether a command has removed or replaced the secret in @key since the first undone change. */
static bool
is_revoked(const Undo *undo, const char *key)
{
    for (const HistoryChange *change = undo->first; change <= undo->newest; change++) {
        if (!undo_may_revoke(change->after) || change->after->absent) {
            continue;
        }
        g_autofree char *old = effective_value(undo, change->before, key);
        g_autofree char *new = effective_value(undo, change->after, key);
        if (g_strcmp0(old, new) != 0) {
            return true;
        }
    }
    return false;
}

/* Returns: (nullable): why @key stays */
static const char *
reason_to_keep(const Run *run, const char *key, const char *wanted, const char *made)
{
    const GuestKey *row = guest_key_find(key, NULL);
    g_autofree char *old = guest_volume_of(run->before, key),
                    *new = guest_volume_of(run->after, key);
    bool may_have_moved = run->method == BY_OPTION_UNATTRIBUTED && is_own_volume(run, old)
                          && is_own_volume(run, new) && g_strcmp0(old, new) != 0;

    if (wanted != NULL && q_is_word_of("cipassword sshkeys", key) && is_revoked(run->undo, key)) {
        return SECRET_STAYS;
    }
    if (run->method == OPERATION || may_have_moved || g_strcmp0(wanted, made) == 0
        || strcmp(key, "template") == 0 || (row != NULL && row->apply == GUEST_APPLY_INTERNAL)) {
        return "an operation on disks, snapshots or saved memory is not undone";
    }
    return NULL;
}

static bool
undo_option(const Run *run, const char *key, GError **error)
{
    g_autofree char *wanted = value_of(run, run->before, key),
                    *made = value_of(run, run->after, key);
    const char *present = guest_get(run->current, key);
    const char *reason = reason_to_keep(run, key, wanted, made);

    if (reason == NULL && g_str_has_prefix(key, "unused")) { /* removing it deletes its volume */
        g_autofree char *volume = guest_volume_of(run->before, key);

        if (volume != NULL) {
            guest_keep_volume(run->config, volume, run->change.vmid);
        }
        return true;
    }
    if (reason == NULL && g_strcmp0(present, wanted) == 0) {
        return true;
    }
    if (reason == NULL && g_strcmp0(present, made) != 0) {
        if (!run->undo->request->and_later) {
            return undo_conflict(run->undo, key, error);
        }
        reason = "a later change of it is not undone";
    }
    if (reason != NULL) {
        history_plan_skip(run->undo->plan, run->undo->write->path, "%s: %s", key, reason);
        return true;
    }
    guest_cloudinit_changed(run->config, key, present);
    if (wanted != NULL) {
        guest_change_set(run->config, key, wanted, &run->change);
    } else {
        guest_change_delete(run->config, key, false, &run->change);
    }
    return true;
}

/* Changes of drives have side effects on these keys, so they come last. */
static int
compare_keys(gconstpointer a, gconstpointer b)
{
    const char *x = *(const char *const *)a, *y = *(const char *const *)b;
    int order = q_matches("boot|unused.*", x) - q_matches("boot|unused.*", y);

    return order != 0 ? order : strcmp(x, y);
}

static GuestConfig *
parse_effective(const char *text, guint *snapshots)
{
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    g_autoptr(GPtrArray) names = guest_config_snapshots(config);

    *snapshots = names->len;
    return guest_config_effective(config);
}

static char *
undo_options(const Undo *undo, Method method, const char *old, const char *made, const char *text,
             GError **error)
{
    guint snapshots_before, snapshots_after;
    g_autoptr(GuestConfig) before = parse_effective(old, &snapshots_before);
    g_autoptr(GuestConfig) after = parse_effective(made, &snapshots_after);
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    g_autoptr(GuestConfig) current = guest_config_effective(config);
    g_autofree char *unchanged = guest_config_text(config);
    g_autoptr(GPtrArray) freed = g_ptr_array_new_with_free_func(g_free);
    const Run run = { undo,
                      method,
                      guest_config_main(before),
                      guest_config_main(after),
                      guest_config_main(current),
                      config,
                      { history_vmid(undo->write->key), undo->request->vm_is_running, freed } };
    g_autoptr(GPtrArray) keys = guest_section_keys(run.before);

    if (snapshots_before != snapshots_after) {
        history_plan_skip(undo->plan, undo->write->path, "snapshots stay as they are");
    }
    g_ptr_array_extend_and_steal(keys, guest_section_keys(run.after));
    g_ptr_array_sort(keys, compare_keys);
    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];

        if ((i == 0 || strcmp(key, keys->pdata[i - 1]) != 0) && strcmp(key, "lock") != 0
            && g_strcmp0(guest_get(run.before, key), guest_get(run.after, key)) != 0
            && !undo_option(&run, key, error)) {
            return NULL;
        }
    }
    g_autofree char *result = guest_config_text(config);
    return g_strdup(strcmp(result, unchanged) == 0 ? text : result);
}

/* Returns: (transfer full): @text without @change */
static char *
undo_run(const Undo *undo, Method method, HistoryChange change, const char *text, GError **error)
{
    g_autoptr(GBytes) before = NULL, after = NULL;

    if (!history_log_content(undo->log, change.before, &before, error)
        || !history_log_content(undo->log, change.after, &after, error)) {
        return NULL;
    }
    g_autofree char *old = history_text(before), *made = history_text(after);
    if (*old == '\0' || *made == '\0') {
        return g_strdup(text);
    }
    if (strcmp(change.before->path, change.after->path) != 0) {
        history_plan_skip(undo->plan, undo->write->path,
                          "a revert never moves a VM; use 'qm migrate'");
    }
    g_auto(HistoryRefusal) refusal = { 0 };
    g_autofree char *merged =
        method == BY_TEXT ? history_objects_undo(undo->write->key, old, made, text, &refusal)
                          : NULL;
    if (merged != NULL) {
        return undo_keep_secrets(undo, merged, error);
    }
    if (refusal.obstacle != HISTORY_CONFLICT) {
        undo_refuse(undo, &refusal, NULL, error);
        return NULL;
    }
    return undo_options(undo, method, old, made, text, error);
}

/* Sets @text to NULL if the VM is not to exist. */
static bool
undo_creation(const Undo *undo, char **text, GError **error)
{
    static const char reason[] = "the VM is running, protected or has disks; use 'qm destroy'";
    g_autoptr(GuestConfig) config = guest_config_parse(*text);
    uint32_t vmid = history_vmid(undo->write->key);
    g_autoptr(GPtrArray) volumes = guest_section_volumes(guest_config_main(config), vmid);
    g_autoptr(GPtrArray) pending = guest_section_volumes(guest_config_pending(config), vmid);
    g_autoptr(GPtrArray) snapshots = guest_config_snapshots(config);
    const HistoryVersion *newest = undo->newest->after;
    bool has_data = volumes->len + pending->len + snapshots->len > 0
                    || guest_get_bool(guest_config_main(config), "protection", false);

    if (undo->request->vm_is_running
        || (has_data && (!newest->absent || newest->source == HISTORY_BY_HAND))) {
        history_plan_skip(undo->plan, undo->write->path, reason);
        return undo->request->and_later || q_set_error(error, Q_ERROR_INVALID, reason);
    }
    g_clear_pointer(text, g_free);
    return history_version_same_content(undo->last->after, newest)
           || undo_conflict(undo, NULL, error);
}

bool
undo_vm(const Undo *undo, GBytes **result, GError **error)
{
    g_autofree char *text = history_text(undo->latest);
    bool creates = !history_version_exists(undo->first->before);

    if (undo->last != undo->newest && undo->newest->after->size_bytes == 0) {
        return undo_conflict(undo, NULL, error);
    }
    if (creates && !undo_creation(undo, &text, error)) {
        return false;
    }
    for (const HistoryChange *end = undo->last + 1; !creates && end > undo->first;) {
        const HistoryChange *start = end - 1;
        Method method = method_for(undo, start);
        g_autofree char *newer = text;

        while (start > undo->first && method_for(undo, start - 1) == method) {
            start--;
        }
        text =
            undo_run(undo, method, (HistoryChange){ start->before, end[-1].after }, newer, error);
        if (text == NULL) {
            return false;
        }
        end = start;
    }
    /* Locks are not recorded, but these belong to saved memory and to incomplete disks. */
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    GuestSection *section = guest_config_main(config);
    const char *lock = guest_get(section, "vmstate") != NULL               ? "suspended"
                       : guest_get(section, GUEST_RESTORE_STORAGE) != NULL ? GUEST_LOCK_LIVE_RESTORE
                                                                           : NULL;
    if (undo->write->restores && lock != NULL) {
        guest_set(section, "lock", lock);
        g_free(text);
        text = guest_config_text(config);
    }
    *result = text != NULL ? history_bytes(g_steal_pointer(&text)) : NULL;
    return true;
}
