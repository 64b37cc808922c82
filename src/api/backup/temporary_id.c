#include "api/backup/temporary_id.h"
#include <string.h>
#include "access/users.h"
#include "api/qemu/qemu_priv.h"
#include "base/sorted.h"
#include "ops/vm/create.h"
#include "replication/state/files.h"

enum { CANDIDATES_MAX = 1000, VMID_MAX = 999999999 };

/* The privileges that show the data of a locked VM. */
static const char *const revealing[] = { "Sys.Audit",
                                         "Sys.Modify",
                                         "VM.Audit",
                                         "VM.GuestAgent.Audit",
                                         "VM.Console",
                                         "VM.GuestAgent.FileRead",
                                         "VM.GuestAgent.FileWrite",
                                         "VM.GuestAgent.Unrestricted",
                                         NULL };

typedef struct {
    ApiCall *call;
    const UserCfg *users;
    GPtrArray *subjects; /* users and tokens */
    uint32_t original;
    const char *intruder; /* (nullable): the last one who has made an ID unsuitable */
} Choice;

static bool
gains_access(const Choice *choice, const char *subject, uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf("/vms/%u", vmid);
    g_autofree char *original = g_strdup_printf("/vms/%u", choice->original);
    g_autofree char *owner = access_owner(subject), *caller = access_owner(choice->call->user);
    const char *const grants[] = { "Permissions.Modify", NULL };

    if (strcmp(owner, caller) == 0 || !access_holds(choice->users, subject, path, revealing, true)
        || access_holds(choice->users, subject, "/", grants, true)) {
        return false;
    }
    g_autoptr(GHashTable) there = access_privileges_on(choice->users, subject, path);
    g_autoptr(GHashTable) own = access_privileges_on(choice->users, subject, original);
    for (const char *const *privilege = revealing; *privilege != NULL; privilege++) {
        if (g_hash_table_contains(there, *privilege) && !g_hash_table_contains(own, *privilege)) {
            return true;
        }
    }
    return false;
}

/* The permissions on the ID would apply to the copy. */
static bool
keeps_private(Choice *choice, uint32_t vmid)
{
    if (choice->intruder != NULL && gains_access(choice, choice->intruder, vmid)) {
        return false;
    }
    for (guint i = 0; i < choice->subjects->len; i++) {
        if (gains_access(choice, choice->subjects->pdata[i], vmid)) {
            choice->intruder = choice->subjects->pdata[i];
            return false;
        }
    }
    return true;
}

/* HA and replication would act on a VM whose ID they still have from an earlier one. */
static bool
is_unused(ApiCall *call, uint32_t vmid)
{
    CfsClient *cfs = api_cfs(call, NULL);
    g_auto(GuestHa) ha = { 0 };

    return vm_check_vacant(api_ops(call), vmid, NULL) && guest_ha_read(cfs, vmid, &ha, NULL)
           && ha.state == NULL && !replication_has_jobs(cfs, vmid);
}

bool
api_backup_choose_temporary_id(ApiCall *call, const char *archive, uint32_t *vmid, GError **error)
{
    g_autoptr(UserCfg) users = users_read();
    g_autoptr(GPtrArray) subjects = q_sorted_keys(users->users);
    Choice choice = { call, users, subjects, qemu_volume_owner(archive), NULL };

    g_ptr_array_extend_and_steal(subjects, q_sorted_keys(users->tokens));
    /* A user who has only some IDs has chosen this one, and could restore the backup to it. */
    if (is_unused(call, *vmid)
        && (!api_may(call, "/vms", "VM.Allocate") || keeps_private(&choice, *vmid))) {
        return true;
    }
    g_autoptr(JsonNode) next =
        api_on_node(call, call->node, API_GET, "/cluster/nextid", NULL, error);
    if (next == NULL) {
        return false;
    }
    g_autofree char *text = q_json_text(next, Q_JSON_COMPACT);
    uint32_t first = (uint32_t)g_ascii_strtoull(text + strspn(text, "\""), NULL, 10);
    for (uint32_t id = first; id < MIN(first + CANDIDATES_MAX, VMID_MAX); id++) {
        if (keeps_private(&choice, id) && is_unused(call, id)) {
            *vmid = id;
            return true;
        }
    }
    if (choice.intruder == NULL) {
        return q_set_error(error, Q_ERROR_FULL, "found no free ID for the temporary VM");
    }
    return q_set_error(error, Q_ERROR_FULL,
                       "found no ID for the temporary VM: '%s' could see more of it than of VM %u. "
                       "Give that user the role NoAccess on a free ID, such as /vms/%u",
                       choice.intruder, choice.original, first);
}
