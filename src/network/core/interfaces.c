#include <string.h>
#include "network/core/interfaces_priv.h"

typedef InterfacesBlock Block;
typedef InterfacesLine Line;

char *
interfaces_text(const Interfaces *file)
{
    GString *out = g_string_new(NULL);

    for (guint i = 0; i < file->blocks->len; i++) {
        const Block *block = file->blocks->pdata[i];
        if (block->name != NULL) {
            g_string_append_printf(out, "%s\n", block->head);
        }
        for (guint j = 0; j < block->lines->len; j++) {
            g_string_append_printf(out, "%s\n", ((Line *)block->lines->pdata[j])->raw);
        }
    }
    return g_string_free(out, FALSE);
}

/* ------------------------------------------------------------------ finding */

/* An interface may have several stanzas, also of one family. Their options add up. */
static const GPtrArray *
stanzas_of(const Interfaces *file, const char *name)
{
    static const GPtrArray none = { 0 };
    const GPtrArray *stanzas = g_hash_table_lookup(file->stanzas, name);

    return stanzas != NULL ? stanzas : &none;
}

static Block *
find(const Interfaces *file, const char *name, InterfacesFamily family)
{
    const GPtrArray *stanzas = stanzas_of(file, name);

    for (guint i = 0; i < stanzas->len; i++) {
        if (((Block *)stanzas->pdata[i])->family == family) {
            return stanzas->pdata[i];
        }
    }
    return NULL;
}

/* ifupdown2 takes addresses of both families in one stanza. Options other than those of an address
 * are about the link, and count in whichever stanza they stand. */
static bool
is_option(const Block *block, const Line *line, InterfacesFamily family, const char *key)
{
    if (g_strcmp0(line->key, key) != 0) {
        return false;
    }
    if (strcmp(key, "address") == 0 || strcmp(key, "gateway") == 0) {
        return (strchr(line->value, ':') != NULL) == (family == INTERFACES_IPV6);
    }
    return strcmp(key, "netmask") != 0 || block->family == family;
}

/* Returns: (nullable): the first stanza with the option, which is its line @place */
static Block *
find_option(const Interfaces *file, const char *name, InterfacesFamily family, const char *key,
            guint *place)
{
    const GPtrArray *stanzas = stanzas_of(file, name);
    g_autofree char *dashed = g_strdelimit(g_strdup(key), "_", '-');

    for (guint i = 0; i < stanzas->len; i++) {
        Block *block = stanzas->pdata[i];
        for (*place = 0; *place < block->lines->len; ++*place) {
            if (is_option(block, block->lines->pdata[*place], family, dashed)) {
                return block;
            }
        }
    }
    return NULL;
}

/* The stanza that takes new lines of @family. */
static Block *
home_of(const Interfaces *file, const char *name, InterfacesFamily family)
{
    Block *block = find(file, name, family);
    guint place;

    return block != NULL ? block : find_option(file, name, family, "address", &place);
}

/* ------------------------------------------------------------------ options */

const char *
interfaces_get(const Interfaces *file, const char *name, InterfacesFamily family, const char *key)
{
    guint place;
    const Block *block = find_option(file, name, family, key, &place);

    return block != NULL ? ((Line *)block->lines->pdata[place])->value : NULL;
}

char **
interfaces_words(const Interfaces *file, const char *name, const char *key)
{
    const GPtrArray *blocks = name != NULL ? stanzas_of(file, name) : file->blocks;
    g_autoptr(GString) words = g_string_new(NULL);

    for (guint i = 0; i < blocks->len; i++) {
        const Block *block = blocks->pdata[i];
        for (guint j = 0; g_strcmp0(block->name, name) == 0 && j < block->lines->len; j++) {
            const Line *line = block->lines->pdata[j];
            if (g_strcmp0(line->key, key) == 0 && *line->value != '\0') {
                g_string_append_printf(words, "%s%s", words->len > 0 ? " " : "", line->value);
            }
        }
    }
    return g_strsplit(words->str, " ", -1);
}

/* Before the comments at the end of the stanza. */
static void
add_option(Block *block, Line *line)
{
    guint place = block->lines->len;

    while (place > 0 && ((Line *)block->lines->pdata[place - 1])->key == NULL) {
        place--;
    }
    g_ptr_array_insert(block->lines, (gint)place, line);
}

static void
replace_line(GPtrArray *lines, guint place, const char *raw)
{
    g_ptr_array_insert(lines, (gint)place, interfaces_line_new(raw));
    g_ptr_array_remove_index(lines, place + 1);
}

void
interfaces_set(Interfaces *file, const char *name, InterfacesFamily family, const char *key,
               const char *value)
{
    g_autofree char *raw = value != NULL ? g_strdup_printf("\t%s %s", key, value) : NULL;
    guint place;
    Block *block = find_option(file, name, family, key, &place);

    if (value == NULL) {
        for (; block != NULL; block = find_option(file, name, family, key, &place)) {
            g_ptr_array_remove_index(block->lines, place);
        }
    } else if (block != NULL) {
        replace_line(block->lines, place, raw);
    } else {
        add_option(home_of(file, name, family), interfaces_line_new(raw));
    }
}

static bool
is_comment(const Line *line)
{
    return line->key == NULL && line->value != NULL;
}

char *
interfaces_comment(const Interfaces *file, const char *name, InterfacesFamily family)
{
    const Block *block = find(file, name, family);
    GString *text = g_string_new(NULL);

    for (guint i = 0; block != NULL && i < block->lines->len; i++) {
        const Line *line = block->lines->pdata[i];
        if (is_comment(line)) {
            g_string_append_printf(text, "%s\n", line->value);
        }
    }
    return g_string_free(text, text->len == 0);
}

static void
write_head(Block *block, const char *method)
{
    g_free(block->method);
    g_free(block->head);
    block->method = g_strdup(method);
    block->head = g_strchomp(g_strdup_printf(
        "iface %s %s %s %s", block->name, block->family == INTERFACES_IPV6 ? "inet6" : "inet",
        method, block->head_rest != NULL ? block->head_rest : ""));
}

static Block *
add_stanza(Interfaces *file, const char *name, InterfacesFamily family, const char *method)
{
    Block *gap = interfaces_block_add(file, -1, NULL, family);
    Block *block = interfaces_block_add(file, -1, name, family);

    g_ptr_array_add(gap->lines, interfaces_line_new(""));
    write_head(block, method);
    return block;
}

void
interfaces_set_comment(Interfaces *file, const char *name, InterfacesFamily family,
                       const char *text)
{
    Block *block = find(file, name, family);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);

    if (block == NULL && lines[0] == NULL) {
        return;
    }
    block = block != NULL ? block : add_stanza(file, name, family, "manual");
    for (guint i = block->lines->len; i > 0; i--) {
        if (is_comment(block->lines->pdata[i - 1])) {
            g_ptr_array_remove_index(block->lines, i - 1);
        }
    }
    for (char **line = lines; *line != NULL; line++) {
        if (**line != '\0') {
            g_autofree char *raw = g_strdup_printf("#%s", g_strchomp(*line));
            g_ptr_array_add(block->lines, interfaces_line_new(raw));
        }
    }
}

/* ------------------------------------------------------------------ stanzas */

GPtrArray *
interfaces_names(const Interfaces *file)
{
    GPtrArray *names = g_ptr_array_new();

    for (guint i = 0; i < file->blocks->len; i++) {
        const Block *block = file->blocks->pdata[i];
        if (block->name != NULL && stanzas_of(file, block->name)->pdata[0] == block) {
            g_ptr_array_add(names, block->name);
        }
    }
    return names;
}

bool
interfaces_has(const Interfaces *file, const char *name)
{
    return stanzas_of(file, name)->len > 0;
}

/* Comments out the stray options in @lines from @place to the next stanza. Once the line above them
 * is removed, ifupdown would apply them to another interface. */
static void
disable_strays(GPtrArray *lines, guint place)
{
    for (; place < lines->len && !interfaces_line_starts_stanza(lines->pdata[place]); place++) {
        const Line *line = lines->pdata[place];
        if (line->stray) {
            g_auto(GStrv) parts = g_strsplit(line->raw, "\n", -1);
            g_autofree char *joined = g_strjoinv("\n#", parts);
            g_autofree char *raw = g_strconcat("#", joined, NULL);
            replace_line(lines, place, raw);
        }
    }
}

static void
remove_stanza(Interfaces *file, Block *block)
{
    guint place;

    g_ptr_array_find(file->blocks, block, &place);
    Block *next = place + 1 < file->blocks->len ? file->blocks->pdata[place + 1] : NULL;
    if (next != NULL && next->name == NULL) {
        disable_strays(next->lines, 0);
    }
    g_ptr_array_remove(g_hash_table_lookup(file->stanzas, block->name), block);
    g_ptr_array_remove_index(file->blocks, place);
}

static bool
is_link_option(const Line *line)
{
    return line->key != NULL
           && (g_str_has_prefix(line->key, "bridge-") || g_str_has_prefix(line->key, "bond-")
               || g_str_has_prefix(line->key, "vlan-") || strcmp(line->key, "mtu") == 0);
}

/* A bridge keeps its ports when the stanza that named them is removed with its addresses. */
static void
remove_family(Interfaces *file, const char *name, InterfacesFamily family)
{
    Block *other = find(file, name, family == INTERFACES_IPV6 ? INTERFACES_IPV4 : INTERFACES_IPV6);
    Block *block;

    while ((block = find(file, name, family)) != NULL) {
        g_autoptr(GPtrArray) lines = g_ptr_array_ref(block->lines);

        remove_stanza(file, block);
        for (guint i = 0; other != NULL && i < lines->len; i++) {
            const Line *line = lines->pdata[i];
            if (is_link_option(line) && interfaces_get(file, name, family, line->key) == NULL) {
                add_option(other, interfaces_line_new(line->raw));
            }
        }
    }
    interfaces_set(file, name, family, "address", NULL);
    interfaces_set(file, name, family, "gateway", NULL);
}

void
interfaces_remove(Interfaces *file, const char *name)
{
    g_autofree char *own = g_strdup(name); /* @name may be that of a stanza */
    const GPtrArray *stanzas = stanzas_of(file, own);

    interfaces_set_auto(file, own, false);
    while (stanzas->len > 0) {
        remove_stanza(file, stanzas->pdata[stanzas->len - 1]);
    }
}

const char *
interfaces_method(const Interfaces *file, const char *name, InterfacesFamily family)
{
    const Block *block = find(file, name, family);

    if (block != NULL && block->method != NULL) {
        return block->method;
    }
    if (interfaces_get(file, name, family, "address") != NULL) {
        return "static";
    }
    return block == NULL ? NULL : strcmp(name, "lo") == 0 ? "loopback" : "manual";
}

void
interfaces_set_method(Interfaces *file, const char *name, InterfacesFamily family,
                      const char *method)
{
    Block *block = find(file, name, family);

    if (method == NULL) {
        remove_family(file, name, family);
    } else if (g_strcmp0(interfaces_method(file, name, family), method) == 0) {
        return;
    } else if (block != NULL) {
        write_head(block, method);
    } else {
        add_stanza(file, name, family, method);
    }
}

/* ------------------------------------------------------------------ auto */

bool
interfaces_is_auto(const Interfaces *file, const char *name)
{
    return g_hash_table_contains(file->autos, name);
}

/* Takes @name out of the "auto" line at @place, and removes the line if no name is left. */
static void
remove_from_auto(GPtrArray *lines, guint place, const char *name)
{
    const Line *line = lines->pdata[place];
    g_auto(GStrv) names = g_strsplit(line->value, " ", -1);
    g_autoptr(GString) left = g_string_new(line->key);

    if (!g_strv_contains((const char *const *)names, name)) {
        return;
    }
    for (char **other = names; *other != NULL; other++) {
        if (strcmp(*other, name) != 0) {
            g_string_append_printf(left, " %s", *other);
        }
    }
    if (left->len > strlen(line->key)) {
        replace_line(lines, place, left->str);
    } else {
        disable_strays(lines, place + 1);
        g_ptr_array_remove_index(lines, place);
    }
}

void
interfaces_set_auto(Interfaces *file, const char *name, bool on)
{
    if (interfaces_is_auto(file, name) == on) {
        return;
    }
    if (on) {
        g_autofree char *raw = g_strdup_printf("auto %s", name);
        guint place = file->blocks->len;

        if (interfaces_has(file, name)) {
            g_ptr_array_find(file->blocks, stanzas_of(file, name)->pdata[0], &place);
        }
        Block *block = interfaces_block_add(file, (int)place, NULL, INTERFACES_IPV4);
        g_ptr_array_add(block->lines, interfaces_line_new(raw));
        g_hash_table_add(file->autos, g_strdup(name));
        return;
    }
    for (guint i = 0; i < file->blocks->len; i++) {
        const Block *block = file->blocks->pdata[i];
        for (guint j = block->name == NULL ? block->lines->len : 0; j > 0; j--) {
            if (interfaces_line_is_auto(block->lines->pdata[j - 1])) {
                remove_from_auto(block->lines, j - 1, name);
            }
        }
    }
    g_hash_table_remove(file->autos, name);
}

/* ------------------------------------------------------------------ comparing */

/* (transfer full): what the stanzas of @name mean, free of their spelling */
static char *
meaning(const Interfaces *file, const char *name)
{
    const GPtrArray *stanzas = stanzas_of(file, name);
    GString *text = g_string_new(NULL);

    for (InterfacesFamily family = INTERFACES_IPV4; family <= INTERFACES_IPV6; family++) {
        const char *method = interfaces_method(file, name, family);

        g_string_append_printf(text, "%s\n", method != NULL ? method : "");
        for (guint i = 0; i < stanzas->len; i++) {
            const Block *block = stanzas->pdata[i];
            for (guint j = 0; block->family == family && j < block->lines->len; j++) {
                const Line *line = block->lines->pdata[j];
                if (line->key != NULL) {
                    g_string_append_printf(text, "\t%s %s\n", line->key, line->value);
                }
            }
        }
    }
    return g_string_free(text, FALSE);
}

bool
interfaces_same(const Interfaces *a, const Interfaces *b, const char *name)
{
    g_autofree char *left = meaning(a, name);
    g_autofree char *right = meaning(b, name);

    return strcmp(left, right) == 0 && interfaces_is_auto(a, name) == interfaces_is_auto(b, name);
}
