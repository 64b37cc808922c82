#include "storage/core/disk_health.h"
#include <string.h>
#include "base/property_string.h"
#include "base/text_lines.h"

enum { ATTRIBUTE_FIELDS = 8, POOL_FIELDS = 6, DEVICE_FIELDS = 6, TREE_DEPTH_MAX = 16 };

/* (transfer full): at most @max fields between blanks; the last one holds the rest of @line */
static char **
split_fields(const char *line, guint max)
{
    g_autoptr(GStrvBuilder) fields = g_strv_builder_new();

    for (guint n = 1; *(line += strspn(line, " \t")) != '\0'; n++) {
        size_t length = n < max ? strcspn(line, " \t") : strlen(line);
        g_autofree char *field = g_strndup(line, length);

        g_strv_builder_add(fields, field);
        line += length;
    }
    return g_strv_builder_end(fields);
}

/* (nullable): the text after "@label:" */
static const char *
labelled(const char *line, const char *label)
{
    size_t length = strlen(label);

    if (g_ascii_strncasecmp(line, label, length) != 0 || line[length] != ':') {
        return NULL;
    }
    return line + length + 1 + strspn(line + length + 1, " \t");
}

/* ------------------------------------------------------------------ SMART */

static void
add_attribute(JsonArray *attributes, const char *line)
{
    g_auto(GStrv) fields = split_fields(line, ATTRIBUTE_FIELDS);

    if (g_strv_length(fields) < ATTRIBUTE_FIELDS || !g_ascii_isdigit(fields[0][0])) {
        return;
    }
    JsonObject *row = json_object_new();
    json_object_set_string_member(row, "id", fields[0]);
    json_object_set_string_member(row, "name", fields[1]);
    json_object_set_string_member(row, "flags", fields[2]);
    json_object_set_int_member(row, "value", g_ascii_strtoll(fields[3], NULL, 10));
    json_object_set_int_member(row, "normalized", g_ascii_strtoll(fields[3], NULL, 10));
    json_object_set_int_member(row, "worst", g_ascii_strtoll(fields[4], NULL, 10));
    json_object_set_int_member(row, "threshold", g_ascii_strtoll(fields[5], NULL, 10));
    json_object_set_string_member(row, "fail", fields[6]);
    json_object_set_string_member(row, "raw", fields[7]);
    json_array_add_object_element(attributes, row);
}

static const char *
health_of(const char *line)
{
    const char *word = labelled(line, "SMART overall-health self-assessment test result");

    return word != NULL ? word : labelled(line, "SMART Health Status");
}

static JsonNode *
text_wearout(char **lines)
{
    for (char **line = lines; *line != NULL; line++) {
        const char *used = labelled(*line, "Percentage Used");

        used = used != NULL ? used : labelled(*line, "Percentage used endurance indicator");
        if (used != NULL && g_ascii_isdigit(*used)) {
            /* A disk may report more than 100% used. */
            return q_json_node_int(100 - MIN(100, g_ascii_strtoll(used, NULL, 10)));
        }
    }
    return q_json_node_string("N/A");
}

JsonObject *
disk_health_smart(const char *text)
{
    g_auto(GStrv) lines = q_text_lines(text);
    g_autoptr(JsonArray) attributes = NULL;
    g_autoptr(GString) rest = g_string_new(NULL);
    JsonObject *smart = json_object_new();
    const char *health = NULL;

    for (char **line = lines; *line != NULL; line++) {
        if (attributes != NULL) {
            add_attribute(attributes, *line);
        } else if (g_str_has_prefix(*line, "ID# ATTRIBUTE_NAME")) {
            attributes = json_array_new();
        } else if (health == NULL) {
            health = health_of(*line);
        } else if (**line != '\0') {
            g_string_append_printf(rest, "%s\n", *line);
        }
    }
    json_object_set_string_member(smart, "health", health != NULL ? health : "UNKNOWN");
    if (attributes != NULL) {
        json_object_set_string_member(smart, "type", "ata");
        json_object_set_array_member(smart, "attributes", g_steal_pointer(&attributes));
    } else if (health != NULL) {
        json_object_set_string_member(smart, "type", "text");
        json_object_set_string_member(smart, "text", rest->str);
        json_object_set_member(smart, "wearout", text_wearout(lines));
    }
    return smart;
}

JsonNode *
disk_health_wearout(JsonObject *smart)
{
    /* Names in smartctl's drive database whose normalized value counts down from 100. */
    static const char *const names[] = {
        "Media_Wearout_Indicator", "SSD_Life_Left",           "Wear_Leveling_Count",
        "Percent_Lifetime_Remain", "Remaining_Lifetime_Perc", "Percent_Life_Remaining",
        "Lifetime_Left",           "Lifetime_Remaining",      "SSD_Life_Left_Perc",
        "SSD_Remaining_Life_Perc", "Remaining_Life",          "Drive_Life_Remaining%",
        "Perc_Rated_Life_Remain",
    };
    JsonArray *attributes = q_json_array(smart, "attributes");
    guint count = attributes != NULL ? json_array_get_length(attributes) : 0;

    for (size_t n = 0; n < G_N_ELEMENTS(names); n++) {
        for (guint i = 0; i < count; i++) {
            JsonObject *row = json_array_get_object_element(attributes, i);

            if (strcmp(q_json_string(row, "name", ""), names[n]) == 0) {
                return q_json_node_int(q_json_int(row, "normalized", 0));
            }
        }
    }
    return json_object_has_member(smart, "wearout") ? json_object_dup_member(smart, "wearout")
                                                    : q_json_node_string("N/A");
}

/* ------------------------------------------------------------------ ZFS */

/* "1024", "1.5K", "17%"; 0 for "-" */
static int64_t
zfs_number(const char *text)
{
    static const char units[] = "KMGTPE";
    char *end = NULL;
    double number = g_ascii_strtod(text, &end);
    const char *unit = *end != '\0' ? strchr(units, *end) : NULL;

    if (unit == NULL) {
        return g_ascii_strtoll(text, NULL, 10);
    }
    number *= (double)(INT64_C(1) << (10 * (unit - units + 1)));
    return number >= 0 && number < (double)G_MAXINT64 ? (int64_t)number : 0;
}

JsonArray *
disk_health_pools(const char *text)
{
    g_auto(GStrv) lines = q_text_lines(text);
    JsonArray *rows = json_array_new();

    for (char **line = lines; *line != NULL; line++) {
        g_auto(GStrv) fields = g_strsplit(*line, "\t", -1);

        if (g_strv_length(fields) < POOL_FIELDS) {
            continue;
        }
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "name", fields[0]);
        json_object_set_int_member(row, "size", zfs_number(fields[1]));
        json_object_set_int_member(row, "alloc", zfs_number(fields[2]));
        json_object_set_int_member(row, "free", zfs_number(fields[3]));
        json_object_set_double_member(row, "dedup", g_ascii_strtod(fields[4], NULL));
        json_object_set_string_member(row, "health", fields[5]);
        json_object_set_int_member(row, "frag", fields[6] != NULL ? zfs_number(fields[6]) : 0);
        json_array_add_object_element(rows, row);
    }
    return rows;
}

/* "sda ONLINE 0 0 0 (resilvering)", "sdb AVAIL", "spares" */
static JsonObject *
device_row(const char *line)
{
    static const char *const counters[] = { "read", "write", "cksum" };
    g_auto(GStrv) head = split_fields(line, 3);
    g_auto(GStrv) fields = split_fields(line, DEVICE_FIELDS);
    bool counts = g_strv_length(fields) >= DEVICE_FIELDS - 1 && g_ascii_isdigit(fields[2][0]);
    const char *message = counts ? fields[DEVICE_FIELDS - 1] : head[1] != NULL ? head[2] : NULL;
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "name", head[0]);
    q_json_set_optional(row, "state", head[1]);
    for (size_t i = 0; counts && i < G_N_ELEMENTS(counters); i++) {
        json_object_set_int_member(row, counters[i], zfs_number(fields[2 + i]));
    }
    json_object_set_string_member(row, "msg", message != NULL ? message : "");
    json_object_set_int_member(row, "leaf", 1);
    return row;
}

/* @path: the pool, then the last device of each level; two blanks indent a level.
 * @depth: (inout): the number of entries in @path */
static void
add_device(JsonObject **path, size_t *depth, const char *line)
{
    size_t level = MIN(strspn(line, " ") / 2 + 1, MIN(*depth, TREE_DEPTH_MAX - 1));
    JsonObject *parent = path[level - 1];

    if (!json_object_has_member(parent, "children")) {
        json_object_set_array_member(parent, "children", json_array_new());
    }
    json_object_set_int_member(parent, "leaf", 0);
    path[level] = device_row(line);
    json_array_add_object_element(q_json_array(parent, "children"), path[level]);
    *depth = level + 1;
}

/* A paragraph continues on lines that start with a tab. */
static void
append_text(JsonObject *pool, const char *key, const char *text)
{
    const char *before = q_json_string(pool, key, "");
    g_autofree char *joined = g_strjoin(*before != '\0' ? " " : "", before, text, NULL);

    json_object_set_string_member(pool, key, joined);
}

JsonObject *
disk_health_pool(const char *text)
{
    g_auto(GStrv) lines = q_text_lines(text);
    JsonObject *pool = json_object_new();
    JsonObject *path[TREE_DEPTH_MAX] = { pool };
    g_autofree char *key = NULL;
    size_t depth = 1;

    json_object_set_array_member(pool, "children", json_array_new());
    for (char **line = lines; *line != NULL; line++) {
        const char *start = *line + strspn(*line, " \t");

        if (q_matches(" *[a-z]+:( .*)?", *line)) {
            g_free(key);
            key = g_strndup(start, strcspn(start, ":"));
            start += strlen(key) + 1;
            start += strspn(start, " \t");
        }
        if (key == NULL || *start == '\0') {
            continue;
        }
        if (strcmp(key, "config") == 0 && **line == '\t' && !g_str_has_prefix(start, "NAME ")) {
            add_device(path, &depth, *line + 1);
        } else if (q_is_word_of("state status action scan errors", key)) {
            append_text(pool, key, start);
        } else if (q_is_word_of("pool scrub", key)) {
            append_text(pool, strcmp(key, "pool") == 0 ? "name" : "scan", start);
        }
    }
    if (!json_object_has_member(pool, "errors")) { /* a faulted pool has no such line */
        json_object_set_string_member(pool, "errors", "");
    }
    return pool;
}
