/* The tree of a file's objects: building it, comparing it, and writing it as text. */
#include "history/objects_priv.h"
#include <string.h>
#include "base/text_lines.h"
#include "firewall/core/inputs.h"
#include "history/core/merge.h"

struct ObjectPool {
    GPtrArray *objects;
    GStringChunk *strings;
    GHashTable *counts; /* "PARENT NAME" -> how often object_add() has repeated that name */
};

static void
object_free(gpointer data)
{
    Object *object = data;

    g_string_free(object->text, TRUE);
    g_clear_pointer(&object->children, g_ptr_array_unref);
    g_clear_pointer(&object->by_name, g_hash_table_unref);
    g_clear_pointer(&object->needs, g_ptr_array_unref);
    g_free(object);
}

ObjectPool *
object_pool_new(void)
{
    ObjectPool *pool = g_new(ObjectPool, 1);

    *pool = (ObjectPool){ g_ptr_array_new_with_free_func(object_free), g_string_chunk_new(4096),
                          g_hash_table_new(g_str_hash, g_str_equal) };
    return pool;
}

void
object_pool_free(ObjectPool *pool)
{
    g_hash_table_unref(pool->counts);
    g_ptr_array_unref(pool->objects);
    g_string_chunk_free(pool->strings);
    g_free(pool);
}

const char *
object_printf(ObjectPool *pool, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *text = g_strdup_vprintf(format, args);
    va_end(args);
    return g_string_chunk_insert(pool->strings, text);
}

Object *
object_new(ObjectPool *pool, ObjectKind kind, const char *name, const char *value)
{
    Object *object = g_new(Object, 1);
    const char *kept = g_string_chunk_insert(pool->strings, name);

    *object = (Object){ .pool = pool,
                        .kind = kind,
                        .name = kept,
                        .label = kept,
                        .value = value != NULL ? g_string_chunk_insert(pool->strings, value) : NULL,
                        .text = g_string_new(NULL) };
    g_ptr_array_add(pool->objects, object);
    return object;
}

Object *
object_as_parent(Object *object)
{
    g_clear_pointer(&object->children, g_ptr_array_unref);
    g_clear_pointer(&object->by_name, g_hash_table_unref);
    object->children = g_ptr_array_new();
    object->by_name = g_hash_table_new(g_str_hash, g_str_equal);
    return object;
}

void
object_append(Object *parent, Object *child)
{
    g_ptr_array_add(parent->children, child);
    g_hash_table_insert(parent->by_name, (gpointer)child->name, child);
}

Object *
object_child(const Object *parent, const char *name)
{
    return parent != NULL && parent->by_name != NULL ? g_hash_table_lookup(parent->by_name, name)
                                                     : NULL;
}

Object *
object_put(Object *parent, const char *name, const char *value)
{
    Object *child = object_child(parent, name);

    if (child == NULL) {
        return object_add(parent, OBJECT_NAMED, name, value);
    }
    child->value = g_string_chunk_insert(parent->pool->strings, value);
    return child;
}

Object *
object_add(Object *parent, ObjectKind kind, const char *name, const char *value)
{
    ObjectPool *pool = parent->pool;
    Object *child = object_new(pool, kind, name, value);

    if (object_child(parent, name) != NULL) {
        const char *key = object_printf(pool, "%p %s", (void *)parent, name);
        guint count = GPOINTER_TO_UINT(g_hash_table_lookup(pool->counts, key)) + 1;

        g_hash_table_insert(pool->counts, (gpointer)key, GUINT_TO_POINTER(count));
        child->name = object_printf(pool, "%s\n%u", name, count);
    }
    object_append(parent, child);
    return child;
}

void
object_need(Object *object, const char *name)
{
    if (object->needs == NULL) {
        object->needs = g_ptr_array_new();
    }
    g_ptr_array_add(object->needs, g_string_chunk_insert(object->pool->strings, name));
}

/* ------------------------------------------------------------------ reading */

bool
object_reader_next(ObjectReader *reader)
{
    for (reader->gap = 0; ++reader->at < reader->count; reader->gap++) {
        if (reader->plain[reader->at][0] != '\0') {
            return true;
        }
    }
    reader->root->gap = reader->gap;
    return false;
}

Object *
object_reader_give(ObjectReader *reader, Object *object)
{
    if (object->text->len == 0) {
        object->gap = reader->gap;
    }
    g_string_append_c(g_string_append(object->text, reader->lines[reader->at]), '\n');
    return object;
}

void
object_reader_keep(ObjectReader *reader, Object *parent, bool is_comment)
{
    const char *line = reader->plain[reader->at];
    const char *name = object_printf(parent->pool, "line %s", line + strspn(line, " \t"));
    Object *object = object_add(parent, is_comment ? OBJECT_COMMENT : OBJECT_UNKNOWN, name, "");

    object->label = is_comment ? "a comment" : "an unknown line";
    object_reader_give(reader, object);
}

Object *
objects_parse(ObjectPool *pool, const char *key, const char *text)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1), plain = q_text_lines(text);
    Object *root = object_as_parent(object_new(pool, OBJECT_NAMED, "", ""));
    guint count = MIN(g_strv_length(lines), g_strv_length(plain));
    ObjectReader reader = { root, lines, plain, count - g_str_has_suffix(text, "\n"), G_MAXUINT };
    HistoryKind kind = history_kind(key);

    if (fw_path_parse(key, NULL, NULL)) {
        objects_read_firewall(&reader, key, text);
    } else if (kind == HISTORY_SECTIONS && g_str_has_prefix(key, "mapping/")) {
        objects_read_mappings(&reader);
    } else if (kind == HISTORY_SECTIONS) {
        objects_read_sections(&reader, text);
    } else if (kind == HISTORY_OPTIONS) {
        objects_read_options(&reader);
    } else if (kind == HISTORY_USERS) {
        objects_read_users(&reader);
    } else if (kind == HISTORY_FENCE) {
        objects_read_fence(&reader);
    } else if (kind == HISTORY_VM) {
        objects_read_vm(&reader, text);
    } else if (strcmp(key, "ceph.conf") == 0) {
        objects_read_ceph(&reader);
    } else {
        return NULL;
    }
    return root;
}

/* ------------------------------------------------------------------ meaning */

static bool
has_meaning(const Object *object)
{
    if (object == NULL || !object->is_implicit) {
        return object != NULL && object->kind != OBJECT_COMMENT;
    }
    for (guint i = 0; i < object->children->len; i++) {
        if (((const Object *)object->children->pdata[i])->kind != OBJECT_COMMENT) {
            return true;
        }
    }
    return false;
}

static const Object *
next_ranked(const Object *parent, guint *at)
{
    while (*at < parent->children->len) {
        const Object *child = parent->children->pdata[(*at)++];

        if (child->kind == OBJECT_RANKED) {
            return child;
        }
    }
    return NULL;
}

/* Returns: (nullable): an object of @a or @b in which they differ */
static const Object *
find_difference(const Object *a, const Object *b) /* NOLINT(misc-no-recursion): three levels */
{
    if (!has_meaning(a) || !has_meaning(b)) {
        return has_meaning(a) ? a : has_meaning(b) ? b : NULL;
    }
    if (a->value != NULL && b->value != NULL && strcmp(a->value, b->value) != 0) {
        return a;
    }
    if (a->children == NULL || b->children == NULL) {
        return NULL;
    }
    for (guint i = 0; i < a->children->len; i++) {
        const Object *child = a->children->pdata[i];
        const Object *found = find_difference(child, object_child(b, child->name));

        if (found != NULL) {
            return found;
        }
    }
    for (guint i = 0, in_a = 0; i < b->children->len; i++) {
        const Object *child = b->children->pdata[i];
        const Object *peer =
            child->kind == OBJECT_RANKED ? next_ranked(a, &in_a) : object_child(a, child->name);

        if (has_meaning(child) && (peer == NULL || strcmp(peer->name, child->name) != 0)) {
            return child;
        }
    }
    return NULL;
}

bool
object_means_same(const Object *a, const Object *b)
{
    return find_difference(a, b) == NULL;
}

/* ------------------------------------------------------------------ parents */

static bool
lacks(const Object *root, const Object *object, const char *need)
{
    return object != NULL && object->needs != NULL && object_child(root, need) == NULL
           && g_ptr_array_find_with_equal_func(object->needs, need, g_str_equal, NULL);
}

/* The same object in the merged file, before the change, and at present. */
typedef struct {
    const Object *merged, *before, *current;
} Versions;

static guint
count_parents(const Object *root, const Object *object)
{
    guint count = 0;

    for (guint i = 0; i < root->children->len; i++) {
        count += object_child(root->children->pdata[i], object->name) != NULL;
    }
    return count;
}

/* An object that has had no parent before is not the revert's fault. */
static bool
check_parents(Versions roots, Versions of, /* NOLINT(misc-no-recursion): three levels */
              HistoryRefusal *refusal)
{
    if (of.merged->is_exclusive && of.current == NULL
        && count_parents(roots.merged, of.merged) > count_parents(roots.before, of.merged)) {
        return objects_refuse(refusal, HISTORY_CONFLICT, of.merged, NULL);
    }
    for (guint i = 0; of.merged->needs != NULL && i < of.merged->needs->len; i++) {
        const char *need = of.merged->needs->pdata[i];

        if (lacks(roots.merged, of.merged, need) && !lacks(roots.before, of.before, need)
            && !lacks(roots.current, of.current, need)) {
            return objects_refuse(refusal, HISTORY_ORPHAN, of.merged, need);
        }
    }
    for (guint i = 0; of.merged->children != NULL && i < of.merged->children->len; i++) {
        const Object *child = of.merged->children->pdata[i];
        Versions below = { child, object_child(of.before, child->name),
                           object_child(of.current, child->name) };

        if (!check_parents(roots, below, refusal)) {
            return false;
        }
    }
    return true;
}

/* ------------------------------------------------------------------ writing */

static bool
is_section(const Object *object)
{
    return object->children != NULL && object->compose == NULL;
}

static void
append_gap(GString *out, guint lines)
{
    for (guint i = 0; out->len > 0 && i < lines; i++) {
        g_string_append_c(out, '\n');
    }
}

static char *
text_of(const Object *root)
{
    GString *out = g_string_new(NULL);

    for (guint i = 0; i < root->children->len; i++) {
        const Object *object = root->children->pdata[i];
        bool follows_section = i > 0 && is_section(root->children->pdata[i - 1]);

        append_gap(out, MAX(object->gap, follows_section ? 1U : 0U));
        g_string_append(out, object->text->str);
        for (guint k = 0; is_section(object) && k < object->children->len; k++) {
            const Object *child = object->children->pdata[k];

            append_gap(out, child->gap);
            g_string_append(out, child->text->str);
        }
    }
    append_gap(out, root->gap);
    return g_string_free(out, FALSE);
}

/* ------------------------------------------------------------------ undoing */

void
history_refusal_clear(HistoryRefusal *refusal)
{
    g_clear_pointer(&refusal->object, g_free);
    g_clear_pointer(&refusal->parent, g_free);
}

bool
objects_refuse(HistoryRefusal *refusal, HistoryObstacle obstacle, const Object *object,
               const char *parent)
{
    refusal->obstacle = obstacle;
    refusal->object = object != NULL ? g_utf8_make_valid(object->label, -1) : NULL;
    refusal->parent = parent != NULL ? g_utf8_make_valid(parent, -1) : NULL;
    return false;
}

char *
history_objects_undo(const char *key, const char *before, const char *after, const char *current,
                     HistoryRefusal *refusal)
{
    if (strcmp(current, after) == 0 || strcmp(current, before) == 0) {
        return g_strdup(before);
    }
    g_autoptr(ObjectPool) pool = object_pool_new();
    Object *old = objects_parse(pool, key, before);
    if (old == NULL) {
        refusal->obstacle = HISTORY_CONFLICT;
        return history_merge_lines(before, after, current);
    }
    Object *now = objects_parse(pool, key, current);
    const Object *merged = objects_merge(old, objects_parse(pool, key, after), now, refusal);
    Versions roots = { merged, old, now };
    if (merged == NULL || !check_parents(roots, roots, refusal)) {
        return NULL;
    }
    g_autofree char *text = text_of(merged), *unchanged = text_of(now);
    if (strcmp(text, unchanged) == 0) {
        return g_strdup(current);
    }
    /* The parser has the last word: a line must not end up in another object. */
    const Object *misread = find_difference(merged, objects_parse(pool, key, text));
    if (misread != NULL) {
        objects_refuse(refusal, HISTORY_UNSTABLE, misread, NULL);
        return NULL;
    }
    return g_steal_pointer(&text);
}
