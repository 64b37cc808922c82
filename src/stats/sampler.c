#include "stats/sampler.h"
#include <sys/statvfs.h>
#include <sys/sysinfo.h>
#include <unistd.h>
#include "base/json.h"
#include "cluster/link_report.h"
#include "guest/config/file.h"
#include "guest/core/drive.h"
#include "guest/power/lifecycle.h"
#include "guest/qemu/gate.h"
#include "ha/core/model/env.h"
#include "stats/figures.h"
#include "storage/core/storage_cfg.h"
#include "storage/storage.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/memory.h"
#include "sys/process.h"

enum {
    SMALL_FILE_BYTES = 1024 * 1024,
    SAMPLES_PER_MINUTE = 6, /* guests that are off are told of once a minute */
    FIRST_MS = 1000,        /* others need not wait for the first statistics */
};

typedef struct {
    uint64_t start_ticks; /* of the process that was sampled */
    int64_t cpu_ticks;
    int64_t taken_ms;
    double cores; /* in use */
    int64_t memory_bytes;
    int64_t read_bytes, written_bytes;
} Guest;

typedef struct {
    CfsClient *cfs;  /* of the present run */
    GError *failure; /* likewise */
    char *node;
    StatsCpu cpu;
    double group_usec; /* of the own cgroup, where this node is a container */
    int64_t taken_ms;  /* 0: never */
    double share, wait;
    GHashTable *guests; /* vmid -> Guest */
    int64_t free_bytes; /* as published */
    guint samples;
    LinkFlaps *links;          /* of the job for links */
    _Atomic int flapping_link; /* -1: none */
} StatsSampler;

static void
publish(StatsSampler *sampler, const char *key, const char *text)
{
    if (sampler->failure == NULL) {
        cfs_status_set(sampler->cfs, key, text, &sampler->failure);
    }
}

/* ------------------------------------------------------------------ guests */

static int64_t
resident_bytes(pid_t pid)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/status", pid);
    g_autofree char *text = q_file_read_or_empty(path);

    return MAX(stats_counter(text, "VmRSS"), 0) * 1024;
}

static void
sample_guest(StatsSampler *sampler, uint32_t vmid, const GuestProcess *process, int64_t now_ms)
{
    g_autofree char *stat_path = g_strdup_printf("/proc/%d/stat", process->pid);
    g_autofree char *io_path = g_strdup_printf("/proc/%d/io", process->pid);
    g_autofree char *stat_text = q_file_read_or_empty(stat_path);
    g_autofree char *io_text = q_file_read_or_empty(io_path);
    Guest *guest = g_hash_table_lookup(sampler->guests, GUINT_TO_POINTER(vmid));
    int64_t ticks = stats_process_ticks(stat_text);

    if (guest == NULL || guest->start_ticks != process->start_ticks) {
        guest = g_new0(Guest, 1);
        guest->start_ticks = process->start_ticks;
        g_hash_table_replace(sampler->guests, GUINT_TO_POINTER(vmid), guest);
    } else if (now_ms > guest->taken_ms) {
        guest->cores = (double)(ticks - guest->cpu_ticks) / (double)sysconf(_SC_CLK_TCK) * 1000
                       / (double)(now_ms - guest->taken_ms);
    }
    guest->cpu_ticks = ticks;
    guest->taken_ms = now_ms;
    guest->memory_bytes = resident_bytes(process->pid);
    guest->read_bytes = MAX(stats_counter(io_text, "read_bytes"), 0);
    guest->written_bytes = MAX(stats_counter(io_text, "write_bytes"), 0);
}

static void
sample_guests(StatsSampler *sampler, int64_t now_ms)
{
    g_autoptr(GPtrArray) gates = gate_list(NULL);
    GHashTableIter iter;
    gpointer value;

    for (guint i = 0; gates != NULL && i < gates->len; i++) {
        const Gate *gate = gates->pdata[i];
        GuestProcess process;

        if (gate->populated && guest_process(gate->vmid, &process)) {
            sample_guest(sampler, gate->vmid, &process, now_ms);
        }
    }
    g_hash_table_iter_init(&iter, sampler->guests);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        if (((Guest *)value)->taken_ms != now_ms) {
            g_hash_table_iter_remove(&iter);
        }
    }
}

/* ------------------------------------------------------------------ node */

/*
 * A node in a container shares the machine's figures with its neighbours: what its own cgroup used
 * is what counts. Only a cgroup that is not the machine's has a type.
 */
static bool
group_usec(double *usec)
{
    g_autofree char *type = q_file_read("/sys/fs/cgroup/cgroup.type", 256, NULL, NULL);
    g_autofree char *text = type != NULL ? q_file_read_or_empty("/sys/fs/cgroup/cpu.stat") : NULL;
    int64_t value = text != NULL ? stats_counter(text, "usage_usec") : -1;

    *usec = (double)MAX(value, 0);
    return value >= 0;
}

static int64_t
guests_memory(const StatsSampler *sampler)
{
    GHashTableIter iter;
    gpointer value;
    int64_t sum = 0;

    g_hash_table_iter_init(&iter, sampler->guests);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        sum += ((Guest *)value)->memory_bytes;
    }
    return sum;
}

static int64_t
used_memory(const StatsSampler *sampler, const char *meminfo, bool container)
{
    g_autofree char *text =
        container ? q_file_read("/sys/fs/cgroup/memory.current", 64, NULL, NULL) : NULL;

    if (!container) {
        return stats_meminfo(meminfo, "MemTotal:") - q_memory_available_bytes(meminfo);
    }
    if (text == NULL) {
        return guests_memory(sampler); /* its memory is not counted by itself */
    }
    g_autofree char *stat = q_file_read_or_empty("/sys/fs/cgroup/memory.stat");
    return g_ascii_strtoll(text, NULL, 10) - MAX(stats_counter(stat, "inactive_file"), 0);
}

/* Returns: whether this node is a container. */
static bool
sample_processors(StatsSampler *sampler, int64_t now_ms)
{
    g_autofree char *text = q_file_read_or_empty("/proc/stat");
    StatsCpu cpu = sampler->cpu;
    double usec;
    bool container = group_usec(&usec);

    stats_cpu_parse(text, &cpu);
    sampler->share = stats_cpu_share(&sampler->cpu, &cpu, &sampler->wait);
    if (container && sampler->taken_ms > 0 && now_ms > sampler->taken_ms) {
        sampler->share = (usec - sampler->group_usec) / 1000 / (double)(now_ms - sampler->taken_ms)
                         / get_nprocs();
    }
    sampler->cpu = cpu;
    sampler->group_usec = usec;
    sampler->taken_ms = now_ms;
    return container;
}

/* ------------------------------------------------------------------ what is told */

static void
add_number(GString *line, const char *format, double value)
{
    char buffer[G_ASCII_DTOSTR_BUF_SIZE];

    /* "U": not known, as the archives of such lines have it. */
    g_string_append_printf(line, ":%s",
                           value < 0 ? "U" : g_ascii_formatd(buffer, sizeof buffer, format, value));
}

static void
add_pressures(GString *line)
{
    static const struct {
        const char *path, *kind;
    } all[] = { { "/proc/pressure/cpu", "some" },
                { "/proc/pressure/io", "some" },
                { "/proc/pressure/io", "full" },
                { "/proc/pressure/memory", "some" },
                { "/proc/pressure/memory", "full" } };

    for (size_t i = 0; i < G_N_ELEMENTS(all); i++) {
        g_autofree char *text = q_file_read_or_empty(all[i].path);
        add_number(line, "%.2f", stats_pressure(text, all[i].kind));
    }
}

/* uptime:sublevel:time, then the columns of a node. */
static void
tell_node_line(StatsSampler *sampler, const char *meminfo, int64_t used)
{
    g_autofree char *uptime = q_file_read_or_empty("/proc/uptime");
    g_autofree char *load = q_file_read_or_empty("/proc/loadavg");
    g_autofree char *net = q_file_read_or_empty("/proc/net/dev");
    g_autofree char *key = g_strdup_printf("rrd/pve-node-9.0/%s", sampler->node);
    g_autoptr(GString) line = g_string_new(NULL);
    struct statvfs root = { 0 };
    int64_t received, sent, swap = stats_meminfo(meminfo, "SwapTotal:");

    stats_net_bytes(net, &received, &sent);
    statvfs("/", &root);
    double block = (double)root.f_frsize;
    g_string_append_printf(line, "%" G_GINT64_FORMAT "::%" G_GINT64_FORMAT,
                           g_ascii_strtoll(uptime, NULL, 10), q_clock_wall_s());
    add_number(line, "%.2f", g_ascii_strtod(load, NULL));
    add_number(line, "%.0f", get_nprocs());
    add_number(line, "%.6f", sampler->share);
    add_number(line, "%.6f", sampler->wait);
    add_number(line, "%.0f", (double)stats_meminfo(meminfo, "MemTotal:"));
    add_number(line, "%.0f", (double)used);
    add_number(line, "%.0f", (double)swap);
    add_number(line, "%.0f", (double)(swap - stats_meminfo(meminfo, "SwapFree:")));
    add_number(line, "%.0f", block * (double)root.f_blocks);
    add_number(line, "%.0f", block * (double)(root.f_blocks - root.f_bfree));
    add_number(line, "%.0f", (double)received);
    add_number(line, "%.0f", (double)sent);
    add_number(line, "%.0f", (double)q_memory_available_bytes(meminfo));
    g_autofree char *arc =
        q_file_read("/proc/spl/kstat/zfs/arcstats", SMALL_FILE_BYTES, NULL, NULL);
    add_number(line, "%.0f", arc != NULL ? (double)stats_counter(arc, "size") : 0);
    add_pressures(line);
    publish(sampler, key, line->str);
}

/* uptime:name:status:template:time, then the columns of a guest. @guest (nullable): it is off. */
static void
tell_guest_line(StatsSampler *sampler, uint32_t vmid, const Guest *guest, const GuestFile *file,
                const char *net)
{
    static const Guest off;
    GuestSection *section = guest_config_main(file->config);
    g_autofree char *key = g_strdup_printf("rrd/pve-vm-9.0/%u", vmid);
    g_autofree char *name = guest_config_name(section, vmid);
    g_autofree char *uptime = q_file_read_or_empty("/proc/uptime");
    g_autoptr(GString) line = g_string_new(NULL);
    int cpus = MAX(guest_config_cpus(section), 1);
    int64_t received = 0, sent = 0;
    double memory_max = (double)guest_config_memory_mib(section) * 1024 * 1024;
    double uptime_s = guest != NULL
                          ? g_ascii_strtod(uptime, NULL)
                                - (double)guest->start_ticks / (double)sysconf(_SC_CLK_TCK)
                          : 0;

    stats_guest_net_bytes(net, vmid, &received, &sent);
    g_string_append_printf(line, "%.0f:%s:%s:%d:%" G_GINT64_FORMAT, uptime_s, name,
                           guest != NULL ? "running" : "stopped",
                           guest_get_bool(section, "template", false), q_clock_wall_s());
    guest = guest != NULL ? guest : &off;
    add_number(line, "%.0f", cpus);
    add_number(line, "%.6f", guest->cores / cpus);
    add_number(line, "%.0f", memory_max);
    /* QEMU's own needs are not the guest's: they count in the last figure, what the host gives. */
    add_number(line, "%.0f", MIN((double)guest->memory_bytes, memory_max));
    add_number(line, "%.0f", (double)guest_boot_disk_bytes(section));
    add_number(line, "%.0f", 0); /* what is used of it, only the guest knows */
    add_number(line, "%.0f", (double)received);
    add_number(line, "%.0f", (double)sent);
    add_number(line, "%.0f", (double)guest->read_bytes);
    add_number(line, "%.0f", (double)guest->written_bytes);
    add_number(line, "%.0f", (double)guest->memory_bytes);
    publish(sampler, key, line->str);
}

static JsonArray *
pair(double cores, double bytes)
{
    JsonArray *array = json_array_new();

    json_array_add_double_element(array, cores);
    json_array_add_int_element(array, (int64_t)bytes);
    return array;
}

static int64_t
arc_bytes(int64_t total_bytes)
{
    g_autofree char *arcstats = q_file_read_or_empty("/proc/spl/kstat/zfs/arcstats");
    g_autofree char *limit = q_file_read_or_empty("/sys/module/zfs/parameters/zfs_arc_max");

    return stats_arc_reserve(arcstats, limit, total_bytes);
}

/* A VM that is still migrating to this node has only a part of its memory, and is not in @vmids. */
static JsonObject *
free_memory(StatsSampler *sampler, const char *meminfo, const GArray *vmids)
{
    JsonArray *running = json_array_new();

    sampler->free_bytes =
        ha_free_memory_to_publish(sampler->free_bytes, q_memory_available_bytes(meminfo),
                                  stats_meminfo(meminfo, "MemTotal:"));
    for (guint i = 0; vmids != NULL && i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);

        if (g_hash_table_contains(sampler->guests, GUINT_TO_POINTER(vmid))) {
            json_array_add_int_element(running, vmid);
        }
    }
    JsonObject *object = q_json_with_int("bytes", sampler->free_bytes);
    json_object_set_array_member(object, "vms", running);
    return object;
}

/* For the HA managers, one key for all guests: they read it of every node. */
static void
tell_usage(StatsSampler *sampler, const char *meminfo, int64_t used, const GArray *vmids)
{
    int64_t total = stats_meminfo(meminfo, "MemTotal:");
    g_autoptr(JsonObject) capacity = json_object_new();
    g_autoptr(JsonObject) usage = json_object_new();
    JsonObject *guests = json_object_new();
    GHashTableIter iter;
    gpointer vmid, value;

    json_object_set_array_member(capacity, "max", pair(get_nprocs(), (double)total));
    json_object_set_int_member(capacity, "arc", arc_bytes(total));
    json_object_set_object_member(capacity, "free", free_memory(sampler, meminfo, vmids));
    json_object_set_string_member(capacity, "level", HA_LEVEL);
    int flapping_link = sampler->flapping_link;
    if (flapping_link >= 0) {
        json_object_set_int_member(capacity, "flapping-link", flapping_link);
    }
    json_object_set_int_member(usage, "time", q_clock_wall_s());
    json_object_set_array_member(usage, "used", pair(sampler->share * get_nprocs(), (double)used));
    g_hash_table_iter_init(&iter, sampler->guests);
    while (g_hash_table_iter_next(&iter, &vmid, &value)) {
        const Guest *guest = value;
        g_autofree char *name = g_strdup_printf("%u", GPOINTER_TO_UINT(vmid));
        json_object_set_array_member(guests, name, pair(guest->cores, (double)guest->memory_bytes));
    }
    json_object_set_object_member(usage, "guests", guests);
    g_autofree char *capacity_text = q_json_object_text(capacity, Q_JSON_COMPACT);
    g_autofree char *usage_text = q_json_object_text(usage, Q_JSON_COMPACT);
    publish(sampler, "node-capacity", capacity_text);
    publish(sampler, "node-usage", usage_text);
}

static void
tell_guests(StatsSampler *sampler, const GArray *vmids)
{
    g_autofree char *net = q_file_read_or_empty("/proc/net/dev");
    bool all = sampler->samples % SAMPLES_PER_MINUTE == 1;

    for (guint i = 0; vmids != NULL && sampler->failure == NULL && i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        const Guest *guest = g_hash_table_lookup(sampler->guests, GUINT_TO_POINTER(vmid));
        g_autoptr(GuestFile) file =
            guest != NULL || all ? guest_file_read(sampler->cfs, sampler->node, vmid, NULL) : NULL;
        if (file != NULL) {
            tell_guest_line(sampler, vmid, guest, file, net);
        }
    }
}

/* ------------------------------------------------------------------ the jobs */

static bool
sample_storage(CfsClient *cfs, Storage *storage, const char *id, GError **error)
{
    StorageStatus status = { 0 };

    storage_status(storage, &status);
    g_autofree char *key = g_strdup_printf("rrd/pve-storage-9.0/%s/%s", cfs_client_node(cfs), id);
    g_autofree char *line =
        g_strdup_printf("%" G_GINT64_FORMAT ":%" G_GUINT64_FORMAT ":%" G_GUINT64_FORMAT,
                        q_clock_wall_s(), status.total_bytes, status.used_bytes);
    bool ok = !status.active || cfs_status_set(cfs, key, line, error);
    storage_status_clear(&status);
    return ok;
}

static bool
sample_storages(JobRun *run, GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(run->cfs, error);
    g_autoptr(GPtrArray) ids = set != NULL ? storage_set_ids(set) : NULL;

    for (guint i = 0; ids != NULL && i < ids->len; i++) {
        const QSection *section = storage_set_section(set, ids->pdata[i], NULL);
        Storage *storage = section != NULL && !storage_section_is_disabled(section)
                                   && storage_section_is_on(section, cfs_client_node(run->cfs))
                               ? storage_get(set, ids->pdata[i], NULL)
                               : NULL;

        if (storage != NULL && !sample_storage(run->cfs, storage, ids->pdata[i], error)) {
            return false;
        }
    }
    return set != NULL;
}

/* The library waits for a stopped Corosync. */
static bool
sample_links(JobRun *run, GError **error)
{
    StatsSampler *sampler = run->data;
    g_autoptr(GArray) peers = link_peers_read();
    int link = link_flaps_note(sampler->links, g_array_ref(peers), q_clock_boot_ms());
    g_autofree char *report = link_report_text(sampler->node, peers, link, q_clock_wall_s());

    if (link >= 0 && link != sampler->flapping_link) {
        q_warn("link %d of this node is flapping: the node gets no new services until the link has "
               "been stable for ten minutes; check its cable and port",
               link);
    } else if (link < 0 && sampler->flapping_link >= 0) {
        q_notice("link %d of this node is stable again", sampler->flapping_link);
    }
    sampler->flapping_link = link;
    return run->cfs == NULL || cfs_status_set(run->cfs, LINK_REPORT_KEY, report, error);
}

static bool
sample_node(JobRun *run, GError **error)
{
    StatsSampler *sampler = run->data;
    int64_t now_ms = q_clock_boot_ms();
    bool first = sampler->taken_ms == 0;
    bool container = sample_processors(sampler, now_ms);

    sample_guests(sampler, now_ms);
    if (first || run->cfs == NULL) { /* what was used since boot is no use */
        run->again_ms = first ? FIRST_MS : 0;
        return true;
    }
    g_autoptr(GArray) vmids = guest_list(run->cfs, sampler->node, NULL);
    g_autofree char *meminfo = q_file_read_or_empty("/proc/meminfo");
    int64_t used = used_memory(sampler, meminfo, container);
    sampler->cfs = run->cfs;
    tell_usage(sampler, meminfo, used, vmids);
    tell_node_line(sampler, meminfo, used);
    sampler->samples++;
    tell_guests(sampler, vmids);
    return sampler->failure == NULL || q_propagate_error(error, &sampler->failure);
}

/* clang-format off */
static const JobRow jobs[] = {
    { "node-stats",    "publish node statistics",        sample_node,     JOB_NEEDS_NOTHING, STATS_SAMPLE_S * 1000L, 2 * 60 * 1000 },
    { "link-stats",    "publish the state of the links", sample_links,    JOB_NEEDS_NOTHING, STATS_SAMPLE_S * 1000L, 2 * 60 * 1000 },
    { "storage-stats", "publish storage statistics",     sample_storages, JOB_NEEDS_CFSD,    STATS_SAMPLE_S * 1000L, 10 * 60 * 1000 },
};
/* clang-format on */

void
stats_sampler_add_jobs(Runner *runner)
{
    StatsSampler *sampler = g_new0(StatsSampler, 1);

    sampler->node = q_node_name();
    sampler->links = link_flaps_new();
    sampler->flapping_link = -1;
    sampler->guests = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    for (size_t i = 0; i < G_N_ELEMENTS(jobs); i++) {
        runner_wake(runner_add(runner, &jobs[i], sampler),
                    jobs[i].run == sample_node ? 0 : FIRST_MS);
    }
}
