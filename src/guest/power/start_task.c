#include "guest/power/start_task.h"
#include "guest/config/down.h"
#include "guest/operation/operation.h"
#include "sys/log.h"
#include "task/task.h"

#define START_METHOD "POST /nodes/{node}/qemu/{vmid}/status/start"

void
guest_start_by_task(const GuestCall *call)
{
    uint32_t vmid = call->vmid;
    GuestCall quiet = { call->cfs, vmid, .undo = call->undo, .say = guest_say_nothing };
    g_autofree char *id = g_strdup_printf("%u", vmid);
    g_autoptr(JsonObject) arguments = json_object_new();
    g_autoptr(GError) error = NULL;
    TaskSpec spec = { .type = "qmstart",
                      .id = id,
                      .user = "root@pam",
                      .method = START_METHOD,
                      .arguments = arguments };

    json_object_set_string_member(arguments, "node", cfs_client_node(call->cfs));
    json_object_set_string_member(arguments, "vmid", id);
    json_object_set_int_member(arguments, "automatic", 1);
    /* A power cut, or a killed backup in stop mode, leaves the VM locked. */
    operation_end(operation_begin_within(&quiet, OPERATION_CLEANUP, 0, NULL));
    guest_down_note_start(call->cfs, vmid, nullptr); /* the task may die */
    g_autofree char *upid = task_start(&spec, &error);
    if (upid == NULL) {
        q_warn("VM %u: cannot be started: %s", vmid, error->message);
        guest_down_note_start(call->cfs, vmid, error->message);
    } else {
        q_info("VM %u: started at boot: %s", vmid, upid);
    }
}
