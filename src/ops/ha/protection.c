#include "ops/ha/protection.h"
#include <string.h>
#include "base/plural.h"
#include "guest/config/file.h"
#include "guest/core/pending.h"
#include "guest/device/agent.h"
#include "guest/device/resources.h"
#include "guest/volume/disks.h"
#include "ha/core/model/probe.h"
#include "ops/ha/files.h"
#include "replication/state/files.h"

enum { WARNINGS_MAX = 10 };

typedef struct {
    GuestFile *file;
    GPtrArray *targets; /* char *: the nodes to which it can fail over, or soon can */
    GPtrArray *awaited; /* char *: those of them that wait for a replication run */
} Protected;

struct HaProtection {
    GPtrArray *vms; /* Protected */
    bool is_all;
};

typedef struct {
    StorageSet *set;
    GPtrArray *nodes; /* GuestNode */
    GPtrArray *jobs;  /* ReplicationJob */
} Cluster;

static void
cluster_clear(Cluster *cluster)
{
    if (cluster->nodes != NULL) {
        g_ptr_array_unref(cluster->nodes);
    }
    if (cluster->jobs != NULL) {
        g_ptr_array_unref(cluster->jobs);
    }
    storage_set_free(cluster->set);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Cluster, cluster_clear)

static bool
cluster_read(CfsClient *cfs, Cluster *cluster)
{
    cluster->set = storage_set_read(cfs, NULL);
    cluster->jobs = replication_read_jobs(cfs, NULL);
    cluster->nodes = cluster->set != NULL ? guest_nodes_read(cfs, cluster->set, NULL) : NULL;
    return cluster->nodes != NULL && cluster->jobs != NULL;
}

static void
protected_free(gpointer data)
{
    Protected *vm = data;

    guest_file_free(vm->file);
    g_ptr_array_unref(vm->awaited);
    g_ptr_array_unref(vm->targets);
    g_free(vm);
}

void
ha_protection_free(HaProtection *protection)
{
    if (protection != NULL) {
        g_ptr_array_unref(protection->vms);
        g_free(protection);
    }
}

/* ------------------------------------------------------------------ one VM and one node */

/* (nullable) */
static const ReplicationJob *
find_job(const Cluster *cluster, uint32_t vmid, const char *target)
{
    for (guint i = 0; i < cluster->jobs->len; i++) {
        const ReplicationJob *job = cluster->jobs->pdata[i];

        if (job->vmid == vmid && strcmp(job->target, target) == 0) {
            return job->remove_job != NULL ? NULL : job;
        }
    }
    return NULL;
}

static const ReplicationJob *
active_job(const Cluster *cluster, uint32_t vmid, const char *target)
{
    const ReplicationJob *job = find_job(cluster, vmid, target);

    return job != NULL && !job->disabled ? job : NULL;
}

/* A replica that is usable now protects the VM only as long as it is kept up to date. */
static char *
why_replica_lapses(const Cluster *cluster, const GuestFile *file, const GuestNeeds *needs,
                   const GuestNode *node)
{
    g_autoptr(GArray) disks = guest_needs_local_disks(needs, node);

    for (guint i = 0; i < disks->len; i++) {
        const GuestLocalDisk *disk = &g_array_index(disks, GuestLocalDisk, i);

        if (!disk->replicate) {
            return g_strdup_printf("%s: '%s' is not replicated (replicate=0)", disk->key,
                                   disk->volume);
        }
    }
    return disks->len > 0 && active_job(cluster, file->vmid, node->name) == NULL
               ? g_strdup("no enabled replication job keeps its replica there up to date")
               : NULL;
}

/* A new volume may have the name of a deleted one, which the target still lists for a second. */
static char *
why_disk_is_new(const GuestFile *before, const GuestNeeds *needs, const GuestNode *node)
{
    g_autoptr(GArray) disks = guest_needs_local_disks(needs, node);
    g_autoptr(GPtrArray) known = guest_disks_owned(before->config, before->vmid);

    for (guint i = 0; i < disks->len; i++) {
        const GuestLocalDisk *disk = &g_array_index(disks, GuestLocalDisk, i);

        if (!g_ptr_array_find_with_equal_func(known, disk->volume, g_str_equal, NULL)
            && disk->owned) {
            return g_strdup_printf("%s: '%s' has no replica on node '%s'", disk->key, disk->volume,
                                   node->name);
        }
    }
    return NULL;
}

static bool
lacks_only_replicas(const GPtrArray *obstacles, const GuestNeeds *needs, const GuestNode *node)
{
    g_autoptr(GArray) disks = guest_needs_local_disks(needs, node);

    for (guint i = 0; i < obstacles->len; i++) {
        const GuestObstacle *obstacle = obstacles->pdata[i];

        if (guest_obstacle_blocks(obstacle) && obstacle->kind != GUEST_OBSTACLE_REPLICA) {
            return false;
        }
    }
    for (guint i = 0; i < disks->len; i++) {
        if (!g_array_index(disks, GuestLocalDisk, i).owned) {
            return false;
        }
    }
    return true;
}

/* @before: (nullable). @run_restores: (out): a replication run would remove the reason.
 * Returns: (transfer full) (nullable): why the VM is not protected by @node */
static char *
why_unprotected(const Cluster *cluster, const GuestFile *file, const GuestFile *before,
                const GuestNeeds *needs, const GuestNode *node, bool *run_restores)
{
    g_autoptr(GPtrArray) obstacles = guest_needs_check_start(needs, node, false);
    g_autofree char *lapses = why_replica_lapses(cluster, file, needs, node);
    char *why = guest_obstacles_text(obstacles, true);

    if (why == NULL && before != NULL) {
        why = why_disk_is_new(before, needs, node);
    }
    *run_restores = why != NULL && lapses == NULL && lacks_only_replicas(obstacles, needs, node);
    return why != NULL ? why : g_steal_pointer(&lapses);
}

/* ------------------------------------------------------------------ before */

static void
record_vm(HaProtection *protection, CfsClient *cfs, const Cluster *cluster, const char *home,
          uint32_t vmid)
{
    GuestFile *file = guest_file_read(cfs, home, vmid, NULL);

    if (file == NULL) {
        return;
    }
    g_autoptr(GuestNeeds) needs = guest_needs_new(file->config, vmid);
    Protected *vm = g_new0(Protected, 1);

    vm->file = file;
    vm->targets = g_ptr_array_new_with_free_func(g_free);
    vm->awaited = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; i < cluster->nodes->len; i++) {
        const GuestNode *node = cluster->nodes->pdata[i];
        bool run_restores = false;

        if (strcmp(node->name, home) == 0) {
            continue;
        }
        g_autofree char *why = why_unprotected(cluster, file, NULL, needs, node, &run_restores);
        if (why == NULL || run_restores) {
            g_ptr_array_add(vm->targets, g_strdup(node->name));
        }
        if (run_restores) {
            g_ptr_array_add(vm->awaited, g_strdup(node->name));
        }
    }
    g_ptr_array_add(protection->vms, vm);
}

/* (transfer full): the set of VMIDs that HA recovers */
static GHashTable *
read_resources(CfsClient *cfs)
{
    GHashTable *vmids = g_hash_table_new(NULL, NULL);
    g_autoptr(HaSections) resources = ha_sections_read(cfs, HA_RESOURCES_FILE, NULL);
    const GPtrArray *sections =
        resources != NULL ? q_section_config_sections(resources->config) : NULL;

    for (guint i = 0; sections != NULL && i < sections->len; i++) {
        const QSection *section = sections->pdata[i];

        if (!q_is_word_of("ignored disabled", q_section_get(section, "state", "started"))) {
            guint vmid = (guint)g_ascii_strtoull(q_section_id(section), NULL, 10);
            g_hash_table_add(vmids, GUINT_TO_POINTER(vmid));
        }
    }
    return vmids;
}

static void
record_all(HaProtection *protection, CfsClient *cfs, const Cluster *cluster, GHashTable *resources)
{
    for (guint n = 0; n < cluster->nodes->len; n++) {
        const char *home = ((const GuestNode *)cluster->nodes->pdata[n])->name;
        g_autoptr(GArray) vmids = guest_list(cfs, home, NULL);

        for (guint i = 0; vmids != NULL && i < vmids->len; i++) {
            uint32_t vmid = g_array_index(vmids, uint32_t, i);

            if (g_hash_table_contains(resources, GUINT_TO_POINTER(vmid))) {
                record_vm(protection, cfs, cluster, home, vmid);
            }
        }
    }
}

HaProtection *
ha_protection_record(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(GHashTable) resources = read_resources(cfs);
    g_auto(Cluster) cluster = { 0 };

    if (g_hash_table_size(resources) == 0
        || (vmid != 0 && !g_hash_table_contains(resources, GUINT_TO_POINTER(vmid)))
        || !cluster_read(cfs, &cluster)) {
        return NULL;
    }
    HaProtection *protection = g_new0(HaProtection, 1);
    g_autofree char *home = vmid != 0 ? guest_find_node(cfs, vmid, NULL) : NULL;

    protection->vms = g_ptr_array_new_with_free_func(protected_free);
    protection->is_all = vmid == 0;
    if (protection->is_all) {
        record_all(protection, cfs, &cluster, resources);
    } else if (home != NULL) {
        record_vm(protection, cfs, &cluster, home, vmid);
    }
    return protection;
}

/* ------------------------------------------------------------------ after */

/* The published facts of this node follow a change of its network only after seconds. */
static void
refresh_bridges(CfsClient *cfs, const Cluster *cluster, const GuestNeeds *needs, GuestNode *node)
{
    g_autoptr(GPtrArray) resources = guest_needs_resources(needs);
    g_autoptr(SdnLookup) sdn = sdn_lookup_new(cfs);

    for (guint i = 0; i < resources->len; i++) {
        g_autoptr(GError) error = NULL;

        if (g_str_has_prefix(resources->pdata[i], "bridge ")
            && !guest_resource_check(cfs, cluster->set, sdn, resources->pdata[i], false, &error)) {
            guest_node_lose_resource(node, resources->pdata[i], error->message);
        }
    }
}

/* Appends to @text what the VM has lost on @node. @is_home: this process runs on the VM's node.
 * Returns: false: nothing */
static bool
append_loss(GString *text, const Cluster *cluster, const GuestFile *file, const Protected *before,
            const GuestNeeds *needs, const GuestNode *node, bool is_home)
{
    bool run_restores = false;
    g_autofree char *why = why_unprotected(cluster, file, before->file, needs, node, &run_restores);
    g_autofree char *new_disk = run_restores ? why_disk_is_new(before->file, needs, node) : NULL;
    bool was_awaited =
        g_ptr_array_find_with_equal_func(before->awaited, node->name, g_str_equal, NULL);

    if (why == NULL || (run_restores && new_disk == NULL && was_awaited)) {
        return false;
    }
    g_string_append_printf(text, "%s%s (%s", text->len > 0 ? " or " : "", node->name, why);
    if (run_restores) {
        const ReplicationJob *job = active_job(cluster, file->vmid, node->name);

        /* Elsewhere the scheduler of the VM's node finds out within seconds. */
        if (is_home) {
            replication_request_now(job->id, NULL);
        }
        g_string_append_printf(text, "; replication job %s runs now to restore that", job->id);
    }
    g_string_append_c(text, ')');
    return true;
}

/* HA still starts the VM from the replica of a disabled job. Returns: (transfer full) (nullable) */
static char *
disabled_job_warning(const Cluster *cluster, uint32_t vmid, const GuestNeeds *needs,
                     const GuestNode *node)
{
    const ReplicationJob *job = find_job(cluster, vmid, node->name);

    if (job == NULL || !job->disabled) {
        return NULL;
    }
    g_autoptr(GArray) disks = guest_needs_local_disks(needs, node);
    g_autoptr(GPtrArray) obstacles = guest_needs_check_start(needs, node, false);
    g_autofree char *obstacle = guest_obstacles_text(obstacles, true);
    if (disks->len == 0 || obstacle != NULL) {
        return NULL;
    }
    return g_strdup_printf("VM %u would lose all further writes in a failover to %s: job %s is "
                           "disabled. Beyond max-loss, that failover waits for your confirmation",
                           vmid, node->name, job->id);
}

/* From the VM's next start on. */
static bool
has_agent(const GuestFile *file)
{
    g_autoptr(GPtrArray) rows = guest_pending_rows(file->config);

    for (guint i = 0; i < rows->len; i++) {
        const GuestPendingRow *row = rows->pdata[i];

        if (g_str_equal(row->key, "agent") && row->removal == 0) {
            return guest_agent_is_enabled(row->pending != NULL ? guest_config_pending(file->config)
                                                               : guest_config_main(file->config));
        }
    }
    return false;
}

static bool
has_agent_probe(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(HaSections) resources = ha_sections_read(cfs, HA_RESOURCES_FILE, NULL);
    g_autofree char *id = g_strdup_printf("%u", vmid);
    const QSection *section =
        resources != NULL ? q_section_config_find(resources->config, id) : NULL;
    const char *text = section != NULL ? q_section_get(section, "probe", NULL) : NULL;
    g_autoptr(HaProbe) probe = text != NULL ? ha_probe_parse(text, NULL) : NULL;

    return probe != NULL && probe->type == HA_PROBE_AGENT;
}

static void
add_warnings(CfsClient *cfs, const Cluster *cluster, const Protected *before, GPtrArray *warnings)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, before->file->node, before->file->vmid, NULL);
    g_autoptr(GuestNeeds) needs = file != NULL ? guest_needs_new(file->config, file->vmid) : NULL;
    g_autoptr(GString) losses = g_string_new(NULL);
    guint lost = 0;

    for (guint i = 0; needs != NULL && i < cluster->nodes->len; i++) {
        GuestNode *node = cluster->nodes->pdata[i];

        if (!g_ptr_array_find_with_equal_func(before->targets, node->name, g_str_equal, NULL)) {
            continue;
        }
        if (strcmp(node->name, cfs_client_node(cfs)) == 0) {
            refresh_bridges(cfs, cluster, needs, node);
        }
        char *disabled = disabled_job_warning(cluster, file->vmid, needs, node);
        if (disabled != NULL) {
            g_ptr_array_add(warnings, disabled);
            continue;
        }
        lost += append_loss(losses, cluster, file, before, needs, node,
                            strcmp(file->node, cfs_client_node(cfs)) == 0);
    }
    if (lost > 0) {
        g_ptr_array_add(warnings,
                        g_strdup_printf("VM %u %s to %s", file->vmid,
                                        lost == before->targets->len
                                            ? "is not protected by HA now: it cannot fail over"
                                            : "cannot fail over",
                                        losses->str));
    }
    if (file != NULL && file->version != before->file->version && has_agent(before->file)
        && !has_agent(file) && has_agent_probe(cfs, file->vmid)) {
        g_ptr_array_add(warnings,
                        g_strdup_printf("HA will not notice if VM %u hangs after its next start: "
                                        "its health probe needs the option 'agent'",
                                        file->vmid));
    }
}

static void
wait_for_facts(CfsClient *cfs, const Protected *before)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, before->file->node, before->file->vmid, NULL);
    g_autoptr(GuestNeeds) old = guest_needs_new(before->file->config, before->file->vmid);
    g_autoptr(GuestNeeds) new = file != NULL ? guest_needs_new(file->config, file->vmid) : NULL;
    g_autoptr(GPtrArray) known = guest_needs_resources(old);
    g_autoptr(GPtrArray) resources = new != NULL ? guest_needs_resources(new) : NULL;

    for (guint i = 0; resources != NULL && i < resources->len; i++) {
        if (!g_ptr_array_find_with_equal_func(known, resources->pdata[i], g_str_equal, NULL)) {
            guest_facts_wait(cfs, file->version);
            return;
        }
    }
}

GPtrArray *
ha_protection_compare(CfsClient *cfs, const HaProtection *before)
{
    GPtrArray *warnings = g_ptr_array_new_with_free_func(g_free);
    g_auto(Cluster) cluster = { 0 };
    guint more = 0;

    if (!before->is_all && before->vms->len > 0) {
        wait_for_facts(cfs, before->vms->pdata[0]);
    }
    if (!cluster_read(cfs, &cluster)) {
        return warnings;
    }
    for (guint i = 0; i < before->vms->len; i++) {
        guint count = warnings->len;

        add_warnings(cfs, &cluster, before->vms->pdata[i], warnings);
        if (count >= WARNINGS_MAX && warnings->len > count) {
            g_ptr_array_set_size(warnings, (gint)count);
            more++;
        }
    }
    if (more > 0) {
        g_ptr_array_add(warnings, g_strdup_printf("%u more %s lost a node to fail over to: "
                                                  "see ha-manager safety",
                                                  more, q_plural(more, "VM has", "VMs have")));
    }
    return warnings;
}
