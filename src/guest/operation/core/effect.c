#include "guest/operation/core/effect.h"
#include <string.h>
#include "base/format_version.h"
#include "base/json.h"
#include "base/json_write.h"
#include "guest/operation/core/effect_damage.h"
#include "base/property_string.h"

/* clang-format off */
static const struct { const char *name; unsigned flags; } kinds[EFFECT_KINDS] = {
    [EFFECT_UNKNOWN]           = { "" },
    [EFFECT_BEGIN]             = { "begin" },
    [EFFECT_STEP]              = { "step" },
    [EFFECT_END]               = { "end" },
    [EFFECT_STARTED]           = { "started",           EFFECT_RUN_STATE | EFFECT_NEEDS_CONFIG },
    [EFFECT_PAUSED]            = { "paused",            EFFECT_RUN_STATE },
    [EFFECT_STREAMED]          = { "streamed",          EFFECT_RUN_STATE | EFFECT_NEEDS_CONFIG },
    [EFFECT_RESET]             = { "reset",             EFFECT_RUN_STATE },
    [EFFECT_FROZEN]            = { "frozen",            EFFECT_RUN_STATE },
    [EFFECT_REBOOT]            = { "reboot",            EFFECT_NEEDS_CONFIG },
    [EFFECT_FILTER]            = { "filter" },
    [EFFECT_MIRROR]            = { "mirror",            EFFECT_NEEDS_CONFIG },
    [EFFECT_PLUGGED]           = { "plugged",           EFFECT_NEEDS_CONFIG },
    [EFFECT_VM_CREATED]        = { "vm-created",        EFFECT_NEEDS_CONFIG | EFFECT_DELETES },
    [EFFECT_LOCKED]            = { "locked" },
    [EFFECT_VOLUME_CREATED]    = { "volume-created",    EFFECT_DELETES },
    [EFFECT_VOLUME_DROPPED]    = { "volume-dropped",    EFFECT_DELETES },
    [EFFECT_VOLUME_RESIZED]    = { "volume-resized",    EFFECT_NEEDS_CONFIG },
    [EFFECT_VOLUME_REASSIGNED] = { "volume-reassigned", EFFECT_NEEDS_CONFIG },
    [EFFECT_VOLUME_CONVERTED]  = { "volume-converted",  EFFECT_NEEDS_CONFIG },
    [EFFECT_VOLUME_REPORTED]   = { "volume-reported",   EFFECT_DELETES },
    [EFFECT_ROLLED_BACK]       = { "rolled-back" },
    [EFFECT_SNAPSHOT_DROPPED]  = { "snapshot-dropped",  EFFECT_NEEDS_CONFIG | EFFECT_DELETES },
    [EFFECT_ARCHIVE_BEGUN]     = { "archive-begun",     EFFECT_DELETES },
};

#define FIELD(name) { #name, offsetof(Effect, name) }
static const struct { const char *name; size_t offset; }
    strings[] = { FIELD(id), FIELD(owner), FIELD(operation), FIELD(node), FIELD(task), FIELD(run),
                  FIELD(subject), FIELD(volume), FIELD(target), FIELD(line) },
    numbers[] = { FIELD(number), FIELD(created), FIELD(time_s) };
/* clang-format on */

#define STRING(effect, i) G_STRUCT_MEMBER(char *, effect, strings[i].offset)
#define NUMBER(effect, i) G_STRUCT_MEMBER(int64_t, effect, numbers[i].offset)

Effect *
effect_copy(const Effect *effect)
{
    Effect *copy = g_memdup2(effect, sizeof *effect);

    for (size_t i = 0; i < G_N_ELEMENTS(strings); i++) {
        STRING(copy, i) = g_strdup(STRING(effect, i));
    }
    return copy;
}

void
effect_free(Effect *effect)
{
    for (size_t i = 0; effect != NULL && i < G_N_ELEMENTS(strings); i++) {
        g_free(STRING(effect, i));
    }
    g_free(effect);
}

bool
effect_is(const Effect *effect, unsigned flag)
{
    return (kinds[effect->kind].flags & flag) != 0;
}

char *
effect_text(const Effect *effect)
{
    if (effect->kind == EFFECT_UNKNOWN) {
        return g_strdup(effect->line);
    }
    g_autoptr(JsonObject) object = q_json_with_string("effect", kinds[effect->kind].name);
    for (size_t i = 0; i < G_N_ELEMENTS(strings); i++) {
        q_json_set_optional(object, strings[i].name, STRING(effect, i));
    }
    for (size_t i = 0; i < G_N_ELEMENTS(numbers); i++) {
        if (NUMBER(effect, i) != 0) {
            json_object_set_int_member(object, numbers[i].name, NUMBER(effect, i));
        }
    }
    q_json_set_flag(object, "abandoned", effect->abandoned);
    return q_json_object_text(object, Q_JSON_COMPACT);
}

static Effect *
parse_line(const char *line)
{
    g_autoptr(JsonObject) object = line[0] == '{' ? q_json_parse_object(line, -1, NULL) : NULL;
    Effect effect = { 0 };

    if (object == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(strings); i++) {
        STRING(&effect, i) = (char *)q_json_string(object, strings[i].name, NULL);
    }
    for (size_t i = 0; i < G_N_ELEMENTS(numbers); i++) {
        NUMBER(&effect, i) = q_json_int(object, numbers[i].name, 0);
    }
    for (EffectKind kind = 0; kind < EFFECT_KINDS; kind++) {
        if (strcmp(kinds[kind].name, q_json_string(object, "effect", "")) == 0) {
            effect.kind = kind;
        }
    }
    /* A later release marks the entries that this one would misread. It keeps "id" and "run", and
     * the header of a journal. */
    if (effect.kind != EFFECT_BEGIN && q_json_int(object, "format-version", 0) > FORMAT_VERSION) {
        effect.kind = EFFECT_UNKNOWN;
    }
    bool is_stored = effect.kind >= EFFECT_VM_CREATED;
    bool needs_subject = effect.kind == EFFECT_LOCKED || effect.kind == EFFECT_PLUGGED
                         || effect.kind == EFFECT_VOLUME_CONVERTED
                         || effect.kind >= EFFECT_ROLLED_BACK;
    if (effect.id == NULL || (is_stored && (effect.owner == NULL || effect.node == NULL))
        || (effect.kind >= EFFECT_VOLUME_CREATED
            && (effect.volume == NULL || strchr(effect.volume, ':') == NULL))
        || (needs_subject && effect.subject == NULL)
        || (effect.kind == EFFECT_VOLUME_REASSIGNED && effect.target == NULL)) {
        return NULL;
    }
    effect.abandoned = q_json_bool(object, "abandoned", false);
    effect.line = effect.kind == EFFECT_UNKNOWN ? line : NULL;
    return effect_copy(&effect);
}

GPtrArray *
effects_parse(const char *text)
{
    GPtrArray *effects = g_ptr_array_new_with_free_func((GDestroyNotify)effect_free);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);

    for (int n = 0; lines[n] != NULL; n++) {
        g_autoptr(Effect) effect = parse_line(lines[n]);

        for (guint i = effects->len; effect != NULL && effect->kind == EFFECT_END && i-- > 0;) {
            if (strcmp(((const Effect *)effects->pdata[i])->id, effect->id) == 0) {
                g_ptr_array_remove_index(effects, i);
            }
        }
        if (effect != NULL && effect->kind != EFFECT_END && effect->kind != EFFECT_STEP) {
            g_ptr_array_add(effects, g_steal_pointer(&effect));
        }
    }
    return effects;
}

bool
effects_are_damaged(const char *text)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);

    for (int n = 0; lines[n] != NULL; n++) {
        g_autoptr(Effect) effect = parse_line(lines[n]);

        if (effect == NULL && *lines[n] != '\0') {
            return true;
        }
    }
    return false;
}

char *
effects_text(const GPtrArray *effects)
{
    GString *text = g_string_new(NULL);

    for (guint i = 0; i < effects->len; i++) {
        g_autofree char *line = effect_text(effects->pdata[i]);

        g_string_append_printf(text, "%s\n", line);
    }
    return g_string_free(text, FALSE);
}

/* ------------------------------------------------------------------ decisions */

/* A guest may have lost its agent for good, so a failed thaw blocks nothing. */
bool
effect_blocks(const Effect *effect, const OperationRow *row)
{
    bool captures = (row->flags & OPERATION_CAPTURES) != 0;

    switch (effect->kind) {
    case EFFECT_FILTER:
        return row->graph == OPERATION_EXCLUSIVE
               || (captures
                   && (row == operation_row(OPERATION_BACKUP))
                          == (g_strcmp0(effect->subject, "backup") == 0));
    case EFFECT_MIRROR:
    case EFFECT_PLUGGED:
        return operation_ends_sync(row) || captures;
    case EFFECT_UNKNOWN:
    case EFFECT_STARTED:
    case EFFECT_PAUSED:
    case EFFECT_STREAMED:
    case EFFECT_RESET:
        return operation_ends_sync(row) || captures || row->run_state == OPERATION_EXCLUSIVE;
    default:
        return false;
    }
}

bool
effect_is_committed(const Effect *effect, const char *writer, const char *lock, GPtrArray *volumes)
{
    bool is_named = effect->volume != NULL
                    && g_ptr_array_find_with_equal_func(volumes, effect->volume, g_str_equal, NULL);

    switch (effect->kind) {
    case EFFECT_VM_CREATED:
        return g_strcmp0(lock, "create") != 0 && g_strcmp0(lock, "clone") != 0;
    case EFFECT_LOCKED:
        return g_strcmp0(lock, effect->subject) != 0;
    case EFFECT_ROLLED_BACK:
        return g_strcmp0(lock, "rollback") != 0;
    case EFFECT_VOLUME_CREATED:
    case EFFECT_VOLUME_DROPPED:
    case EFFECT_VOLUME_REPORTED:
        return is_named;
    case EFFECT_VOLUME_RESIZED:
        return !is_named || g_strcmp0(writer, effect->owner) == 0;
    case EFFECT_VOLUME_REASSIGNED:
    case EFFECT_VOLUME_CONVERTED:
    case EFFECT_SNAPSHOT_DROPPED:
        return !is_named;
    default:
        return false;
    }
}

/* "local:vm-100-disk-0" for "local:100/vm-100-disk-0.raw", and for a linked clone of that name */
static char *
name_key(const char *volume)
{
    int storage = (int)strcspn(volume, ":");
    const char *slash = strrchr(volume, '/');
    const char *name = slash != NULL ? slash + 1 : volume + storage + (volume[storage] != '\0');
    const char *dot = strrchr(name, '.');

    return g_strdup_printf("%.*s:%.*s", storage, volume,
                           (int)(dot != NULL ? (size_t)(dot - name) : strlen(name)), name);
}

bool
effect_is_same_name(const char *volume, const char *other)
{
    g_autofree char *a = name_key(volume), *b = name_key(other);

    return strcmp(a, b) == 0;
}

bool
effect_lends(const Effect *effect, const char *volume)
{
    return effect->kind == EFFECT_VOLUME_REASSIGNED && effect->target != NULL
           && effect_is_same_name(effect->target, volume);
}

bool
effect_reserves(const Effect *effect, const char *volume)
{
    if (effect_lends(effect, volume)) {
        return true;
    }
    /* A drive may change its format, while the old file is still to be deleted. */
    if (effect->kind == EFFECT_VOLUME_DROPPED && strchr(volume, '/') != NULL) {
        return strcmp(effect->volume, volume) == 0;
    }
    return (effect->kind == EFFECT_VOLUME_CREATED || effect->kind == EFFECT_VOLUME_DROPPED
            || effect->kind == EFFECT_VOLUME_REASSIGNED)
           && effect_is_same_name(effect->volume, volume);
}

bool
effect_is_for_node(const Effect *effect, const char *node, const char *vm_node, bool is_local)
{
    bool is_bound = vm_node == NULL || (is_local && effect->kind != EFFECT_ROLLED_BACK);

    return effect->kind != EFFECT_UNKNOWN
           && g_strcmp0(node, is_bound ? effect->node : vm_node) == 0;
}

bool
effect_identifies(const Effect *effect, int64_t size_bytes, int64_t created)
{
    return (effect->number == 0 || effect->number == size_bytes)
           && (effect->created == 0 || created == 0 || effect->created == created);
}

/* Only `cont` leaves "prelaunch", and makes QEMU take its disks back after a migration. */
unsigned
effect_run_state_steps(const Effect *effect, const char *status)
{
    bool is_between = q_is_word_of("finish-migrate postmigrate prelaunch", status);

    if (g_strcmp0(effect->subject, "running") == 0) {
        return is_between || strcmp(status, "paused") == 0 ? EFFECT_CONTINUE : 0;
    }
    if (effect->kind == EFFECT_PAUSED || g_strcmp0(effect->subject, status) == 0) {
        return 0;
    }
    return is_between                       ? EFFECT_CONTINUE | EFFECT_STOP
           : strcmp(status, "running") == 0 ? EFFECT_STOP
                                            : 0;
}
