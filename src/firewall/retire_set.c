#include "firewall/retire_set.h"
#include <string.h>
#include "base/sorted.h"
#include "firewall/core/references.h"
#include "firewall/load.h"

enum { TRIES = 5 };

typedef struct {
    CfsClient *cfs;
    FwInputs *inputs;
    const FwFile *cluster; /* (nullable): in force */
    char *set, *note;
    void (*say)(const char *line, gpointer data);
    gpointer data;
} Retirement;

static bool
mentions_set(const Retirement *job, const char *text)
{
    g_autofree char *lower = text != NULL ? g_ascii_strdown(text, -1) : NULL;

    return lower != NULL && strstr(lower, job->set) != NULL;
}

/* Returns: (transfer full) (nullable): @text (nullable) with the rules disabled, if it has any */
static char *
without_users(const Retirement *job, FwFileKind kind, const char *text, GArray *lines)
{
    if (!mentions_set(job, text)) {
        return NULL;
    }
    g_autoptr(FwFile) file = fw_file_parse(kind, text);
    g_autoptr(FwEdit) edit = fw_edit_new(file);
    FwScope scope = fw_scope(job->inputs, file, job->cluster);

    fw_references_disable(&scope, &(FwName){ FW_REF_SET, FW_LEVEL_SDN, job->set }, job->note, edit,
                          lines);
    return fw_edit_is_empty(edit) ? NULL : fw_edit_text(edit);
}

/* A version that is in force while the file is broken, or that returns when a timer runs out. */
static bool
change_copy(const Retirement *job, FwFileKind kind, const char *path, GError **error)
{
    g_autoptr(GArray) lines = g_array_new(FALSE, FALSE, sizeof(int));
    g_autoptr(GError) cause = NULL;
    uint64_t version = CFS_ABSENT;
    g_autofree char *old = cfs_read(job->cfs, path, &version, NULL, &cause);
    g_autofree char *text = without_users(job, kind, old, lines);

    if (text == NULL) {
        return cause == NULL || cause->code == Q_ERROR_NOT_FOUND
               || q_propagate_error(error, &cause);
    }
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_if_version(txn, path, version);
    cfs_txn_write(txn, path, text);
    return cfs_txn_commit(job->cfs, txn, NULL, error);
}

static bool
change_file(const Retirement *job, const FwSource *source, GError **error)
{
    g_autoptr(GArray) lines = g_array_new(FALSE, FALSE, sizeof(int));
    g_autofree char *text = without_users(job, source->kind, source->text, lines);

    if (text == NULL) {
        return true;
    }
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_if_version(txn, source->path, source->text_version);
    cfs_txn_write(txn, source->path, text);
    if (source->held != NULL) { /* a new text would release the file */
        g_autofree char *path = fw_held_path(source->path);
        g_autofree char *marker = fw_held_text(text, source->held);

        cfs_txn_write(txn, path, marker);
    }
    if (!cfs_txn_commit(job->cfs, txn, NULL, error)) {
        return false;
    }
    for (guint i = 0; i < lines->len; i++) {
        g_autofree char *line =
            g_strdup_printf("disabled the firewall rule %s:%d, which uses the VM's IP set '%s'",
                            source->path, g_array_index(lines, int, i), job->set);

        job->say(line, job->data);
    }
    return true;
}

/* A file that is removed on trial has nothing left but the text to return to. */
static bool
change_undo_texts(const Retirement *job, GError **error)
{
    g_autoptr(GPtrArray) entries = cfs_list(job->cfs, FW_GOOD_DIR, NULL);

    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        const CfsEntry *entry = entries->pdata[i];
        g_autofree char *path = g_strconcat(FW_GOOD_DIR "/", entry->name, NULL);
        g_autofree char *good = g_str_has_suffix(path, FW_UNDO_SUFFIX)
                                    ? g_strndup(path, strlen(path) - strlen(FW_UNDO_SUFFIX))
                                    : NULL;
        g_autofree char *source = good != NULL ? fw_good_path_source(good) : NULL;
        FwFileKind kind;

        if (source != NULL && fw_path_parse(source, &kind, NULL)
            && !change_copy(job, kind, path, error)) {
            return false;
        }
    }
    return true;
}

static bool
change_all(Retirement *job, const char *own_path, GError **error)
{
    if (!fw_load_files(job->inputs, job->cfs, error)) {
        return false;
    }
    g_autofree FwSource **sources = q_sorted_values(job->inputs->sources);
    FwSource *cluster = fw_inputs_source(job->inputs, FW_CLUSTER_PATH);

    job->cluster = cluster != NULL ? fw_source_text(cluster) : NULL;
    for (FwSource **each = sources; *each != NULL; each++) {
        const FwSource *source = *each;
        g_autofree char *good = fw_good_path(source->path);

        if (strcmp(source->path, own_path) != 0
            && (!change_file(job, source, error)
                || (mentions_set(job, source->good)
                    && !change_copy(job, source->kind, good, error)))) {
            return false;
        }
    }
    return change_undo_texts(job, error);
}

bool
fw_retire_vm_set(CfsClient *cfs, uint32_t vmid, void (*say)(const char *line, gpointer data),
                 gpointer data, GError **error)
{
    g_autoptr(FwInputs) inputs = fw_inputs_new(cfs_client_node(cfs), NULL, NULL);
    g_autofree char *set = g_strdup_printf("guest-ipam-%u", vmid);
    g_autofree char *note = g_strdup_printf("VM %u was destroyed", vmid);
    g_autofree char *own_path = fw_guest_path(vmid);
    Retirement job = { cfs, inputs, NULL, set, note, say, data };

    /* quorate-netd copies each changed file to its good version at the same time. */
    for (int try = 1;; try++) {
        g_autoptr(GError) cause = NULL;

        if (change_all(&job, own_path, &cause)) {
            return true;
        }
        if (cause->code != Q_ERROR_CONFLICT || try == TRIES) {
            q_propagate_error(error, &cause);
            return q_prefix_error(error, "cannot disable the firewall rules that use '%s': ", set);
        }
    }
}
