#include "guest/fault/disk_faults.h"
#include "guest/fault/table.h"
#include "guest/qemu/process.h"
#include "storage/node/disk_fault_record.h"

/* quorate-lrmd publishes the record within 1 s, and the LRM reads that within 1.5 s. */
constexpr int64_t LRM_NOTICED_MS = 5000;

static DiskProbe
probe_of(const GuestCall *call, DiskUse use)
{
    return (DiskProbe){ .call = call, .use = use, .is_running = guest_running(call->vmid) };
}

static DiskFault *
fault_new(const DiskFaultRow *row, uint32_t vmid)
{
    DiskFault *fault = g_new(DiskFault, 1);

    *fault = (DiskFault){ .vmid = vmid,
                          .kind = g_strdup(row->kind),
                          .remedy = g_strdup(row->ends),
                          .field = g_strdup(row->field),
                          .blocks = row->blocks };
    return fault;
}

/* Runs @row, and updates the record.
 * Returns: (transfer full) (nullable): the fault that counts for the probe's use */
static DiskFault *
examine(DiskProbe *probe, const DiskFaultRow *row)
{
    uint32_t vmid = probe->call->vmid;
    g_autoptr(DiskFault) recorded = disk_fault_record_get(vmid, row->kind);
    g_autoptr(DiskFault) fault = fault_new(row, vmid);

    probe->is_recorded = recorded != nullptr;
    bool is_obsolete =
        recorded != nullptr && !probe->is_running && !disk_probe_file(probe) && probe->is_gone;
    switch (is_obsolete ? DISK_SOUND : row->detect(probe, fault)) {
    case DISK_FAULTY:
        fault->is_home = disk_probe_is_home(probe);
        disk_fault_record_set(fault);
        return g_steal_pointer(&fault);
    case DISK_UNSAFE:
        fault->blocks = probe->use;
        return recorded != nullptr && (recorded->blocks & probe->use) != 0
                   ? g_steal_pointer(&recorded)
                   : g_steal_pointer(&fault);
    case DISK_UNKNOWN:
        return g_steal_pointer(&recorded);
    case DISK_SOUND:
        break;
    }
    if (recorded != nullptr) {
        disk_fault_record_clear(vmid, row->kind);
    }
    return nullptr;
}

static bool
consult(DiskProbe *probe, GError **error)
{
    for (const DiskFaultRow *row = disk_fault_rows; row->kind != nullptr; row++) {
        g_autoptr(DiskFault) fault =
            (row->blocks & probe->use) != 0 ? examine(probe, row) : nullptr;

        if (fault != nullptr && (fault->blocks & probe->use) != 0) {
            return q_set_error(error, Q_ERROR_IO, "VM %u: %s", fault->vmid, fault->text);
        }
        if (fault != nullptr && fault->blocks == 0) {
            guest_say(probe->call, "WARN: VM %u: %s", fault->vmid, fault->text);
        }
    }
    return true;
}

bool
disk_faults_check(const GuestCall *call, DiskUse use, GError **error)
{
    g_auto(DiskProbe) probe = probe_of(call, use);

    if (!probe.is_running && (use & DISK_USE_MIGRATION) != 0) {
        probe.use = (use & ~DISK_USE_MIGRATION) | DISK_USE_OFFLINE_MIGRATION;
    }
    return consult(&probe, error);
}

bool
disk_faults_confirm(const GuestCall *call, DiskUse use, int64_t since_ms, GError **error)
{
    g_auto(DiskProbe) probe = probe_of(call, use);

    probe.since_ms = since_ms;
    if (!consult(&probe, error)) {
        return false;
    }
    return disk_fault_record_last_ms(call->vmid) <= since_ms
           || q_set_error(error, Q_ERROR_IO,
                          "VM %u: a disk had a fault meanwhile, so the copy may have wrong data: "
                          "try again",
                          call->vmid);
}

bool
disk_faults_check_start(const GuestCall *call, const GuestSection *section, GError **error)
{
    g_auto(DiskProbe) probe = { .call = call,
                                .use = section != nullptr ? DISK_USE_START : DISK_USE_PREPARATION,
                                .section = section };

    if (consult(&probe, error)) {
        return true;
    }
    if (guest_is_guarded(call) && disk_fault_record_blocks(call->vmid, DISK_USE_START)) {
        g_usleep(LRM_NOTICED_MS * 1000);
    }
    return false;
}

static void
follow(DiskProbe *probe, bool has_changed)
{
    for (const DiskFaultRow *row = disk_fault_rows; row->kind != nullptr; row++) {
        if (row->follow != nullptr) {
            row->follow(probe, has_changed);
        }
    }
}

bool
disk_faults_check_opened(const GuestCall *call, const GuestSection *section, GError **error)
{
    g_auto(DiskProbe)
        probe = { .call = call, .use = DISK_USE_RUN, .is_running = true, .section = section };

    follow(&probe, true);
    return consult(&probe, error);
}

void
disk_faults_follow(const GuestCall *call, bool has_changed)
{
    g_auto(DiskProbe) probe = probe_of(call, 0);
    g_autoptr(GPtrArray) recorded = has_changed ? disk_fault_record_list(call->vmid) : nullptr;

    follow(&probe, has_changed);
    /* The change may have been the remedy. */
    for (const DiskFaultRow *row = disk_fault_rows;
         recorded != nullptr && recorded->len > 0 && row->kind != nullptr; row++) {
        g_autoptr(DiskFault) fault = disk_fault_record_get(call->vmid, row->kind);

        if (fault != nullptr && !probe.is_running) {
            disk_fault_free(examine(&probe, row));
        }
    }
}

static bool
is_due(const DiskFaultRow *row, uint32_t vmid, bool is_running)
{
    g_autoptr(DiskFault) recorded = disk_fault_record_get(vmid, row->kind);

    return recorded != nullptr || (is_running && row->is_polled != nullptr && row->is_polled(vmid));
}

bool
disk_faults_need_poll(uint32_t vmid)
{
    bool is_running = guest_running(vmid);

    for (const DiskFaultRow *row = disk_fault_rows; row->kind != nullptr; row++) {
        bool is_repeated = row > disk_fault_rows && row->is_polled == row[-1].is_polled;

        if (is_due(row, vmid, is_running && !is_repeated)) {
            return true;
        }
    }
    return false;
}

void
disk_faults_poll(const GuestCall *call)
{
    g_auto(DiskProbe) probe = probe_of(call, 0);

    for (const DiskFaultRow *row = disk_fault_rows; row->kind != nullptr; row++) {
        if ((row->is_routine && probe.is_running) || is_due(row, call->vmid, probe.is_running)) {
            disk_fault_free(examine(&probe, row));
        }
    }
}
