#include "guest/qemu/gate_boost.h"
#include <sys/resource.h>
#include <unistd.h>
#include "guest/qemu/gate_notes.h"
#include "guest/qemu/gate_priv.h"
#include "sys/file.h"

#define WEIGHT_MAX "10000"
#define NICE_NOTE "nice"

enum {
    SLICE = 0, /* in place of a VMID, for the note of the parent of all gates */
    SETTING_MAX_BYTES = 4096,
};

static const struct {
    const char *file, *boosted;
} settings[] = { { "cpu.weight", WEIGHT_MAX }, { "cpu.max", "max" } };

static void
boost_cgroup(const char *directory, uint32_t vmid)
{
    for (size_t i = 0; i < G_N_ELEMENTS(settings); i++) {
        g_autofree char *path = g_build_filename(directory, settings[i].file, NULL);
        g_autofree char *before = q_file_read(path, SETTING_MAX_BYTES, NULL, NULL);

        if (before != NULL && gate_notes_create(vmid, settings[i].file, before, NULL)) {
            gate_write(directory, settings[i].file, settings[i].boosted);
        }
    }
}

static void
restore_cgroup(const char *directory, uint32_t vmid)
{
    for (size_t i = 0; i < G_N_ELEMENTS(settings); i++) {
        g_autofree char *note = gate_notes_path(vmid, settings[i].file);
        g_autofree char *before = q_file_read(note, SETTING_MAX_BYTES, NULL, NULL);

        if (before != NULL) {
            gate_write(directory, settings[i].file, before);
        }
    }
}

void
gate_boost_forget(uint32_t vmid)
{
    for (size_t i = 0; i < G_N_ELEMENTS(settings); i++) {
        g_autofree char *note = gate_notes_path(vmid, settings[i].file);

        unlink(note);
    }
}

void
gate_boost_slice(void)
{
    g_autofree char *root = gate_root(NULL);

    if (root != NULL) {
        boost_cgroup(root, SLICE);
    }
}

/* A weight counts only among siblings, so the level above a VM needs it too. */
void
gate_boost(CfsGeneration generation)
{
    g_autofree char *root = gate_root(NULL);
    g_autoptr(GPtrArray) gates = root != NULL ? gate_list(NULL) : NULL;

    for (guint i = 0; gates != NULL && i < gates->len; i++) {
        const Gate *gate = gates->pdata[i];
        g_autofree char *directory = gate_path(root, generation, gate->vmid);
        g_autofree char *parent = gate_path(root, generation, 0);

        if (gate->populated && cfs_generation_compare(gate->generation, generation) == 0) {
            gate_write(parent, "cpu.weight", WEIGHT_MAX);
            boost_cgroup(directory, gate->vmid);
        }
    }
}

/* With autogroups (sched(7)), a thread's nice value counts only within its session. */
static void
set_nice(CfsGeneration generation, uint32_t vmid, int nice)
{
    g_autoptr(GArray) threads = gate_members(generation, vmid, "cgroup.threads");
    g_autofree char *text = g_strdup_printf("%d", nice);

    for (guint i = 0; threads != NULL && i < threads->len; i++) {
        pid_t thread = g_array_index(threads, pid_t, i);
        g_autofree char *proc = g_strdup_printf("/proc/%d", (int)thread);

        setpriority(PRIO_PROCESS, (id_t)thread, nice);
        if (getsid(thread) == thread) {
            gate_write(proc, "autogroup", text);
        }
    }
}

void
gate_boost_threads(CfsGeneration generation, uint32_t vmid)
{
    g_autofree char *weight = gate_notes_path(vmid, "cpu.weight");

    if (access(weight, F_OK) < 0 && gate_notes_create(vmid, NICE_NOTE, "", NULL)) {
        set_nice(generation, vmid, PRIO_MIN);
    }
}

void
gate_boost_end(void)
{
    g_autofree char *root = gate_root(NULL);
    g_autoptr(GPtrArray) gates = root != NULL ? gate_list(NULL) : NULL;
    g_autoptr(GArray) vmids = gate_notes_vmids();

    if (gates == NULL) {
        return;
    }
    restore_cgroup(root, SLICE);
    gate_boost_forget(SLICE);
    for (guint i = 0; i < gates->len; i++) {
        const Gate *gate = gates->pdata[i];
        g_autofree char *directory = gate_path(root, gate->generation, gate->vmid);
        g_autofree char *parent = gate_path(root, gate->generation, 0);
        g_autofree char *nice = gate_notes_path(gate->vmid, NICE_NOTE);

        gate_write(parent, "cpu.weight", "100");
        restore_cgroup(directory, gate->vmid);
        if (access(nice, F_OK) == 0) {
            set_nice(gate->generation, gate->vmid, 0);
        }
    }
    for (guint i = 0; i < vmids->len; i++) {
        g_autofree char *nice = gate_notes_path(g_array_index(vmids, uint32_t, i), NICE_NOTE);

        gate_boost_forget(g_array_index(vmids, uint32_t, i));
        unlink(nice);
    }
}
