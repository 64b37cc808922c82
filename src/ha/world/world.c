#include "ha/world/world.h"
#include <string.h>
#include "base/section_config.h"
#include "base/sorted.h"
#include "cfs/client/datacenter.h"
#include "cfs/client/generation_json.h"
#include "cluster/corosync_conf.h"
#include "guest/core/config.h"
#include "guest/core/node_config.h"
#include "guest/core/pending.h"
#include "guest/node/steward.h"
#include "ha/core/model/resource.h"
#include "ha/world/fitness.h"
#include "ha/world/world_priv.h"
#include "needs/apart.h"
#include "replication/core/job.h"
#include "storage/config/state.h"
#include "storage/config/state_medium.h"
#include "storage/core/storage_cfg.h"
#include "storage/monitor.h"
#include "sys/clock.h"

#define HA_RESOURCES "ha/resources.cfg"

/* ------------------------------------------------------------------ guest configurations */

typedef struct {
    char *sid, *node; /* by its path */
    char *lock;       /* or NULL */
    int cpus;
    double memory_bytes, pending_bytes; /* 0: no change is pending */
    int order; /* of `startup`, and one more: order=0 is the first; 0: none */
    int up_s;
    uint32_t nics, down_nics; /* bit N: netN exists, has link_down */
    GuestNeeds *needs;
} GuestSummary;

static void
facts_free(gpointer data)
{
    GuestSummary *facts = data;

    g_free(facts->sid);
    g_free(facts->node);
    g_free(facts->lock);
    guest_needs_free(facts->needs);
    g_free(facts);
}

static void
note_startup(GuestSummary *facts, const GuestSection *section)
{
    g_autoptr(QPropertyString) startup = guest_get_properties(section, "startup", NULL);

    if (startup == NULL) {
        return;
    }
    facts->up_s = (int)CLAMP(q_property_int(startup, "up", 0), 0, 3600);
    if (q_property_get(startup, "order", NULL) != NULL) {
        facts->order = 1 + (int)CLAMP(q_property_int(startup, "order", 0), 0, G_MAXINT32 - 1);
    }
}

static void
note_nics(GuestSummary *facts, const GuestSection *section)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];
        guint64 index = 0;

        if (!g_str_has_prefix(key, "net")
            || !g_ascii_string_to_unsigned(key + strlen("net"), 10, 0, 31, &index, NULL)) {
            continue;
        }
        g_autoptr(QPropertyString) nic = guest_get_properties(section, key, NULL);
        facts->nics |= 1U << index;
        if (nic != NULL && q_property_bool(nic, "link_down", false)) {
            facts->down_nics |= 1U << index;
        }
    }
}

/* nodes/NODE/qemu-server/VMID.conf, or lxc/ */
static void
note_place(GuestSummary *facts, const char *path)
{
    g_auto(GStrv) parts = g_strsplit(path, "/", 4);

    facts->node = g_strdup(parts[1]);
    facts->sid = g_strdup_printf("%s:%.*s", strcmp(parts[2], "lxc") == 0 ? "ct" : "vm",
                                 (int)strcspn(parts[3], "."), parts[3]);
}

static double
pending_memory_bytes(const GuestConfig *config)
{
    if (guest_section_is_empty(guest_config_pending(config))) {
        return 0;
    }
    g_autoptr(GuestConfig) effective = guest_config_effective(config);
    return (double)guest_config_memory_mib(guest_config_main(effective)) * 1024 * 1024;
}

/* Read once for each version of the file: a cluster has thousands. */
static const GuestSummary *
guest_facts(const HaFile *file, const char *path)
{
    if (file->derived == NULL) {
        g_autoptr(GuestConfig) config = guest_config_parse(file->text);
        GuestSection *section = guest_config_main(config);
        GuestSummary *facts = g_new0(GuestSummary, 1);

        note_place(facts, path);
        /* A clone has no configuration until it is complete: HA must not unlock it. */
        bool is_incomplete = strcmp(file->text, "lock: clone\n") == 0;
        facts->lock = g_strdup(is_incomplete ? "create" : guest_get(section, "lock"));
        facts->cpus = guest_config_cpus(section);
        facts->memory_bytes = (double)guest_config_memory_mib(section) * 1024 * 1024;
        facts->pending_bytes = pending_memory_bytes(config);
        note_startup(facts, section);
        note_nics(facts, section);
        facts->needs = guest_needs_new(config, ha_sid_vmid(facts->sid));
        ha_file_derive(file, facts, facts_free);
    }
    return file->derived;
}

bool
ha_world_parse_guests(const HaMirror *mirror, int limit_ms)
{
    int64_t until_ms = q_clock_mono_ms() + limit_ms;
    GHashTableIter iter;
    gpointer path, file;

    g_hash_table_iter_init(&iter, ha_mirror_files(mirror));
    while (g_hash_table_iter_next(&iter, &path, &file)) {
        if (((const HaFile *)file)->derived == NULL && ha_is_guest_path(path)) {
            guest_facts(file, path);
            if (q_clock_mono_ms() >= until_ms) {
                return false;
            }
        }
    }
    return true;
}

/* ------------------------------------------------------------------ services */

static void complain(GPtrArray *warnings, const QSection *section, const char *format, ...)
    G_GNUC_PRINTF(3, 4);

static void
complain(GPtrArray *warnings, const QSection *section, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *text = g_strdup_vprintf(format, args);
    va_end(args);
    if (warnings != NULL) {
        g_ptr_array_add(warnings,
                        g_strdup_printf(HA_RESOURCES ": %s:%s: %s", q_section_type(section),
                                        q_section_id(section), text));
    }
}

static HaConfig *
config_of_section(const QSection *section, GPtrArray *warnings)
{
    HaConfig *config = g_new0(HaConfig, 1);
    g_autoptr(GPtrArray) found = g_ptr_array_new_with_free_func(g_free);

    config->type = g_strdup(q_section_type(section));
    config->sid = g_strdup_printf("%s:%s", config->type, q_section_id(section));
    q_schema_parse(ha_resource_options, section, config, found);
    for (guint i = 0; i < found->len; i++) {
        complain(warnings, section, "%s", (char *)found->pdata[i]);
    }
    g_autofree char *fault = ha_resource_fault(section);
    if (fault != NULL) {
        config->state = HA_REQUEST_IGNORED;
        complain(warnings, section, "%s; the service is left alone", fault);
    }
    return config;
}

/* As in "vm: 100": "vm: web" and "vm: 0100" are nobody's. */
static bool
names_guest(const QSection *section)
{
    const char *id = q_section_id(section);
    guint64 vmid;

    return q_is_word_of("vm ct", q_section_type(section)) && id[0] != '0'
           && g_ascii_string_to_unsigned(id, 10, 100, 999999999, &vmid, NULL);
}

/* @configs: sid -> HaConfig */
static void
read_services(const QSectionConfig *resources, GHashTable *configs, GPtrArray *warnings)
{
    GPtrArray *sections = q_section_config_sections(resources);
    GPtrArray *complaints = q_section_config_warnings(resources);

    for (guint i = 0; i < sections->len; i++) {
        const QSection *section = sections->pdata[i];

        if (!names_guest(section)) {
            complain(warnings, section, "expected 'vm: NUMBER' or 'ct: NUMBER'; it is left alone");
        } else if (q_section_config_find(resources, q_section_id(section)) == section) {
            /* The first of two sections counts, as for everybody else who reads the file. */
            HaConfig *config = config_of_section(section, warnings);
            g_hash_table_replace(configs, g_strdup(config->sid), config);
        }
    }
    for (guint i = 0; warnings != NULL && i < complaints->len; i++) {
        g_ptr_array_add(warnings,
                        g_strdup_printf(HA_RESOURCES ": %s", (char *)complaints->pdata[i]));
    }
}

void
ha_resources_check(const QSectionConfig *resources, GPtrArray *warnings)
{
    g_autoptr(HaWorld) world = ha_world_new();

    read_services(resources, world->configs, warnings);
}

GHashTable *
world_configs_new(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)ha_config_free);
}

bool
world_read_resources(const char *text, GHashTable *configs, GPtrArray *warnings)
{
    g_autoptr(QSectionConfig) resources = q_section_config_parse(text);

    read_services(resources, configs, warnings);
    return q_section_config_warnings(resources)->len == 0
           && q_section_config_sections(resources)->len == g_hash_table_size(configs);
}

static HaConfig *
unmanaged_guest(const char *sid)
{
    HaConfig *config = g_new0(HaConfig, 1);

    config->sid = g_strdup(sid);
    config->type = g_strndup(sid, strcspn(sid, ":"));
    config->state = HA_REQUEST_IGNORED;
    config->unmanaged = true;
    return config;
}

/* Where each guest is: the folder that its configuration stands in. */
static void
add_guests(HaWorld *world, const HaMirror *mirror, GHashTable *paths)
{
    GHashTableIter iter;
    gpointer path;

    g_hash_table_iter_init(&iter, paths); /* each is one guest: in any order */
    while (g_hash_table_iter_next(&iter, &path, NULL)) {
        const HaFile *file = ha_mirror_file(mirror, path);

        if (file == NULL || !ha_is_guest_path(path)) {
            continue;
        }
        const GuestSummary *facts = guest_facts(file, path);
        HaConfig *config = g_hash_table_lookup(world->configs, facts->sid);
        if (config == NULL) {
            config = unmanaged_guest(facts->sid);
            g_hash_table_replace(world->configs, g_strdup(facts->sid), config);
        }
        g_free(config->node);
        config->node = g_strdup(facts->node);
        config->version = file->version;
        config->lock = g_strdup(facts->lock);
        config->max_cpu = facts->cpus;
        config->max_mem = facts->memory_bytes;
        config->next_mem = facts->pending_bytes;
        config->has_static = true;
        config->order = facts->order;
        config->up_s = facts->up_s;
        config->is_unplugged = facts->nics != 0 && facts->down_nics == facts->nics;
        config->down_nics = facts->down_nics;
    }
}

static HaRun *
run_of(JsonObject *row)
{
    HaRun *run = g_new0(HaRun, 1);

    run->node = g_strdup(q_json_string(row, "node", ""));
    run->boot = g_strdup(q_json_string(row, "boot", ""));
    run->start_id = g_strdup(q_json_string(row, "start", ""));
    run->guard = cfs_generation_from_json(row, "guard");
    run->power_off = q_json_bool(row, "power_off", false);
    /* cfsd knows of every proof of S34; those that the row does not spell out come in as stated. */
    run->stated_dead = q_json_bool(row, "dead", false);
    run->is_void = q_json_bool(row, "void", false);
    run->migrating = json_object_has_member(row, "mig") && !json_object_get_null_member(row, "mig");
    return run;
}

static void
add_runs(HaWorld *world, const HaMirror *mirror)
{
    JsonArray *rows = ha_mirror_records(mirror);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autofree char *sid = g_strdup_printf("vm:%" G_GINT64_FORMAT, q_json_int(row, "vmid", 0));
        HaConfig *config = g_hash_table_lookup(world->configs, sid);

        if (config != NULL && q_json_string(row, "node", "")[0] != '\0') {
            ha_run_free(config->run);
            config->run = run_of(row);
            config->runs = config->unmanaged;
        }
    }
}

/* ------------------------------------------------------------------ nodes */

static void
add_node(HaWorld *world, const char *name, int weight)
{
    HaNode *node = g_new0(HaNode, 1);

    node->name = g_strdup(name);
    node->weight = weight;
    g_hash_table_replace(world->nodes, g_strdup(name), node);
}

/* (transfer full) (nullable) */
static char *
read_domain(const HaMirror *mirror, const char *node)
{
    g_autofree char *path = g_strdup_printf("nodes/%s/config", node);
    const HaFile *file = ha_mirror_file(mirror, path);

    if (file != NULL && file->derived == NULL) {
        char *domain = node_config_domain(file->text);

        ha_file_derive(file, domain != NULL ? domain : g_strdup(""), g_free);
    }
    return file != NULL && *(char *)file->derived != '\0' ? g_strdup(file->derived) : NULL;
}

static void
add_nodes(HaWorld *world, const HaMirror *mirror, const char *self)
{
    const HaFile *file = ha_mirror_file(mirror, "corosync.conf");
    g_autoptr(CorosyncConf) conf = file != NULL ? corosync_conf_parse(file->text, NULL) : NULL;
    JsonObject *members = ha_mirror_members(mirror);
    JsonObject *list = members != NULL ? q_json_object(members, "nodelist") : NULL;

    if (conf != NULL) {
        g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
        for (guint i = 0; i < nodes->len; i++) {
            const CorosyncNode *node = &g_array_index(nodes, CorosyncNode, i);
            add_node(world, node->name, (int)node->votes);
        }
    } else {
        add_node(world, self, 1);
    }
    GHashTableIter iter;
    gpointer value;
    g_hash_table_iter_init(&iter, world->nodes);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        HaNode *node = value;
        JsonObject *row = list != NULL ? q_json_object(list, node->name) : NULL;

        /* A node below the cluster version has no quorum, as if it were partitioned. */
        bool is_too_old = row != NULL && q_json_bool(row, "too_old", false);
        node->online = world->quorate && !is_too_old
                       && (row != NULL ? q_json_bool(row, "online", false) : conf == NULL);
        node->restarting = row != NULL && q_json_bool(row, "restarting", false);
        node->readiness.commit_ms = ha_mirror_commit_ms(mirror, node->name);
        node->in_grace = ha_mirror_awaits(mirror, node->name);
        node->boot = g_strdup(ha_mirror_boot(mirror, node->name));
        node->domain = read_domain(mirror, node->name);
    }
}

/* ------------------------------------------------------------------ figures of quorate-schedd */

enum { FIGURES_AGE_S = 60 }; /* older ones are of a daemon that does not run */

static double
number_at(JsonObject *object, const char *name, guint index)
{
    JsonArray *pair = object != NULL ? q_json_array(object, name) : NULL;

    return pair != NULL && json_array_get_length(pair) > index
               ? json_array_get_double_element(pair, index)
               : 0;
}

static void
note_usage(HaWorld *world, HaNode *node, JsonObject *usage)
{
    JsonObject *guests = usage != NULL ? q_json_object(usage, "guests") : NULL;

    if (guests == NULL || ABS(q_clock_wall_s() - q_json_int(usage, "time", 0)) > FIGURES_AGE_S) {
        return;
    }
    node->cpu = number_at(usage, "used", 0);
    node->mem = number_at(usage, "used", 1);
    node->has_usage = true;
    g_autoptr(GList) names = json_object_get_members(guests);
    for (GList *item = names; item != NULL; item = item->next) {
        g_autofree char *sid = g_strdup_printf("vm:%s", (char *)item->data);
        HaConfig *config = g_hash_table_lookup(world->configs, sid);
        /* Only what it uses where it is: right after a move the old node may still tell of it. */
        if (config != NULL && g_strcmp0(config->node, node->name) == 0) {
            config->cpu = number_at(guests, item->data, 0);
            config->mem = number_at(guests, item->data, 1);
            config->has_dynamic = true;
        }
    }
}

static void
note_conditions(HaNode *node, const HaMirror *mirror)
{
    g_autoptr(GPtrArray) conditions = node_conditions_new();

    node_conditions_parse(conditions, ha_mirror_figures(mirror, node->name, NODE_CONDITIONS_KEY));
    const NodeCondition *disk = node_conditions_find(conditions, NODE_CANNOT_WRITE, NULL);
    node->cannot_write = disk != NULL ? g_strdup(disk->text) : NULL;
}

/* For the kernel, the daemons and QEMU's own needs, and for ZFS's ARC. */
static double
reserved_bytes(double total_bytes, JsonObject *capacity)
{
    enum { HOST_SHARE = 8, HOST_MAX_MIB = 2048 };
    int64_t host_bytes = MIN((int64_t)total_bytes / HOST_SHARE, (int64_t)HOST_MAX_MIB << 20);

    return (double)host_bytes + (capacity != NULL ? (double)q_json_int(capacity, "arc", 0) : 0);
}

static void
add_figures(HaWorld *world, const HaMirror *mirror)
{
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, world->nodes);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        HaNode *node = value;
        const char *capacity = ha_mirror_figures(mirror, node->name, "node-capacity");
        const char *usage = ha_mirror_figures(mirror, node->name, "node-usage");
        g_autoptr(JsonObject) most =
            capacity != NULL ? q_json_parse_object(capacity, -1, NULL) : NULL;
        g_autoptr(JsonObject) used = usage != NULL ? q_json_parse_object(usage, -1, NULL) : NULL;

        node->version = most != NULL ? g_strdup(q_json_string(most, "level", NULL)) : NULL;
        node->max_cpu = number_at(most, "max", 0);
        node->max_mem = number_at(most, "max", 1);
        node->reserved_mem = reserved_bytes(node->max_mem, most);
        node->free_memory = ha_free_memory_parse(most != NULL ? q_json_object(most, "free") : NULL);
        node->has_capacity = node->max_cpu > 0 && node->max_mem > 0;
        node->link_flaps = most != NULL && json_object_has_member(most, "flapping-link");
        const char *refusal = ha_mirror_figures(mirror, node->name, HA_REFUSAL_KEY);
        node->refusal = refusal != NULL && refusal[0] != '\0' ? g_strdup(refusal) : NULL;
        note_usage(world, node, used);
        note_conditions(node, mirror);
    }
}

/* ------------------------------------------------------------------ where VMs can go */

/* @any_gone: (inout): some storage has been lost for long */
static GuestNode *
offers_of(const HaMirror *mirror, const StorageConfig *storages, const char *name, bool *any_gone)
{
    GuestNode *node =
        guest_node_new(name, storages, ha_mirror_figures(mirror, name, GUEST_FACTS_KEY),
                       ha_mirror_figures(mirror, name, HA_COPIES_KEY));
    const char *lost = ha_mirror_figures(mirror, name, STORAGE_STATUS_KEY);
    g_auto(GStrv) ids = g_strsplit(lost != NULL ? lost : "", " ", -1);

    node_conditions_parse(node->conditions, ha_mirror_figures(mirror, name, NODE_CONDITIONS_KEY));
    for (int i = 0; ids[i] != NULL; i++) {
        bool gone = g_str_has_suffix(ids[i], STORAGE_GONE_MARK);
        char *at = g_str_has_prefix(ids[i], STORAGE_APART_MARK) ? strchr(ids[i], '@') : NULL;

        if (at != NULL) {
            *at = '\0';
            guest_node_set_apart(node, ids[i] + strlen(STORAGE_APART_MARK), at + 1);
            continue;
        }
        ids[i][strcspn(ids[i], STORAGE_GONE_MARK)] = '\0';
        bool is_readable = g_str_has_prefix(ids[i], STORAGE_READABLE_MARK);
        guest_node_lose_storage(node, ids[i] + is_readable, NULL, gone, is_readable);
        *any_gone = *any_gone || gone;
    }
    return node;
}

/* @nodes: (element-type GuestNode). The key of an offline node may be out of date. */
static void
check_firewalls(const HaMirror *mirror, const GPtrArray *nodes)
{
    bool on = false;

    for (guint i = 0; i < nodes->len; i++) {
        const char *name = ((const GuestNode *)nodes->pdata[i])->name;

        on = on
             || (ha_mirror_online(mirror, name)
                 && guest_firewall_is_on(ha_mirror_figures(mirror, name, GUEST_FIREWALL_KEY)));
    }
    for (guint i = 0; on && i < nodes->len; i++) {
        GuestNode *node = nodes->pdata[i];

        if (ha_mirror_online(mirror, node->name)) {
            guest_node_check_firewall(node,
                                      ha_mirror_figures(mirror, node->name, GUEST_FIREWALL_KEY));
        }
    }
}

/* The replication jobs of one VM. */
typedef struct {
    GPtrArray *nodes; /* their names. A job's source becomes its target after a migration. */
    bool has_sync;
} VmJobs;

static void
vm_jobs_free(gpointer jobs)
{
    g_ptr_array_unref(((VmJobs *)jobs)->nodes);
    g_free(jobs);
}

/* (nullable) */
static const VmJobs *
jobs_of(const HaMirror *mirror, uint32_t vmid)
{
    const HaFile *file = ha_mirror_file(mirror, REPLICATION_CFG);

    if (file != NULL && file->derived == NULL) {
        g_autoptr(QSectionConfig) sections = q_section_config_parse(file->text);
        g_autoptr(GPtrArray) jobs = replication_jobs(sections, NULL);
        GHashTable *by_vm = g_hash_table_new_full(NULL, NULL, NULL, vm_jobs_free);

        for (guint i = 0; i < jobs->len; i++) {
            const ReplicationJob *job = jobs->pdata[i];
            VmJobs *its = g_hash_table_lookup(by_vm, GUINT_TO_POINTER(job->vmid));

            if (its == NULL) {
                its = g_new0(VmJobs, 1);
                its->nodes = g_ptr_array_new_with_free_func(g_free);
                g_hash_table_insert(by_vm, GUINT_TO_POINTER(job->vmid), its);
            }
            its->has_sync = its->has_sync || job->sync;
            g_ptr_array_add(its->nodes, g_strdup(job->target));
            if (job->source != NULL) {
                g_ptr_array_add(its->nodes, g_strdup(job->source));
            }
        }
        ha_file_derive(file, by_vm, (GDestroyNotify)g_hash_table_unref);
    }
    return file != NULL ? g_hash_table_lookup(file->derived, GUINT_TO_POINTER(vmid)) : NULL;
}

/* (element-type Presence): of the online nodes */
static GPtrArray *
presence_reports(const HaWorld *world, const HaMirror *mirror, const GPtrArray *names)
{
    GPtrArray *reports = g_ptr_array_new_with_free_func((GDestroyNotify)presence_free);

    for (guint i = 0; world->quorate && i < names->len; i++) {
        if (ha_world_online(world, names->pdata[i])) {
            const char *text = ha_mirror_figures(mirror, names->pdata[i], PRESENCE_STATUS_KEY);

            g_ptr_array_add(reports, presence_parse(text));
        }
    }
    return reports;
}

static void
add_last_write(HaConfig *config, const HaWorld *world, const HaMirror *mirror,
               const GPtrArray *reports)
{
    g_autofree char *path = data_history_path(ha_sid_vmid(config->sid));
    const HaFile *file = ha_mirror_file(mirror, path);

    config->disks.writer = (PresenceEnd){ 0 };
    if (file != NULL && file->derived != NULL) {
        ha_disks_find_last_write(config, file->derived, ha_world_node(world, config->node),
                                 reports);
    }
}

/* G7: a damaged history may have recorded that the VM was stopped for a shutdown. */
static void
assume_shutdown_if_damaged(HaConfig *config, const DataHistory *history)
{
    if (history->is_damaged && config->run == NULL) {
        config->disks.shutdown = true;
        config->disks.owner = HA_OWNER_OTHER; /* so that the LRM does not clear the flag */
    }
}

/* @needs: (nullable) unless @config has copies. The LRM needs the history of unmanaged VMs too. */
static void
add_replication(HaConfig *config, const GuestNeeds *needs, const HaMirror *mirror,
                const GPtrArray *nodes)
{
    uint32_t vmid = ha_sid_vmid(config->sid);
    const VmJobs *jobs = jobs_of(mirror, vmid);
    HaReplication replication = { .job_nodes = jobs != NULL ? jobs->nodes : NULL,
                                  .is_scheduled = jobs != NULL && !jobs->has_sync };

    if (replication.job_nodes == NULL && config->copies == NULL) {
        return;
    }
    g_autofree char *path = data_history_path(vmid);
    const HaFile *file = ha_mirror_file(mirror, path);
    g_autoptr(DataHistory) empty = file == NULL ? data_history_parse(NULL) : NULL;
    if (file != NULL && file->derived == NULL) {
        ha_file_derive(file, data_history_parse(file->text), (GDestroyNotify)data_history_free);
    }
    replication.history = file != NULL ? file->derived : empty;
    replication.history_version = file != NULL ? file->version : CFS_ABSENT;
    config->disks.replicated = replication.job_nodes != NULL || file != NULL;
    if (config->copies == NULL) {
        ha_disks_apply(config, replication.history, replication.history_version, NULL);
        assume_shutdown_if_damaged(config, replication.history);
        return;
    }
    g_autofree char *record_path = sync_record_path(vmid);
    file = ha_mirror_file(mirror, record_path);
    g_autoptr(SyncRecord) record = file != NULL ? sync_record_parse(file->text) : NULL;
    replication.record = record;
    replication.record_version = file != NULL ? file->version : CFS_ABSENT;
    ha_fitness_apply_replication(config, needs, &replication, nodes);
    assume_shutdown_if_damaged(config, replication.history);
}

/* (transfer full) (element-type GPtrArray): the disk faults that each of @names has published */
static GPtrArray *
disk_faults_by_node(const HaWorld *world, const HaMirror *mirror, const GPtrArray *names)
{
    GPtrArray *by_node = g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref);

    for (guint i = 0; i < names->len; i++) {
        const char *text = ha_mirror_figures(mirror, names->pdata[i], GUEST_HALTED_KEY);
        g_autoptr(JsonObject) status = text != NULL && ha_world_online(world, names->pdata[i])
                                           ? q_json_parse_object(text, -1, NULL)
                                           : NULL;

        g_ptr_array_add(by_node, disk_faults_parse(status));
    }
    return by_node;
}

static void
add_fitness(HaWorld *world, const HaMirror *mirror)
{
    const HaFile *storage_cfg = ha_mirror_file(mirror, "storage.cfg");
    g_autoptr(StorageConfig) storages =
        storage_config_parse(storage_cfg != NULL ? storage_cfg->text : NULL);
    g_autoptr(GPtrArray) names = q_sorted_keys(world->nodes);
    g_autoptr(GPtrArray) nodes = g_ptr_array_new_with_free_func((GDestroyNotify)guest_node_free);
    g_autoptr(GPtrArray) reports = NULL; /* parsed on first use */
    g_autoptr(GPtrArray) faults = disk_faults_by_node(world, mirror, names);
    bool any_gone = false;
    GHashTableIter iter;
    gpointer value;

    for (guint i = 0; i < names->len; i++) {
        GuestNode *node = offers_of(mirror, storages, names->pdata[i], &any_gone);

        node->offline = !ha_world_online(world, node->name);
        g_ptr_array_add(nodes, node);
    }
    check_firewalls(mirror, nodes);
    guest_nodes_compare(nodes);
    g_hash_table_iter_init(&iter, world->configs);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        HaConfig *config = value;

        if (config->node == NULL || strcmp(config->type, "vm") != 0) {
            continue;
        }
        if (config->unmanaged) {
            ha_fitness_apply_faults(config, NULL, nodes, faults);
            add_replication(config, NULL, mirror, nodes);
            continue;
        }
        g_autofree char *path =
            g_strdup_printf("nodes/%s/qemu-server/%u.conf", config->node, ha_sid_vmid(config->sid));
        const HaFile *file = ha_mirror_file(mirror, path);
        if (file != NULL) {
            ha_fitness_apply(config, guest_facts(file, path)->needs, nodes,
                             any_gone && config->leaves_lost_storage);
            ha_fitness_apply_faults(config, guest_facts(file, path)->needs, nodes, faults);
            add_replication(config, guest_facts(file, path)->needs, mirror, nodes);
        }
        if (config->copies != NULL && config->disks.replicated) {
            reports = reports != NULL ? reports : presence_reports(world, mirror, names);
            add_last_write(config, world, mirror, reports);
        }
    }
}

static void
add_lrm_status(HaWorld *world, const HaMirror *mirror, GPtrArray *warnings)
{
    GHashTableIter iter;
    gpointer name;

    g_hash_table_iter_init(&iter, world->nodes);
    while (g_hash_table_iter_next(&iter, &name, NULL)) {
        g_autofree char *path = g_strdup_printf("nodes/%s/lrm_status", (char *)name);
        const HaFile *file =
            g_hash_table_contains(world->lrm, name) ? NULL : ha_mirror_file(mirror, path);
        g_autoptr(GError) error = NULL;
        HaLrmStatus *status = file != NULL ? ha_lrm_status_parse(file->text, &error) : NULL;

        if (status != NULL) {
            g_hash_table_replace(world->lrm, g_strdup(name), status);
        } else if (error != NULL && warnings != NULL) {
            g_ptr_array_add(warnings, g_strdup_printf("%s: %s", path, error->message));
        }
    }
}

/* ------------------------------------------------------------------ leases, commands, the rest */

static int64_t
heard_s(JsonObject *lease)
{
    int64_t heard_ms = q_json_int(lease, "heard_ms", 0);

    return heard_ms > 0 ? (q_clock_wall_ms() - (q_clock_boot_ms() - heard_ms)) / 1000 : 0;
}

static void
add_leases(HaWorld *world, const HaMirror *mirror)
{
    static const struct {
        const char *word;
        HaLeaseState state;
    } states[] = { { "held", HA_LEASE_HELD },
                   { "fenced", HA_LEASE_FENCED },
                   { "lapsed", HA_LEASE_LAPSED },
                   { "free", HA_LEASE_FREE } };
    g_autoptr(GPtrArray) names = ha_mirror_lease_names(mirror);

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        JsonObject *lease = ha_mirror_lease(mirror, name);
        HaLeaseView *view = g_new0(HaLeaseView, 1);
        const char *word = q_json_string(lease, "state", "free");

        /* An unknown word counts as held (S22). */
        view->state = HA_LEASE_HELD;
        for (size_t s = 0; s < G_N_ELEMENTS(states); s++) {
            if (strcmp(states[s].word, word) == 0) {
                view->state = states[s].state;
            }
        }
        view->node = g_strdup(q_json_string(lease, "node", ""));
        view->boot = g_strdup(q_json_string(lease, "boot", ""));
        view->generation = cfs_generation_from_json(lease, "generation");
        view->times = ha_mirror_lease_times(lease);
        view->heard_s = ha_world_online(world, view->node) ? 0 : heard_s(lease);
        g_hash_table_replace(world->leases, g_strdup(name), view);
    }
}

static void
add_offs(HaWorld *world, const HaMirror *mirror)
{
    JsonArray *rows = ha_mirror_offs(mirror);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        const char *state = q_json_string(row, "state", "");
        HaOff *off = g_new0(HaOff, 1);

        off->node = g_strdup(q_json_string(row, "node", ""));
        off->boot = g_strdup(q_json_string(row, "boot", ""));
        off->manager = cfs_generation_from_json(row, "manager");
        off->deadline_s = q_json_int(row, "deadline", 0);
        /* An unknown word is a run that may live. */
        off->state = strcmp(state, "done") == 0     ? HA_OFF_DONE
                     : strcmp(state, "failed") == 0 ? HA_OFF_FAILED
                                                    : HA_OFF_RUNNING;
        g_hash_table_replace(world->offs, g_strdup(off->node), off);
    }
}

static char *
text_and_version(const HaMirror *mirror, const char *path, uint64_t *version)
{
    const HaFile *file = ha_mirror_file(mirror, path);

    *version = file != NULL ? file->version : 0;
    return file != NULL ? g_strdup(file->text) : NULL;
}

static void
add_commands(HaWorld *world, const HaMirror *mirror)
{
    g_autofree char *text = text_and_version(mirror, "ha/crm_commands", &world->commands_version);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);

    for (int i = 0; lines[i] != NULL; i++) {
        if (lines[i][0] != '\0') {
            g_ptr_array_add(world->commands, g_strdup(lines[i]));
        }
    }
}

static void
add_status(HaWorld *world, const HaMirror *mirror)
{
    const HaFile *file = ha_mirror_file(mirror, "ha/manager_status");
    g_autoptr(GError) error = NULL;

    world->status_version = file != NULL ? file->version : 0;
    if (world->status == NULL) {
        world->status = ha_status_parse(file != NULL ? file->text : NULL, &error);
    }
    if (world->status == NULL) {
        world->error = g_strdup_printf("%s; HA decides nothing until '/etc/pve/ha/manager_status' "
                                       "is removed; it is then recreated",
                                       error->message);
        world->status = ha_status_new();
    }
}

HaWorld *
ha_world_build(const HaMirror *mirror, const char *node, const char *boot, GPtrArray *warnings)
{
    const HaFile *resources = ha_mirror_file(mirror, HA_RESOURCES);
    WorldSeed seed = { .configs = world_configs_new() };

    world_read_resources(resources != NULL ? resources->text : NULL, seed.configs, warnings);
    return world_complete(seed, mirror, node, boot, warnings);
}

/* A new input of HaConfig must be one whose change world_cache.c notices. */
HaWorld *
world_complete(WorldSeed seed, const HaMirror *mirror, const char *node, const char *boot,
               GPtrArray *warnings)
{
    HaWorld *world = ha_world_new();
    const HaFile *datacenter = ha_mirror_file(mirror, DATACENTER_FILE);
    const HaFile *resources = ha_mirror_file(mirror, HA_RESOURCES);

    world->status = seed.status;
    if (seed.lrm != NULL) {
        g_hash_table_unref(world->lrm);
        world->lrm = seed.lrm;
    }
    g_hash_table_unref(world->configs);
    world->configs = seed.configs;
    world->resources_version = resources != NULL ? resources->version : 0;
    world->boot = g_strdup(boot);
    world->quorate = ha_mirror_quorate(mirror);
    world->witness = ha_mirror_witness(mirror);
    world->grace = ha_mirror_grace(mirror);
    world->lineage = ha_mirror_lineage(mirror);
    add_nodes(world, mirror, node);
    add_status(world, mirror);
    add_lrm_status(world, mirror, warnings);
    add_guests(world, mirror,
               seed.guest_paths != NULL ? seed.guest_paths : ha_mirror_files(mirror));
    add_runs(world, mirror);
    add_figures(world, mirror);
    ha_world_apply_pending(world);
    add_fitness(world, mirror);
    world->rules_text = text_and_version(mirror, "ha/rules.cfg", &world->rules_version);
    world->groups_text = text_and_version(mirror, "ha/groups.cfg", &world->groups_version);
    add_commands(world, mirror);
    world->datacenter = datacenter_parse_ha(datacenter != NULL ? datacenter->text : NULL, warnings);
    add_leases(world, mirror);
    add_offs(world, mirror);
    uint64_t version;
    world->fence_text = text_and_version(mirror, "ha/fence.cfg", &version);
    world->fence_status_text =
        text_and_version(mirror, "ha/fence_status", &world->fence_status_version);
    return world;
}
