#include "guest/config/import_hold.h"
#include <string.h>
#include "cfs/client/queries.h"
#include "guest/config/branches.h"
#include "guest/config/file.h"
#include "guest/core/drive.h"
#include "storage/volume/move_note.h"

char *
guest_import_state(CfsClient *cfs, GError **error)
{
    uint64_t version;
    char *text = cfs_read_or_empty(cfs, IMPORT_STATE_FILE, &version, error);

    return text != NULL ? g_strstrip(text) : NULL;
}

bool
guest_import_state_holds(const char *state)
{
    return state[0] != '\0' && !g_str_has_prefix(state, IMPORT_CONFIRMED);
}

bool
guest_import_check(CfsClient *cfs, GError **error)
{
    g_autofree char *state = guest_import_state(cfs, error);

    return state != NULL
           && (!guest_import_state_holds(state)
               || q_set_error(error, Q_ERROR_BUSY, IMPORT_HOLD_TEXT));
}

/* Proxmox VE has no disk history. Consent to a copy begins a branch. */
bool
guest_import_awaits_placement(CfsClient *cfs, uint32_t vmid, bool *awaits, GError **error)
{
    g_autofree char *journal = cfs_read_or_empty(cfs, IMPORT_JOURNAL_FILE, NULL, error);
    g_autofree char *line = g_strdup_printf(" priv/disk-history/%u.json\n", vmid);

    *awaits = false;
    if (journal == NULL || strstr(journal, line) == NULL) {
        return journal != NULL;
    }
    g_autoptr(DataHistory) history = guest_branches_read(cfs, vmid, NULL, error);
    *awaits = history != NULL && data_history_head(history) == 0;
    return history != NULL;
}

char *
guest_import_moved_disks(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autofree char *journal = cfs_read_or_empty(cfs, IMPORT_JOURNAL_FILE, NULL, error);
    const char *line = journal != NULL ? strstr(journal, IMPORT_ARCHIVE_TIME) : NULL;

    if (line == NULL) {
        return journal != NULL ? g_strdup("") : NULL;
    }
    int64_t archived_s = g_ascii_strtoll(line + strlen(IMPORT_ARCHIVE_TIME), NULL, 10);
    g_autofree char *node = guest_find_node(cfs, vmid, NULL);
    g_autoptr(GuestFile) file = guest_file_read(cfs, node, vmid, error);
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, error) : NULL;
    if (set == NULL) {
        return NULL;
    }
    g_autoptr(GPtrArray) images = guest_images(guest_config_main(file->config));
    GString *text = g_string_new(NULL);
    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];
        g_autofree char *to = storage_move_note_read(set, image->volume, archived_s);

        if (to != NULL) {
            g_string_append_printf(text, "%s%s was moved from '%s' to '%s' after the backup",
                                   text->len > 0 ? "; " : "", image->key, image->volume, to);
        }
    }
    return g_string_free(text, FALSE);
}
