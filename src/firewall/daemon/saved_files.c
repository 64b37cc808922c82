#include "firewall/daemon/saved_files.h"
#include <string.h>
#include <unistd.h>
#include "firewall/load.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

/* {"sequence": N, "files": {PATH: {"version", "text", "good", "held"}}}, as in FwSource. The texts
 * are escaped as in C, because they need not be UTF-8. */
#define SAVED_FILE Q_STATE_DIR "/firewall-files.json"

enum { SAVED_BYTES_MAX = 256 << 20 };

struct FwSavedFiles {
    CfsClient *cfs;
    JsonObject *files;
    int64_t sequence; /* /etc/pve has these files, or newer ones, from this update on */
    bool in_use;
    bool must_write; /* even if the files are the same */
    bool failing;    /* and that was logged */
};

static bool
protects_host(const FwInputs *inputs, const char *path)
{
    g_autofree char *owner = NULL;
    FwFileKind kind;

    return fw_path_parse(path, &kind, &owner) && kind != FW_FILE_GUEST
           && (kind != FW_FILE_HOST || strcmp(owner, inputs->node) == 0);
}

/* ------------------------------------------------------------------ loading */

/* @file: (nullable). Returns: (transfer full) (nullable) */
static char *
get_text(JsonObject *file, const char *name)
{
    const char *escaped = file != NULL ? q_json_string(file, name, NULL) : NULL;

    return escaped != NULL ? g_strcompress(escaped) : NULL;
}

static void
replace_files(FwInputs *inputs, JsonObject *files)
{
    g_autoptr(GList) known =
        g_list_concat(g_hash_table_get_keys(inputs->sources), json_object_get_members(files));
    /* Copies, because a source that becomes empty is freed with its path. */
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);

    for (const GList *path = known; path != NULL; path = path->next) {
        if (protects_host(inputs, path->data)) {
            g_ptr_array_add(paths, g_strdup(path->data));
        }
    }
    for (guint i = 0; i < paths->len; i++) {
        JsonObject *file = q_json_object(files, paths->pdata[i]);
        g_autofree char *text = get_text(file, "text");
        g_autofree char *good = get_text(file, "good");
        g_autofree char *held = get_text(file, "held");

        fw_inputs_set_text(inputs, paths->pdata[i], text);
        fw_inputs_set_good(inputs, paths->pdata[i], good);
        fw_inputs_set_held(inputs, paths->pdata[i], held);
    }
}

FwInputs *
fw_saved_files_load(FwSavedFiles *saved, GError **error)
{
    /* First, so that the files are at least as new as its sequence. */
    g_autoptr(JsonObject) quorum =
        cfs_client_call(saved->cfs, "quorum", NULL, CFS_TIMEOUT_MS, error);
    FwInputs *inputs = quorum != NULL ? fw_load(saved->cfs, error) : NULL;

    if (inputs == NULL) {
        return NULL;
    }
    bool is_older = q_json_int(quorum, "sequence", 0) < saved->sequence;
    saved->in_use = is_older && !q_json_bool(quorum, "quorate", false);
    if (saved->in_use) {
        replace_files(inputs, saved->files);
    } else if (is_older) {
        saved->must_write = true; /* another database, as after a join or a restore */
    }
    return inputs;
}

bool
fw_saved_files_in_use(const FwSavedFiles *saved)
{
    return saved->in_use;
}

/* ------------------------------------------------------------------ saving */

/* @text: (nullable) */
static void
set_text(JsonObject *file, const char *name, const char *text)
{
    g_autofree char *escaped = text != NULL ? g_strescape(text, "\n\t\"") : NULL;

    q_json_set_optional(file, name, escaped);
}

/* With the versions, a file that has returned to an earlier text also counts as changed. */
static JsonObject *
files_of(const FwInputs *inputs)
{
    JsonObject *files = json_object_new();
    GHashTableIter iter;
    gpointer path, value;

    g_hash_table_iter_init(&iter, inputs->sources);
    while (g_hash_table_iter_next(&iter, &path, &value)) {
        const FwSource *source = value;

        if (protects_host(inputs, path)) {
            JsonObject *file = q_json_with_int("version", (int64_t)source->text_version);

            set_text(file, "text", source->text);
            set_text(file, "good", source->good);
            set_text(file, "held", source->held);
            json_object_set_object_member(files, path, file);
        }
    }
    return files;
}

static bool
write_copy(FwSavedFiles *saved, JsonObject *files, GError **error)
{
    /* Not the sequence of the last notification: the files may have been read after later updates.
     */
    g_autoptr(JsonObject) quorum =
        cfs_client_call(saved->cfs, "quorum", NULL, CFS_TIMEOUT_MS, error);

    if (quorum == NULL) {
        return false;
    }
    saved->sequence = q_json_int(quorum, "sequence", 0);
    json_object_unref(saved->files);
    saved->files = json_object_ref(files);

    g_autoptr(JsonObject) copy = q_json_with_int("sequence", saved->sequence);
    json_object_set_object_member(copy, "files", json_object_ref(files));
    g_autofree char *text = q_json_object_text(copy, Q_JSON_COMPACT);
    q_file_forget_attempts(SAVED_FILE);
    return q_file_write_atomic(SAVED_FILE, text, strlen(text), 0600, error);
}

void
fw_saved_files_update(FwSavedFiles *saved, const FwInputs *inputs)
{
    g_autoptr(JsonObject) files = files_of(inputs);
    g_autoptr(GError) error = NULL;

    if (saved->in_use || (!saved->must_write && json_object_equal(files, saved->files))) {
        return;
    }
    if (!write_copy(saved, files, &error) && !saved->failing) {
        q_warn("cannot save the firewall's files for a boot without quorum: %s", error->message);
    }
    saved->must_write = saved->failing = error != NULL;
}

FwSavedFiles *
fw_saved_files_new(CfsClient *cfs)
{
    FwSavedFiles *saved = g_new0(FwSavedFiles, 1);
    g_autoptr(GError) error = NULL;
    g_autofree char *text = access(SAVED_FILE, F_OK) == 0
                                ? q_file_read(SAVED_FILE, SAVED_BYTES_MAX, NULL, &error)
                                : NULL;
    g_autoptr(JsonObject) copy = text != NULL ? q_json_parse_object(text, -1, &error) : NULL;
    JsonObject *files = copy != NULL ? q_json_object(copy, "files") : NULL;

    if (error != NULL) {
        q_warn("ignoring " SAVED_FILE ": %s", error->message);
    }
    saved->cfs = cfs;
    saved->files = files != NULL ? json_object_ref(files) : json_object_new();
    saved->sequence = files != NULL ? q_json_int(copy, "sequence", 0) : 0;
    saved->must_write = error != NULL;
    return saved;
}

void
fw_saved_files_free(FwSavedFiles *saved)
{
    json_object_unref(saved->files);
    g_free(saved);
}
