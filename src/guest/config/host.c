#include "guest/config/host.h"
#include <cpuid.h>
#include <fcntl.h>
#include <linux/io_uring.h>
#include <linux/kvm.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "cfs/client/datacenter.h"
#include "guest/core/cpu_features.h"
#include "guest/core/cpu_model.h"
#include "guest/core/schema.h"
#include "guest/qemu/process_setup.h"
#include "netdev/name.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"

#define QEMU_VERSION_MS 10000
#define QEMU_VERSION_FILE Q_RUN_DIR "/qemu-version"
#define QEMU_VERSION_BYTES 8192
#define QEMU_CPUS_FILE Q_RUN_DIR "/qemu-cpus"
#define QEMU_CPUS_BYTES 65536
#define QEMU_OFFER_MS 60000
#define QEMU_OFFER_BYTES (1 << 20)
#define CPUID_VMX (1u << 5) /* leaf 1, ECX */
#define CPUID_SVM (1u << 2) /* leaf 0x80000001, ECX */
#define CPUID_ADDRESS 0x80000008

/* VT-x or AMD-V. */
static bool
has_hardware_virtualization(void)
{
    unsigned int a, b, c, d;

    return (__get_cpuid(1, &a, &b, &c, &d) && (c & CPUID_VMX))
           || (__get_cpuid(0x80000001, &a, &b, &c, &d) && (c & CPUID_SVM));
}

static int
address_bits(void)
{
    unsigned int a, b, c, d;

    return __get_cpuid(CPUID_ADDRESS, &a, &b, &c, &d) ? a & 0xff : 0;
}

/* Returns: (nullable): NULL if the kernel does not tell */
static const char *
kernel_list(const char *path)
{
    g_autofree char *list = g_strchomp(q_file_read_or_empty(path));

    return *list != '\0' ? g_intern_string(list) : NULL;
}

/* "AuthenticAMD" */
static const char *
cpu_vendor(void)
{
    unsigned int leaves, words[4] = { 0 };

    __get_cpuid(0, &leaves, &words[0], &words[2], &words[1]);
    return g_intern_string((const char *)words);
}

bool
guest_host_kvm(void)
{
    int fd = open("/dev/kvm", O_RDWR | O_CLOEXEC);
    bool works = false;

    /* Without it the device may still be there (the module kvm_pvm): it runs only kernels that were
     * made for it; any other hangs while it boots. */
    if (fd >= 0 && has_hardware_virtualization()
        && ioctl(fd, KVM_GET_API_VERSION, 0) == KVM_API_VERSION) {
        int machine = ioctl(fd, KVM_CREATE_VM, 0);

        /* Some hosts offer the device but cannot give a machine its interrupt controller. */
        if (machine >= 0) {
            int vcpu = ioctl(machine, KVM_CREATE_IRQCHIP, 0) == 0
                           ? ioctl(machine, KVM_CREATE_VCPU, 0)
                           : -1;

            /* An open vCPU keeps its machine alive, with a kernel thread in our cgroup. */
            works = vcpu >= 0;
            if (works) {
                close(vcpu);
            }
            close(machine);
        }
    }
    if (fd >= 0) {
        close(fd);
    }
    return works;
}

/* Before 10.2 QEMU could forget a request that had to be sent twice, which a read at the end of a
 * file must be: disk and monitor then hang for good. */
static bool
keeps_requests(int major, int minor)
{
    return major > 10 || (major == 10 && minor >= 2);
}

static bool
has_io_uring(void)
{
    struct io_uring_params params = { 0 };
    int fd = syscall(SYS_io_uring_setup, 1, &params);

    if (fd >= 0) {
        close(fd);
    }
    return fd >= 0;
}

/* "QEMU emulator version 7.2.22 (Debian …)" */
static bool
ask_qemu_version(int *major, int *minor, GError **error)
{
    const char *const argv[] = { "qemu-system-x86_64", "-version", NULL };
    QRunOptions options = { .timeout_ms = QEMU_VERSION_MS };
    g_autofree char *out = NULL;

    if (!q_run_ok(argv, &options, &out, error)) {
        return q_prefix_error(error, "QEMU: ");
    }
    const char *version = strstr(out, "version ");
    char *end;
    *major = version != NULL ? strtol(version + strlen("version "), &end, 10) : 0;
    *minor = *major > 0 && *end == '.' ? strtol(end + 1, NULL, 10) : 0;
    return *major > 0
           || q_set_error(error, Q_ERROR_IO, "cannot get the version of qemu-system-x86_64: %s",
                          out);
}

/* Changes with every installation. */
static char *
qemu_identity(void)
{
    g_autofree char *path = guest_program_path("qemu-system-x86_64");
    struct stat file;

    if (path == NULL || stat(path, &file) != 0) {
        return NULL;
    }
    return g_strdup_printf("%s %" G_GUINT64_FORMAT " %" G_GINT64_FORMAT ".%09ld", path,
                           (uint64_t)file.st_ino, (int64_t)file.st_ctim.tv_sec,
                           file.st_ctim.tv_nsec);
}

/* QEMU loads a hundred libraries to say it, and a failover waits: asked once for each installation.
 */
bool
guest_host_qemu_version(int *major, int *minor, GError **error)
{
    g_autofree char *identity = qemu_identity();
    g_autofree char *known = q_file_read(QEMU_VERSION_FILE, QEMU_VERSION_BYTES, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit(known != NULL ? known : "", "\n", 3);

    if (g_strv_length(lines) > 1 && g_strcmp0(lines[0], identity) == 0
        && sscanf(lines[1], "%d.%d", major, minor) == 2) {
        return true;
    }
    if (!ask_qemu_version(major, minor, error)) {
        return false;
    }
    if (identity != NULL) {
        g_autofree char *text = g_strdup_printf("%s\n%d.%d\n", identity, *major, *minor);
        Q_BEST_EFFORT(q_file_write_atomic(QEMU_VERSION_FILE, text, strlen(text), 0644, NULL));
    }
    return true;
}

void
guest_host_recheck_qemu(void)
{
    g_autoptr(GError) error = NULL;
    int major, minor;

    if (!ask_qemu_version(&major, &minor, &error) && error->code != Q_ERROR_TIMEOUT) {
        unlink(QEMU_VERSION_FILE);
    }
}

char *
guest_host_cpu_models(GError **error)
{
    const char *const argv[] = { "qemu-system-x86_64", "-cpu", "help", NULL };
    g_autofree char *identity = qemu_identity();
    g_autofree char *known = q_file_read(QEMU_CPUS_FILE, QEMU_CPUS_BYTES, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit(known != NULL ? known : "", "\n", 3);
    g_autofree char *out = NULL;

    if (g_strv_length(lines) > 1 && g_strcmp0(lines[0], identity) == 0) {
        return g_strdup(lines[1]);
    }
    if (!q_run_ok(argv, &(QRunOptions){ .timeout_ms = QEMU_VERSION_MS }, &out, error)) {
        return NULL;
    }
    char *models = guest_cpu_parse_help(out);
    if (identity != NULL) {
        g_autofree char *text = g_strdup_printf("%s\n%s\n", identity, models);
        Q_BEST_EFFORT(q_file_write_atomic(QEMU_CPUS_FILE, text, strlen(text), 0644, NULL));
    }
    return models;
}

/* A module that is loaded again, perhaps with nested=1, creates /dev/kvm again. */
static char *
offer_identity(bool kvm)
{
    g_autofree char *qemu = qemu_identity();
    struct stat device = { 0 };

    if (qemu == NULL || (kvm && stat("/dev/kvm", &device) != 0)) {
        return NULL;
    }
    return g_strdup_printf("%s %" G_GUINT64_FORMAT, qemu, (uint64_t)device.st_ino);
}

static const char *
offer_path(bool kvm)
{
    return kvm ? Q_RUN_DIR "/cpu-offer-kvm" : Q_RUN_DIR "/cpu-offer-tcg";
}

JsonObject *
guest_host_cpu_offer_known(bool kvm)
{
    g_autofree char *known = q_file_read(offer_path(kvm), QEMU_OFFER_BYTES, NULL, NULL);
    g_autofree char *identity = known != NULL ? offer_identity(kvm) : NULL;
    g_auto(GStrv) lines = g_strsplit(identity != NULL ? known : "", "\n", 2);

    return g_strv_length(lines) == 2 && strcmp(lines[0], identity) == 0
               ? q_json_parse_object(lines[1], -1, NULL)
               : NULL;
}

/* (transfer full) (nullable): the response with @id among the lines that QEMU has printed */
static JsonObject *
find_response(char **lines, const char *id)
{
    for (char **line = lines; *line != NULL; line++) {
        g_autoptr(JsonObject) response =
            strstr(*line, id) != NULL ? q_json_parse_object(*line, -1, NULL) : NULL;

        if (response != NULL && strcmp(q_json_string(response, "id", ""), id) == 0) {
            return g_steal_pointer(&response);
        }
    }
    return NULL;
}

static JsonObject *
query_offer(bool kvm, GError **error)
{
    static const char commands[] = "{'execute':'qmp_capabilities'}"
                                   "{'execute':'query-cpu-model-expansion','id':'expansion',"
                                   "'arguments':{'type':'static','model':{'name':'max'}}}"
                                   "{'execute':'query-cpu-definitions','id':'definitions'}"
                                   "{'execute':'quit'}\n";
    const char *const argv[] = { "qemu-system-x86_64",
                                 "-machine",
                                 "none",
                                 "-accel",
                                 kvm ? "kvm" : "tcg",
                                 "-nodefaults",
                                 "-no-user-config",
                                 "-display",
                                 "none",
                                 "-qmp",
                                 "stdio",
                                 NULL };
    g_autofree char *out = NULL;

    if (!q_run_ok(argv, &(QRunOptions){ .input = commands, .timeout_ms = QEMU_OFFER_MS }, &out,
                  error)) {
        q_prefix_error(error, "cannot query QEMU for CPU features: ");
        return NULL;
    }
    g_auto(GStrv) lines = g_strsplit(out, "\n", -1);
    g_autoptr(JsonObject) expansion = find_response(lines, "expansion");
    g_autoptr(JsonObject) definitions = find_response(lines, "definitions");
    JsonObject *result = expansion != NULL ? q_json_object(expansion, "return") : NULL;
    JsonObject *model = result != NULL ? q_json_object(result, "model") : NULL;
    JsonArray *models = definitions != NULL ? q_json_array(definitions, "return") : NULL;
    if (model == NULL || models == NULL) {
        q_set_error(error, Q_ERROR_IO, "QEMU does not report its CPU features");
        return NULL;
    }
    JsonObject *offer = guest_cpu_offer_new(q_json_object(model, "props"), models);
    json_object_set_string_member(offer, "vendor", cpu_vendor());
    json_object_set_int_member(offer, "address_bits", address_bits());
    json_object_set_boolean_member(offer, "kvm", kvm);
    return offer;
}

JsonObject *
guest_host_cpu_offer(bool kvm, GError **error)
{
    JsonObject *offer = guest_host_cpu_offer_known(kvm);

    if (offer != NULL) {
        return offer;
    }
    g_autofree char *identity = offer_identity(kvm);
    offer = query_offer(kvm, error);
    if (offer != NULL && identity != NULL) {
        g_autofree char *json = q_json_object_text(offer, Q_JSON_COMPACT);
        g_autofree char *text = g_strconcat(identity, "\n", json, NULL);
        Q_BEST_EFFORT(q_file_write_atomic(offer_path(kvm), text, strlen(text), 0644, NULL));
    }
    return offer;
}

static bool
has_cpu(const char *model)
{
    g_autofree char *models = guest_host_cpu_models(NULL);

    return models != NULL && q_is_word_of(models, model);
}

bool
guest_cpu_model_exists(const char *name)
{
    return guest_cpu_level_flags(name) != NULL || guest_cpu_family(name, NULL) || has_cpu(name);
}

bool
guest_host_check_cpu(const char *model, GError **error)
{
    g_autofree char *models = guest_host_cpu_models(NULL);

    /* If QEMU cannot be asked, the start reports why. */
    return models == NULL || *models == '\0' || q_is_word_of(models, model)
           || q_set_error(
               error, Q_ERROR_NOT_FOUND,
               "the QEMU of this node lacks CPU model '%s': upgrade QEMU or choose another model",
               model);
}

bool
guest_host_look(const char *node, GuestHost *host, GError **error)
{
    *host = (GuestHost){
        .node = node,
        .run_dir = Q_GUEST_RUN_DIR,
        .cpus = sysconf(_SC_NPROCESSORS_ONLN),
        .cpu_list = kernel_list("/sys/devices/system/cpu/online"),
        .numa_list = kernel_list("/sys/devices/system/node/has_memory"),
        .address_bits = address_bits(),
        .cpu_vendor = cpu_vendor(),
        .kvm = guest_host_kvm(),
        .vhost = access("/dev/vhost-net", R_OK | W_OK) == 0,
        .has_cpu = has_cpu,
    };
    if (!guest_host_qemu_version(&host->newest_major, &host->newest_minor, error)) {
        return false;
    }
    host->io_uring = keeps_requests(host->newest_major, host->newest_minor) && has_io_uring();
    return true;
}

enum { NETS_MAX = 32 };

int
guest_host_interface_mtu(const char *name)
{
    NetdevLink link;

    return netdev_link_get(name, &link) ? link.mtu : 0;
}

/* @mtu: (out): 0 for a card without a bridge, or no card */
static bool
find_bridge(const char *id, const QPropertyString *net, int *mtu, GError **error)
{
    const char *bridge = net != NULL ? q_property_get(net, "bridge", NULL) : NULL;

    *mtu = bridge != NULL ? guest_host_interface_mtu(bridge) : 0;
    return bridge == NULL || *mtu > 0
           || q_set_error(error, Q_ERROR_NOT_FOUND, "%s: bridge '%s' does not exist on this node",
                          id, bridge);
}

GHashTable *
guest_host_bridge_mtu(const GuestSection *section, GError **error)
{
    g_autoptr(GHashTable) mtus = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (int n = 0; n < NETS_MAX; n++) {
        g_autofree char *id = g_strdup_printf("net%d", n);
        g_autoptr(QPropertyString) net = guest_get_properties(section, id, NULL);
        int mtu;

        if (!find_bridge(id, net, &mtu, error)) {
            return NULL;
        }
        if (mtu > 0) {
            g_hash_table_insert(mtus, g_strdup(q_property_get(net, "bridge", "")),
                                GINT_TO_POINTER(mtu));
        }
    }
    return g_steal_pointer(&mtus);
}

/* A vnet has the same MTU on every node, so no migration makes it smaller. */
static bool
is_on_vnet(const QPropertyString *net)
{
    NetdevLink link;

    return netdev_link_get(q_property_get(net, "bridge", ""), &link) && netdev_is_vnet(&link);
}

void
guest_host_net_obstacles(const GuestSection *section, const char *nets_mtu, GPtrArray *reasons)
{
    for (int n = 0; n < NETS_MAX; n++) {
        g_autofree char *id = g_strdup_printf("net%d", n);
        g_autoptr(QPropertyString) net = guest_get_properties(section, id, NULL);
        g_autoptr(GError) why = NULL;
        int mtu;

        if (net != NULL
            && (!find_bridge(id, net, &mtu, &why)
                || (!is_on_vnet(net) && !guest_net_check_mtu(id, net, nets_mtu, mtu, &why)))) {
            g_ptr_array_add(reasons, g_strdup(why->message));
        }
    }
}

QSectionConfig *
guest_cpu_models(CfsClient *cfs)
{
    g_autofree char *text = cfs_read(cfs, "virtual-guest/cpu-models.conf", NULL, NULL, NULL);

    return text != NULL ? q_section_config_parse(text) : NULL;
}

const char *
guest_default_keyboard(CfsClient *cfs)
{
    g_autofree char *name = datacenter_get(cfs, "keyboard");

    /* With a slip of the pen in that file, QEMU would start no guest at all. */
    return name != NULL && q_is_word_of(guest_key_find("keyboard", NULL)->words, name)
               ? g_intern_string(name)
               : NULL;
}
