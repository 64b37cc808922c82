#include <string.h>
#include "guest/core/mapping.h"
#include "guest/core/qemu_priv.h"

/* The small devices: random numbers, watchdog, sound, shared memory, ports, and devices of the
 * host. */

static bool
add_rng(QemuBuild *build, GError **error)
{
    g_autoptr(QPropertyString) rng = guest_get_properties(build->section, "rng0", error);

    if (rng == NULL) {
        return guest_get(build->section, "rng0") == NULL;
    }
    int64_t bytes = q_property_int(rng, "max_bytes", 1024);
    int64_t period = q_property_int(rng, "period", 1000);
    g_autofree char *limit =
        bytes > 0 ? g_strdup_printf(",max-bytes=%" G_GINT64_FORMAT ",period=%" G_GINT64_FORMAT,
                                    bytes, period)
                  : g_strdup("");
    g_autofree char *address = qemu_address(build, "rng0");
    qemu_add(build, "-object", "rng-random,id=rng0,filename=%s",
             q_property_get(rng, "source", "/dev/urandom"));
    qemu_add(build, "-device", "virtio-rng-pci,rng=rng0%s,%s", limit, address);
    return true;
}

static bool
add_watchdog(QemuBuild *build, GError **error)
{
    g_autoptr(QPropertyString) watchdog = guest_get_properties(build->section, "watchdog", error);

    if (watchdog == NULL) {
        return guest_get(build->section, "watchdog") == NULL;
    }
    const char *model = q_property_get(watchdog, "model", "i6300esb");
    const char *action = q_property_get(watchdog, "action", NULL);
    if (strcmp(model, "ib700") == 0) { /* ISA: it has no PCI address */
        qemu_add(build, "-device", "ib700,id=watchdog");
    } else {
        g_autofree char *address = qemu_address(build, "watchdog");
        qemu_add(build, "-device", "%s,id=watchdog,%s", model, address);
    }
    if (action != NULL) {
        qemu_add(build, "-action", "watchdog=%s", action);
    }
    return true;
}

static bool
add_audio(QemuBuild *build, GError **error)
{
    g_autoptr(QPropertyString) audio = guest_get_properties(build->section, "audio0", error);

    if (audio == NULL) {
        return guest_get(build->section, "audio0") == NULL;
    }
    const char *device = q_property_get(audio, "device", "ich9-intel-hda");
    g_autofree char *address = qemu_address(build, "audiodev0");
    if (strcmp(q_property_get(audio, "driver", "spice"), "spice") == 0) {
        qemu_note(build, "audio0: SPICE is not supported: the sound card is present, but silent");
    }
    qemu_add(build, "-audiodev", "none,id=sound0");
    if (strcmp(device, "AC97") == 0) {
        qemu_add(build, "-device", "AC97,id=audiodev0,%s,audiodev=sound0", address);
        return true;
    }
    qemu_add(build, "-device", "%s,id=audiodev0,%s", device, address);
    qemu_add(build, "-device",
             "hda-micro,id=audiodev0-codec0,bus=audiodev0.0,cad=0,audiodev=sound0");
    qemu_add(build, "-device",
             "hda-duplex,id=audiodev0-codec1,bus=audiodev0.0,cad=1,audiodev=sound0");
    return true;
}

char *
guest_shared_memory(uint32_t vmid, const GuestSection *section)
{
    g_autoptr(QPropertyString) shared = guest_get_properties(section, "ivshmem", NULL);
    g_autofree char *own = g_strdup_printf("%u", vmid);

    return shared != NULL
               ? g_strdup_printf("/dev/shm/pve-shm-%s", q_property_get(shared, "name", own))
               : NULL;
}

static bool
add_shared_memory(QemuBuild *build, GError **error)
{
    g_autoptr(QPropertyString) shared = guest_get_properties(build->section, "ivshmem", error);

    if (shared == NULL) {
        return guest_get(build->section, "ivshmem") == NULL;
    }
    int64_t size_mib = q_property_int(shared, "size", 1);
    if ((size_mib & (size_mib - 1)) != 0) { /* it becomes a PCI memory region */
        return q_set_error(error, Q_ERROR_INVALID, "ivshmem: the size must be a power of two");
    }
    g_autofree char *path = guest_shared_memory(build->vmid, build->section);
    g_autofree char *address = qemu_address(build, "ivshmem");
    qemu_add(build, "-object",
             "memory-backend-file,id=shmmem-ivshmem,share=on,mem-path=%s,"
             "size=%" G_GINT64_FORMAT "M",
             path, size_mib);
    qemu_add(build, "-device", "ivshmem-plain,memdev=shmmem-ivshmem,%s", address);
    return true;
}

static void
add_parallel(QemuBuild *build)
{
    for (int n = 0; n < 3; n++) {
        g_autofree char *key = g_strdup_printf("parallel%d", n);
        const char *path = guest_get(build->section, key);

        if (path != NULL) {
            g_autofree char *escaped = qemu_comma(path);
            qemu_add(build, "-chardev", "%s,id=%s,path=%s",
                     g_str_has_prefix(path, "/dev/usb/") ? "serial" : "parallel", key, escaped);
            qemu_add(build, "-device", "isa-parallel,chardev=%s", key);
        }
    }
}

/* ------------------------------------------------------------------ devices of the host */

/* What @key stands for on this node: its mapping's place, else @given. */
static const char *
place_of(const QemuBuild *build, const char *key, const char *given, GError **error)
{
    const GuestMapped *mapped =
        build->host->mapped != NULL ? g_hash_table_lookup(build->host->mapped, key) : NULL;

    if (mapped == NULL && given == NULL) {
        q_set_error(error, Q_ERROR_INVALID, "%s: '%s' matches no device of node '%s'", key,
                    guest_get(build->section, key), build->host->node);
    }
    return mapped != NULL ? mapped->place : given;
}

#define FOLDERS 10

bool
qemu_has_folders(const QemuBuild *build)
{
    bool any = false;

    for (int n = 0; n < FOLDERS; n++) {
        g_autofree char *key = g_strdup_printf("virtiofs%d", n);
        any = any || guest_get(build->section, key) != NULL;
    }
    return any;
}

#define TAG_BYTES 36 /* of virtio */

/* The guest mounts it by the name of its mapping. */
static bool
add_folder(QemuBuild *build, const char *key, GError **error)
{
    g_autoptr(QPropertyString) options = guest_get_properties(build->section, key, error);
    const char *path = options != NULL ? place_of(build, key, NULL, error) : NULL;

    if (path == NULL) {
        return false;
    }
    const char *tag = q_property_get(options, "dirid", "");
    if (strlen(tag) > TAG_BYTES) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "%s: the tag '%s' is too long: at most %d characters", key, tag,
                           TAG_BYTES);
    }
    g_autofree char *address = qemu_address(build, key);
    GuestFolder *folder = g_new0(GuestFolder, 1);
    folder->id = g_strdup(key);
    folder->path = g_strdup(path);
    folder->cache = g_strdup(q_property_get(options, "cache", "auto"));
    folder->direct = q_property_bool(options, "direct-io", false);
    folder->acl = q_property_bool(options, "expose-acl", false);
    folder->xattr = folder->acl || q_property_bool(options, "expose-xattr", false);
    g_ptr_array_add(build->command->folders, folder);
    qemu_add(build, "-chardev", "socket,id=%s,path=%s/%u.%s", key, build->host->run_dir,
             build->vmid, key);
    qemu_add(build, "-device", "vhost-user-fs-pci,id=%s,chardev=%s,tag=%s,%s", key, key, tag,
             address);
    return true;
}

/* USB 2 as the chipset has it, with its helpers for slow devices; q35 has one already. */
static void
add_usb2_set(QemuBuild *build)
{
    if (build->machine.q35) {
        return;
    }
    qemu_add(build, "-device", "ich9-usb-ehci1,id=ehci,multifunction=on,bus=pci.0,addr=0x1d.0x7");
    for (int n = 0; n < 3; n++) {
        qemu_add(build, "-device",
                 "ich9-usb-uhci%d,id=uhci-%d,multifunction=on,masterbus=ehci.0,firstport=%d,"
                 "bus=pci.0,addr=0x1d.0x%x",
                 n + 1, n + 1, 2 * n, n);
    }
}

/* Newer systems have one controller for all devices. Older ones may know only that of USB 2. */
static const char *
usb_controller(QemuBuild *build, bool modern, bool usb3)
{
    const char *bus = modern || usb3 ? "xhci" : "ehci";

    if (g_hash_table_contains(build->bridges, bus)) {
        return bus;
    }
    if (strcmp(bus, "ehci") == 0) {
        add_usb2_set(build);
    } else {
        g_autofree char *address = qemu_address(build, "xhci");
        qemu_add(build, "-device", "%s,id=xhci,%s",
                 modern ? "qemu-xhci,p2=15,p3=15" : "nec-usb-xhci", address);
    }
    g_hash_table_add(build->bridges, g_strdup(bus));
    return bus;
}

/* "1234:5678", also with 0x before each, or "1-2.3": QEMU's words for it; NULL: neither */
static char *
usb_device(const char *host)
{
    g_autoptr(GRegex) regex =
        g_regex_new("^(?:0x)?([0-9A-Fa-f]{4}):(?:0x)?([0-9A-Fa-f]{4})$|^(\\d+)-(\\d+(?:\\.\\d+)*)$",
                    0, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;

    if (!g_regex_match(regex, host, 0, &match)) {
        return NULL;
    }
    g_auto(GStrv) parts = g_match_info_fetch_all(match);
    return parts[1][0] != '\0' ? g_strdup_printf("vendorid=0x%s,productid=0x%s", parts[1], parts[2])
                               : g_strdup_printf("hostbus=%s,hostport=%s", parts[3], parts[4]);
}

static bool
add_usb_device(QemuBuild *build, const char *key, int n, bool modern, GError **error)
{
    g_autoptr(QPropertyString) usb = guest_get_properties(build->section, key, error);

    if (usb == NULL) {
        return false;
    }
    const char *host = place_of(build, key, q_property_get(usb, "host", NULL), error);
    if (host == NULL) {
        return false;
    }
    if (g_ascii_strcasecmp(host, "spice") == 0) {
        qemu_note(build, "%s: SPICE is not supported: the VM does not see this port", key);
        return true;
    }
    g_autofree char *device = usb_device(host);
    if (device == NULL) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "%s: '%s' is not supported: host=VENDOR:PRODUCT or host=BUS-PORT", key,
                           guest_get(build->section, key));
    }
    if (n >= 5 && !modern) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "%s: more than 5 need machine 7.1 and ostype l26 or Windows 8", key);
    }
    const char *bus = usb_controller(build, modern, q_property_bool(usb, "usb3", false));
    g_autofree char *boot = qemu_boot_index(build, key);
    /* On q35 the tablet has the first port of USB 2. The old controller of USB 3 has only four, and
     * QEMU puts a hub behind the last one. */
    g_autofree char *port = modern                     ? g_strdup_printf("port=%d,", n + 1)
                            : strcmp(bus, "ehci") == 0 ? g_strdup_printf("port=%d,", n + 2)
                                                       : g_strdup("");
    qemu_add(build, "-device", "usb-host,bus=%s.0,%s%s,id=%s%s", bus, port, device, key, boot);
    return true;
}

static bool
add_usb(QemuBuild *build, GError **error)
{
    bool modern =
        build->machine.arm
        || (guest_machine_since(&build->machine, 7, 1, 0)
            && (build->windows > 7 || g_strcmp0(guest_get(build->section, "ostype"), "l26") == 0));

    for (int n = 0; n < 14; n++) {
        g_autofree char *key = g_strdup_printf("usb%d", n);

        if (guest_get(build->section, key) != NULL
            && !add_usb_device(build, key, n, modern, error)) {
            return false;
        }
    }
    return true;
}

#define BOARD_PORTS 4 /* root ports that every q35 has */
#define PORTS_A_SLOT 8

/* Ports 5 to 16 are there for who needs them. The first of a slot always: without it nobody looks
 * for the others. */
static void
add_root_port(QemuBuild *build, int port)
{
    int place = port - BOARD_PORTS - 1;
    g_autofree char *id = g_strdup_printf("ich9-pcie-port-%d", port);

    if (port <= BOARD_PORTS || g_hash_table_contains(build->bridges, id)) {
        return;
    }
    if (place % PORTS_A_SLOT != 0) {
        add_root_port(build, port - place % PORTS_A_SLOT);
    }
    qemu_add(build, "-device",
             "pcie-root-port,id=%s,x-speed=16,x-width=32,multifunction=on,bus=pcie.0,"
             "addr=0x%x.0x%x,port=%d,chassis=%d",
             id, 0x10 + place / PORTS_A_SLOT, place % PORTS_A_SLOT, port, port);
    g_hash_table_add(build->bridges, g_steal_pointer(&id));
}

static char *
pci_place(QemuBuild *build, const char *key, int n, const QPropertyString *pci, GError **error)
{
    if (!q_property_bool(pci, "pcie", false)) {
        return qemu_address(build, key);
    }
    if (!build->machine.q35) {
        q_set_error(error, Q_ERROR_INVALID, "%s: pcie=1 needs machine q35", key);
        return NULL;
    }
    if (build->windows == 7) { /* it has no driver for these root ports */
        g_autofree char *name = g_strdup_printf("hostpcie%d", n);
        return qemu_address(build, name);
    }
    add_root_port(build, n + 1);
    return g_strdup_printf("bus=ich9-pcie-port-%d,addr=0x0", n + 1);
}

/* @list with the functions of devices that are given as a whole; what this node does not have is
 * refused when it starts, and has one here. */
static char **
pci_functions(const QemuBuild *build, const char *list)
{
    g_auto(GStrv) devices = g_strsplit(list, ";", -1);

    for (int i = 0; devices[i] != NULL; i++) {
        g_autofree char *device = devices[i];
        const char *known =
            build->host->pci != NULL ? g_hash_table_lookup(build->host->pci, device) : NULL;

        devices[i] = known != NULL                 ? g_strdup(known)
                     : strchr(device, '.') == NULL ? g_strconcat(device, ".0", NULL)
                                                   : g_strdup(device);
    }
    g_autofree char *joined = g_strjoinv(";", devices);
    return g_strsplit(joined, ";", -1);
}

/* What only the first function of a device gets. */
static char *
pci_options(QemuBuild *build, const char *key, const QPropertyString *pci)
{
    static const char *const ids[] = { "vendor-id", "device-id", "sub-vendor-id", "sub-device-id" };
    const char *rom = q_property_get(pci, "romfile", NULL);
    g_autofree char *boot = qemu_boot_index(build, key);
    /* Only SeaBIOS needs the legacy VGA ranges. */
    bool legacy_vga = q_property_bool(pci, "x-vga", false)
                      && g_strcmp0(guest_get(build->section, "bios"), "ovmf") != 0;
    g_autoptr(GString) out = g_string_new(legacy_vga ? ",x-vga=on" : "");

    if (rom != NULL) {
        g_string_append_printf(out, ",romfile=/usr/share/kvm/%s", rom);
    }
    for (size_t i = 0; i < G_N_ELEMENTS(ids); i++) {
        const char *id = q_property_get(pci, ids[i], NULL);
        if (id != NULL) {
            g_string_append_printf(out, ",x-pci-%s=%s", ids[i], id);
        }
    }
    g_string_append(out, boot);
    return g_strdup(out->str);
}

static bool
add_pci_device(QemuBuild *build, const char *key, int n, const QPropertyString *pci, GError **error)
{
    const char *host = place_of(build, key, q_property_get(pci, "host", NULL), error);

    if (host == NULL) {
        return false;
    }
    g_auto(GStrv) devices = pci_functions(build, host);
    g_autofree char *options = pci_options(build, key, pci);
    g_autofree char *place = pci_place(build, key, n, pci, error);

    for (int i = 0; place != NULL && devices[i] != NULL; i++) {
        g_autofree char *function =
            devices[1] == NULL ? g_strdup("")
                               : g_strdup_printf(".0x%d%s", i, i == 0 ? ",multifunction=on" : "");
        g_autofree char *id = devices[1] == NULL ? g_strdup(key) : g_strdup_printf("%s.%d", key, i);

        qemu_add(build, "-device", "vfio-pci,host=%s,id=%s,%s%s%s%s", devices[i], id, place,
                 function, q_property_bool(pci, "rombar", true) ? "" : ",rombar=0",
                 i == 0 ? options : "");
    }
    return place != NULL;
}

bool
qemu_has_primary_gpu(const QemuBuild *build)
{
    for (int n = 0; n < 16; n++) {
        g_autofree char *key = g_strdup_printf("hostpci%d", n);
        g_autoptr(QPropertyString) pci = guest_get_properties(build->section, key, NULL);

        if (pci != NULL && q_property_bool(pci, "x-vga", false)) {
            return true;
        }
    }
    return false;
}

static bool
add_pci(QemuBuild *build, GError **error)
{
    for (int n = 0; n < 16; n++) {
        g_autofree char *key = g_strdup_printf("hostpci%d", n);
        g_autoptr(QPropertyString) pci = guest_get_properties(build->section, key, error);

        if (guest_get(build->section, key) == NULL) {
            continue;
        }
        if (pci == NULL) {
            return false;
        }
        if (q_property_get(pci, "mdev", NULL) != NULL) {
            return q_set_error(
                error, Q_ERROR_UNSUPPORTED,
                "%s: mediated devices (mdev) are not supported; pass the whole device through",
                key);
        }
        /* Only root can set `host`, but any user of a mapping may have written this file name. */
        if (q_property_get(pci, "host", NULL) == NULL
            && q_matches("(.*/)?\\.\\.(/.*)?", q_property_get(pci, "romfile", ""))) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "%s: romfile is outside /usr/share/kvm: put the file there", key);
        }
        if (q_property_bool(pci, "legacy-igd", false)) {
            return q_set_error(error, Q_ERROR_UNSUPPORTED,
                               "%s: legacy-igd is not supported: without it the VM has the card "
                               "beside its own display",
                               key);
        }
        if (!add_pci_device(build, key, n, pci, error)) {
            return false;
        }
    }
    return true;
}

bool
qemu_add_devices(QemuBuild *build, GError **error)
{
    for (int n = 0; n < FOLDERS; n++) {
        g_autofree char *key = g_strdup_printf("virtiofs%d", n);
        if (guest_get(build->section, key) != NULL && !add_folder(build, key, error)) {
            return false;
        }
    }
    add_parallel(build);
    return add_rng(build, error) && add_watchdog(build, error) && add_audio(build, error)
           && add_shared_memory(build, error) && add_usb(build, error) && add_pci(build, error);
}
