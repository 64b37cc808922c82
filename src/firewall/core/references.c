#include "firewall/core/references.h"
#include <string.h>
#include "base/sorted.h"
#include "firewall/core/check.h"

/* Returns: (transfer full) (nullable): the text that replaces the reference, without "+" */
typedef char *(*Visitor)(const FwScope *scope, const FwRef *ref, int line, gpointer data);

typedef struct {
    const FwScope *scope;
    Visitor visit;
    gpointer data;
    FwEdit *edit; /* or NULL */
} Walk;

/* Returns: (transfer full) (nullable): what replaces @word */
static char *
visit_word(const Walk *walk, FwRefKind kind, const char *word, int line)
{
    FwRef ref;

    if (word == NULL) {
        return NULL;
    }
    bool is_set = kind == FW_REF_ALIAS && word[0] == '+';
    if (!fw_scope_find(walk->scope, is_set ? FW_REF_SET : kind, word + is_set, &ref, NULL)) {
        return NULL;
    }
    g_autofree char *replacement = walk->visit(walk->scope, &ref, line, walk->data);
    return replacement != NULL ? g_strconcat(is_set ? "+" : "", replacement, NULL) : NULL;
}

static void
walk_rule(const Walk *walk, const FwItem *item)
{
    FwRuleWords words = *item->words;
    bool is_group = g_strcmp0(words.fields[FW_FIELD_TYPE], "group") == 0;
    g_autofree char *group =
        is_group ? visit_word(walk, FW_REF_GROUP, words.fields[FW_FIELD_ACTION], item->line) : NULL;
    g_autofree char *source =
        visit_word(walk, FW_REF_ALIAS, words.fields[FW_FIELD_SOURCE], item->line);
    g_autofree char *dest = visit_word(walk, FW_REF_ALIAS, words.fields[FW_FIELD_DEST], item->line);

    /* A line with a syntax error cannot be written again without losing part of it. */
    if ((group == NULL && source == NULL && dest == NULL) || item->error != NULL) {
        return;
    }
    words.fields[FW_FIELD_ACTION] = group != NULL ? group : words.fields[FW_FIELD_ACTION];
    words.fields[FW_FIELD_SOURCE] = source != NULL ? source : words.fields[FW_FIELD_SOURCE];
    words.fields[FW_FIELD_DEST] = dest != NULL ? dest : words.fields[FW_FIELD_DEST];
    g_autofree char *line = fw_rule_line(&words, item->negated, item->comment);
    fw_edit_replace(walk->edit, item->line, line);
}

static void
walk_section(const Walk *walk, const FwSection *section)
{
    for (guint i = 0; section->kind != FW_SECTION_IPSET && i < section->items->len; i++) {
        walk_rule(walk, fw_section_item(section, i));
    }
    for (guint i = 0; section->kind == FW_SECTION_IPSET && i < section->indirect->len; i++) {
        const FwItem *item = fw_section_item(section, g_array_index(section->indirect, guint, i));
        g_autofree char *alias = fw_looks_like_name(item->name)
                                     ? visit_word(walk, FW_REF_ALIAS, item->name, item->line)
                                     : NULL;
        if (alias != NULL) {
            g_autofree char *line = fw_entry_line(alias, item->negated, item->comment);
            fw_edit_replace(walk->edit, item->line, line);
        }
    }
}

static void
walk_file(const Walk *walk)
{
    const FwFile *file = walk->scope->file;

    if (file == NULL) {
        return;
    }
    for (guint i = 0; i < file->sets->len; i++) {
        walk_section(walk, file->sets->pdata[i]);
    }
    walk_section(walk, file->rules);
    for (guint i = 0; i < file->groups->len; i++) {
        walk_section(walk, file->groups->pdata[i]);
    }
}

static bool
refers_to(const FwRef *ref, const FwName *name)
{
    return ref->kind == name->kind && ref->level == name->level
           && g_ascii_strcasecmp(ref->name, name->name) == 0;
}

typedef struct {
    const FwName *name;
    const char *path;
    GPtrArray *users;
    int last_line;
} Search;

static char *
note_user(const FwScope *scope, const FwRef *ref, int line, gpointer data)
{
    Search *search = data;

    if (refers_to(ref, search->name) && line != search->last_line) {
        g_ptr_array_add(search->users, g_strdup_printf("%s:%d", search->path, line));
        search->last_line = line;
    }
    return NULL;
}

void
fw_references_find(const FwScope *scope, const char *path, const FwName *name, GPtrArray *users)
{
    walk_file(&(Walk){ scope, note_user, &(Search){ name, path, users } });
}

typedef struct {
    const FwName *name;
    const char *new_name;
} Rename;

static char *
renamed(const FwScope *scope, const FwRef *ref, int line, gpointer data)
{
    const Rename *rename = data;
    const FwName *name = rename->name;
    FwRef nearer;

    if (refers_to(ref, name)) {
        bool hidden = fw_scope_find(scope, name->kind, rename->new_name, &nearer, NULL)
                      && nearer.level < name->level;
        return ref->qualified || hidden
                   ? g_strconcat(fw_level_name(name->level), "/", rename->new_name, NULL)
                   : g_strdup(rename->new_name);
    }
    bool would_be_hidden = ref->kind == name->kind && !ref->qualified && ref->level > name->level
                           && g_ascii_strcasecmp(ref->name, rename->new_name) == 0;
    return would_be_hidden ? g_strconcat(fw_level_name(ref->level), "/", ref->name, NULL) : NULL;
}

void
fw_references_rename(const FwScope *scope, const FwName *name, const char *new_name, FwEdit *edit)
{
    walk_file(&(Walk){ scope, renamed, &(Rename){ name, new_name }, edit });
}

static void
disable_users(const FwScope *scope, const FwSection *rules, const FwName *name, const char *note,
              FwEdit *edit, GArray *lines)
{
    for (guint i = 0; i < rules->items->len; i++) {
        const FwItem *item = fw_section_item(rules, i);
        g_autoptr(GPtrArray) users = g_ptr_array_new_with_free_func(g_free);

        walk_rule(&(Walk){ scope, note_user, &(Search){ name, "", users } }, item);
        if (users->len == 0 || item->negated) {
            continue;
        }
        g_autofree char *comment = item->comment != NULL
                                       ? g_strdup_printf("%s (%s)", item->comment, note)
                                       : g_strdup(note);
        g_autofree char *disabled = g_strconcat("|", item->name, NULL);
        g_autofree char *line = fw_line_with_comment(disabled, comment);

        fw_edit_replace(edit, item->line, line);
        g_array_append_val(lines, item->line);
    }
}

void
fw_references_disable(const FwScope *scope, const FwName *name, const char *note, FwEdit *edit,
                      GArray *lines)
{
    disable_users(scope, scope->file->rules, name, note, edit, lines);
    for (guint i = 0; i < scope->file->groups->len; i++) {
        disable_users(scope, scope->file->groups->pdata[i], name, note, edit, lines);
    }
}

GPtrArray *
fw_users_of(FwInputs *inputs, const FwName *name)
{
    g_autoptr(FwSelection) selection = fw_select(inputs);
    g_autofree const FwSelected **files = q_sorted_values(selection->files);
    FwSource *source = fw_inputs_source(inputs, FW_CLUSTER_PATH);
    const FwFile *cluster = source != NULL ? fw_source_text(source) : NULL;
    GPtrArray *users = g_ptr_array_new_with_free_func(g_free);

    for (const FwSelected **file = files; *file != NULL; file++) {
        FwSource *user = (*file)->source;
        FwScope scope = fw_scope(inputs, fw_source_text(user), cluster);
        guint before = users->len;

        fw_references_find(&scope, user->path, name, users);
        /* The good version of cluster.fw has its own copy of the cluster's names. */
        bool own_names = user == source && name->level == FW_LEVEL_DC;
        if (users->len == before && (*file)->used == FW_USED_GOOD && !own_names) {
            g_autofree char *good_path = fw_good_path(user->path);
            scope = fw_scope(inputs, (*file)->in_force, cluster);
            fw_references_find(&scope, good_path, name, users);
        }
    }
    return users;
}
