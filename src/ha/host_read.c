#include <errno.h>
#include <glib-unix.h>
#include <string.h>
#include <sys/pidfd.h>
#include <unistd.h>
#include "base/string_list.h"
#include "cfs/client/datacenter.h"
#include "guest/power/lifecycle.h"
#include "guest/qemu/gate.h"
#include "guest/qemu/nfs_writes.h"
#include "guest/qemu/poweroff.h"
#include "guest/qemu/unkillable.h"
#include "ha/host_priv.h"
#include "ha/world/commit.h"
#include "ha/world/world.h"
#include "sys/clock.h"
#include "witness/client.h"

enum { REBUILD_PAUSE_MS = 250, PARSE_SLICE_MS = 250, VMS_PER_GATHER_MS = 10, GATHER_MAX_MS = 1000 };

/* ------------------------------------------------------------------ staying out of HA */

void
ha_host_refuse(HaHost *host, const char *why)
{
    if (g_strcmp0(host->refusal, why) == 0) {
        return;
    }
    if (why != NULL) {
        ha_journal_line(host->journal, HA_ERR, "this node stays out of HA: %s", why);
    } else {
        ha_journal_line(host->journal, HA_NOTICE, "this node may take part in HA again");
    }
    g_free(host->refusal);
    host->refusal = g_strdup(why);
    ha_host_publish_refusal(host);
}

static void
on_published(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
}

/* For `ha-manager status`, on every node; kept in memory only, so told again to a restarted cfsd.
 */
void
ha_host_publish_refusal(HaHost *host)
{
    if (host->role == HA_HOST_LRM) {
        JsonObject *arguments = json_object_new();
        /* An idle LRM has not tried its watchdog; the CRM should not find out in a failover. */
        const char *why =
            host->refusal != NULL ? host->refusal : ha_beacon_watchdog_fault(host->beacon);

        json_object_set_string_member(arguments, "key", HA_REFUSAL_KEY);
        json_object_set_string_member(arguments, "text", why != NULL ? why : "");
        cfs_client_send(host->cfs, "status.set", arguments, on_published, NULL);
    }
}

/* ------------------------------------------------------------------ this node's guests */

typedef struct {
    HaHost *host;
    uint32_t vmid;
    uint64_t start_ticks;
    int pidfd;
    guint source;
} Guest;

static void
guest_free(gpointer data)
{
    Guest *guest = data;

    if (guest->source != 0) {
        g_source_remove(guest->source);
    }
    if (guest->pidfd >= 0) {
        close(guest->pidfd);
    }
    g_free(guest);
}

void
ha_host_drop_guests(HaHost *host)
{
    g_clear_pointer(&host->guests, g_hash_table_unref);
}

static gboolean
on_guest_ended(gint fd, GIOCondition condition, gpointer data)
{
    Guest *guest = data;
    HaHost *host = guest->host;

    guest->source = 0;
    g_hash_table_remove(host->guests, GUINT_TO_POINTER(guest->vmid));
    ha_host_step_soon(host);
    return G_SOURCE_REMOVE;
}

/* A guest's end is news at once, not at the next round. */
static void
watch_guest(HaHost *host, uint32_t vmid, const GuestProcess *process)
{
    Guest *known;

    if (host->guests == NULL) {
        host->guests = g_hash_table_new_full(NULL, NULL, NULL, guest_free);
    }
    known = g_hash_table_lookup(host->guests, GUINT_TO_POINTER(vmid));
    if (known != NULL && known->start_ticks == process->start_ticks && known->source != 0) {
        return;
    }
    Guest *guest = g_new0(Guest, 1);
    *guest = (Guest){ host, vmid, process->start_ticks, pidfd_open(process->pid, 0), 0 };
    if (guest->pidfd >= 0) {
        guest->source = g_unix_fd_add(guest->pidfd, G_IO_IN, on_guest_ended, guest);
    }
    g_hash_table_replace(host->guests, GUINT_TO_POINTER(vmid), guest);
}

static void
note_gates(HaLocal *local, HaHost *host)
{
    g_autoptr(GPtrArray) gates = gate_list(NULL);

    for (guint i = 0; gates != NULL && i < gates->len; i++) {
        const Gate *gate = gates->pdata[i];
        g_autofree char *sid = g_strdup_printf("vm:%u", gate->vmid);
        GuestProcess process;

        if (!gate->populated) {
            continue;
        }
        if (guest_process(gate->vmid, &process)) {
            g_hash_table_add(local->running, g_strdup(sid));
            watch_guest(host, gate->vmid, &process);
        }
        bool guarded = gate->generation.epoch != 0 || gate->generation.sequence != 0;
        g_hash_table_replace(local->gates, g_steal_pointer(&sid),
                             guarded ? cfs_generation_text(gate->generation) : g_strdup("u"));
    }
}

/* S60: a VM without processes is not dead while the kernel may hold its NFS writes. It counts as
 * being in the unguarded gate, so the LRM keeps its run record; guest_reconcile() waits for the
 * writes and then clears it. */
static void
note_nfs_writes(HaLocal *local)
{
    g_autoptr(GArray) vmids = nfs_writes_vmids();

    for (guint i = 0; i < vmids->len; i++) {
        g_autofree char *sid = g_strdup_printf("vm:%u", g_array_index(vmids, uint32_t, i));

        if (!g_hash_table_contains(local->gates, sid)) {
            g_hash_table_insert(local->gates, g_steal_pointer(&sid), g_strdup("u"));
        }
    }
}

/* After the processes: a power-off is recorded before its QEMU exits. */
static void
note_poweroffs(HaLocal *local)
{
    g_autoptr(GArray) vmids = guest_poweroff_vmids();

    local->powered_off = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    local->asked_off = q_string_set_new();
    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        bool requested = false;
        char *start_id = guest_poweroff_read(vmid, &requested);

        if (start_id != NULL) {
            g_hash_table_insert(local->powered_off, g_strdup_printf("vm:%u", vmid), start_id);
        }
        if (requested) {
            g_hash_table_add(local->asked_off, g_strdup_printf("vm:%u", vmid));
        }
    }
}

static void
read_local(HaHost *host)
{
    HaLocal *local = &host->local;

    local->sick = local->ready = local->unkillable = NULL;
    local->running = q_string_set_new();
    local->busy = q_string_set_new();
    local->gates = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    if (host->role != HA_HOST_LRM) {
        return;
    }
    note_gates(local, host);
    note_nfs_writes(local);
    local->unkillable = guest_unkillable_read(local->gates);
    note_poweroffs(local);
    ha_jobs_busy(host->jobs, local->busy);
    ha_health_look(host->health, host->world, local);
    local->owner = (HaGeneration){ 0, 0 };
    local->deadline = (HaTime){ 0, 0 };
    watchdog_client_deadline(host->watchdog, &local->owner, &local->deadline);
    g_autoptr(HaLeaseLock) lock = ha_lease_lock(host->thread);
    local->watchdog_open = watchdog_client_open(host->watchdog);
    local->gate_dead = ha_local_end_proven(host->end, &local->gate_dead_of);
}

/* The deadline does not count: each renewal moves it. */
static bool
same_local(const HaLocal *a, const HaLocal *b)
{
    return a->watchdog_open == b->watchdog_open && a->gate_dead == b->gate_dead
           && ha_generation_compare(a->owner, b->owner) == 0
           && ha_generation_compare(a->gate_dead_of, b->gate_dead_of) == 0
           && q_string_tables_equal(a->running, b->running)
           && q_string_tables_equal(a->busy, b->busy) && q_string_tables_equal(a->gates, b->gates)
           && q_string_tables_equal(a->sick, b->sick)
           && q_string_tables_equal(a->powered_off, b->powered_off)
           && q_string_tables_equal(a->ready, b->ready)
           && q_string_tables_equal(a->unkillable, b->unkillable);
}

void
ha_host_refresh_local(HaHost *host)
{
    HaLocal before = host->local;

    read_local(host);
    host->version += !same_local(&before, &host->local);
    g_clear_pointer(&before.running, g_hash_table_unref);
    g_clear_pointer(&before.busy, g_hash_table_unref);
    g_clear_pointer(&before.gates, g_hash_table_unref);
    g_clear_pointer(&before.sick, g_hash_table_unref);
    g_clear_pointer(&before.ready, g_hash_table_unref);
    g_clear_pointer(&before.unkillable, g_hash_table_unref);
    g_clear_pointer(&before.powered_off, g_hash_table_unref);
    g_clear_pointer(&before.asked_off, g_hash_table_unref);
}

/* ------------------------------------------------------------------ the snapshot */

static void
say_warnings(HaHost *host, const GPtrArray *warnings)
{
    for (guint i = 0; i < warnings->len; i++) {
        if (g_hash_table_add(host->said, g_strdup(warnings->pdata[i]))) {
            ha_journal_line(host->journal, HA_WARN, "%s", (char *)warnings->pdata[i]);
        }
    }
}

static const char *
text_of(const HaHost *host, const char *path)
{
    const HaFile *file = ha_mirror_file(host->mirror, path);

    return file != NULL ? file->text : NULL;
}

/* What the end of a lease needs to know, which it cannot ask cfsd then (S29, S53). */
static void
plan_local_end(HaHost *host)
{
    BlockSources sources = { host->node, text_of(host, "corosync.conf"),
                             text_of(host, WITNESS_FILE), text_of(host, "ha/fence.cfg") };
    FreezerPlan *plan = freezer_plan_new(text_of(host, "storage.cfg"), &sources);
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, host->world->configs);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaConfig *config = value;
        const HaRun *run = config->run;

        if (run == NULL || strcmp(run->node, host->node) != 0
            || strcmp(run->boot, host->boot) != 0) {
            continue;
        }
        g_autofree char *path = ha_guest_path(host->node, ha_sid_vmid(config->sid));
        const HaFile *file = ha_mirror_file(host->mirror, path);
        if (file != NULL) {
            freezer_plan_add(plan, ha_sid_vmid(config->sid), run, file->text);
        }
    }
    ha_local_end_set_plan(host->end, plan);
}

static HaWorld *
blind_world(const HaHost *host)
{
    HaWorld *world = ha_world_new();

    world->error = g_strdup("quorate-cfsd does not respond");
    world->boot = g_strdup(host->boot);
    world->status = ha_status_new();
    world->datacenter = ha_datacenter_new("fast");
    return world;
}

/* With thousands of guests it takes milliseconds: a tenth of the time at most goes into it, however
 * often others change something. */
static void
rebuild(HaHost *host)
{
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    int64_t begun_us = g_get_monotonic_time();

    host->world = ha_world_cache_update(host->cache, g_steal_pointer(&host->world), host->node,
                                        host->boot, warnings);
    host->version++;
    say_warnings(host, warnings);
    if (host->role == HA_HOST_LRM) {
        plan_local_end(host);
    }
    ha_host_configure(host);
    host->dirty = false;
    int64_t pause_ms = (g_get_monotonic_time() - begun_us) * 10 / 1000;
    host->urgent_ms = q_clock_boot_ms() + MIN(pause_ms, REBUILD_PAUSE_MS);
    host->rebuild_ms = host->urgent_ms;
    /* An LRM visits every resource for each snapshot, at real-time priority. So in a large cluster
     * it gathers edits of configurations; orders of the master are not delayed. */
    if (host->role == HA_HOST_LRM) {
        int64_t gather_ms = g_hash_table_size(host->world->configs) / VMS_PER_GATHER_MS;
        host->rebuild_ms = MAX(host->rebuild_ms, q_clock_boot_ms() + MIN(gather_ms, GATHER_MAX_MS));
    }
}

/* S18: a restarted LRM has less than K to continue the lease of its predecessor. That needs only
 * the timing, so it gets one step before the first snapshot, for which every VM's file is parsed.
 */
static bool
configure_for_adoption(HaHost *host)
{
    HaGeneration owner;
    HaTime deadline;

    if (host->role != HA_HOST_LRM || host->timing_read || !ha_mirror_settled(host->mirror)) {
        return false;
    }
    host->timing_read = true;
    if (!watchdog_client_deadline(host->watchdog, &owner, &deadline)) {
        return false;
    }
    const HaFile *file = ha_mirror_file(host->mirror, DATACENTER_FILE);
    g_clear_pointer(&host->world, ha_world_free);
    host->world = blind_world(host);
    ha_datacenter_free(host->world->datacenter);
    host->world->datacenter = datacenter_parse_ha(file != NULL ? file->text : NULL, NULL);
    ha_host_configure(host);
    host->dirty = true;
    return true;
}

static bool
may_rebuild(HaHost *host)
{
    if (!host->dirty || !ha_mirror_settled(host->mirror)
        || (host->world != NULL && host->world->error == NULL
            && q_clock_boot_ms() < host->rebuild_ms)) {
        return false;
    }
    /* The CRM renews its lease between steps, so it parses many large files over several. */
    return host->role == HA_HOST_LRM || ha_world_parse_guests(host->mirror, PARSE_SLICE_MS);
}

const HaWorld *
ha_host_read(HaEnv *env)
{
    HaHost *host = (HaHost *)env;

    if (configure_for_adoption(host)) {
        ha_host_step_soon(host);
    } else if (may_rebuild(host)) {
        rebuild(host);
    } else if (host->world == NULL
               || (host->world->error == NULL && !ha_mirror_alive(host->mirror))) {
        g_clear_pointer(&host->world, ha_world_free);
        host->world = blind_world(host);
        host->dirty = true;
    }
    /* Between snapshots the flag follows at once: nothing may be done without quorum. */
    if (!ha_mirror_quorate(host->mirror)) {
        host->world->quorate = false;
    }
    ha_host_refresh_local(host);
    host->world->local = &host->local;
    /* With it, the cores skip a round on a snapshot that they have dealt with. */
    host->world->version = host->world->error == NULL && host->world->quorate ? host->version : 0;
    host->world->wall_s = q_clock_wall_s();
    return host->world;
}
