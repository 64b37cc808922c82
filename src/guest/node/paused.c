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
    { "sigstop", "a signal has stopped its QEMU process", true },
};

static void
pause_free(gpointer data)
{
    GuestPause *pause = data;

    g_free(pause->state);
    g_free(pause->cause);
    g_free(pause->corrupt);
    disk_fault_free(pause->fault);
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
mark_corrupt(GPtrArray *pauses, const DiskFault *fault)
{
    GuestPause *pause = (GuestPause *)guest_pauses_find(pauses, fault->vmid);

    if (pause == NULL) {
        g_autofree char *vmid = g_strdup_printf("%u", fault->vmid);

        pause = pause_new(vmid, "running", NULL);
        g_ptr_array_add(pauses, pause);
    }
    g_free(pause->corrupt);
    pause->corrupt = g_strdup(fault->drive != NULL ? fault->drive : "");
    if (pause->is_final || g_str_equal(pause->state, "running")) {
        g_free(pause->cause);
        pause->cause = g_strdup_printf("QEMU has marked its disk %s as corrupt", pause->corrupt);
    }
}

/* @faults: loses those that explain a pause. One that blocks the VM goes before a warning. */
static void
mark_faults(GPtrArray *pauses, GPtrArray *faults)
{
    for (guint i = faults->len; i-- > 0;) {
        const DiskFault *fault = faults->pdata[i];
        GuestPause *pause = (GuestPause *)guest_pauses_find(pauses, fault->vmid);

        if (fault->field != NULL && pause != NULL && !pause->is_by_ha
            && q_is_word_of("paused io-error", pause->state)
            && (pause->fault == NULL || pause->fault->blocks == 0)) {
            g_free(pause->cause);
            pause->cause = g_strdup(fault->text);
            pause->is_fault = true;
            disk_fault_free(pause->fault);
            pause->fault = g_ptr_array_steal_index(faults, i);
        }
    }
    for (guint i = 0; i < faults->len; i++) {
        if (g_str_equal(((const DiskFault *)faults->pdata[i])->kind, DISK_FAULT_CORRUPT)) {
            mark_corrupt(pauses, faults->pdata[i]);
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
    g_autoptr(GPtrArray) faults = disk_faults_parse(value);
    mark_faults(pauses, faults);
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
