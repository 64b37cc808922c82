#include "guest/device/facts.h"
#include <string.h>
#include "base/string_list.h"
#include "cfs/client/constants.h"
#include "cfs/client/datacenter.h"
#include "guest/config/host.h"
#include "guest/core/cpu_features.h"
#include "guest/device/cpu.h"
#include "guest/device/resources.h"
#include "sys/clock.h"
#include "sys/local_address.h"
#include "sys/log.h"

/*
 * Two jobs. The scanner follows the VMs' configurations and looks up what cannot
 * hang. The other one looks up paths that may be on a dead server, and so delays nothing else.
 */

enum {
    TICK_S = 2,
    DEBOUNCE_MS = 30,
    HARDWARE_MS = 60000,
    QEMU_RECHECK_READS = 3,
    VOLUME_MS = 30000, /* a disk that was found is looked up this rarely: there are thousands */
    BACKING_MS = 30,   /* for each resource: reading the headers of images costs more */
};

typedef struct {
    uint64_t version;
    char **resources;
} ConfigFile;

/* The outcome of one pass of a job. */
typedef struct {
    GHashTable *missing; /* resource -> why */
    uint64_t seen;       /* the newest file version that it covers */
    GuestFacts hardware; /* of the scanner */
    GHashTable *paths;   /* of the scanner: the resources that are left to the other job */
} Pass;

typedef struct {
    RunnerJob *scanner, *path_checker;
    GAsyncQueue *changed; /* paths of configuration files; "": all of them */

    GMutex lock;               /* guards this group */
    Pass *scanned, *looked_up; /* the last of each; NULL: none yet */
    char *published;
    uint64_t published_seen;
    guint omitted;

    /* Of the scanner. */
    GHashTable *files; /* path -> ConfigFile */
    uint64_t seen;
    GuestFacts hardware;
    int64_t hardware_due_ms;
    unsigned hardware_reads;

    /* Of the other job. */
    GHashTable *found; /* resources of disks that exist */
    int64_t found_until_ms, backing_until_ms;
} Publisher;

static void
config_file_free(gpointer data)
{
    ConfigFile *file = data;

    g_strfreev(file->resources);
    g_free(file);
}

static void
pass_free(gpointer data)
{
    Pass *pass = data;

    if (pass != NULL) {
        g_hash_table_unref(pass->missing);
        g_clear_pointer(&pass->hardware.host_cpu_vms, json_object_unref);
        if (pass->paths != NULL) {
            g_hash_table_unref(pass->paths);
        }
        g_free(pass);
    }
}

static void
add_missing(Pass *pass, const char *resource, const GError *why)
{
    g_hash_table_replace(pass->missing, g_strdup(resource), g_utf8_make_valid(why->message, -1));
}

static bool
look_up(CfsClient *cfs, StorageSet *set, SdnLookup *sdn, const char *resource, Pass *pass)
{
    g_autoptr(GError) error = NULL;

    if (guest_resource_check(cfs, set, sdn, resource, false, &error)) {
        return true;
    }
    add_missing(pass, resource, error);
    return false;
}

/* ------------------------------------------------------------------ the scanner */

static bool
read_config(Publisher *publisher, CfsClient *cfs, const char *path)
{
    g_autoptr(GError) error = NULL;
    uint64_t version = 0;
    g_autofree char *text = cfs_read(cfs, path, &version, NULL, &error);

    if (text == NULL) {
        g_hash_table_remove(publisher->files, path);
        return error->code == Q_ERROR_NOT_FOUND;
    }
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    g_autoptr(GuestNeeds) needs =
        guest_needs_new(config, (uint32_t)g_ascii_strtoull(strrchr(path, '/') + 1, NULL, 10));
    g_autoptr(GPtrArray) resources = guest_needs_resources(needs);
    ConfigFile *file = g_new0(ConfigFile, 1);

    g_ptr_array_add(resources, NULL);
    file->version = version;
    file->resources = g_strdupv((char **)resources->pdata);
    g_hash_table_replace(publisher->files, g_strdup(path), file);
    publisher->seen = MAX(publisher->seen, version);
    return true;
}

static bool
is_config_path(const char *path)
{
    return strstr(path, "/qemu-server/") != NULL && g_str_has_suffix(path, ".conf");
}

static gboolean
is_absent(gpointer path, gpointer file, gpointer present)
{
    return !g_hash_table_contains(present, path);
}

static bool
read_all_configs(Publisher *publisher, CfsClient *cfs)
{
    g_autoptr(GPtrArray) nodes = cfs_list(cfs, "nodes", NULL);
    g_autoptr(GHashTable) present = q_string_table_new();
    bool complete = nodes != NULL;

    for (guint n = 0; complete && n < nodes->len; n++) {
        g_autofree char *directory =
            g_strdup_printf("nodes/%s/qemu-server", ((const CfsEntry *)nodes->pdata[n])->name);
        g_autoptr(GPtrArray) entries = cfs_list(cfs, directory, NULL);

        for (guint i = 0; complete && entries != NULL && i < entries->len; i++) {
            const CfsEntry *entry = entries->pdata[i];
            char *path = g_strconcat(directory, "/", entry->name, NULL);
            const ConfigFile *known = g_hash_table_lookup(publisher->files, path);

            complete = !is_config_path(path) || (known != NULL && known->version == entry->version)
                       || read_config(publisher, cfs, path);
            g_hash_table_insert(present, path, NULL);
        }
    }
    if (complete) {
        g_hash_table_foreach_remove(publisher->files, is_absent, present);
    }
    return complete;
}

static bool
read_configs(Publisher *publisher, CfsClient *cfs)
{
    g_autoptr(GHashTable) changed = q_string_table_new();
    GHashTableIter iter;
    gpointer path;
    bool complete = true;

    while ((path = g_async_queue_try_pop(publisher->changed)) != NULL) {
        g_hash_table_insert(changed, path, NULL);
    }
    if (g_hash_table_contains(changed, "")) {
        return read_all_configs(publisher, cfs);
    }
    g_hash_table_iter_init(&iter, changed);
    while (complete && g_hash_table_iter_next(&iter, &path, NULL)) {
        complete = read_config(publisher, cfs, path);
    }
    return complete;
}

static void
read_hardware(Publisher *publisher, CfsClient *cfs)
{
    GuestHost host = { 0 };

    if (q_clock_mono_ms() < publisher->hardware_due_ms) {
        return;
    }
    if (++publisher->hardware_reads % QEMU_RECHECK_READS == 0) {
        guest_host_recheck_qemu();
    }
    guest_host_look(cfs_client_node(cfs), &host, NULL); /* on error only the version is unknown */
    publisher->hardware = (GuestFacts){ .cpus = host.cpus,
                                        .qemu_major = host.newest_major,
                                        .qemu_minor = host.newest_minor,
                                        .has_kvm = host.kvm,
                                        .lacks_kvm = !host.kvm };
    g_autoptr(JsonObject) offer = guest_host_cpu_offer(host.kvm, NULL);
    if (offer != NULL) {
        g_autofree char *models = guest_cpu_offer_models(offer);

        publisher->hardware.cpu_vendor = host.cpu_vendor;
        publisher->hardware.cpu_features = g_intern_string(q_json_string(offer, "features", ""));
        publisher->hardware.cpu_models = g_intern_string(models);
    }
    publisher->hardware_due_ms = q_clock_mono_ms() + HARDWARE_MS;
}

static void
look_up_network(CfsClient *cfs, Pass *pass, const char *option, const char *resource)
{
    g_autofree char *network = datacenter_network(cfs, option);
    g_autoptr(GError) error = NULL;
    g_autofree char *address = network != NULL ? q_local_address(network, &error) : NULL;

    if (network != NULL && address == NULL) {
        add_missing(pass, resource, error);
    }
}

/* The resources that no VM's configuration names. A slow QEMU is not a broken one. */
static void
look_up_common(CfsClient *cfs, Pass *pass)
{
    g_autoptr(GError) no_qemu = NULL;
    int major, minor;

    look_up_network(cfs, pass, "migration", GUEST_MIGRATION_RESOURCE);
    look_up_network(cfs, pass, "replication", GUEST_REPLICATION_RESOURCE);
    if (!guest_host_qemu_version(&major, &minor, &no_qemu) && no_qemu->code != Q_ERROR_TIMEOUT) {
        add_missing(pass, GUEST_QEMU_RESOURCE, no_qemu);
    }
}

static Pass *
scan(Publisher *publisher, CfsClient *cfs, StorageSet *set)
{
    g_autoptr(GHashTable) done = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(SdnLookup) sdn = sdn_lookup_new(cfs);
    Pass *pass = g_new0(Pass, 1);
    GHashTableIter iter;
    gpointer file;

    read_hardware(publisher, cfs);
    *pass =
        (Pass){ q_string_table_new(), publisher->seen, publisher->hardware, q_string_table_new() };
    pass->hardware.host_cpu_vms = guest_cpu_passthrough_vms();
    look_up_common(cfs, pass);
    g_hash_table_iter_init(&iter, publisher->files);
    while (g_hash_table_iter_next(&iter, NULL, &file)) {
        for (char **resource = ((ConfigFile *)file)->resources; *resource != NULL; resource++) {
            if (!g_hash_table_add(done, *resource)) {
                continue;
            }
            if (guest_resource_may_hang(*resource)) {
                g_hash_table_insert(pass->paths, g_strdup(*resource), NULL);
            } else {
                look_up(cfs, set, sdn, *resource, pass);
            }
        }
    }
    return pass;
}

/* ------------------------------------------------------------------ paths */

static gboolean
has_prefix(gpointer resource, gpointer value, gpointer prefix)
{
    return g_str_has_prefix(resource, prefix);
}

static Pass *
look_up_paths(Publisher *publisher, CfsClient *cfs, StorageSet *set)
{
    g_autoptr(SdnLookup) sdn = sdn_lookup_new(cfs);
    Pass *pass = g_new0(Pass, 1);
    GHashTableIter iter;
    gpointer resource;

    g_mutex_lock(&publisher->lock);
    g_autoptr(GHashTable) names = g_hash_table_ref(publisher->scanned->paths);
    *pass = (Pass){ .missing = q_string_table_new(), .seen = publisher->scanned->seen };
    g_mutex_unlock(&publisher->lock);
    if (q_clock_mono_ms() >= publisher->found_until_ms) {
        g_hash_table_foreach_remove(publisher->found, has_prefix, (char *)"volume ");
        publisher->found_until_ms = q_clock_mono_ms() + VOLUME_MS;
    }
    if (q_clock_mono_ms() >= publisher->backing_until_ms) {
        g_hash_table_foreach_remove(publisher->found, has_prefix, (char *)"backing ");
        publisher->backing_until_ms =
            q_clock_mono_ms() + MAX(VOLUME_MS, (int64_t)g_hash_table_size(names) * BACKING_MS);
    }
    g_hash_table_iter_init(&iter, names);
    while (g_hash_table_iter_next(&iter, &resource, NULL)) {
        if (!g_hash_table_contains(publisher->found, resource)
            && look_up(cfs, set, sdn, resource, pass)
            && (g_str_has_prefix(resource, "volume ") || g_str_has_prefix(resource, "backing "))) {
            g_hash_table_insert(publisher->found, g_strdup(resource), NULL);
        }
    }
    return pass;
}

/* ------------------------------------------------------------------ the jobs */

static void
add_entry(gpointer resource, gpointer why, gpointer table)
{
    g_hash_table_insert(table, resource, why);
}

/* @pass: (transfer full): replaces @last */
static bool
publish(JobRun *run, Pass **last, Pass *pass, GError **error)
{
    Publisher *publisher = run->data;
    G_GNUC_UNUSED g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&publisher->lock);

    pass_free(*last);
    *last = pass;
    g_autoptr(GHashTable) missing = g_hash_table_new(g_str_hash, g_str_equal);
    GuestFacts facts = publisher->scanned->hardware;
    uint64_t seen = publisher->looked_up != NULL ? publisher->looked_up->seen : 0;
    guint omitted = 0;

    g_hash_table_foreach(publisher->scanned->missing, add_entry, missing);
    if (publisher->looked_up != NULL) {
        g_hash_table_foreach(publisher->looked_up->missing, add_entry, missing);
    }
    facts.missing = missing;
    g_autofree char *text = guest_facts_text(&facts, CFS_STATUS_VALUE_MAX, &omitted);
    if (omitted > 0 && publisher->omitted == 0) {
        q_warn("cannot publish %u of the files and devices that VMs need and this node lacks: HA "
               "may choose this node for a VM that cannot start here",
               omitted);
    }
    publisher->omitted = omitted;
    if (g_strcmp0(text, publisher->published) == 0 && seen == publisher->published_seen
        && !run->is_resumed) { /* status keys do not outlive quorate-cfsd */
        return true;
    }
    g_autofree char *before = g_steal_pointer(&publisher->published);
    g_autofree char *number = g_strdup_printf("%" G_GUINT64_FORMAT, seen);
    if (((run->is_resumed || g_strcmp0(text, before) != 0)
         && !cfs_status_set(run->cfs, GUEST_FACTS_KEY, text, error))
        || !cfs_status_set(run->cfs, GUEST_FACTS_SEEN_KEY, number, error)) {
        return false;
    }
    publisher->published = g_steal_pointer(&text);
    publisher->published_seen = seen;
    return true;
}

static bool
run_scanner(JobRun *run, GError **error)
{
    Publisher *publisher = run->data;
    g_autoptr(StorageSet) set = storage_set_read(run->cfs, error);

    if (set == NULL || !read_configs(publisher, run->cfs)) {
        g_async_queue_push(publisher->changed, g_strdup(""));
        return false;
    }
    bool ok = publish(run, &publisher->scanned, scan(publisher, run->cfs, set), error);
    runner_wake(publisher->path_checker, 0);
    return ok;
}

static bool
run_path_checker(JobRun *run, GError **error)
{
    Publisher *publisher = run->data;

    g_mutex_lock(&publisher->lock);
    bool is_scanned = publisher->scanned != NULL;
    g_mutex_unlock(&publisher->lock);
    g_autoptr(StorageSet) set = is_scanned ? storage_set_read(run->cfs, NULL) : NULL;
    return set == NULL /* the scanner logs and retries that */
           || publish(run, &publisher->looked_up, look_up_paths(publisher, run->cfs, set), error);
}

static const JobRow scanner_job = {
    .name = "node-facts",
    .action = "publish this node's resources",
    .run = run_scanner,
    .interval_ms = TICK_S * 1000L,
    .deadline_ms = 5 * 60 * 1000,
    .watches_quorum = true,
};
/* The scanner wakes it. Its interval only keeps its thread and connection. */
static const JobRow path_job = {
    .name = "node-paths",
    .action = "publish this node's files and disks",
    .run = run_path_checker,
    .interval_ms = VOLUME_MS,
    .deadline_ms = 30 * 60 * 1000,
};

static void
on_change(CfsClient *client, JsonObject *message, gpointer data)
{
    Publisher *publisher = data;
    JsonArray *paths = message != NULL ? q_json_array(message, "paths") : NULL;

    if (message == NULL || q_json_bool(message, "reread", false)) {
        g_async_queue_push(publisher->changed, g_strdup(""));
        runner_wake(publisher->scanner, DEBOUNCE_MS);
    }
    for (guint i = 0; paths != NULL && i < json_array_get_length(paths); i++) {
        JsonArray *pair = json_array_get_array_element(paths, i);
        const char *path = pair != NULL && json_array_get_length(pair) > 0
                               ? json_array_get_string_element(pair, 0)
                               : "";

        if (is_config_path(path)) {
            g_async_queue_push(publisher->changed, g_strdup(path));
        }
        if (is_config_path(path) || strcmp(path, SDN_RUNNING_PATH) == 0) {
            runner_wake(publisher->scanner, DEBOUNCE_MS);
        }
    }
}

static void
on_connected(CfsClient *client, gpointer data)
{
    on_change(client, NULL, data);
}

void
guest_facts_publish(Runner *runner, const char *program)
{
    static const char *const prefixes[] = { "nodes", SDN_RUNNING_PATH, NULL };
    Publisher *publisher = g_new0(Publisher, 1);

    g_mutex_init(&publisher->lock);
    publisher->changed = g_async_queue_new();
    g_async_queue_push(publisher->changed, g_strdup(""));
    publisher->found = q_string_table_new();
    publisher->files = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, config_file_free);
    publisher->scanner = runner_add(runner, &scanner_job, publisher);
    publisher->path_checker = runner_add(runner, &path_job, publisher);
    cfs_client_watch(cfs_client_new_async(program, on_connected, NULL, publisher), prefixes, NULL,
                     on_change, publisher);
}
