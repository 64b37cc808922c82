#include "storage/core/media.h"
#include <string.h>
#include "base/property_string.h"

/* Hosts differ in whether these are file systems of their own. */
#define SYSTEM_MOUNTS                                                                              \
    "/ /home /mnt /opt /root /run /srv /tmp /usr /var /var/lib /var/lib/vz /var/tmp"
#define VOLATILE_MOUNTS "/run /tmp /dev/shm" /* empty after each boot */

/* ------------------------------------------------------------------ the file */

static bool
is_line_of(const char *line, const char *id)
{
    return g_str_has_prefix(line, id) && line[strlen(id)] == ' ';
}

JsonObject *
storage_media_entry(const char *text, const char *id)
{
    for (const char *line = text; *line != '\0';) {
        size_t length = strcspn(line, "\n"), skipped = strlen(id) + 1;
        JsonObject *entry = is_line_of(line, id)
                                ? q_json_parse_object(line + skipped, length - skipped, nullptr)
                                : nullptr;

        if (entry != nullptr) {
            return entry;
        }
        line += length + (line[length] == '\n');
    }
    return json_object_new();
}

static void
append_entry(GString *text, const char *id, JsonObject *entry)
{
    g_autofree char *json = q_json_object_text(entry, Q_JSON_COMPACT);

    g_string_append_printf(text, "%s %s\n", id, json);
}

char *
storage_media_with(const char *text, const char *id, JsonObject *entry)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    GString *result = g_string_new(nullptr);

    for (char **line = lines; *line != nullptr; line++) {
        if (**line != '\0' && !is_line_of(*line, id)) {
            g_string_append_printf(result, "%s\n", *line);
        } else if (**line != '\0' && entry != nullptr) {
            append_entry(result, id, g_steal_pointer(&entry));
        }
    }
    if (entry != nullptr) {
        append_entry(result, id, entry);
    }
    return g_string_free(result, FALSE);
}

char *
storage_media_with_row(const char *text, const char *id, const char *node, JsonObject *row)
{
    g_autoptr(JsonObject) entry = storage_media_entry(text, id);

    if (q_json_object(entry, "nodes") == nullptr) {
        json_object_set_object_member(entry, "nodes", json_object_new());
    }
    json_object_set_object_member(q_json_object(entry, "nodes"), node, json_object_ref(row));
    return storage_media_with(text, id, entry);
}

JsonObject *
storage_media_row(JsonObject *entry, const char *node)
{
    JsonObject *nodes = q_json_object(entry, "nodes");

    return nodes != nullptr ? q_json_object(nodes, node) : nullptr;
}

GPtrArray *
storage_media_nodes(JsonObject *entry)
{
    JsonObject *nodes = q_json_object(entry, "nodes");
    g_autoptr(GList) names = nodes != nullptr ? json_object_get_members(nodes) : nullptr;
    GPtrArray *found = g_ptr_array_new();

    names = g_list_sort(names, (GCompareFunc)strcmp);
    for (GList *name = names; name != nullptr; name = name->next) {
        if (q_json_object(nodes, name->data) != nullptr) {
            g_ptr_array_add(found, name->data);
        }
    }
    return found;
}

/* Returns: "" if the node has no row, or its row lacks @name */
static const char *
field_of(JsonObject *entry, const char *node, const char *name)
{
    JsonObject *row = storage_media_row(entry, node);

    return row != nullptr ? q_json_string(row, name, "") : "";
}

static bool
is_system_mount(const char *mount)
{
    return *mount == '\0' || q_is_word_of(SYSTEM_MOUNTS, mount);
}

char *
storage_media_without_node(const char *text, const char *node, bool keeps_disks)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    GString *result = g_string_new(nullptr);

    for (char **line = lines; *line != nullptr; line++) {
        g_autofree char *id = g_strndup(*line, strcspn(*line, " "));
        g_autoptr(JsonObject) entry = storage_media_entry(*line, id);

        if (storage_media_row(entry, node) != nullptr
            && (!keeps_disks || is_system_mount(field_of(entry, node, "mount")))) {
            json_object_remove_member(q_json_object(entry, "nodes"), node);
        }
        if (json_object_get_size(entry) > 0) {
            append_entry(result, id, entry);
        }
    }
    return g_string_free(result, FALSE);
}

void
storage_media_keep_mounts(JsonObject *entry, JsonObject *old, const char *path)
{
    g_autoptr(GPtrArray) nodes = storage_media_nodes(old);

    for (guint i = 0; i < nodes->len; i++) {
        const char *mount = field_of(old, nodes->pdata[i], "mount");
        bool holds_path = path == nullptr
                          || (g_str_has_prefix(path, mount)
                              && (path[strlen(mount)] == '\0' || path[strlen(mount)] == '/'));

        if (is_system_mount(mount) || !holds_path) {
            continue;
        }
        if (q_json_object(entry, "nodes") == nullptr) {
            json_object_set_object_member(entry, "nodes", json_object_new());
        }
        json_object_set_object_member(q_json_object(entry, "nodes"), nodes->pdata[i],
                                      q_json_with_string("mount", mount));
    }
}

/* ------------------------------------------------------------------ the verdict */

typedef struct {
    bool exist, have_mark;
    bool have_this_mark;
    const char *mount; /* (nullable): one that is not of the system */
} Peers;

static Peers
find_peers(JsonObject *entry, const char *node, const char *mark)
{
    g_autoptr(GPtrArray) names = storage_media_nodes(entry);
    Peers peers = {};

    for (guint i = 0; i < names->len; i++) {
        const char *id = field_of(entry, names->pdata[i], "id");
        const char *mount = field_of(entry, names->pdata[i], "mount");

        if (strcmp(names->pdata[i], node) == 0) {
            continue;
        }
        peers.exist = true;
        peers.have_mark |= *id != '\0';
        peers.have_this_mark |= *id != '\0' && strcmp(id, mark) == 0;
        peers.mount = is_system_mount(mount) ? peers.mount : mount;
    }
    return peers;
}

/* Whether the path now lies on a file system above the mount point @expected. */
static bool
is_unmounted(const char *expected, const char *mount)
{
    size_t length = strlen(mount);

    return strlen(expected) > length && g_str_has_prefix(expected, mount)
           && (length == 1 || expected[length] == '/');
}

bool
storage_media_is_expected(JsonObject *entry, const char *node, const MediumFacts *facts)
{
    if (*facts->id == '\0' || strcmp(field_of(entry, node, "id"), facts->id) != 0) {
        return false;
    }
    /* A directory that was copied to a new disk keeps its mark, which is older than the copy's. */
    int64_t marked_s = q_json_int(storage_media_row(entry, node), "marked", 0);
    return is_unmounted(field_of(entry, node, "mount"), facts->mount) ? facts->marked_s == marked_s
                                                                      : facts->marked_s >= marked_s;
}

static MediumVerdict
judge_recorded(JsonObject *row, const Peers *peers, const MediumFacts *facts)
{
    const char *mount = q_json_string(row, "mount", "");
    bool unmounted = is_unmounted(mount, facts->mount);

    if (*q_json_string(row, "id", "") == '\0') {
        return unmounted && !facts->has_volumes ? MEDIUM_UNMOUNTED : MEDIUM_NEW;
    }
    /* Another node has adopted this medium for all, or a file system has been mounted late. */
    bool is_other = strcmp(q_json_string(row, "id", ""), facts->id) != 0;
    if ((is_other && facts->is_shared && peers->have_this_mark) || facts->left_empty) {
        return MEDIUM_NEW;
    }
    if (strcmp(mount, facts->mount) == 0 && q_is_word_of(VOLATILE_MOUNTS, mount)) {
        return MEDIUM_NEW;
    }
    return unmounted ? MEDIUM_UNMOUNTED : MEDIUM_OTHER;
}

static MediumVerdict
judge_first(bool is_added, const Peers *peers, const MediumFacts *facts)
{
    bool is_plain = is_system_mount(facts->mount);
    bool lacks_mount = is_plain && peers->mount != nullptr && !facts->is_default_dir;
    bool lacks_mark = facts->is_shared && (peers->have_mark || (peers->exist && is_plain));

    if (peers->have_this_mark || facts->has_volumes) {
        return MEDIUM_NEW;
    }
    if (lacks_mount || lacks_mark) {
        if (!is_added && facts->was_used) {
            return MEDIUM_UNPROVEN; /* it has worked before the upgrade */
        }
        return lacks_mount ? MEDIUM_UNMOUNTED : MEDIUM_NOT_SHARED;
    }
    return is_added || !is_plain || facts->is_default_dir || *facts->id != '\0' || peers->have_mark
               ? MEDIUM_NEW
               : MEDIUM_UNPROVEN;
}

MediumVerdict
storage_media_judge(JsonObject *entry, const char *node, const MediumFacts *facts)
{
    if (storage_media_is_expected(entry, node, facts)) {
        return MEDIUM_EXPECTED;
    }
    JsonObject *row = storage_media_row(entry, node);
    Peers peers = find_peers(entry, node, facts->id);

    return row != nullptr ? judge_recorded(row, &peers, facts)
                          : judge_first(q_json_bool(entry, "added", false), &peers, facts);
}

MediumVerdict
storage_media_judge_pool(JsonObject *entry, const char *node, const MediumFacts *facts)
{
    const char *expected = field_of(entry, node, "id");

    if (strcmp(expected, facts->id) == 0) {
        return MEDIUM_EXPECTED;
    }
    return *expected == '\0' || !facts->has_volumes
                   || (facts->is_shared && find_peers(entry, node, facts->id).have_this_mark)
               ? MEDIUM_NEW
               : MEDIUM_OTHER;
}

bool
medium_verdict_refuses(MediumVerdict verdict)
{
    return verdict >= MEDIUM_UNMOUNTED;
}

static const char *const verdict_names[] = {
    [MEDIUM_EXPECTED] = "expected",   [MEDIUM_NEW] = "new",     [MEDIUM_UNPROVEN] = "unproven",
    [MEDIUM_UNMOUNTED] = "unmounted", [MEDIUM_OTHER] = "other", [MEDIUM_NOT_SHARED] = "not-shared",
};

const char *
medium_verdict_name(MediumVerdict verdict)
{
    return verdict_names[verdict];
}

MediumVerdict
medium_verdict_parse(const char *name)
{
    for (size_t i = 0; i < G_N_ELEMENTS(verdict_names); i++) {
        if (strcmp(verdict_names[i], name) == 0) {
            return (MediumVerdict)i;
        }
    }
    return MEDIUM_EXPECTED;
}

bool
storage_media_may_lack_mount(JsonObject *entry, const char *node)
{
    JsonObject *row = storage_media_row(entry, node);

    return !q_json_bool(entry, "added", false) && is_system_mount(field_of(entry, node, "mount"))
           && (row == nullptr || !q_json_bool(row, "plain", false));
}

const char *
storage_media_mount(JsonObject *entry, const char *node)
{
    const char *own = field_of(entry, node, "mount");

    return *own != '\0' ? own : find_peers(entry, node, "").mount;
}

char *
medium_adopt_command(MediumVerdict verdict, const char *id, const char *node)
{
    bool needs_force = verdict == MEDIUM_UNMOUNTED || verdict == MEDIUM_NOT_SHARED;

    return g_strdup_printf("pvesm adopt %s --node %s%s", id, node, needs_force ? " --force 1" : "");
}

/* ------------------------------------------------------------------ two nodes */

static bool
lacks_sign(JsonObject *entry, const char *node, const char *signer)
{
    JsonArray *lacks = q_json_array(storage_media_row(entry, node), "lacks");

    for (guint i = 0; lacks != nullptr && i < json_array_get_length(lacks); i++) {
        if (g_strcmp0(q_json_string_at(lacks, i), signer) == 0) {
            return true;
        }
    }
    return false;
}

static bool
are_marked(JsonObject *entry, const char *node, const char *other)
{
    return *field_of(entry, node, "id") != '\0' && *field_of(entry, other, "id") != '\0';
}

bool
storage_media_differ(JsonObject *entry, const char *node, const char *other)
{
    return are_marked(entry, node, other)
           && (strcmp(field_of(entry, node, "id"), field_of(entry, other, "id")) != 0
               || lacks_sign(entry, node, other) || lacks_sign(entry, other, node));
}

/* Files that were copied both ways pass for signs, but each copy of the mark has its own ctime. */
bool
storage_media_are_same(JsonObject *entry, const char *node, const char *other)
{
    return are_marked(entry, node, other) && !storage_media_differ(entry, node, other)
           && q_json_int(storage_media_row(entry, node), "marked", 0)
                  == q_json_int(storage_media_row(entry, other), "marked", 0)
           && q_json_bool(storage_media_row(entry, node), "signed", false)
           && q_json_bool(storage_media_row(entry, other), "signed", false);
}
