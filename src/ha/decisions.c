#include "ha/decisions.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <glib/gstdio.h>
#include <unistd.h>
#include "ha/core/insight/event_sentence.h"
#include "sys/background.h"
#include "sys/fd.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

#define FOLDER Q_STATE_DIR "/decision-record"
#define FILES "*.jsonl"

enum {
    KEPT = 1000,          /* decisions */
    FILE_DECISIONS = 100, /* in one file: it goes as a whole, so one more file than needed stays */
    FILE_BYTES = 4 << 20,
    TOTAL_BYTES = 64 << 20,
    QUEUE_BYTES = 16 << 20,
};

struct HaDecisions {
    char *folder;
    guint in_file; /* 0: the next decision begins a file */
    gsize bytes;
    uint64_t newest;      /* number of the newest decision */
    HaRecorder *recorder; /* borrowed */
    QBackground *writer;  /* the master must not wait for its disk */
    int failed;           /* atomic: the writer needs a new file */

    /* Of the writer. */
    int fd;          /* -1: it drops decisions until one begins a file */
    uint64_t number; /* of the decision that it writes */
    bool complained;
};

typedef struct {
    uint64_t number;
    bool begins_file;
    size_t length;
    char text[];
} Line;

static void
complain(HaDecisions *decisions, const char *what)
{
    if (!decisions->complained) {
        q_warn("%s: %s: %s; decisions are not recorded", decisions->folder, what,
               g_strerror(errno));
        decisions->complained = true;
    }
}

/* Names are the number of the first decision in them: ten digits sort as numbers do. */
static guint64
first_number(const char *name)
{
    return g_ascii_strtoull(name, NULL, 10);
}

static goffset
file_size(const HaDecisions *decisions, const char *name)
{
    g_autofree char *path = g_build_filename(decisions->folder, name, NULL);
    GStatBuf info;

    return g_stat(path, &info) == 0 ? info.st_size : 0;
}

/* Whatever is older than the last KEPT, or too much with what is to come. The newest file
 * always stays. */
static void
remove_old(HaDecisions *decisions, size_t coming_bytes)
{
    g_autoptr(GPtrArray) names = q_dir_names(decisions->folder, FILES);
    goffset total = (goffset)coming_bytes;

    for (guint i = names->len; i-- > 0;) {
        bool newest = i + 1 == names->len;
        guint64 end = newest ? decisions->number + 1 : first_number(names->pdata[i + 1]);
        total += file_size(decisions, names->pdata[i]);
        if (newest || (end + KEPT > decisions->number + 1 && total <= TOTAL_BYTES)) {
            continue;
        }
        g_autofree char *path = g_build_filename(decisions->folder, names->pdata[i], NULL);
        unlink(path);
    }
}

static bool
begin_file(HaDecisions *decisions)
{
    g_autofree char *name = g_strdup_printf("%010" G_GUINT64_FORMAT ".jsonl", decisions->number);
    g_autofree char *path = g_build_filename(decisions->folder, name, NULL);

    if (g_mkdir_with_parents(decisions->folder, 0700) != 0) {
        complain(decisions, "cannot be made");
        return false;
    }
    decisions->fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (decisions->fd < 0) {
        complain(decisions, name);
        return false;
    }
    return true;
}

static void
close_file(HaDecisions *decisions)
{
    if (decisions->fd >= 0) {
        close(decisions->fd);
    }
    decisions->fd = -1;
}

static void
write_line(gpointer job, gpointer data)
{
    g_autofree Line *line = job;
    HaDecisions *decisions = data;

    decisions->number = line->number;
    if (line->begins_file) {
        close_file(decisions);
        begin_file(decisions);
    }
    if (decisions->fd >= 0) {
        remove_old(decisions, line->length);
        if (q_write_all(decisions->fd, line->text, line->length)) {
            decisions->complained = false;
            return;
        }
        complain(decisions, "cannot be written");
        close_file(decisions);
    }
    g_atomic_int_set(&decisions->failed, 1);
}

/* The recorder begins each file with a base: a line that tells only changes never comes first. */
static void
keep(const char *text, size_t length, gpointer data)
{
    HaDecisions *decisions = data;
    Line *line = g_malloc(sizeof *line + length);

    *line = (Line){ ++decisions->newest, decisions->in_file == 0, length };
    memcpy(line->text, text, length);
    bool lost = g_atomic_int_exchange(&decisions->failed, 0) != 0 && !line->begins_file;
    if (!q_background_push(decisions->writer, line, length)) {
        g_free(line);
        lost = true;
    }
    /* A base does not count: in a large cluster, every decision would then begin a file. */
    decisions->bytes += decisions->in_file > 0 ? length : 0;
    if (++decisions->in_file >= FILE_DECISIONS || decisions->bytes >= FILE_BYTES || lost) {
        decisions->in_file = 0;
        decisions->bytes = 0;
        ha_recorder_begin_anew(decisions->recorder);
    }
}

/* ------------------------------------------------------------------ reading */

static bool
is_about(JsonObject *event, const char *sid)
{
    return sid == NULL || g_strcmp0(q_json_string(event, "sid", NULL), sid) == 0;
}

/* "service-recovered: from node3, to node1": the event's name and fields, in their order. */
static char *
event_words(JsonObject *event)
{
    static const char *const hidden[] = { "t", "by", "event", "level", "text", NULL };
    GString *out = g_string_new(q_json_string(event, "event", ""));
    g_autoptr(GList) members = json_object_get_members(event);
    const char *text = q_json_string(event, "text", NULL);

    for (GList *item = members; item != NULL; item = item->next) {
        JsonNode *value = json_object_get_member(event, item->data);
        if (g_strv_contains(hidden, item->data) || JSON_NODE_HOLDS_NULL(value)) {
            continue;
        }
        g_autofree char *shown =
            JSON_NODE_HOLDS_VALUE(value) && json_node_get_value_type(value) == G_TYPE_STRING
                ? json_node_dup_string(value)
                : q_json_text(value, Q_JSON_COMPACT);
        g_string_append_printf(out, " %s=%s", (char *)item->data, shown);
    }
    if (text != NULL) {
        g_string_append_printf(out, ": %s", text);
    }
    return g_string_free(out, FALSE);
}

static JsonArray *
sentences_of(JsonArray *events, const char *master)
{
    JsonArray *sentences = json_array_new();

    for (guint i = 0; i < json_array_get_length(events); i++) {
        g_autofree char *text = ha_event_sentence(json_array_get_object_element(events, i), master);
        json_array_add_string_element(sentences, text);
    }
    return sentences;
}

static void
add_line(JsonArray *rows, const char *text, const char *sid)
{
    g_autoptr(JsonObject) line = q_json_parse_object(text, -1, NULL);
    JsonArray *events = line != NULL ? q_json_array(line, "events") : NULL;
    JsonArray *words = json_array_new(), *data = json_array_new();
    const char *outcome = events != NULL ? q_json_string(line, "outcome", "") : "";
    int64_t count = events != NULL ? json_array_get_length(events) : 0;

    if (strcmp(outcome, HA_DECISION_REFUSED) == 0) {
        count = MIN(count, q_json_int(line, "independent", 0));
    }
    for (guint i = 0; i < count; i++) {
        JsonObject *event = json_array_get_object_element(events, i);
        if (event != NULL && is_about(event, sid)) {
            g_autofree char *shown = event_words(event);
            json_array_add_string_element(words, shown);
            json_array_add_object_element(data, json_object_ref(event));
        }
    }
    if (json_array_get_length(words) == 0) {
        json_array_unref(words);
        json_array_unref(data);
        return;
    }
    JsonObject *row = json_object_new();
    json_object_set_int_member(row, "n", q_json_int(line, "n", 0));
    json_object_set_int_member(row, "at_s", q_json_int(line, "at_s", 0));
    json_object_set_string_member(row, "node", q_json_string(line, "node", ""));
    if (strcmp(outcome, HA_DECISION_UNKNOWN) == 0) {
        json_object_set_int_member(row, "unconfirmed", 1);
    }
    json_object_set_array_member(row, "events", words);
    json_object_set_array_member(row, "data", data);
    json_object_set_array_member(row, "sentences",
                                 sentences_of(data, q_json_string(line, "node", "")));
    json_array_add_object_element(rows, row);
}

JsonArray *
ha_decisions_read(const char *folder, const char *sid, guint limit)
{
    JsonArray *rows = json_array_new();
    g_autoptr(GPtrArray) names = q_dir_names(folder != NULL ? folder : FOLDER, FILES);

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *path =
            g_build_filename(folder != NULL ? folder : FOLDER, names->pdata[i], NULL);
        g_autofree char *text = NULL;
        if (!g_file_get_contents(path, &text, NULL, NULL)) {
            continue; /* removed meanwhile: it was too old */
        }
        g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
        for (int k = 0; lines[k] != NULL; k++) {
            if (lines[k][0] != '\0') {
                add_line(rows, lines[k], sid);
            }
        }
    }
    while (json_array_get_length(rows) > limit) {
        json_array_remove_element(rows, 0);
    }
    return rows;
}

/* Appends the whole lines of a file up to number @last. Returns: the number of the last of them */
static uint64_t
export_file(const char *folder, const char *name, uint64_t last, GString *out)
{
    g_autofree char *path = g_build_filename(folder, name, NULL);
    g_autofree char *text = NULL;
    uint64_t number = first_number(name) - 1;

    if (!g_file_get_contents(path, &text, NULL, NULL)
        || !g_str_has_prefix(text, HA_DECISION_BEGIN)) {
        return 0;
    }
    const char *line = text;
    for (const char *end; number < last && (end = strchr(line, '\n')) != NULL; number++) {
        line = end + 1;
    }
    g_string_append_len(out, text, line - text);
    return number;
}

char *
ha_decisions_export(const char *folder, uint64_t first, uint64_t last, GError **error)
{
    g_autoptr(GPtrArray) names = q_dir_names(folder != NULL ? folder : FOLDER, FILES);
    g_autoptr(GString) out = g_string_new(NULL);
    uint64_t reached = 0;

    for (guint i = 0; i < names->len && first_number(names->pdata[i]) <= last; i++) {
        if (i + 1 == names->len || first_number(names->pdata[i + 1]) > first) {
            uint64_t number =
                export_file(folder != NULL ? folder : FOLDER, names->pdata[i], last, out);
            reached = MAX(reached, number);
        }
    }
    if (reached < first) {
        q_set_error(error, Q_ERROR_NOT_FOUND,
                    "no such decision is recorded on this node: see 'ha-manager history'");
        return NULL;
    }
    return g_string_free(g_steal_pointer(&out), FALSE);
}

/* ------------------------------------------------------------------ the record */

/* Numbers go on where an earlier process ended; its last file stays as it is. */
static uint64_t
last_number(const char *folder)
{
    g_autoptr(GPtrArray) names = q_dir_names(folder, FILES);

    if (names->len == 0) {
        return 0;
    }
    g_autofree char *path = g_build_filename(folder, names->pdata[names->len - 1], NULL);
    g_autofree char *text = NULL;
    guint64 number = first_number(names->pdata[names->len - 1]) - 1;
    if (g_file_get_contents(path, &text, NULL, NULL)) {
        for (const char *end = strchr(text, '\n'); end != NULL; end = strchr(end + 1, '\n')) {
            number++;
        }
    }
    return number;
}

HaDecisions *
ha_decisions_new(const char *folder)
{
    HaDecisions *decisions = g_new0(HaDecisions, 1);

    decisions->folder = g_strdup(folder != NULL ? folder : FOLDER);
    decisions->fd = -1;
    decisions->newest = last_number(decisions->folder);
    decisions->writer = q_background_new(write_line, decisions, QUEUE_BYTES);
    return decisions;
}

void
ha_decisions_free(HaDecisions *decisions)
{
    if (decisions == NULL) {
        return;
    }
    q_background_free(decisions->writer);
    close_file(decisions);
    g_free(decisions->folder);
    g_free(decisions);
}

HaRecorder *
ha_decisions_recorder(HaDecisions *decisions, HaEnv *inner)
{
    decisions->recorder = ha_recorder_new(inner, keep, decisions);
    ha_recorder_set_number(decisions->recorder, decisions->newest + 1);
    return decisions->recorder;
}
