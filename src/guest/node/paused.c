#include "guest/node/paused.h"
#include <string.h>
#include "guest/node/steward.h"
#include "guest/qemu/corrupt.h"

static const struct {
    const char *state, *cause;
    bool is_fault;
} states[] = {
    { "running", "", false },
    { "paused", "it was paused on request", false },
    { "suspended", "the guest has suspended itself to RAM", false },
    { "io-error", "a disk reported an I/O error", true },
    { "guest-panicked", "the guest's kernel has panicked", true },
    { "internal-error", "QEMU or KVM had an internal error", true },
    { "watchdog", "the guest's watchdog has fired", true },
};

static void
pause_free(gpointer data)
{
    GuestPause *pause = data;

    g_free(pause->state);
    g_free(pause->cause);
    g_free(pause->corrupt);
    g_free(pause);
}

static GuestPause *
pause_new(const char *vmid, const char *state, const char *detail)
{
    GuestPause *pause = g_new0(GuestPause, 1);
    const char *cause = state;

    *pause =
        (GuestPause){ (uint32_t)g_ascii_strtoull(vmid, NULL, 10), g_strdup(state), NULL, true };
    for (size_t i = 0; i < G_N_ELEMENTS(states); i++) {
        if (strcmp(states[i].state, state) == 0) {
            cause = states[i].cause;
            pause->is_fault = states[i].is_fault;
        }
    }
    pause->is_final = g_strcmp0(detail, CORRUPT_IO_ERROR) == 0;
    pause->cause = g_strjoin(": ", cause, detail, NULL);
    return pause;
}

static void
mark_suspended(GPtrArray *pauses, JsonArray *vmids)
{
    for (guint i = 0; vmids != NULL && i < json_array_get_length(vmids); i++) {
        GuestPause *pause =
            (GuestPause *)guest_pauses_find(pauses, (uint32_t)q_json_int_at(vmids, i));

        if (pause != NULL && g_str_equal(pause->state, "paused")) {
            g_free(pause->cause);
            pause->cause = g_strdup("HA has suspended it, because its node has lost its HA lease");
        }
        if (pause != NULL) {
            pause->is_by_ha = true;
        }
    }
}

static void
mark_corrupt(GPtrArray *pauses, JsonObject *drives)
{
    g_autoptr(GList) vmids = drives != NULL ? json_object_get_members(drives) : NULL;

    for (GList *vmid = vmids; vmid != NULL; vmid = vmid->next) {
        GuestPause *pause = (GuestPause *)guest_pauses_find(
            pauses, (uint32_t)g_ascii_strtoull(vmid->data, NULL, 10));

        if (pause == NULL) {
            pause = pause_new(vmid->data, "running", NULL);
            g_ptr_array_add(pauses, pause);
        }
        g_free(pause->corrupt);
        pause->corrupt = g_strdup(q_json_string(drives, vmid->data, ""));
        if (pause->is_final || g_str_equal(pause->state, "running")) {
            g_free(pause->cause);
            pause->cause =
                g_strdup_printf("QEMU has marked its disk %s as corrupt", pause->corrupt);
        }
    }
}

static void
mark_lun_faults(GPtrArray *pauses, JsonObject *reasons)
{
    for (guint i = 0; reasons != NULL && i < pauses->len; i++) {
        GuestPause *pause = pauses->pdata[i];
        g_autofree char *vmid = g_strdup_printf("%u", pause->vmid);
        const char *reason = q_json_string(reasons, vmid, NULL);

        if (reason != NULL && !pause->is_by_ha && q_is_word_of("paused io-error", pause->state)) {
            g_free(pause->cause);
            pause->cause = g_strdup(reason);
            pause->is_fault = pause->has_lun_fault = true;
        }
    }
}

static int
compare_pauses(gconstpointer a, gconstpointer b)
{
    uint32_t x = (*(GuestPause *const *)a)->vmid, y = (*(GuestPause *const *)b)->vmid;

    return (x > y) - (x < y);
}

GPtrArray *
guest_pauses_parse(const char *text)
{
    g_autoptr(JsonObject) value = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    JsonObject *guests = value != NULL ? q_json_object(value, "guests") : NULL;
    JsonObject *errors = value != NULL ? q_json_object(value, "errors") : NULL;
    g_autoptr(GList) vmids = guests != NULL ? json_object_get_members(guests) : NULL;
    GPtrArray *pauses = g_ptr_array_new_with_free_func(pause_free);

    for (GList *vmid = vmids; vmid != NULL; vmid = vmid->next) {
        g_ptr_array_add(pauses,
                        pause_new(vmid->data, q_json_string(guests, vmid->data, ""),
                                  errors != NULL ? q_json_string(errors, vmid->data, NULL) : NULL));
    }
    mark_suspended(pauses, value != NULL ? q_json_array(value, "suspended") : NULL);
    mark_lun_faults(pauses, value != NULL ? q_json_object(value, "luns") : NULL);
    mark_corrupt(pauses, value != NULL ? q_json_object(value, "corrupt") : NULL);
    g_ptr_array_sort(pauses, compare_pauses);
    return pauses;
}

GPtrArray *
guest_pauses_read(CfsClient *cfs, const char *node)
{
    g_autofree char *text = cfs_status_get(cfs, node, GUEST_HALTED_KEY, NULL);

    return guest_pauses_parse(text);
}

const GuestPause *
guest_pauses_find(const GPtrArray *pauses, uint32_t vmid)
{
    for (guint i = 0; pauses != NULL && i < pauses->len; i++) {
        if (((const GuestPause *)pauses->pdata[i])->vmid == vmid) {
            return pauses->pdata[i];
        }
    }
    return NULL;
}
