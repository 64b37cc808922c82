#include "ha/core/model/fields.h"
#include "ha/core/model/env.h"

static void
parse_generation(const char *text, void *generation)
{
    ha_generation_parse(text, generation);
}

static char *
format_generation(const void *generation)
{
    return ha_generation_text(*(const HaGeneration *)generation);
}

const QJsonCoding ha_generation_coding = { parse_generation, format_generation };

const QJsonField ha_world_fields[] = {
    Q_JSON_FIELD(HaWorld, version, "version", Q_FIELD_INT),
    Q_JSON_FIELD(HaWorld, error, "error", Q_FIELD_STRING),
    Q_JSON_FIELD(HaWorld, quorate, "quorate", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaWorld, witness, "witness", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaWorld, grace, "grace", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaWorld, boot, "boot", Q_FIELD_STRING),
    Q_JSON_FIELD(HaWorld, wall_s, "wall_s", Q_FIELD_INT),
    Q_JSON_FIELD(HaWorld, status_version, "status_version", Q_FIELD_INT),
    Q_JSON_FIELD(HaWorld, resources_version, "resources_version", Q_FIELD_INT),
    Q_JSON_FIELD(HaWorld, rules_version, "rules_version", Q_FIELD_INT),
    Q_JSON_FIELD(HaWorld, groups_version, "groups_version", Q_FIELD_INT),
    Q_JSON_FIELD(HaWorld, commands_version, "commands_version", Q_FIELD_INT),
    Q_JSON_FIELD(HaWorld, fence_status_version, "fence_status_version", Q_FIELD_INT),
    { 0 },
};

const QJsonField ha_node_fields[] = {
    Q_JSON_FIELD(HaNode, online, "online", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaNode, boot, "boot", Q_FIELD_STRING),
    Q_JSON_FIELD(HaNode, weight, "weight", Q_FIELD_INT, .absent = 1),
    Q_JSON_FIELD(HaNode, version, "version", Q_FIELD_STRING),
    Q_JSON_FIELD(HaNode, max_cpu, "max_cpu", Q_FIELD_NUMBER),
    Q_JSON_FIELD(HaNode, max_mem, "max_mem", Q_FIELD_NUMBER),
    Q_JSON_FIELD(HaNode, reserved_mem, "reserved_mem", Q_FIELD_NUMBER),
    Q_JSON_FIELD(HaNode, cpu, "cpu", Q_FIELD_NUMBER),
    Q_JSON_FIELD(HaNode, mem, "mem", Q_FIELD_NUMBER),
    Q_JSON_FIELD(HaNode, has_capacity, "capacity", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaNode, has_usage, "usage", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaNode, restarting, "restarting", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaNode, in_grace, "in_grace", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaNode, link_flaps, "link_flaps", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaNode, refusal, "refusal", Q_FIELD_STRING),
    Q_JSON_FIELD(HaNode, cannot_write, "cannot_write", Q_FIELD_STRING),
    Q_JSON_FIELD(HaNode, domain, "domain", Q_FIELD_STRING),
    { 0 },
};

const QJsonField ha_run_fields[] = {
    Q_JSON_FIELD(HaRun, node, "node", Q_FIELD_STRING),
    Q_JSON_FIELD(HaRun, boot, "boot", Q_FIELD_STRING),
    Q_JSON_FIELD(HaRun, start_id, "start", Q_FIELD_STRING),
    Q_JSON_FIELD(HaRun, guard, "guard", Q_FIELD_CODED, .coding = &ha_generation_coding),
    Q_JSON_FIELD(HaRun, power_off, "power_off", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaRun, stated_dead, "stated_dead", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaRun, migrating, "migrating", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaRun, is_void, "void", Q_FIELD_BOOL),
    { 0 },
};

const QJsonField ha_obstacle_fields[] = {
    Q_JSON_FIELD(HaObstacle, start, "start", Q_FIELD_STRING),
    Q_JSON_FIELD(HaObstacle, migration, "migration", Q_FIELD_STRING),
    Q_JSON_FIELD(HaObstacle, warning, "warning", Q_FIELD_STRING),
    Q_JSON_FIELD(HaObstacle, risk, "risk", Q_FIELD_STRING),
    { 0 },
};

const QJsonField ha_config_fields[] = {
    Q_JSON_FIELD(HaConfig, type, "type", Q_FIELD_STRING),
    Q_JSON_FIELD(HaConfig, node, "node", Q_FIELD_STRING),
    Q_JSON_FIELD(HaConfig, lock, "lock", Q_FIELD_STRING),
    Q_JSON_FIELD(HaConfig, unfit, "unfit", Q_FIELD_STRV),
    Q_JSON_FIELD(HaConfig, leaves, "leaves", Q_FIELD_STRV),
    Q_JSON_FIELD(HaConfig, no_uplink, "no_uplink", Q_FIELD_STRV),
    Q_JSON_FIELD(HaConfig, local_disks, "local_disks", Q_FIELD_STRING),
    Q_JSON_FIELD(HaConfig, left_to_hook, "left_to_hook", Q_FIELD_STRING),
    Q_JSON_FIELD(HaConfig, corruption, "corruption", Q_FIELD_STRING),
    Q_JSON_FIELD(HaConfig, corruption_is_local, "corruption_is_local", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaConfig, pending_error, "pending_error", Q_FIELD_STRING),
    Q_JSON_FIELD(HaConfig, exclusive, "exclusive", Q_FIELD_STRV),
    Q_JSON_FIELD(HaConfig, order, "order", Q_FIELD_INT),
    Q_JSON_FIELD(HaConfig, up_s, "up_s", Q_FIELD_INT),
    Q_JSON_FIELD(HaConfig, disks.replicated, "replicated", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaConfig, disks.version, "history_version", Q_FIELD_INT),
    Q_JSON_FIELD(HaConfig, disks.owner, "history_owner", Q_FIELD_INT),
    Q_JSON_FIELD(HaConfig, disks.shutdown, "shutdown", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaConfig, disks.fault, "disk_fault", Q_FIELD_STRING),
    Q_JSON_FIELD(HaConfig, disks.replaced, "disks_replaced", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaConfig, disks.writer.seen_s, "writer_seen_s", Q_FIELD_INT),
    Q_JSON_FIELD(HaConfig, disks.writer.set_back_s, "set_back_s", Q_FIELD_INT),
    Q_JSON_FIELD(HaConfig, disks.writer.set_back_at_s, "set_back_at_s", Q_FIELD_INT),
    Q_JSON_FIELD(HaConfig, disks.publishers, "publishers", Q_FIELD_STRV),
    Q_JSON_FIELD(HaConfig, disks.unreported, "unreported", Q_FIELD_STRV),
    Q_JSON_FIELD(HaConfig, disks.unconfirmed_sync, "unconfirmed_sync", Q_FIELD_STRING),
    Q_JSON_FIELD(HaConfig, version, "version", Q_FIELD_INT),
    Q_JSON_FIELD(HaConfig, max_cpu, "max_cpu", Q_FIELD_NUMBER),
    Q_JSON_FIELD(HaConfig, max_mem, "max_mem", Q_FIELD_NUMBER),
    Q_JSON_FIELD(HaConfig, next_mem, "next_mem", Q_FIELD_NUMBER),
    Q_JSON_FIELD(HaConfig, cpu, "cpu", Q_FIELD_NUMBER),
    Q_JSON_FIELD(HaConfig, mem, "mem", Q_FIELD_NUMBER),
    Q_JSON_FIELD(HaConfig, has_static, "static", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaConfig, has_dynamic, "dynamic", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaConfig, unmanaged, "unmanaged", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaConfig, runs, "runs", Q_FIELD_BOOL),
    { 0 },
};

const QJsonField ha_lease_fields[] = {
    Q_JSON_FIELD(HaLeaseView, state, "state", Q_FIELD_INT, .absent = HA_LEASE_HELD,
                 .max = HA_LEASE_FENCED, .is_required = true),
    Q_JSON_FIELD(HaLeaseView, node, "node", Q_FIELD_TEXT),
    Q_JSON_FIELD(HaLeaseView, boot, "boot", Q_FIELD_TEXT),
    Q_JSON_FIELD(HaLeaseView, generation, "generation", Q_FIELD_CODED,
                 .coding = &ha_generation_coding),
    Q_JSON_FIELD(HaLeaseView, heard_s, "heard_s", Q_FIELD_INT),
    Q_JSON_FIELD(HaLeaseView, times.hold_ms, "hold_ms", Q_FIELD_INT),
    Q_JSON_FIELD(HaLeaseView, times.lapse_ms, "lapse_ms", Q_FIELD_INT),
    { 0 },
};

const QJsonField ha_off_fields[] = {
    Q_JSON_FIELD(HaOff, boot, "boot", Q_FIELD_TEXT),
    Q_JSON_FIELD(HaOff, manager, "manager", Q_FIELD_CODED, .coding = &ha_generation_coding),
    Q_JSON_FIELD(HaOff, deadline_s, "deadline_s", Q_FIELD_INT),
    Q_JSON_FIELD(HaOff, state, "state", Q_FIELD_INT, .absent = HA_OFF_FAILED, .max = HA_OFF_FAILED,
                 .is_required = true),
    { 0 },
};

const QJsonField ha_datacenter_fields[] = {
    Q_JSON_FIELD(HaDatacenter, mode, "mode", Q_FIELD_STRING, .fallback = "basic"),
    Q_JSON_FIELD(HaDatacenter, rebalance_on_start, "rebalance_on_start", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaDatacenter, auto_rebalance, "auto_rebalance", Q_FIELD_BOOL),
    Q_JSON_FIELD(HaDatacenter, threshold, "threshold", Q_FIELD_NUMBER),
    Q_JSON_FIELD(HaDatacenter, method, "method", Q_FIELD_STRING, .fallback = "bruteforce"),
    Q_JSON_FIELD(HaDatacenter, hold_rounds, "hold_rounds", Q_FIELD_INT),
    Q_JSON_FIELD(HaDatacenter, margin, "margin", Q_FIELD_NUMBER),
    Q_JSON_FIELD(HaDatacenter, shutdown_policy, "shutdown_policy", Q_FIELD_STRING,
                 .fallback = "conditional"),
    Q_JSON_FIELD(HaDatacenter, max_workers, "max_workers", Q_FIELD_INT),
    Q_JSON_FIELD(HaDatacenter, profile, "profile", Q_FIELD_STRING, .fallback = "fast"),
    Q_JSON_FIELD(HaDatacenter, reboot_wait_s, "reboot_wait", Q_FIELD_INT,
                 .absent = HA_REBOOT_WAIT_S),
    Q_JSON_FIELD(HaDatacenter, fencing, "fencing", Q_FIELD_INT, .max = HA_FENCING_BOTH),
    Q_JSON_FIELD(HaDatacenter, holds_for_memory, "holds_for_memory", Q_FIELD_BOOL),
    { 0 },
};
