#include "guest/qemu/frozen.h"
#include <errno.h>
#include <stdio.h>
#include "sys/file.h"

enum { NOTE_MAX_BYTES = 16 * 1024 * 1024 };

HaSuspensionNote *
guest_frozen_note(void)
{
    g_autofree char *text = q_file_read(GUEST_FROZEN_NOTE, NOTE_MAX_BYTES, NULL, NULL);

    return ha_suspension_note_parse(text);
}

bool
guest_frozen_save(const HaSuspensionNote *note, GError **error)
{
    g_autofree char *text = ha_suspension_note_text(note);

    /* Without fsync: the lease thread calls this, and the note need not outlive the boot. */
    return g_file_set_contents_full(GUEST_FROZEN_NOTE ".new", text, -1, G_FILE_SET_CONTENTS_NONE,
                                    0644, error)
           && (rename(GUEST_FROZEN_NOTE ".new", GUEST_FROZEN_NOTE) == 0
               || q_set_error_errno(error, errno, "cannot write " GUEST_FROZEN_NOTE));
}

const HaSuspended *
guest_frozen_find(const HaSuspensionNote *note, uint32_t vmid)
{
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);

    return ha_suspension_note_holds(note, sid);
}

bool
guest_is_frozen(uint32_t vmid)
{
    g_autoptr(HaSuspensionNote) note = guest_frozen_note();

    return guest_frozen_find(note, vmid) != NULL;
}

char *
guest_frozen_text(uint32_t vmid)
{
    g_autoptr(HaSuspensionNote) note = guest_frozen_note();
    const HaSuspended *vm = guest_frozen_find(note, vmid);

    if (vm == NULL) {
        return NULL;
    }
    g_autoptr(GDateTime) time = g_date_time_new_from_unix_local(vm->since_s);
    g_autofree char *since = time != NULL ? g_date_time_format(time, "%F %T") : g_strdup("?");
    return g_strdup_printf("suspended since %s because this node lost its HA lease; %s", since,
                           ha_suspension_outlook(note, vm));
}

bool
guest_check_not_frozen(uint32_t vmid, GError **error)
{
    g_autofree char *text = guest_frozen_text(vmid);

    return text == NULL || q_set_error(error, Q_ERROR_BUSY, "VM %u is %s", vmid, text);
}

bool
guest_check_frozen_killable(uint32_t vmid, GError **error)
{
    g_autoptr(HaSuspensionNote) note = guest_frozen_note();
    const HaSuspended *vm = guest_frozen_find(note, vmid);

    return vm == NULL || vm->block != HA_BLOCK_KERNEL
           || q_set_error(error, Q_ERROR_BUSY,
                          "cannot stop VM %u: it is suspended with writes pending in the kernel, "
                          "which only a reset of this node discards; wait for quorum, or reset "
                          "the node",
                          vmid);
}
