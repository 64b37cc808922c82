/* The objects of files in which a line is a record with fields: user.cfg and ha/fence.cfg. */
#include "history/objects_priv.h"
#include <inttypes.h>
#include <string.h>
#include "access/core/user_cfg.h"
#include "base/sorted.h"
#include "ha/core/fencing/fence_edit.h"

/* ------------------------------------------------------------------ user.cfg */

enum { FIELDS_MAX = 7 };

/* The fields after the ID. One that begins with "*" is a set, whose members are objects. */
/* clang-format off */
static const struct {
    const char *type;
    const char *fields[FIELDS_MAX + 1];
} records[] = {
    { "user",  { "enable", "expire", "firstname", "lastname", "email", "comment", "keys" } },
    { "token", { "expire", "privsep", "comment" } },
    { "group", { "*member", "comment" } },
    { "pool",  { "comment", "*VM", "*storage" } },
    { "role",  { "*privilege" } },
};
/* clang-format on */

static const char *const *
fields_of(const char *line)
{
    for (size_t i = 0; i < G_N_ELEMENTS(records); i++) {
        if (g_str_has_prefix(line, records[i].type)) {
            return records[i].fields;
        }
    }
    return NULL;
}

static void
append_members(GString *line, const Object *record, const char *field)
{
    const char *separator = "";

    for (guint i = 0; i < record->children->len; i++) {
        const Object *child = record->children->pdata[i];

        if (g_str_has_prefix(child->name, field)) {
            g_string_append_printf(line, "%s%s", separator, child->value);
            separator = ",";
        }
    }
}

static char *
compose_record(const Object *record)
{
    GString *line = g_string_new(record->value);

    for (const char *const *field = fields_of(record->value); *field != NULL; field++) {
        g_string_append_c(line, ':');
        append_members(line, record,
                       **field == '*' ? *field + 1
                                      : object_printf(record->pool, "field '%s'", *field));
    }
    return g_string_free(g_string_append(line, ":\n"), FALSE);
}

static void
need_subject(Object *object, const char *subject)
{
    const char *type = *subject == '@'                  ? "group"
                       : access_token_is_valid(subject) ? "token"
                                                        : "user";

    object_need(object, object_printf(object->pool, "%s '%s'", type, subject + (*subject == '@')));
}

static void
add_members(Object *record, const char *field, const char *list)
{
    g_auto(GStrv) members = g_strsplit(list, ",", -1);

    for (char **member = members; *member != NULL; member++) {
        Object *child =
            object_put(record, object_printf(record->pool, "%s '%s'", field, *member), *member);

        child->is_exclusive = strcmp(field, "VM") == 0;
        if (strcmp(field, "member") == 0) {
            need_subject(child, *member);
        }
    }
}

/* @line: as user_cfg_text() writes it */
static Object *
put_record(Object *root, const char *line)
{
    g_auto(GStrv) values = g_strsplit(line, ":", -1);
    const char *const *fields = fields_of(line);
    const char *id = values[1], *slash = strrchr(id, '/');
    Object *record = object_put(root, object_printf(root->pool, "%s '%s'", values[0], id),
                                object_printf(root->pool, "%s:%s", values[0], id));

    object_as_parent(record)->compose = compose_record; /* of two such lines, the last counts */
    for (guint i = 0; fields[i] != NULL; i++) {
        if (fields[i][0] == '*') {
            add_members(record, fields[i] + 1, values[i + 2]);
        } else {
            object_put(record, object_printf(root->pool, "field '%s'", fields[i]), values[i + 2]);
        }
    }
    if (strcmp(values[0], "token") == 0) {
        g_autofree char *owner = access_owner(id);

        need_subject(record, owner);
    } else if (strcmp(values[0], "pool") == 0 && slash != NULL) {
        object_need(record, object_printf(root->pool, "pool '%.*s'", (int)(slash - id), id));
    }
    return record;
}

/* A line gives each of its roles to each of its subjects. */
static void
read_permissions(ObjectReader *reader, const char *path, const GPtrArray *entries)
{
    ObjectPool *pool = reader->root->pool;

    if (entries->len == 0) {
        object_reader_keep(reader, reader->root, false);
    }
    for (guint i = 0; i < entries->len; i++) {
        const AccessEntry *entry = entries->pdata[i];
        const char *name =
            object_printf(pool, "role '%s' of '%s' on %s", entry->role, entry->subject, path);
        Object *object = object_put(reader->root, name, entry->propagate ? "1" : "0");

        if (entries->len == 1) {
            object_reader_give(reader, object);
        } else {
            object->gap = i == 0 ? reader->gap : 0;
            g_string_append_printf(object->text, "acl:%d:%s:%s:%s:\n", entry->propagate, path,
                                   entry->subject, entry->role);
        }
        need_subject(object, entry->subject);
        object_need(object, object_printf(pool, "role '%s'", entry->role));
        if (g_str_has_prefix(path, "/pool/")) {
            object_need(object, object_printf(pool, "pool '%s'", path + strlen("/pool/")));
        } else if (g_str_has_prefix(path, "/access/groups/")) {
            object_need(object, object_printf(pool, "group '%s'", strrchr(path, '/') + 1));
        }
    }
}

/* Returns: (transfer full): the one record of @cfg, as a command would write it */
static char *
canonical_record(const UserCfg *cfg)
{
    g_autoptr(GPtrArray) tokens = q_sorted_keys(cfg->tokens);

    if (tokens->len > 0) {
        const AccessToken *token = g_hash_table_lookup(cfg->tokens, tokens->pdata[0]);
        g_autofree char *comment = g_uri_escape_string(token->comment, " !\"#&'()+,/;=?@", FALSE);

        return g_strdup_printf("token:%s:%" PRId64 ":%d:%s:", (char *)tokens->pdata[0],
                               token->expires_s, token->separated, comment);
    }
    g_autofree char *text = user_cfg_text(cfg);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    for (char **line = lines; *line != NULL; line++) {
        if (**line != '\0' && !g_str_has_prefix(*line, "user:" ACCESS_ROOT ":")) {
            return g_strdup(*line);
        }
    }
    return g_strdup(lines[0]);
}

/* Each line of user.cfg is a valid file by itself. */
void
objects_read_users(ObjectReader *reader)
{
    while (object_reader_next(reader)) {
        g_autoptr(UserCfg) cfg = user_cfg_parse(reader->plain[reader->at]);
        g_autoptr(GPtrArray) paths = q_sorted_keys(cfg->acl);

        if (cfg->strange->len > 0) {
            object_reader_keep(reader, reader->root, *(char *)cfg->strange->pdata[0] == '#');
        } else if (paths->len > 0) {
            read_permissions(reader, paths->pdata[0],
                             g_hash_table_lookup(cfg->acl, paths->pdata[0]));
        } else {
            g_autofree char *record = canonical_record(cfg);

            object_reader_give(reader, put_record(reader->root, record));
        }
    }
    if (object_child(reader->root, "user '" ACCESS_ROOT "'") == NULL) { /* it needs no line */
        g_autoptr(UserCfg) cfg = user_cfg_parse("");
        g_autofree char *record = canonical_record(cfg);

        put_record(reader->root, record);
    }
}

/* ------------------------------------------------------------------ ha/fence.cfg */

/* The value of a device is "NAME AGENT". */
static char *
compose_device(const Object *device)
{
    g_auto(GStrv) words = g_strsplit(device->value, " ", 2);
    g_autoptr(HaFenceEntry) entry = ha_fence_entry_new(words[0], words[1]);

    for (guint i = 0; i < device->children->len; i++) {
        g_ptr_array_add(entry->options, g_strdup(((Object *)device->children->pdata[i])->value));
    }
    return ha_fence_replace("", entry->name, entry);
}

/* A node's devices are tried in the order of the file. */
static Object *
add_device(Object *root, const HaFenceEntry *entry, char **options)
{
    Object *device =
        object_add(root, OBJECT_RANKED, object_printf(root->pool, "device '%s'", entry->name),
                   object_printf(root->pool, "%s %s", entry->name, entry->agent));

    object_as_parent(device)->compose = compose_device;
    device->is_typed = true;
    for (char **option = options; *option != NULL; option++) {
        int length = (int)strcspn(*option, "=");
        const char *name = object_printf(root->pool, "option '%.*s'", length, *option);

        /* A word without "=" may be the password after "-p". */
        object_add(device, (*option)[length] == '=' ? OBJECT_NAMED : OBJECT_RANKED, name, *option)
            ->label = (*option)[length] == '=' ? name : "an option";
    }
    return device;
}

static Object *
add_connection(Object *root, const HaFenceEntry *entry, char **options)
{
    g_autofree char *value = g_strjoinv("\n", options);
    const char *node = "";

    for (char **option = options; *option != NULL; option++) {
        node = g_str_has_prefix(*option, "node=") ? *option + strlen("node=") : node;
    }
    const char *name =
        object_printf(root->pool, "the connection of '%s' to '%s'", node, entry->name);
    Object *connection = object_add(root, OBJECT_NAMED, name, value);
    object_need(connection, object_printf(root->pool, "device '%s'", entry->name));
    return connection;
}

void
objects_read_fence(ObjectReader *reader)
{
    while (object_reader_next(reader)) {
        const char *line = reader->plain[reader->at];
        g_auto(GStrv) words = NULL;
        bool is_record = g_shell_parse_argv(line, NULL, &words, NULL) && g_strv_length(words) >= 3;
        g_autoptr(HaFenceEntry) entry = is_record ? ha_fence_entry_new(words[1], words[2]) : NULL;

        if (is_record && g_ascii_strcasecmp(words[0], "device") == 0) {
            object_reader_give(reader, add_device(reader->root, entry, words + 3));
        } else if (is_record && g_ascii_strcasecmp(words[0], "connect") == 0) {
            object_reader_give(reader, add_connection(reader->root, entry, words + 2));
        } else {
            object_reader_keep(reader, reader->root, line[strspn(line, " \t")] == '#');
        }
    }
}
