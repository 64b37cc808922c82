#include "guest/core/qemu_priv.h"
#include <string.h>
#include "base/sorted.h"
#include "guest/core/cpu_features.h"
#include "guest/core/cpu_model.h"

#define MODELS_32_BIT "486 pentium pentium2 pentium3 coreduo n270 athlon kvm32 qemu32"
#define GUEST_FLAGS                                                                                \
    "aes amd-no-ssb amd-ssbd hv-evmcs hv-tlbflush ibpb md-clear nested-virt pcid pdpe1gb "         \
    "spec-ctrl ssbd virt-ssbd"

bool
guest_cpu_flag_is_allowed(const char *flag)
{
    return q_is_word_of(GUEST_FLAGS, flag);
}

/* Appends ";"-separated flags; later ones win over earlier ones of the same name. */
static void
add_flags(GHashTable *flags, const char *list)
{
    g_auto(GStrv) parts = g_strsplit(list, ";", -1);

    for (int i = 0; parts[i] != NULL; i++) {
        if (parts[i][0] == '+' || parts[i][0] == '-') {
            g_hash_table_insert(flags, g_strdup(parts[i] + 1), g_strndup(parts[i], 1));
        }
    }
}

/* Older versions of Windows do not boot from OVMF with the Hyper-V flags. */
static bool
has_hyper_v(const QemuBuild *build)
{
    return build->windows >= (g_strcmp0(guest_get(build->section, "bios"), "ovmf") == 0 ? 8 : 6);
}

/* What KVM offers to each kind of guest; emulation has none of it. */
static void
add_kvm_flags(QemuBuild *build, const char *model, bool hidden, GHashTable *flags, GString *out)
{
    const char *ostype = guest_get(build->section, "ostype");

    if (strcmp(model, "kvm64") == 0) {
        add_flags(flags, "+lahf_lm;+sep");
    }
    if (g_strcmp0(ostype, "solaris") == 0) {
        add_flags(flags, "-x2apic");
    }
    if (g_str_has_prefix(model, "Opteron")) {
        add_flags(flags, "-rdtscp");
    }
    if (!hidden) {
        add_flags(flags, "+kvm_pv_unhalt;+kvm_pv_eoi");
    }
    if (has_hyper_v(build)) {
        g_string_append(out,
                        ",hv_spinlocks=0x1fff,hv_vapic,hv_time,hv_reset,hv_vpindex,hv_runtime");
        if (build->windows >= 7) {
            g_string_append(out, ",hv_relaxed,hv_synic,hv_stimer,hv_ipi");
        }
    }
    if (hidden) {
        g_string_append(out, ",kvm=off");
    }
    if (strcmp(model, "host") != 0) {
        g_string_append(out, ",enforce");
    }
}

static void
append_flags(GHashTable *flags, GString *out)
{
    g_autoptr(GPtrArray) names = g_ptr_array_new();
    GHashTableIter iter;
    gpointer name;

    g_hash_table_iter_init(&iter, flags);
    while (g_hash_table_iter_next(&iter, &name, NULL)) {
        g_ptr_array_add(names, name);
    }
    g_ptr_array_sort(names, q_strcmp_ptr);
    for (guint i = 0; i < names->len; i++) {
        g_string_append_printf(out, ",%s%s", (char *)g_hash_table_lookup(flags, names->pdata[i]),
                               (char *)names->pdata[i]);
    }
}

static bool
add_guest_flags(const QPropertyString *cpu, GHashTable *flags, GError **error)
{
    g_auto(GStrv) parts = g_strsplit(q_property_get(cpu, "flags", ""), ";", -1);

    for (int i = 0; parts[i] != NULL; i++) {
        if (parts[i][0] == '\0') {
            continue;
        }
        if (!guest_cpu_flag_is_allowed(parts[i] + 1)) {
            return q_set_error(error, Q_ERROR_INVALID, "cpu: flag '%s' is not one of: %s",
                               parts[i] + 1, GUEST_FLAGS);
        }
        add_flags(flags, parts[i]);
    }
    return true;
}

/* `nested-virt` stands for the extension of the host's CPU, whatever model the guest sees. */
static void
resolve_nested_virt(GHashTable *flags, const char *vendor)
{
    const char *sign = g_hash_table_lookup(flags, "nested-virt");
    bool is_amd = vendor != NULL && q_is_word_of("AuthenticAMD HygonGenuine", vendor);

    if (sign != NULL) {
        g_hash_table_insert(flags, g_strdup(is_amd ? "svm" : "vmx"), g_strdup(sign));
        g_hash_table_remove(flags, "nested-virt");
    }
}

/* What the guest's `cpu` says of @name, else what its custom model says. */
static const char *
cpu_option(const QPropertyString *cpu, const QSection *custom, const char *name)
{
    const char *own = cpu != NULL ? q_property_get(cpu, name, NULL) : NULL;

    return own != NULL || custom == NULL ? own : q_section_get(custom, name, NULL);
}

/* GPU drivers refuse to load under a hypervisor that they recognize. */
static bool
is_hidden(const QemuBuild *build, const QPropertyString *cpu, const QSection *custom)
{
    const char *text = cpu_option(cpu, custom, "hidden");
    bool yes = false;

    return text != NULL ? q_parse_bool(text, &yes) && yes : qemu_has_primary_gpu(build);
}

static void
append_options(QemuBuild *build, const QPropertyString *cpu, const QSection *custom, GString *out)
{
    const char *bits = cpu_option(cpu, custom, "phys-bits");
    const char *guest_bits = cpu_option(cpu, custom, "guest-phys-bits");
    const char *vendor_id = cpu_option(cpu, custom, "hv-vendor-id");
    const char *level = cpu_option(cpu, custom, "level");
    bool has_guest_bits = build->host->newest_major > 9
                          || (build->host->newest_major == 9 && build->host->newest_minor >= 1);

    if (bits != NULL && strcmp(bits, "host") == 0) {
        g_string_append(out, ",host-phys-bits=true");
    } else if (bits != NULL) {
        g_string_append_printf(out, ",phys-bits=%s", bits);
    }
    if (guest_bits != NULL && has_guest_bits) {
        g_string_append_printf(out, ",guest-phys-bits=%s", guest_bits);
    } else if (guest_bits != NULL) {
        qemu_note(build, "cpu: guest-phys-bits needs QEMU 9.1 and is ignored");
    }
    if (vendor_id == NULL && has_hyper_v(build) && qemu_has_primary_gpu(build)) {
        vendor_id = "proxmox"; /* the value that the guest saw on Proxmox VE */
    }
    if (build->command->kvm && vendor_id != NULL) {
        g_string_append_printf(out, ",hv_vendor_id=%s", vendor_id);
    }
    if (level != NULL) {
        g_string_append_printf(out, ",level=%s", level);
    }
}

/* "custom-web": the section `cpu-model: web`. */
static const QSection *
find_custom(QemuBuild *build, const char *name, GError **error)
{
    const QSection *custom =
        build->host->cpu_models != NULL
            ? q_section_config_find(build->host->cpu_models, name + strlen("custom-"))
            : NULL;

    if (custom == NULL) {
        q_set_error(error, Q_ERROR_INVALID,
                    "cpu: /etc/pve/virtual-guest/cpu-models.conf has no section 'cpu-model: %s'",
                    name + strlen("custom-"));
    }
    return custom;
}

/* "kvm64,enforce,+lahf_lm,…" */
static char *
cpu_text(QemuBuild *build, GError **error)
{
    bool kvm = build->command->kvm;
    g_autoptr(GError) bad = NULL;
    g_autoptr(QPropertyString) cpu = guest_get_properties(build->section, "cpu", &bad);
    g_autoptr(GHashTable) flags = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    const char *name = cpu != NULL ? q_property_get(cpu, "cputype", NULL) : NULL;
    const QSection *custom = NULL;
    const char *vendor = NULL;
    g_autoptr(GString) out = g_string_new(NULL);

    if (bad != NULL) {
        g_propagate_error(error, g_steal_pointer(&bad));
        return NULL;
    }
    if (name != NULL && g_str_has_prefix(name, "custom-")) {
        custom = find_custom(build, name, error);
        if (custom == NULL) {
            return NULL;
        }
        name = q_section_get(custom, "reported-model", "kvm64");
    }
    const char *level = name != NULL ? guest_cpu_level_flags(name) : NULL;
    if (name == NULL) {
        name = kvm ? "kvm64" : "qemu64";
    }
    if (level == NULL && !guest_cpu_family(name, &vendor)
        && (build->host->has_cpu == NULL || !build->host->has_cpu(name))) {
        q_set_error(error, Q_ERROR_INVALID, "cpu: there is no model '%s'", name);
        return NULL;
    }
    if (strcmp(name, "host") == 0 && !kvm) {
        qemu_note(build, "cpu: 'host' needs KVM: using 'max'");
        name = "max";
    }
    if (q_is_word_of(MODELS_32_BIT, name)
        && g_strcmp0(guest_get(build->section, "bios"), "ovmf") == 0) {
        q_set_error(
            error, Q_ERROR_INVALID,
            "bios: ovmf needs a 64-bit CPU, which '%s' is not: change cpu, or use bios seabios",
            name);
        return NULL;
    }
    const char *model = guest_cpu_qemu_name(name) != NULL ? guest_cpu_qemu_name(name) : name;
    if (level != NULL) {
        add_flags(flags, level);
    }
    if (kvm) {
        add_kvm_flags(build, model, is_hidden(build, cpu, custom), flags, out);
    }
    if (custom != NULL) {
        add_flags(flags, q_section_get(custom, "flags", ""));
    }
    if (cpu != NULL && !add_guest_flags(cpu, flags, error)) {
        return NULL;
    }
    resolve_nested_virt(flags, build->host->cpu_vendor != NULL ? build->host->cpu_vendor : vendor);
    append_flags(flags, out);
    if (kvm && vendor != NULL) {
        g_string_append_printf(out, ",vendor=%s", vendor);
    }
    append_options(build, cpu, custom, out);
    return g_strconcat(model, out->str, NULL);
}

char *
guest_qemu_cpu(const GuestSection *section, const GuestHost *host, GError **error)
{
    g_autoptr(GPtrArray) notes = g_ptr_array_new_with_free_func(g_free);
    GuestCommand command = { .notes = notes, .kvm = host->kvm };
    QemuBuild build = { .section = section,
                        .host = host,
                        .command = &command,
                        .windows = guest_windows_version(guest_get(section, "ostype")) };

    return cpu_text(&build, error);
}

static bool
hotplugs(const GuestSection *section, const char *what)
{
    const char *list = guest_get(section, "hotplug");
    g_auto(GStrv) parts = g_strsplit(list != NULL ? list : "", ",", -1);

    return g_strv_contains((const char *const *)parts, what);
}

bool
qemu_add_cpu(QemuBuild *build, GError **error)
{
    int64_t sockets = guest_get_int(build->section, "sockets", 1);
    int64_t cores = guest_get_int(build->section, "cores", 1);
    int64_t all = sockets * cores;
    int64_t plugged = guest_get_int(build->section, "vcpus", all);

    if (sockets < 1 || cores < 1 || sockets > 64 || cores > 8192) {
        return q_set_error(error, Q_ERROR_INVALID, "sockets and cores must be at least 1");
    }
    if (all > build->host->cpus) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "%" G_GINT64_FORMAT
                           " CPUs are more than the %d of node '%s': lower sockets or cores",
                           all, build->host->cpus, build->host->node);
    }
    if (plugged < 1 || plugged > all) {
        return q_set_error(error, Q_ERROR_INVALID, "vcpus must be between 1 and sockets x cores");
    }
    g_autofree char *text = build->host->cpu != NULL ? g_strdup(build->host->cpu)
                            : build->machine.arm     ? qemu_arm_cpu(build, error)
                                                     : cpu_text(build, error);
    if (text == NULL) {
        return false;
    }
    g_autofree char *model = guest_cpu_model_of(text);
    bool later = hotplugs(build->section, "cpu");
    /* Not a GUEST_WARNING: some clients take a task with warnings for a failure. */
    if (!build->command->kvm && !build->machine.arm && plugged > 1
        && build->host->newest_major < 8) {
        qemu_note(build,
                  "without KVM, Linux can hang on several vCPUs of QEMU %d.%d: give the VM "
                  "one vCPU, or use a node with KVM",
                  build->host->newest_major, build->host->newest_minor);
    }
    qemu_add(build, "-smp",
             "%" G_GINT64_FORMAT ",sockets=%" G_GINT64_FORMAT ",cores=%" G_GINT64_FORMAT
             ",maxcpus=%" G_GINT64_FORMAT,
             later ? 1 : plugged, sockets, cores, all);
    qemu_add(build, "-cpu", "%s", text);
    for (int64_t n = 2; later && n <= plugged; n++) {
        qemu_add(build, "-device",
                 "%s-x86_64-cpu,id=cpu%" G_GINT64_FORMAT ",socket-id=%" G_GINT64_FORMAT
                 ",core-id=%" G_GINT64_FORMAT ",thread-id=0",
                 model, n, (n - 1) / cores, (n - 1) % cores);
    }
    return true;
}

/* What backs memory: ordinary pages, or huge ones that the host has set aside. */
static bool
backend_options(QemuBuild *build, char **type, GError **error)
{
    const char *pages = guest_get(build->section, "hugepages");
    bool shared = qemu_has_folders(build);

    if (pages == NULL) {
        *type = g_strdup(shared ? "memory-backend-memfd,share=on" : "memory-backend-ram");
        return true;
    }
    if (!guest_get_bool(build->section, "numa", false)) {
        return q_set_error(error, Q_ERROR_INVALID, "hugepages needs numa: 1");
    }
    *type = g_strdup_printf("memory-backend-memfd,hugetlb=on,prealloc=on%s%s",
                            shared ? ",share=on" : "",
                            strcmp(pages, "1024") == 0 ? ",hugetlbsize=1G"
                            : strcmp(pages, "2") == 0  ? ",hugetlbsize=2M"
                                                       : "");
    return true;
}

/* "0-1;4": ",cpus=0-1,cpus=4" */
static char *
list_options(const char *name, const char *list)
{
    g_auto(GStrv) parts = g_strsplit(list, ";", -1);
    g_autoptr(GString) out = g_string_new(NULL);

    for (int i = 0; parts[i] != NULL; i++) {
        g_string_append_printf(out, ",%s=%s", name, parts[i]);
    }
    return g_strdup(out->str);
}

/* @range: "3" or "3-5" */
static uint64_t
range_end(const char *range)
{
    const char *dash = strchr(range, '-');

    return g_ascii_strtoull(dash != NULL ? dash + 1 : range, NULL, 10);
}

/* After a failover or a boot with fewer CPUs, a slower VM is better than none. */
bool
qemu_keeps_pinning(QemuBuild *build, const char *key, const char *wanted, const char *present)
{
    if (!(build->host->guarded || guest_get_bool(build->section, "onboot", false))
        || present == NULL) {
        return true;
    }
    g_auto(GStrv) ours = g_strsplit_set(wanted, ",;", -1);
    g_auto(GStrv) theirs = g_strsplit(present, ",", -1);
    for (char **a = ours; *a != NULL; a++) {
        for (char **b = theirs; *b != NULL; b++) {
            if (g_ascii_strtoull(*a, NULL, 10) <= range_end(*b)
                && g_ascii_strtoull(*b, NULL, 10) <= range_end(*a)) {
                return true;
            }
        }
    }
    qemu_note(build, GUEST_WARNING "%s: the VM is not pinned to %s, because node '%s' has only %s",
              key, wanted, build->host->node, present);
    return false;
}

/* Nodes as the user has described them. @mib: what they have in all; 0: there are none */
static bool
add_described_nodes(QemuBuild *build, const char *backend, int64_t *mib, GError **error)
{
    *mib = 0;
    for (int n = 0; n < 8; n++) {
        g_autofree char *key = g_strdup_printf("numa%d", n);
        g_autoptr(QPropertyString) numa = guest_get_properties(build->section, key, error);

        if (guest_get(build->section, key) == NULL) {
            continue;
        }
        if (numa == NULL) {
            return false;
        }
        int64_t size = (int64_t)q_property_number(numa, "memory", 0);
        const char *nodes = q_property_get(numa, "hostnodes", NULL);
        const char *policy = q_property_get(numa, "policy", NULL);
        if (size <= 0 || (nodes != NULL && policy == NULL)) {
            return q_set_error(error, Q_ERROR_INVALID,
                               size <= 0 ? "%s: memory is missing" : "%s: hostnodes needs a policy",
                               key);
        }
        if (nodes != NULL && !qemu_keeps_pinning(build, key, nodes, build->host->numa_list)) {
            nodes = NULL;
        }
        g_autofree char *cpus = list_options("cpus", q_property_get(numa, "cpus", ""));
        g_autofree char *host = nodes != NULL ? list_options("host-nodes", nodes) : g_strdup("");
        g_autofree char *how = nodes != NULL ? g_strdup_printf(",policy=%s", policy) : g_strdup("");
        qemu_add(build, "-object", "%s,id=ram-node%d,size=%" G_GINT64_FORMAT "M%s%s", backend, n,
                 size, host, how);
        qemu_add(build, "-numa", "node,nodeid=%d%s,memdev=ram-node%d", n, cpus, n);
        *mib += size;
    }
    return true;
}

static void
add_even_nodes(QemuBuild *build, const char *backend, int64_t mib)
{
    int64_t sockets = guest_get_int(build->section, "sockets", 1);
    int64_t cores = guest_get_int(build->section, "cores", 1);

    for (int64_t node = 0; node < sockets; node++) {
        g_autofree char *cpus = cores == 1
                                    ? g_strdup_printf("%" G_GINT64_FORMAT, node)
                                    : g_strdup_printf("%" G_GINT64_FORMAT "-%" G_GINT64_FORMAT,
                                                      node * cores, (node + 1) * cores - 1);
        qemu_add(build, "-object", "%s,id=ram-node%" G_GINT64_FORMAT ",size=%" G_GINT64_FORMAT "M",
                 backend, node, mib / sockets);
        qemu_add(build, "-numa",
                 "node,nodeid=%" G_GINT64_FORMAT ",cpus=%s,memdev=ram-node%" G_GINT64_FORMAT, node,
                 cpus, node);
    }
}

#define STATIC_MIB 1024
#define DIMM_SLOTS 255
#define MODEL_BITS 40 /* of every model but the host's own */
#define MAX_MIB (1 << 22)

/* What the processor can address, or QEMU does not start: its address bits, even, and room for
 * devices. */
static int64_t
most_mib(QemuBuild *build)
{
    g_autoptr(QPropertyString) cpu = guest_get_properties(build->section, "cpu", NULL);
    const char *type = cpu != NULL ? q_property_get(cpu, "cputype", "") : "";
    const char *given = cpu != NULL ? q_property_get(cpu, "phys-bits", "") : "";
    bool is_host = strcmp(given, "host") == 0 || (*given == '\0' && q_is_word_of("host max", type));
    int bits = is_host && build->command->kvm && build->host->address_bits > 0
                   ? build->host->address_bits
               : g_ascii_isdigit(*given) ? (int)g_ascii_strtoll(given, NULL, 10)
                                         : MODEL_BITS;

    return MIN(MAX_MIB, INT64_C(1) << (CLAMP(bits / 2 * 2, 32, 62) - 21));
}

/* Memory beyond the first GiB in modules: 32 of 512 MiB, then 32 of twice the size, and so on, one
 * NUMA node after the other. Each can be taken out again. */
static bool
add_modules(QemuBuild *build, const char *backend, int64_t mib, GError **error)
{
    int64_t sockets = guest_get_int(build->section, "sockets", 1);
    int64_t size = 512, all = STATIC_MIB;

    for (int n = 0; all < mib && n < DIMM_SLOTS; n++) {
        size *= n > 0 && n % 32 == 0 ? 2 : 1;
        all += size;
        if (all > mib) {
            return q_set_error(
                error, Q_ERROR_INVALID,
                "memory: with hotplug it must be 1024 MiB plus whole modules: %" G_GINT64_FORMAT
                " or %" G_GINT64_FORMAT " MiB",
                all - size, all);
        }
        qemu_add(build, "-object", "%s,id=mem-dimm%d,size=%" G_GINT64_FORMAT "M", backend, n, size);
        qemu_add(build, "-device", "pc-dimm,id=dimm%d,memdev=mem-dimm%d,node=%d", n, n,
                 (int)(n % sockets));
    }
    return true;
}

/* The memory of a VM with backends has to be as large as those, and args may add some. */
static bool
is_padded(const QemuBuild *build, bool has_backend)
{
    const char *args = guest_get(build->section, "args");

    if (has_backend || build->host->padding != GUEST_PADDING_IF_NEEDED) {
        return !has_backend && build->host->padding == GUEST_PADDING_KEPT;
    }
    return !build->command->kvm && !build->machine.arm
           && build->host->newest_major < GUEST_SAFE_QEMU
           && (args == NULL || !q_matches("(?s).*(-numa|memory-backend|-mem-path).*", args));
}

bool
qemu_add_memory(QemuBuild *build, GError **error)
{
    int64_t mib = guest_config_memory_mib(build->section), described;
    int64_t sockets = guest_get_int(build->section, "sockets", 1);
    bool numa = guest_get_bool(build->section, "numa", false);
    bool modules = hotplugs(build->section, "memory");
    g_autofree char *backend = NULL;

    if (mib < 16) {
        return q_set_error(error, Q_ERROR_INVALID, "memory: must be at least 16 MiB");
    }
    if (modules && (!numa || mib < STATIC_MIB)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           numa ? "memory: must be at least 1024 MiB with memory hotplug"
                                : "memory hotplug needs numa: 1");
    }
    if (modules && mib > most_mib(build)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "memory: with hotplug at most %" G_GINT64_FORMAT
                           " MiB, because of the CPU's address bits",
                           most_mib(build));
    }
    if (!backend_options(build, &backend, error)) {
        return false;
    }
    int64_t fixed = modules ? STATIC_MIB : mib;
    if (modules) {
        qemu_add(build, "-m", "size=%d,slots=%d,maxmem=%" G_GINT64_FORMAT "M", STATIC_MIB,
                 DIMM_SLOTS, most_mib(build));
    } else if (is_padded(build, numa || qemu_has_folders(build))) {
        qemu_add(build, "-m", "%" G_GINT64_FORMAT "B", (mib << 20) + GUEST_PADDING_BYTES);
    } else {
        qemu_add(build, "-m", "%" G_GINT64_FORMAT, mib);
    }
    if (!numa && qemu_has_folders(build)) {
        qemu_add(build, "-object", "%s,id=ram-shared,size=%" G_GINT64_FORMAT "M", backend, mib);
        qemu_machine_option(build, "memory-backend=ram-shared");
    }
    if (!numa) {
        return true;
    }
    if (!add_described_nodes(build, backend, &described, error)) {
        return false;
    }
    if (described > 0) {
        return (described == mib && !modules)
               || q_set_error(
                   error, Q_ERROR_INVALID,
                   modules ? "memory hotplug cannot be combined with numa0"
                           : "the memory of the NUMA nodes does not add up to the VM's memory");
    }
    if (fixed % sockets != 0) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "memory: %" G_GINT64_FORMAT
                           " MiB cannot be split evenly over %" G_GINT64_FORMAT " NUMA nodes",
                           fixed, sockets);
    }
    add_even_nodes(build, backend, fixed);
    return !modules || add_modules(build, backend, mib, error);
}
