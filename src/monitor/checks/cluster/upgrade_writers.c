#include "monitor/checks/cluster/upgrade_writers.h"
#include <string.h>
#include "guest/core/pending.h"
#include "storage/volume/claim_conflicts.h"
#include "sys/file.h"

static void
add_holders(GPtrArray *holders, StorageSet *set, const char *nodes, const char *node)
{
    g_autofree char *directory = g_build_filename(nodes, node, "qemu-server", nullptr);
    g_autoptr(GArray) vmids = q_dir_numbers(directory, ".conf");

    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        g_autofree char *path = g_strdup_printf("%s/%u.conf", directory, vmid);
        g_autofree char *text = q_file_read_or_empty(path);
        g_autoptr(GuestConfig) config = guest_config_parse(text);
        g_autoptr(GuestConfig) next = guest_config_effective(config);
        g_autoptr(GPtrArray) claims = volume_claims_of(set, guest_config_main(next), vmid);
        bool is_template = guest_get_bool(guest_config_main(next), "template", false);

        for (guint k = 0; !is_template && k < claims->len; k++) {
            g_ptr_array_add(holders, claim_holder_new(claims->pdata[k], CLAIM_RUN_NONE, node));
        }
    }
}

static void
add_pair(const ClaimHolder *one, const ClaimHolder *other, gpointer pairs)
{
    g_autofree char *text =
        g_strdup_printf("%s of VM %u and %s of VM %u ('%s')", one->claim->key, one->claim->vmid,
                        other->claim->key, other->claim->vmid, one->claim->volume);

    g_ptr_array_add(pairs, g_utf8_make_valid(text, -1));
}

GPtrArray *
upgrade_find_two_writers(const char *root)
{
    g_autofree char *file = g_strconcat(root, "/etc/pve/storage.cfg", nullptr);
    g_autofree char *text = q_file_read_or_empty(file);
    g_autofree char *directory = g_strconcat(root, "/etc/pve/nodes", nullptr);
    g_autoptr(GPtrArray) nodes = q_dir_names(directory, "*");
    g_autofree char *host = g_strndup(g_get_host_name(), strcspn(g_get_host_name(), "."));
    g_autoptr(StorageSet) set = storage_set_parse(text, host);
    g_autoptr(ClaimView) view = claim_view_new(nullptr, set);
    g_autoptr(GPtrArray) holders = claim_holders_new();
    GPtrArray *pairs = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < nodes->len; i++) {
        add_holders(holders, set, directory, nodes->pdata[i]);
    }
    claim_conflicts_find(view, holders, add_pair, pairs);
    return pairs;
}
