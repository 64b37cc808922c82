/*
 * The three-way merge of object trees. `before` and `after` are the two sides of the change that is
 * undone, and `current` has the later changes. Objects are matched by name. Where the result would
 * be a guess, such as the order of two firewall rules that never met, the merge is refused.
 */
#include "history/objects_priv.h"
#include <string.h>
#include "base/section_config.h"
#include "history/core/merge.h"

/* One object in the three versions of its file; NULL where it is absent. */
typedef struct {
    Object *before, *after, *current;
} Sides;

static Sides
child_sides(Sides parent, const char *name)
{
    return (Sides){ object_child(parent.before, name), object_child(parent.after, name),
                    object_child(parent.current, name) };
}

static Object *
child_at(const Object *parent, guint index)
{
    return parent->children->pdata[index];
}

static bool
is_same_text(const Object *a, const Object *b) /* NOLINT(misc-no-recursion): three levels */
{
    if (a == NULL || b == NULL) {
        return a == b;
    }
    guint count = a->children != NULL ? a->children->len : 0;
    bool same = strcmp(a->name, b->name) == 0 && strcmp(a->value, b->value) == 0
                && g_string_equal(a->text, b->text)
                && count == (b->children != NULL ? b->children->len : 0);

    for (guint i = 0; same && i < count; i++) {
        same = is_same_text(child_at(a, i), child_at(b, i));
    }
    return same;
}

/* Returns: a copy without text and children */
static Object *
copy_of(const Object *object)
{
    Object *copy = object_new(object->pool, object->kind, "", NULL);
    GString *text = copy->text;

    *copy = *object;
    copy->text = text;
    copy->children = NULL;
    copy->by_name = NULL;
    copy->needs = object->needs != NULL ? g_ptr_array_ref(object->needs) : NULL;
    return object->children != NULL ? object_as_parent(copy) : copy;
}

/* ------------------------------------------------------------------ the order of ranked objects */

/* A child of `current`, and what the merge puts in its place. */
typedef struct {
    Object *current;
    Object *merged;       /* NULL: it is removed */
    GPtrArray *following; /* (nullable): objects that come after it */
} Slot;

typedef struct {
    Sides sides;
    GArray *slots;     /* Slot; the first one is empty, and stands for the beginning */
    GHashTable *index; /* name -> its place in `slots` */
    GHashTable *moved; /* a set of names: the range that later changes have reordered */
    HistoryRefusal *refusal;
} Siblings;

static Slot *
slot_at(const Siblings *siblings, guint index)
{
    return &g_array_index(siblings->slots, Slot, index);
}

static guint
slot_of(const Siblings *siblings, const Object *object) /* 0: it has none */
{
    return GPOINTER_TO_UINT(g_hash_table_lookup(siblings->index, object->name));
}

static void
put_after(Slot *slot, Object *object)
{
    if (slot->following == NULL) {
        slot->following = g_ptr_array_new();
    }
    g_ptr_array_add(slot->following, object);
}

static void
slot_clear(gpointer data)
{
    g_clear_pointer(&((Slot *)data)->following, g_ptr_array_unref);
}

static GPtrArray *
ranked_in_both(const Object *parent, const Object *other)
{
    GPtrArray *ranked = g_ptr_array_new();

    for (guint i = 0; i < parent->children->len; i++) {
        Object *child = child_at(parent, i);

        if (child->kind == OBJECT_RANKED && object_child(other, child->name) != NULL) {
            g_ptr_array_add(ranked, child);
        }
    }
    return ranked;
}

/* Returns: (transfer container): the shortest range of @parent's ranked children outside of which
 * @other has the same order */
static GPtrArray *
reordered_range(const Object *parent, const Object *other)
{
    GPtrArray *own = ranked_in_both(parent, other);
    g_autoptr(GPtrArray) others = ranked_in_both(other, parent);
    guint first = own->len, end = 0;

    for (guint i = 0; i < own->len; i++) {
        if (strcmp(((Object *)own->pdata[i])->name, ((Object *)others->pdata[i])->name) != 0) {
            first = MIN(first, i);
            end = i + 1;
        }
    }
    g_ptr_array_set_size(own, (gint)end);
    return end > 0 ? g_ptr_array_remove_range(own, 0, first) : own;
}

/* Whether the slots have the objects of @range in its order, with no later ranked one between. */
static bool
is_intact(const Siblings *siblings, const GPtrArray *range)
{
    guint next = 0;

    for (guint i = slot_of(siblings, range->pdata[0]);
         i > 0 && i < siblings->slots->len && next < range->len; i++) {
        const Slot *slot = slot_at(siblings, i);

        if (slot->merged != NULL && slot->merged->kind == OBJECT_RANKED
            && slot_of(siblings, range->pdata[next++]) != i) {
            return false;
        }
    }
    return next == range->len;
}

static bool
undo_reordering(Siblings *siblings)
{
    g_autoptr(GPtrArray) wanted = reordered_range(siblings->sides.before, siblings->sides.after);
    g_autoptr(GPtrArray) made = reordered_range(siblings->sides.after, siblings->sides.before);
    g_autoptr(GArray) slots = g_array_new(FALSE, FALSE, sizeof(Slot));
    g_autoptr(GArray) places = g_array_new(FALSE, FALSE, sizeof(guint));

    if (wanted->len == 0 || is_intact(siblings, wanted)) {
        return true;
    }
    if (!is_intact(siblings, made)) {
        return objects_refuse(siblings->refusal, HISTORY_CONFLICT, made->pdata[0], NULL);
    }
    for (guint i = 0; i < wanted->len; i++) {
        guint place = slot_of(siblings, made->pdata[i]);

        g_array_append_vals(slots, slot_at(siblings, slot_of(siblings, wanted->pdata[i])), 1);
        g_array_append_val(places, place);
    }
    for (guint i = 0; i < wanted->len; i++) {
        guint place = g_array_index(places, guint, i);

        *slot_at(siblings, place) = g_array_index(slots, Slot, i);
        g_hash_table_insert(siblings->index, (gpointer)((Object *)wanted->pdata[i])->name,
                            GUINT_TO_POINTER(place));
    }
    return true;
}

/* Finds the nearest ranked sibling of `before`'s child @index that still exists.
 * @changed: (out): later changes have replaced, removed or moved a sibling on that side
 * Returns: its slot, or @fallback */
static guint
find_neighbour(const Siblings *siblings, guint index, int step, guint fallback, bool *changed)
{
    const Object *before = siblings->sides.before;

    for (guint i = index + step; i < before->children->len; i += step) {
        const Object *sibling = child_at(before, i);

        if (sibling->kind != OBJECT_RANKED) {
            continue;
        }
        if (slot_of(siblings, sibling) != 0) {
            *changed |= g_hash_table_contains(siblings->moved, sibling->name);
            return slot_of(siblings, sibling);
        }
        *changed |= object_child(siblings->sides.after, sibling->name) != NULL;
    }
    return fallback;
}

/* @place: (inout): the slot after which the ranked child @index of `before` returns */
static bool
place_ranked(const Siblings *siblings, guint index, guint *place)
{
    bool changed_above = false, changed_below = false, has_strangers = false;
    guint above = find_neighbour(siblings, index, -1, 0, &changed_above);
    guint below = find_neighbour(siblings, index, 1, siblings->slots->len, &changed_below);
    bool is_clear = above < below;
    guint replaced = 0;

    for (guint i = 1; i < siblings->slots->len; i++) {
        const Slot *slot = slot_at(siblings, i);
        bool is_between = i > above && i < below;

        if (slot->current->kind == OBJECT_RANKED && slot->merged == NULL) {
            is_clear = is_clear && !g_hash_table_contains(siblings->moved, slot->current->name);
            replaced = is_between && replaced == 0 ? i : replaced;
        } else if (slot->current->kind == OBJECT_RANKED) {
            has_strangers |= is_between;
        }
    }
    if (!is_clear || (replaced == 0 && has_strangers && changed_above == changed_below)) {
        return objects_refuse(siblings->refusal, HISTORY_CONFLICT,
                              child_at(siblings->sides.before, index), NULL);
    }
    *place = replaced != 0    ? replaced
             : !has_strangers ? CLAMP(*place, above, below - 1)
             : changed_above  ? below - 1
                              : above;
    return true;
}

/* Rules, comments and unknown lines have no name but their text, so an edit looks like a removal
 * and an addition. If both sides have removed one, either may in fact have edited it. */
static bool
check_edits(const Siblings *siblings)
{
    const Sides sides = siblings->sides;
    const Object *const others[] = { sides.before, sides.current };
    g_autoptr(GPtrArray) reordered = reordered_range(sides.before, sides.after);
    bool has_new[OBJECT_KINDS] = { 0 };

    has_new[OBJECT_RANKED] = reordered->len > 0 || g_hash_table_size(siblings->moved) > 0;
    for (size_t side = 0; side < G_N_ELEMENTS(others); side++) {
        for (guint i = 0; i < others[side]->children->len; i++) {
            const Object *child = child_at(others[side], i);

            has_new[child->kind] |= object_child(sides.after, child->name) == NULL
                                    && object_child(others[1 - side], child->name) == NULL;
        }
    }
    for (guint i = 0; i < sides.after->children->len; i++) {
        const Object *child = child_at(sides.after, i);
        Sides of = child_sides(sides, child->name);

        if (child->kind != OBJECT_NAMED && has_new[child->kind] && of.before == NULL
            && of.current == NULL) {
            return objects_refuse(siblings->refusal, HISTORY_CONFLICT, child, NULL);
        }
    }
    return true;
}

static guint
count_named(const Object *parent, const char *name)
{
    guint count = object_child(parent, name) != NULL;

    while (count > 0 && object_child(parent, object_printf(parent->pool, "%s\n%u", name, count))) {
        count++;
    }
    return count;
}

/* Equal rules cannot be told apart, so only one side may add or remove any. */
static bool
check_duplicates(const Siblings *siblings)
{
    const Sides sides = siblings->sides;
    const Object *const all[] = { sides.before, sides.after, sides.current };

    for (size_t side = 0; side < G_N_ELEMENTS(all); side++) {
        for (guint i = 0; i < all[side]->children->len; i++) {
            const Object *child = child_at(all[side], i);

            if (child->kind != OBJECT_RANKED || !g_str_has_suffix(child->name, "\n1")) {
                continue;
            }
            guint count = count_named(sides.after, child->label);
            if (count != count_named(sides.before, child->label)
                && count != count_named(sides.current, child->label)) {
                return objects_refuse(siblings->refusal, HISTORY_CONFLICT, child, NULL);
            }
        }
    }
    return true;
}

/* ------------------------------------------------------------------ parents */

/* NOLINTBEGIN(misc-no-recursion): a tree has three levels */
static bool merge_object(Sides sides, Object **merged, HistoryRefusal *refusal);

/* The comments that were later written into a removed section stay where it was. */
static void
keep_later_comments(Slot *slot, const Object *after)
{
    for (guint i = 0; slot->current->children != NULL && i < slot->current->children->len; i++) {
        Object *child = child_at(slot->current, i);

        if (child->kind == OBJECT_COMMENT && object_child(after, child->name) == NULL
            && object_child(slot->merged, child->name) == NULL) {
            put_after(slot, child);
        }
    }
}

static bool
merge_present(Siblings *siblings)
{
    g_array_set_size(siblings->slots, 1);
    for (guint i = 0; i < siblings->sides.current->children->len; i++) {
        Slot slot = { child_at(siblings->sides.current, i) };
        Sides sides = child_sides(siblings->sides, slot.current->name);

        if (!merge_object(sides, &slot.merged, siblings->refusal)) {
            return false;
        }
        keep_later_comments(&slot, sides.after);
        g_hash_table_insert(siblings->index, (gpointer)slot.current->name,
                            GUINT_TO_POINTER(siblings->slots->len));
        g_array_append_val(siblings->slots, slot);
    }
    return true;
}

static bool
merge_returning(Siblings *siblings)
{
    for (guint i = 0, place = 0; i < siblings->sides.before->children->len; i++) {
        const Object *child = child_at(siblings->sides.before, i);
        Object *merged = NULL;

        if (slot_of(siblings, child) != 0) {
            place = slot_of(siblings, child);
            continue;
        }
        if (!merge_object(child_sides(siblings->sides, child->name), &merged, siblings->refusal)
            || (merged != NULL && merged->kind == OBJECT_RANKED
                && !place_ranked(siblings, i, &place))) {
            return false;
        }
        if (merged != NULL) {
            put_after(slot_at(siblings, place), merged);
        }
    }
    return true;
}

static bool
merge_children(Sides sides, Object *merged, HistoryRefusal *refusal)
{
    g_autoptr(GArray) slots = g_array_new(FALSE, TRUE, sizeof(Slot));
    g_autoptr(GHashTable) index = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GHashTable) moved = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GPtrArray) range = reordered_range(sides.current, sides.after);
    Siblings siblings = { sides, slots, index, moved, refusal };

    g_array_set_clear_func(slots, slot_clear);
    for (guint i = 0; i < range->len; i++) {
        g_hash_table_add(moved, (gpointer)((Object *)range->pdata[i])->name);
    }
    if (!check_edits(&siblings) || !check_duplicates(&siblings) || !merge_present(&siblings)
        || !undo_reordering(&siblings) || !merge_returning(&siblings)) {
        return false;
    }
    for (guint i = 0; i < slots->len; i++) {
        const Slot *slot = slot_at(&siblings, i);

        if (slot->merged != NULL) {
            object_append(merged, slot->merged);
        }
        for (guint k = 0; slot->following != NULL && k < slot->following->len; k++) {
            object_append(merged, slot->following->pdata[k]);
        }
    }
    return true;
}

/* Returns: (nullable): the side whose header the merged parent gets */
static const Object *
choose_header(Sides sides)
{
    if (strcmp(sides.before->value, sides.after->value) == 0) {
        return g_string_equal(sides.current->text, sides.after->text) ? sides.before
                                                                      : sides.current;
    }
    if (strcmp(sides.current->value, sides.after->value) == 0) {
        return sides.before;
    }
    return strcmp(sides.current->value, sides.before->value) == 0 ? sides.current : NULL;
}

static bool
merge_parent(Sides sides, Object **result, HistoryRefusal *refusal)
{
    const Object *header = choose_header(sides);

    if (header == NULL) {
        return objects_refuse(refusal, HISTORY_CONFLICT, sides.current, NULL);
    }
    Object *merged = copy_of(header);
    merged->gap = sides.current->gap;
    if (!merge_children(sides, merged, refusal)) {
        if (refusal->obstacle == HISTORY_CONFLICT && *merged->label != '\0') {
            g_autofree char *child = refusal->object;

            refusal->object = g_strconcat(child, " of ", merged->label, NULL);
        }
        return false;
    }
    if (header->text->len == 0 && merged->children->len > 0) { /* it is implicit on that side */
        header = sides.current->text->len > 0 ? sides.current : sides.before;
    }
    g_autofree char *line = merged->compose != NULL ? merged->compose(merged) : NULL;
    g_string_assign(merged->text, line != NULL ? line : header->text->str);
    *result = line != NULL && object_means_same(merged, sides.current) ? sides.current
              : merged->is_implicit && merged->text->len + merged->children->len == 0 ? NULL
                                                                                      : merged;
    return true;
}

/* ------------------------------------------------------------------ options with several values */

static bool
lists(char **list, const char *item)
{
    return g_strv_contains((const char *const *)list, item);
}

/* Returns: (nullable): an empty list would mean something else, such as all VMs */
static Object *
merge_list(Sides sides)
{
    g_auto(GStrv) before = q_split_list(sides.before->value);
    g_auto(GStrv) after = q_split_list(sides.after->value);
    g_auto(GStrv) current = q_split_list(sides.current->value);
    g_autoptr(GString) value = g_string_new(NULL);
    Object *merged = copy_of(sides.current);

    for (char **item = current; *item != NULL; item++) {
        if (lists(before, *item) || !lists(after, *item)) {
            g_string_append_printf(value, ",%s", *item);
        }
    }
    for (char **item = before; *item != NULL; item++) {
        if (!lists(after, *item) && !lists(current, *item)) {
            g_string_append_printf(value, ",%s", *item);
        }
    }
    if (value->len == 0) {
        return NULL;
    }
    merged->value = object_printf(merged->pool, "%s", value->str + 1);
    g_string_printf(merged->text, "\t%s %s\n", merged->list_key, merged->value);
    return merged;
}

/* Returns: (nullable) */
static Object *
merge_values(Sides sides)
{
    if (sides.current->list_key != NULL) {
        return merge_list(sides);
    }
    g_autofree char *text =
        sides.before->repeats || sides.after->repeats || sides.current->repeats
            ? history_merge_lines(sides.before->text->str, sides.after->text->str,
                                  sides.current->text->str)
            : NULL;
    if (text == NULL || *text == '\0') {
        return NULL;
    }
    Object *merged = copy_of(sides.current);
    merged->value = NULL;
    g_string_assign(merged->text, text);
    return merged;
}

/* ------------------------------------------------------------------ one object */

/* Returns: (nullable): a child of @parent that @other lacks */
static const Object *
child_only_in(const Object *parent, const Object *other)
{
    for (guint i = 0; parent->children != NULL && i < parent->children->len; i++) {
        const Object *child = child_at(parent, i);

        if (child->kind != OBJECT_COMMENT && object_child(other, child->name) == NULL) {
            return child;
        }
    }
    return NULL;
}

static bool
refuse_object(Sides sides, HistoryRefusal *refusal)
{
    const Object *parent = sides.current != NULL ? sides.current : sides.before;
    bool is_lost =
        parent != NULL && sides.after != NULL && (sides.before == NULL || sides.current == NULL);
    const Object *orphan = is_lost ? child_only_in(parent, sides.after) : NULL;

    return orphan != NULL ? objects_refuse(refusal, HISTORY_ORPHAN, orphan, parent->label)
                          : objects_refuse(refusal, HISTORY_CONFLICT, parent, NULL);
}

static Sides
with_implicit(Sides sides)
{
    const Object *any = sides.current != NULL ? sides.current : sides.before;

    if (any->is_implicit) {
        sides.before = sides.before != NULL ? sides.before : copy_of(any);
        sides.after = sides.after != NULL ? sides.after : copy_of(any);
        sides.current = sides.current != NULL ? sides.current : copy_of(any);
    }
    return sides;
}

static bool
has_one_type(Sides sides)
{
    return !sides.current->is_typed
           || (strcmp(sides.before->value, sides.after->value) == 0
               && strcmp(sides.after->value, sides.current->value) == 0);
}

/* The object is in `before` or in `current`. @merged: (out): NULL if it is to be absent */
static bool
merge_object(Sides sides, Object **merged, HistoryRefusal *refusal)
{
    if (is_same_text(sides.before, sides.after) || is_same_text(sides.before, sides.current)) {
        *merged = sides.current;
        return true;
    }
    if (is_same_text(sides.after, sides.current)) {
        *merged = sides.before;
        return true;
    }
    sides = with_implicit(sides);
    bool in_all = sides.before != NULL && sides.after != NULL && sides.current != NULL;
    if (in_all && sides.current->children != NULL && has_one_type(sides)) {
        return merge_parent(sides, merged, refusal);
    }
    if (object_means_same(sides.before, sides.after)
        || object_means_same(sides.before, sides.current)) {
        *merged = sides.current;
        return true;
    }
    if (object_means_same(sides.after, sides.current)) {
        *merged = sides.before;
        return true;
    }
    *merged = in_all && sides.current->children == NULL ? merge_values(sides) : NULL;
    return *merged != NULL || refuse_object(sides, refusal);
}
/* NOLINTEND(misc-no-recursion) */

Object *
objects_merge(Object *before, Object *after, Object *current, HistoryRefusal *refusal)
{
    Object *merged = NULL;

    return merge_parent((Sides){ before, after, current }, &merged, refusal) ? merged : NULL;
}
