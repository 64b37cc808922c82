#include "stats/sampler.h"
#include <gio/gio.h>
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
#include "stats/storages.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/memory.h"
#include "sys/process.h"

enum {
    SMALL_FILE_BYTES = 1024 * 1024,
    SAMPLES_PER_MINUTE = 6, /* guests that are off are told of once a minute */
    IN_FLIGHT_MAX = 32,     /* below the client's own limit */
};

typedef struct {
    uint64_t start_ticks; /* of the process that was sampled */
    int64_t cpu_ticks;
    int64_t taken_ms;
    double cores; /* in use */
    int64_t memory_bytes;
    int64_t read_bytes, written_bytes;
} Guest;

struct StatsSampler {
    CfsClient *cfs;
    GHashTable *unsent; /* status key -> its newest text */
    guint in_flight;
    guint source;
    char *node;
    StatsCpu cpu;
    double group_usec; /* of the own cgroup, where this node is a container */
    int64_t taken_ms;  /* 0: never */
    double share, wait;
    GHashTable *guests; /* vmid -> Guest */
    int64_t free_bytes; /* as published */
    guint samples;
    LinkFlaps *links;
    int flapping_link; /* -1: none */
    bool asking;       /* Corosync is being asked */
    bool probing;      /* storages are being asked */
    bool in_order;     /* said when it changes */
};

static void send_unsent(StatsSampler *sampler);

static void
on_answer(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    StatsSampler *sampler = data;

    if (ok == NULL && sampler->in_order) {
        q_warn("cannot publish node statistics: %s", error->message);
    }
    sampler->in_order = ok != NULL;
    sampler->in_flight--;
    send_unsent(sampler);
}

static void
send_unsent(StatsSampler *sampler)
{
    GHashTableIter iter;
    gpointer key, text;

    g_hash_table_iter_init(&iter, sampler->unsent);
    while (sampler->in_flight < IN_FLIGHT_MAX && g_hash_table_iter_next(&iter, &key, &text)) {
        JsonObject *arguments = q_json_with_string("key", key);

        json_object_set_string_member(arguments, "text", text);
        g_hash_table_iter_remove(&iter);
        sampler->in_flight++;
        cfs_client_send(sampler->cfs, "status.set", arguments, on_answer, sampler);
    }
}

static void
publish(StatsSampler *sampler, const char *key, const char *text)
{
    g_hash_table_insert(sampler->unsent, g_strdup(key), g_strdup(text));
    send_unsent(sampler);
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
    if (sampler->flapping_link >= 0) {
        json_object_set_int_member(capacity, "flapping-link", sampler->flapping_link);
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
tell_guests(StatsSampler *sampler, CfsClient *reader, const GArray *vmids)
{
    g_autofree char *net = q_file_read_or_empty("/proc/net/dev");
    bool all = sampler->samples % SAMPLES_PER_MINUTE == 1;

    for (guint i = 0; vmids != NULL && i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        const Guest *guest = g_hash_table_lookup(sampler->guests, GUINT_TO_POINTER(vmid));
        g_autoptr(GuestFile) file =
            guest != NULL || all ? guest_file_read(reader, sampler->node, vmid, NULL) : NULL;
        if (file != NULL) {
            tell_guest_line(sampler, vmid, guest, file, net);
        }
    }
}

/* ------------------------------------------------------------------ storages */

typedef struct {
    char *node;
    GPtrArray *lines;
} Probe;

static void
probe_free(gpointer data)
{
    Probe *probe = data;

    g_free(probe->node);
    g_ptr_array_unref(probe->lines);
    g_free(probe);
}

static void
on_storage(const char *id, guint64 total_bytes, guint64 used_bytes, gpointer data)
{
    Probe *probe = data;

    g_ptr_array_add(probe->lines, g_strdup_printf("rrd/pve-storage-9.0/%s/%s", probe->node, id));
    g_ptr_array_add(probe->lines,
                    g_strdup_printf("%" G_GINT64_FORMAT ":%" G_GUINT64_FORMAT ":%" G_GUINT64_FORMAT,
                                    q_clock_wall_s(), total_bytes, used_bytes));
}

static void
probe_storages(GTask *task, gpointer source, gpointer data, GCancellable *cancellable)
{
    stats_storages_probe("quorate-schedd", ((Probe *)data)->node, on_storage, data);
    g_task_return_boolean(task, TRUE);
}

static void
on_probed(GObject *source, GAsyncResult *result, gpointer data)
{
    StatsSampler *sampler = data;
    GPtrArray *lines = ((Probe *)g_task_get_task_data(G_TASK(result)))->lines;

    for (guint i = 0; i < lines->len; i += 2) {
        publish(sampler, lines->pdata[i], lines->pdata[i + 1]);
    }
    sampler->probing = false;
}

/* In a thread: one that hangs must not keep the node's own figures from the cluster. */
static void
tell_storages(StatsSampler *sampler)
{
    if (sampler->probing) {
        return;
    }
    g_autoptr(GTask) task = g_task_new(NULL, NULL, on_probed, sampler);
    Probe *probe = g_new0(Probe, 1);
    probe->node = g_strdup(sampler->node);
    probe->lines = g_ptr_array_new_with_free_func(g_free);
    sampler->probing = true;
    g_task_set_task_data(task, probe, probe_free);
    g_task_run_in_thread(task, probe_storages);
}

/* ------------------------------------------------------------------ links */

static void
read_links(GTask *task, gpointer source, gpointer data, GCancellable *cancellable)
{
    g_task_return_pointer(task, link_peers_read(), (GDestroyNotify)g_array_unref);
}

static void
on_links(GObject *source, GAsyncResult *result, gpointer data)
{
    StatsSampler *sampler = data;
    g_autoptr(GArray) peers = g_task_propagate_pointer(G_TASK(result), NULL);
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
    sampler->asking = false;
    if (sampler->samples > 0) { /* before, there may be no connection yet */
        publish(sampler, LINK_REPORT_KEY, report);
    }
}

/* In a thread: the library waits for a stopped Corosync. */
static void
sample_links(StatsSampler *sampler)
{
    if (!sampler->asking) {
        g_autoptr(GTask) task = g_task_new(NULL, NULL, on_links, sampler);
        sampler->asking = true;
        g_task_run_in_thread(task, read_links);
    }
}

/* ------------------------------------------------------------------ each time */

static gboolean
on_time(gpointer data)
{
    StatsSampler *sampler = data;
    int64_t now_ms = q_clock_boot_ms();
    bool first = sampler->taken_ms == 0;
    bool container = sample_processors(sampler, now_ms);

    sample_guests(sampler, now_ms);
    sample_links(sampler);
    if (first) {
        return G_SOURCE_CONTINUE; /* what was used since boot is no use */
    }
    g_autoptr(CfsClient) reader = cfs_client_connect("quorate-schedd", NULL);
    g_autoptr(GArray) vmids = reader != NULL ? guest_list(reader, sampler->node, NULL) : NULL;
    g_autofree char *meminfo = q_file_read_or_empty("/proc/meminfo");
    int64_t used = used_memory(sampler, meminfo, container);
    tell_usage(sampler, meminfo, used, vmids);
    tell_node_line(sampler, meminfo, used);
    sampler->samples++;
    tell_guests(sampler, reader, vmids);
    tell_storages(sampler);
    return G_SOURCE_CONTINUE;
}

static gboolean
on_early(gpointer data)
{
    on_time(data);
    return G_SOURCE_REMOVE;
}

StatsSampler *
stats_sampler_new(const char *program)
{
    StatsSampler *sampler = g_new0(StatsSampler, 1);

    sampler->node = q_node_name();
    sampler->in_order = true;
    sampler->links = link_flaps_new();
    sampler->flapping_link = -1;
    sampler->guests = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    sampler->unsent = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    sampler->cfs = cfs_client_new_async(program, NULL, NULL, sampler);
    on_time(sampler);
    g_timeout_add(1000, on_early, sampler); /* others need not wait for the first figures */
    sampler->source = g_timeout_add_seconds(STATS_SAMPLE_S, on_time, sampler);
    return sampler;
}

void
stats_sampler_free(StatsSampler *sampler)
{
    if (sampler == NULL) {
        return;
    }
    g_source_remove(sampler->source);
    cfs_client_free(sampler->cfs);
    g_hash_table_unref(sampler->unsent);
    g_hash_table_unref(sampler->guests);
    link_flaps_free(sampler->links);
    g_free(sampler->node);
    g_free(sampler);
}
