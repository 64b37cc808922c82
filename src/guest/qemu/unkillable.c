#include "guest/qemu/unkillable.h"
#include <sys/stat.h>
#include <unistd.h>
#include "sys/file.h"
#include "sys/paths.h"

/* A note is a symbolic link named after the VMID, whose target is the error of the kill. */
#define NOTE_DIR Q_RUN_DIR "/unkillable"

static char *
note_path(uint32_t vmid)
{
    return g_strdup_printf(NOTE_DIR "/%u", vmid);
}

void
guest_unkillable_note(uint32_t vmid, const char *why)
{
    g_autofree char *path = note_path(vmid);

    mkdir(NOTE_DIR, 0700);
    (void)!symlink(why, path); /* an earlier note stays */
}

void
guest_unkillable_forget(uint32_t vmid)
{
    g_autofree char *path = note_path(vmid);

    unlink(path);
}

GHashTable *
guest_unkillable_read(GHashTable *present)
{
    g_autoptr(GArray) vmids = q_dir_numbers(NOTE_DIR, "");
    GHashTable *notes = NULL;

    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        g_autofree char *sid = g_strdup_printf("vm:%u", vmid);
        g_autofree char *path = note_path(vmid);
        g_autofree char *why = g_file_read_link(path, NULL);

        if (!g_hash_table_contains(present, sid)) {
            unlink(path);
        } else if (why != NULL) {
            if (notes == NULL) {
                notes = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
            }
            g_hash_table_insert(notes, g_steal_pointer(&sid), g_steal_pointer(&why));
        }
    }
    return notes;
}
