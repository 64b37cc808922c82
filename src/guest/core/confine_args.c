#include "guest/core/confine_args.h"
#include <string.h>
#include "base/json.h"
#include "base/property_string.h"
#include "guest/core/option_parts.h"
#include "guest/core/shell_split.h"

#define CHARDEV_OPTIONS "-serial -parallel -monitor -qmp -qmp-pretty -debugcon -gdb"
#define NET_OPTIONS "-netdev -net -nic"
#define LOW_PORT "([1-9]\\d{0,2}|10[01]\\d|102[0-3]|[a-z]{3,})" /* or a service's name */
#define ANY_PARTS "(.*,)?"

/* ------------------------------------------------------------------ short forms */

/* Returns: (transfer full) (nullable): the value of -chardev for @device, without an ID */
static char *
chardev_of(const char *device)
{
    if (g_str_has_prefix(device, "unix:")) {
        return g_strconcat("socket,path=", device + strlen("unix:"), nullptr);
    }
    if (strchr(device, ',') != nullptr) {
        return nullptr;
    }
    if (g_str_has_prefix(device, "file:")) {
        return g_strconcat("file,path=", device + strlen("file:"), nullptr);
    }
    return g_str_has_prefix(device, "/dev/tty") ? g_strconcat("serial,path=", device, nullptr)
                                                : nullptr;
}

GPtrArray *
confine_args_expand(const GPtrArray *words)
{
    GPtrArray *out = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < words->len; i++) {
        const char *word = words->pdata[i], *next = i + 1 < words->len ? words->pdata[i + 1] : "";
        const char *option = word + (g_str_has_prefix(word, "--") && g_ascii_isalpha(word[2]));
        g_autofree char *chardev =
            q_is_word_of(CHARDEV_OPTIONS, option) ? chardev_of(next) : nullptr;

        if (chardev != nullptr) {
            g_ptr_array_add(out, g_strdup("-chardev"));
            g_ptr_array_add(out, g_strdup_printf("%s,id=args-%u", chardev, i));
            g_ptr_array_add(out, g_strdup(option));
            g_ptr_array_add(out, g_strdup_printf("chardev:args-%u", i++));
        } else if (strcmp(option, "-cdrom") == 0 && next[0] == '/' && !strchr(next, ',')) {
            g_ptr_array_add(out, g_strdup("-drive"));
            g_ptr_array_add(out, g_strdup_printf("file=%s,index=2,media=cdrom", next));
            i++;
        } else {
            g_ptr_array_add(out, g_strdup(option));
            if (strcmp(option, "-append") == 0 && i + 1 < words->len) {
                g_ptr_array_add(out, g_strdup(words->pdata[++i]));
            }
        }
    }
    return out;
}

/* ------------------------------------------------------------------ paths that root opens */

/* clang-format off */
static const struct {
    const char *options;
    const char *types; /* (nullable): of the first part */
    const char *key;   /* "": the whole value */
    ConfinePath use;
} paths[] = {
    { "-kernel -initrd -dtb -bios", nullptr,               "",         CONFINE_PATH_READ },
    { "-fw_cfg -smbios -acpitable", nullptr,               "file",     CONFINE_PATH_READ },
    { "-smbios",                    nullptr,               "path",     CONFINE_PATH_READ },
    { "-boot",                      nullptr,               "splash",   CONFINE_PATH_READ },
    { "-object",                    "secret",              "file",     CONFINE_PATH_READ },
    { "-device",                    "loader",              "file",     CONFINE_PATH_READ },
    { "-device",                    nullptr,               "romfile",  CONFINE_PATH_READ },
    { "-device",                    "vfio-pci",            "sysfsdev", CONFINE_PATH_VFIO },
    { "-chardev",                   "file",                "path",     CONFINE_PATH_LOG },
    { "-chardev",                   nullptr,               "logfile",  CONFINE_PATH_LOG },
    { "-chardev",                   "socket",              "path",     CONFINE_PATH_SOCKET },
    { "-chardev",                   "serial parallel tty", "path",     CONFINE_PATH_DEVICE },
    { "-object",                    "rng-random",          "filename", CONFINE_PATH_DEVICE },
    { "-drive",                     nullptr,               "file",     CONFINE_PATH_IMAGE },
};
/* clang-format on */

ConfinePath
confine_args_path(const char *option, const GPtrArray *parts, guint index, const char **path)
{
    const char *part = parts->pdata[index];
    const char *equals = part[0] != '/' ? strchr(part, '=') : nullptr;
    g_autofree char *key = g_strndup(part, equals != nullptr ? equals - part : 0);

    *path = equals != nullptr ? equals + 1 : part;
    for (size_t i = 0; i < G_N_ELEMENTS(paths); i++) {
        if (strcmp(paths[i].key, key) == 0 && (key[0] != '\0' || parts->len == 1)
            && q_is_word_of(paths[i].options, option)
            && (paths[i].types == nullptr || q_is_word_of(paths[i].types, parts->pdata[0]))) {
            return paths[i].use;
        }
    }
    return CONFINE_PATH_NONE;
}

void
confine_args_add_paths(const GPtrArray *words, ConfinePath only, GPtrArray *found)
{
    g_autoptr(GPtrArray) expanded = confine_args_expand(words);

    for (guint i = 1; i < expanded->len; i++) {
        g_autoptr(GPtrArray) parts = option_parts_split(expanded->pdata[i]);

        for (guint k = 0; k < parts->len; k++) {
            const char *path;
            ConfinePath use = confine_args_path(expanded->pdata[i - 1], parts, k, &path);

            if (use != CONFINE_PATH_NONE && (only == CONFINE_PATH_NONE || use == only)
                && path[0] == '/') {
                g_ptr_array_add(found, g_strdup(path));
            }
        }
    }
}

/* ------------------------------------------------------------------ what needs root */

#define OPENS_DEVICE "uses a device or service of the host"
#define OPENS_FILE "names a file that Quorate cannot open for QEMU"
#define BINDS_PORT "listens on a port below 1024"

/* clang-format off */
static const struct {
    const char *options, *value; /* the second is a regex */
    const char *cause;
} refusals[] = {
    { "-chroot -daemonize -runas -run-with -sandbox", ".*", "changes the process" },
    { "-D -dump-vmstate -fda -fdb -fsdev -hda -hdb -hdc -hdd -mem-path -mtdblock -pflash -pidfile -readconfig -sd -snapshot -virtfs -cdrom",
                       ".*",                                                                   OPENS_FILE },
    { "-icount -trace", ANY_PARTS "(rr)?file=.*",                                              OPENS_FILE },
    { "-object",       "(qom-type=)?(filter-dump|memory-backend-file)(,.*)?",                  OPENS_FILE },
    { "-acpitable",    ANY_PARTS "(file|data)=[^,]*:.*",                                       OPENS_FILE },
    { "-blockdev",     "(?!\\{).*(filename|driver=(rbd|nvme)).*",                              OPENS_FILE },
    { "-drive",        ANY_PARTS "snapshot(=on|=yes|=true)?(,.*)?",                            OPENS_FILE },
    { "-drive",        ANY_PARTS "(file|backing)(\\.[^,=]*)?\\.((filename|file|config|dir|path)=|driver=(rbd|nvme)).*", OPENS_FILE },
    { "-drive",        "(?!" ANY_PARTS "(format=(raw|qcow2)|media=cdrom)(,|$))" ANY_PARTS "file=(?!/dev/|[^,]*\\.(raw|img|iso|fd)(,|$))[^,].*",
                       "names an image without format=raw or format=qcow2" },
    { "-drive",        "(?=.*media=cdrom).*file=/dev/.*",                                      OPENS_DEVICE },
    { "-drive",        ANY_PARTS "format=(?!(raw|qcow2)(,|$)).*",                              "has a format other than raw or qcow2" },
    { "-netdev",       "(type=)?tap(?!(?=.*,ifname=)(?=.*,script=no(,|$))(?=.*,downscript=no(,|$)))(,.*)?",
                       "sets up a tap by a script" },
    { "-netdev",       "(type=)?tap,(.*,)?vnet_hdr\\b.*",                                      "sets vnet_hdr of a tap" },
    { "-net -nic",     ANY_PARTS "(type=)?tap(,.*)?",                                          "sets up a tap" },
    { NET_OPTIONS,     "\\{.*|" ANY_PARTS "(type=)?(af-xdp|bridge|l2tpv3|netmap|passt|vde|vhost-vdpa)(,.*)?", OPENS_DEVICE },
    { NET_OPTIONS,     ".*(,helper=|-cmd:).*",                                                 "runs a program" },
    { NET_OPTIONS,     ".*(hostfwd=[^,-]*|listen=[^,]*|localaddr=[^,]*):" LOW_PORT "([,-].*)?", BINDS_PORT },
    { NET_OPTIONS,     "(?=.*,server(?!=off)).*,addr\\.port=" LOW_PORT "(,.*)?|.*,local\\.port=" LOW_PORT "(,.*)?", BINDS_PORT },
    { "-chardev",      "(?=.*,server).*,port=" LOW_PORT "(,.*)?|.*,localport=" LOW_PORT "(,.*)?", BINDS_PORT },
    { "-gdb",          "tcp:[^,]*:" LOW_PORT "(,.*)?",                                         BINDS_PORT },
    { "-vnc",          ".*,websocket=(?!off)([^,]*:)?" LOW_PORT "(,.*)?",                             BINDS_PORT },
    { CHARDEV_OPTIONS, "(mon:)?udp:.*@[^,]*:" LOW_PORT "(,.*)?",                               BINDS_PORT },
    { "-spice",        ANY_PARTS "(tls-)?port=" LOW_PORT "(,.*)?",                             BINDS_PORT },
    { CHARDEV_OPTIONS, "[^,]*:" LOW_PORT ",(.*,)?server.*",                                    BINDS_PORT },
    { CHARDEV_OPTIONS, "(mon:)?(pty|braille|pipe:.*|file:.*|unix:.*)",                         OPENS_DEVICE },
    { "-chardev",      "(pty|braille|pipe|dbus)(,.*)?",                                        OPENS_DEVICE },
    { "-chardev",      "socket(?=.*,path=).*,(reconnect|abstract).*",                          "reconnects to a Unix socket, or has an abstract one" },
    { "-audiodev -audio", "(?!(driver=)?(none|spice)(,|$)).*",                                 OPENS_DEVICE },
    { "-display",      "(?!none|vnc=).*",                                                      OPENS_DEVICE },
    { "-spice -vnc",   ANY_PARTS "(gl=on|sasl).*",                                             OPENS_DEVICE },
    { "-tpmdev",       "passthrough.*",                                                        OPENS_DEVICE },
    { "-device",       "(driver=)?(vhost-(vsock|scsi|vdpa)|vfio-(?!pci(,|$))|u2f-passthru|ccid-card-emulated|virtio-[a-z]+-gl).*", OPENS_DEVICE },
    { "-device",       "\\{.*\"(vfio-|vhost-(vsock|scsi)|usb-host|scsi-(block|generic)).*",    OPENS_DEVICE },
    { "-object",       "(qom-type=)?(sev-|tdx-|iommufd|memory-backend-epc|thread-context|can-host|secret_keyring|authz-pam).*", OPENS_DEVICE },
    { "-incoming",     "exec:.*",                                                              "runs a program" },
};
/* clang-format on */

/* "/a" and "unix:/a", but no URL. Every confined QEMU may read the system's files. */
static bool
is_private_path(const char *value)
{
    const char *colon = strstr(value, ":/");
    const char *path = value[0] == '/'                       ? value
                       : colon != nullptr && colon[2] != '/' ? colon + 1
                                                             : nullptr;

    return path != nullptr && !g_str_has_prefix(path, "/usr/")
           && !q_is_word_of("/dev/null /dev/zero /dev/random /dev/urandom", path);
}

static bool
has_unserved_path(const char *option, const char *value)
{
    if (value[0] == '{') {
        return strcmp(option, "-blockdev") != 0 && strstr(value, "\"/") != nullptr;
    }
    g_autoptr(GPtrArray) parts = option_parts_split(value);
    for (guint i = 0; i < parts->len; i++) {
        const char *part = parts->pdata[i], *path;
        g_autofree char *key = g_strndup(part, strcspn(part, "="));

        if (confine_args_path(option, parts, i, &path) != CONFINE_PATH_NONE) {
            /* QEMU looks for firmware among its own files. */
            if (path[0] != '/' && path[0] != '\0' && strcmp(option, "-bios") != 0
                && !q_is_word_of("romfile splash", key)) {
                return true;
            }
            /* Root would open a descriptor of its own process. */
            if (q_matches("/dev/(std(in|out|err)|fd/.*)|/proc/self/.*", path)) {
                return true;
            }
        } else if (is_private_path(path) && !q_is_word_of("-append -name -smbios", option)
                   && !q_is_word_of("string serial", key)) {
            return true;
        }
    }
    return false;
}

const char *
confine_args_cause(const char *option, const char *value)
{
    for (size_t i = 0; i < G_N_ELEMENTS(refusals); i++) {
        if (q_is_word_of(refusals[i].options, option) && q_matches(refusals[i].value, value)) {
            return refusals[i].cause;
        }
    }
    return has_unserved_path(option, value) ? OPENS_FILE : nullptr;
}

char *
confine_args_need_root(const char *args)
{
    g_autoptr(GPtrArray) written = args != nullptr ? guest_shell_split(args, nullptr) : nullptr;
    g_autoptr(GPtrArray) words = written != nullptr ? confine_args_expand(written) : nullptr;

    for (guint i = 0; words != nullptr && i < words->len; i++) {
        const char *option = words->pdata[i];
        const char *cause =
            option[0] == '-'
                ? confine_args_cause(option, i + 1 < words->len ? words->pdata[i + 1] : "")
                : nullptr;

        if (cause != nullptr) {
            return g_strdup_printf("%s %s", option, cause);
        }
        i += strcmp(option, "-append") == 0;
    }
    return nullptr;
}

/* ------------------------------------------------------------------ images */

static void
image_clear(gpointer image)
{
    g_free(((ConfineImage *)image)->path);
}

static ConfineImage
image_of_drive(const char *value)
{
    g_autoptr(GPtrArray) parts = option_parts_split(value);

    g_ptr_array_insert(parts, 0, g_strdup("")); /* -drive has no type, which the first part is */
    return (ConfineImage){ option_parts_have(parts, "format", "qcow2")
                               ? g_strdup(option_parts_find(parts, "file", nullptr))
                               : nullptr,
                           q_matches(ANY_PARTS "(read-?only(=on|=yes|=true|=y)?|media=cdrom)(,.*)?",
                                     value) };
}

static ConfineImage
image_of_blockdev(const char *value)
{
    g_autoptr(JsonObject) node = q_json_parse_object(value, -1, nullptr);
    JsonObject *file = node != nullptr ? q_json_object(node, "file") : nullptr;

    if (file == nullptr || strcmp(q_json_string(node, "driver", ""), "qcow2") != 0
        || json_object_has_member(node, "backing") || json_object_has_member(node, "data-file")) {
        return (ConfineImage){};
    }
    return (ConfineImage){ g_strdup(q_json_string(file, "filename", nullptr)),
                           q_json_bool(node, "read-only", false) };
}

GArray *
confine_args_qcow2_images(const char *args)
{
    g_autoptr(GPtrArray) written = args != nullptr ? guest_shell_split(args, nullptr) : nullptr;
    g_autoptr(GPtrArray) words = written != nullptr ? confine_args_expand(written) : nullptr;
    GArray *images = g_array_new(FALSE, FALSE, sizeof(ConfineImage));

    g_array_set_clear_func(images, image_clear);
    for (guint i = 1; words != nullptr && i < words->len; i++) {
        const char *option = words->pdata[i - 1], *value = words->pdata[i];
        ConfineImage image = strcmp(option, "-drive") == 0      ? image_of_drive(value)
                             : strcmp(option, "-blockdev") == 0 ? image_of_blockdev(value)
                                                                : (ConfineImage){};

        if (image.path != nullptr) {
            g_array_append_val(images, image);
        }
    }
    return images;
}
