#include "guest/qemu/confined_command.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/property_string.h"
#include "guest/confine/confinement.h"
#include "guest/confine/passing_files.h"
#include "guest/confine/user_ids.h"
#include "guest/core/confine_args.h"
#include "guest/core/option_parts.h"
#include "guest/qemu/confined_qmp.h"
#include "guest/qemu/launch.h"
#include "sys/fd.h"
#include "sys/file.h"

#define SANDBOX "on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny"
#define QEMU_PROGRAM "qemu-system-"
#define MODULES_DIR "/run/qemu"
#define ANY_OWNER "QEMU keeps CAP_DAC_OVERRIDE, and can connect to the sockets of other VMs"

enum { FIRST_FDSET = 1000 }; /* above those that `args` may add */

struct ConfinedCommand {
    Passing passing; /* first */
    const ConfineOptions *options;
    ConfineMode mode;
    Restriction *restriction;
    GPtrArray *argv;
    guint option_at;    /* in it, the option that is being rewritten */
    GHashTable *labels; /* as in passing_restore_paths() */
    bool has_untrusted_path;
    char *vnc; /* the socket that QEMU creates */
};

/* Before the option that needs it. */
static void
add_option(ConfinedCommand *command, const char *option, char *value)
{
    g_ptr_array_insert(command->argv, (gint)command->option_at++, g_strdup(option));
    g_ptr_array_insert(command->argv, (gint)command->option_at++, value);
}

/* ------------------------------------------------------------------ descriptors */

static char *
add_fd(Passing *passing, int fd, GError **error)
{
    return g_strdup_printf("%d", restriction_pass(((ConfinedCommand *)passing)->restriction, fd));
}

static int64_t
add_fdset(Passing *passing, int fd, const char *label, GError **error)
{
    ConfinedCommand *command = (ConfinedCommand *)passing;
    guint id = FIRST_FDSET + g_hash_table_size(command->labels);
    g_autoptr(GPtrArray) parts = g_ptr_array_new_with_free_func(g_free);

    g_ptr_array_add(parts, g_strdup_printf("fd=%d", restriction_pass(command->restriction, fd)));
    g_ptr_array_add(parts, g_strdup_printf("set=%u", id));
    option_parts_set(parts, "opaque", label);
    add_option(command, "-add-fd", option_parts_join(parts));
    g_hash_table_insert(command->labels, g_strdup_printf("%u", id), g_strdup(label));
    return id;
}

static bool
add_node(Passing *passing, JsonObject *node, GError **error)
{
    add_option((ConfinedCommand *)passing, "-blockdev", q_json_object_text(node, Q_JSON_COMPACT));
    return true;
}

static void
keep_any_owner(ConfinedCommand *command, const char *cause)
{
    restriction_keep_capability(command->restriction, CAP_DAC_OVERRIDE);
    confinement_add_limit(command->passing.vmid, "%s: " ANY_OWNER, cause);
}

static void
allow_directory(Passing *passing, const char *directory)
{
    ConfinedCommand *command = (ConfinedCommand *)passing;

    restriction_allow(command->restriction, directory, RESTRICTION_WRITE);
    keep_any_owner(command, "a VMDK image has several files");
}

/* ------------------------------------------------------------------ paths */

/* Returns: (transfer full): the name for QEMU */
static char *
pass_opened(ConfinedCommand *command, const char *path, int flags, GError **error)
{
    int fd = passing_open_path(path, flags, error);

    return fd >= 0 ? passing_fd(&command->passing, NULL, path, fd, error) : NULL;
}

/* By this name QEMU needs no access to the file's directory. */
static char *
pass_readable(ConfinedCommand *command, const char *path, GError **error)
{
    bool is_copy = false;
    int fd = passing_open_readable(path, &is_copy, error);

    if (fd < 0) {
        return NULL;
    }
    if (!is_copy) {
        restriction_allow(command->restriction, path, RESTRICTION_READ);
    }
    return g_strdup_printf("/proc/self/fd/%d", restriction_pass(command->restriction, fd));
}

/* @append: the option that keeps the file's content */
static char *
pass_log(ConfinedCommand *command, GPtrArray *parts, const char *path, const char *append,
         GError **error)
{
    int flags = O_WRONLY | O_CREAT | (option_parts_have(parts, append, "on") ? O_APPEND : O_TRUNC);

    /* QEMU would truncate an fdset even if it is a device. */
    if (option_parts_find(parts, append, NULL) == NULL) {
        option_parts_set(parts, append, "on");
    }
    return pass_opened(command, path, flags, error);
}

static char *
pass_socket(ConfinedCommand *command, const GPtrArray *parts, const char *path, GError **error)
{
    bool is_server = q_is_word_of("on yes true", option_parts_find(parts, "server", NULL) ?: "off");
    int fd = passing_open_socket(path, is_server, error);

    return fd >= 0 ? add_fd(&command->passing, fd, error) : NULL;
}

/* QEMU takes no descriptor for an IOMMU group. Its device node is this VM's alone, and disappears
 * when the device is released. @device: its directory in sysfs */
static void
allow_vfio(ConfinedCommand *command, const char *device)
{
    g_autofree char *link = g_build_filename(device, "iommu_group", NULL);
    g_autofree char *target = g_file_read_link(link, NULL);
    g_autofree char *group = target != NULL ? g_path_get_basename(target) : NULL;
    g_autofree char *node = group != NULL ? g_build_filename("/dev/vfio", group, NULL) : NULL;

    restriction_allow(command->restriction, "/dev/vfio/vfio", RESTRICTION_WRITE);
    if (node != NULL && chown(node, confinement_user(command->passing.vmid), -1) == 0) {
        restriction_allow(command->restriction, node, RESTRICTION_WRITE);
    }
}

/* Replaces the part @index if it is a path that root opens. */
static bool
rewrite_path(ConfinedCommand *command, const char *option, GPtrArray *parts, guint index,
             GError **error)
{
    const char *part = parts->pdata[index], *path;
    ConfinePath use = confine_args_path(option, parts, index, &path);
    g_autofree char *key = g_strndup(part, path - part), *passed = NULL;

    if (use == CONFINE_PATH_NONE || path[0] != '/'
        || (command->passing.is_unconfined && !passing_path_is_untrusted(path))) {
        return true;
    }
    switch (use) {
    case CONFINE_PATH_NONE:
        g_assert_not_reached();
    case CONFINE_PATH_VFIO:
        allow_vfio(command, path);
        return true;
    case CONFINE_PATH_IMAGE:
        return passing_drive(&command->passing, parts, error);
    case CONFINE_PATH_READ:
        passed = pass_readable(command, path, error);
        break;
    case CONFINE_PATH_LOG:
        passed = pass_log(command, parts, path, key[0] == 'l' ? "logappend" : "append", error);
        break;
    case CONFINE_PATH_DEVICE:
        passed =
            pass_opened(command, path,
                        (strcmp(option, "-chardev") == 0 ? O_RDWR : O_RDONLY) | O_NONBLOCK, error);
        break;
    case CONFINE_PATH_SOCKET:
        passed = pass_socket(command, parts, path, error);
        break;
    }
    if (passed != NULL) {
        g_free(parts->pdata[index]);
        parts->pdata[index] = g_strconcat(use == CONFINE_PATH_SOCKET ? "fd=" : key, passed, NULL);
    }
    return passed != NULL;
}

/* ------------------------------------------------------------------ options */

static void
set_part(JsonObject *object, const char *name, JsonNode *value, gpointer parts)
{
    option_parts_set(parts, name, json_node_get_string(value));
}

static bool
rewrite_netdev(ConfinedCommand *command, GPtrArray *parts, GError **error)
{
    static const char *const replaced[] = { "ifname", "script", "downscript", "queues", "vhost" };
    const char *ifname = option_parts_find(parts, "ifname", NULL);
    const char *queues = option_parts_find(parts, "queues", NULL);

    if (ifname == NULL || !option_parts_have(parts, "script", "no")) {
        return true;
    }
    g_autoptr(JsonObject) fds = passing_tap(
        &command->passing, ifname, queues != NULL ? (int)g_ascii_strtoll(queues, NULL, 10) : 1,
        option_parts_have(parts, "vhost", "on"), error);
    if (fds == NULL) {
        return false;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(replaced); i++) {
        option_parts_set(parts, replaced[i], NULL);
    }
    json_object_foreach_member(fds, set_part, parts);
    return true;
}

/* Several VMs open the file of `ivshmem` by its name, so it gets a group that they all have. */
static bool
share_memory(ConfinedCommand *command, const char *path, GError **error)
{
    gid_t group;

    if (!confinement_choose_id(CONFINEMENT_QEMU_IDS, 0, &group, error)) {
        return false;
    }
    int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    bool shared = (fd >= 0 && fchown(fd, -1, group) == 0 && fchmod(fd, 0660) == 0)
                  || q_set_error_errno(error, errno, "cannot create '%s'", path);

    if (fd >= 0) {
        close(fd);
    }
    restriction_add_group(command->restriction, group);
    restriction_allow(command->restriction, path, RESTRICTION_WRITE);
    return shared;
}

static bool
rewrite_object(ConfinedCommand *command, GPtrArray *parts, GError **error)
{
    const char *path = option_parts_find(parts, "mem-path", NULL);

    return path == NULL || !option_parts_have(parts, "id", "shmmem-ivshmem")
           || share_memory(command, path, error);
}

/* libusb looks for a device whenever it is plugged in, and it then has a new node. */
static bool
allow_usb(ConfinedCommand *command, GError **error)
{
    g_autofree char *mark = confinement_write(command->passing.vmid, CONFINEMENT_USB, "", 0, error);

    restriction_allow(command->restriction, "/dev/bus/usb", RESTRICTION_WRITE);
    restriction_allow(command->restriction, "/run/udev", RESTRICTION_READ);
    keep_any_owner(command, "a USB device of the host is passed through");
    return mark != NULL;
}

static bool
rewrite_device(ConfinedCommand *command, GPtrArray *parts, GError **error)
{
    const char *driver = parts->pdata[0], *host = option_parts_find(parts, "host", NULL);

    if (strcmp(driver, "vfio-pci") == 0 && host != NULL) {
        g_autofree char *device =
            g_strconcat("/sys/bus/pci/devices/",
                        q_matches("[0-9a-fA-F]{4,}:.*", host) ? "" : "0000:", host, NULL);

        allow_vfio(command, device);
    } else if (q_is_word_of("scsi-block scsi-generic", driver)) {
        restriction_keep_capability(command->restriction, CAP_SYS_RAWIO);
        confinement_add_limit(command->passing.vmid,
                              "a SCSI device is passed through: QEMU keeps CAP_SYS_RAWIO");
    }
    return strcmp(driver, "usb-host") != 0 || allow_usb(command, error);
}

/* QEMU takes a descriptor for /dev/kvm only since version 9. */
static bool
rewrite_accelerator(ConfinedCommand *command, GPtrArray *parts, GError **error)
{
    const mode_t by_group = S_IRGRP | S_IWGRP, by_all = S_IROTH | S_IWOTH;
    struct stat device;

    if (strcmp(parts->pdata[0], "kvm") != 0 || stat("/dev/kvm", &device) != 0) {
        return true;
    }
    restriction_allow(command->restriction, "/dev/kvm", RESTRICTION_WRITE);
    if (device.st_gid != 0 && (device.st_mode & by_group) == by_group) {
        restriction_add_group(command->restriction, device.st_gid);
    } else if ((device.st_mode & by_all) != by_all) {
        keep_any_owner(command, "only root can open /dev/kvm, which should have the group kvm");
    }
    return true;
}

static bool
rewrite_vnc(ConfinedCommand *command, GPtrArray *parts, GError **error)
{
    if (command->vnc == NULL && g_str_has_prefix(parts->pdata[0], "unix:")) {
        command->vnc = g_strdup((char *)parts->pdata[0] + strlen("unix:"));
        g_autofree char *place = confinement_socket_place(command->passing.vmid, command->vnc);

        g_free(parts->pdata[0]);
        parts->pdata[0] = g_strconcat("unix:", place, NULL);
    }
    return true;
}

static bool
rewrite_pid_file(ConfinedCommand *command, GPtrArray *parts, GError **error)
{
    return restriction_create_file(command->restriction, parts->pdata[0], error);
}

static char *
rewrite_json(ConfinedCommand *command, const char *option, const char *value, GError **error)
{
    g_autoptr(JsonObject) object = q_json_parse_object(value, -1, error);
    bool done =
        object != NULL
        && (strcmp(option, "-blockdev") == 0 ? passing_block_node(&command->passing, object, error)
                                             : passing_object(&command->passing, object, error));

    return done ? q_json_object_text(object, Q_JSON_COMPACT) : NULL;
}

/* For a QEMU that runs as root, a node without an untrusted image stays as it is written. */
static char *
rewrite_json_for_root(ConfinedCommand *command, const char *option, const char *word,
                      GError **error)
{
    g_autoptr(JsonObject) node =
        strcmp(option, "-blockdev") == 0 ? q_json_parse_object(word, -1, NULL) : NULL;
    guint passed = g_hash_table_size(command->labels);

    if (node != NULL && !passing_block_node(&command->passing, node, error)) {
        return NULL;
    }
    return g_hash_table_size(command->labels) > passed ? q_json_object_text(node, Q_JSON_COMPACT)
                                                       : g_strdup(word);
}

/* Returns: (transfer full): @word, which follows @option, as the confined QEMU needs it */
static char *
rewrite_word(ConfinedCommand *command, const char *option, const char *word, GError **error)
{
    static const struct {
        const char *option;
        bool (*rewrite)(ConfinedCommand *command, GPtrArray *parts, GError **error);
    } rules[] = {
        { "-netdev", rewrite_netdev }, { "-object", rewrite_object },
        { "-device", rewrite_device }, { "-accel", rewrite_accelerator },
        { "-vnc", rewrite_vnc },       { "-pidfile", rewrite_pid_file },
    };
    bool is_root = command->passing.is_unconfined;

    if (is_root && word[0] == '{') {
        return rewrite_json_for_root(command, option, word, error);
    }
    if (is_root && (!command->has_untrusted_path || confine_args_cause(option, word) != NULL)) {
        return g_strdup(word);
    }
    if (word[0] == '{') {
        return q_is_word_of("-blockdev -object", option)
                   ? rewrite_json(command, option, word, error)
                   : g_strdup(word);
    }
    g_autoptr(GPtrArray) parts = option_parts_split(word);
    for (guint i = 0; option[0] == '-' && i < parts->len; i++) {
        if (!rewrite_path(command, option, parts, i, error)) {
            return NULL;
        }
    }
    for (size_t i = 0; !is_root && i < G_N_ELEMENTS(rules); i++) {
        if (strcmp(rules[i].option, option) == 0 && !rules[i].rewrite(command, parts, error)) {
            return NULL;
        }
    }
    return option_parts_join(parts);
}

/* ------------------------------------------------------------------ the whole command */

static void
add_allowances(ConfinedCommand *command)
{
    uint32_t vmid = command->passing.vmid;
    g_autofree char *directory = confinement_path(vmid, "");
    g_autofree char *sockets = confinement_path(vmid, CONFINEMENT_SOCKETS);
    g_autofree char *userfaultfd = q_file_read_or_empty("/proc/sys/vm/unprivileged_userfaultfd");

    restriction_allow(command->restriction, directory, RESTRICTION_READ);
    restriction_allow(command->restriction, sockets, RESTRICTION_SOCKETS);
    /* An update of QEMU's package saves the modules there, for processes that have yet to load one.
     * A rule needs its directory now. */
    if (mkdir(MODULES_DIR, 0755) == 0) {
        chmod(MODULES_DIR, 0755);
    }
    restriction_allow(command->restriction, MODULES_DIR, RESTRICTION_READ);
    if (command->passing.has_nfs) { /* most servers require a source port below 1024 */
        restriction_keep_capability(command->restriction, CAP_NET_BIND_SERVICE);
    }
    if (command->options->postcopy && userfaultfd[0] != '1') {
        restriction_keep_capability(command->restriction, CAP_SYS_PTRACE);
        confinement_add_limit(vmid, "it was migrated with post-copy allowed: QEMU keeps "
                                    "CAP_SYS_PTRACE for userfaultfd");
    }
    if (!restriction_has_landlock(command->restriction)) {
        confinement_add_limit(vmid, "the kernel has no Landlock: QEMU can open what all users can");
    }
}

static void
add_filter(ConfinedCommand *command)
{
    if (prctl(PR_GET_SECCOMP) < 0) {
        confinement_add_limit(command->passing.vmid, "the kernel has no seccomp");
        return;
    }
    add_option(command, "-sandbox", g_strdup(SANDBOX));
    if (command->mode == CONFINE_FILTER) {
        confinement_note_filter(command->passing.vmid);
    }
}

static bool
has_untrusted_path(const GPtrArray *words)
{
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);

    confine_args_add_paths(words, CONFINE_PATH_NONE, paths);
    for (guint i = 0; i < paths->len; i++) {
        if (passing_path_is_untrusted(paths->pdata[i])) {
            return true;
        }
    }
    return false;
}

static bool
build(ConfinedCommand *command, GError **error)
{
    g_autoptr(GPtrArray) words = g_ptr_array_new();

    /* A program that runs QEMU, such as taskset, has options of its own. */
    for (guint i = 0; i < command->options->argv->len; i++) {
        char *word = command->options->argv->pdata[i];

        if (words->len > 0 || g_str_has_prefix(word, QEMU_PROGRAM)) {
            g_ptr_array_add(words, word);
        } else {
            g_ptr_array_add(command->argv, g_strdup(word));
        }
    }
    command->has_untrusted_path = command->passing.is_unconfined && has_untrusted_path(words);
    g_autoptr(GPtrArray) argv = command->passing.is_unconfined && !command->has_untrusted_path
                                    ? g_ptr_array_ref(words)
                                    : confine_args_expand(words);

    for (guint i = 0; i < argv->len; i++) {
        command->option_at = MAX(command->argv->len, 1) - 1;
        char *word = i > 0 ? rewrite_word(command, argv->pdata[i - 1], argv->pdata[i], error)
                           : g_strdup(argv->pdata[i]);

        if (word == NULL) {
            return false;
        }
        g_ptr_array_add(command->argv, word);
    }
    command->option_at = command->argv->len;
    if (!command->passing.is_unconfined) {
        add_allowances(command);
    }
    if (command->mode != CONFINE_NOTHING) {
        add_filter(command);
    }
    g_ptr_array_add(command->argv, NULL);
    return true;
}

ConfinedCommand *
confined_command_new(const ConfineOptions *options, ConfineMode mode)
{
    ConfinedCommand *command = g_new0(ConfinedCommand, 1);

    command->passing = (Passing){ options->vmid, add_fdset, add_fd, add_node, allow_directory };
    command->options = options;
    command->mode = mode;
    command->argv = g_ptr_array_new_with_free_func(g_free);
    command->labels = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    command->passing.is_unconfined = mode != CONFINE_STRICT;
    if (command->passing.is_unconfined) {
        command->restriction = restriction_new_for_root();
    } else {
        q_raise_file_limit();
        command->restriction = restriction_new(confinement_user(options->vmid));
    }
    return command;
}

void
confined_command_free(ConfinedCommand *command)
{
    if (command != NULL) {
        restriction_free(command->restriction);
        g_ptr_array_unref(command->argv);
        g_hash_table_unref(command->labels);
        g_free(command->vnc);
        g_free(command);
    }
}

bool
confined_command_launch(ConfinedCommand *command, const char *variable, int timeout_ms, bool urgent,
                        char **output, GError **error)
{
    uint32_t vmid = command->passing.vmid;
    g_autoptr(GError) failure = NULL;

    if (!build(command, error)) {
        return q_prefix_error(error, "start failed: ");
    }
    if (!guest_launch(vmid, (const char *const *)command->argv->pdata, variable,
                      g_steal_pointer(&command->restriction), timeout_ms, urgent, output,
                      &failure)) {
        g_autofree char *message = passing_restore_paths(failure->message, command->labels);

        return q_wrap_error(error, failure, failure->code, "%s", message);
    }
    if (command->passing.is_unconfined && g_hash_table_size(command->labels) > 0) {
        return confined_qmp_check_start(vmid, error) || q_prefix_error(error, "start failed: ");
    }
    return command->vnc == NULL || confinement_take_socket(vmid, command->vnc, error);
}
