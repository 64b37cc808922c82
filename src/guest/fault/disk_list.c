#include "guest/fault/disk_list.h"
#include <string.h>
#include "cfs/client/cluster_version.h"
#include "cfs/client/queries.h"
#include "guest/core/volumes.h"
#include "guest/fault/disk_ids.h"
#include "storage/core/claim_file.h"

/* A list has the line "vm UUID HASH", see is_same_vm(), and a line "KEY VOLUME" for each disk. */

constexpr int SINCE_VERSION = 6; /* a node of 0.5.0 would detach a disk without updating the list */

typedef struct {
    char *path;
    char *text; /* "" if the VM has no list */
    uint64_t version;
} StoredList;

static void
stored_list_clear(StoredList *list)
{
    g_free(list->path);
    g_free(list->text);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(StoredList, stored_list_clear)

static bool
read_list(CfsClient *cfs, uint32_t vmid, StoredList *list, GError **error)
{
    list->path = g_strdup_printf(DISK_LIST_DIR "/%u", vmid);
    list->text = cfs_read_or_empty(cfs, list->path, &list->version, error);
    return list->text != nullptr;
}

static void
listed_disk_free(gpointer data)
{
    ListedDisk *disk = data;

    g_free(disk->key);
    g_free(disk->volume);
    g_free(disk);
}

/* ------------------------------------------------------------------ a list and a configuration */

/* Returns: (transfer full): "" if the VM has none */
static char *
uuid_of(const GuestSection *section)
{
    g_autoptr(QPropertyString) smbios = guest_get_properties(section, "smbios1", nullptr);

    return g_ascii_strdown(smbios != nullptr ? q_property_get(smbios, "uuid", "") : "", -1);
}

/* Returns: (transfer full): of the first key and its value; "" if there is none */
static char *
first_line_hash(const GuestSection *section)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    if (keys->len == 0) {
        return g_strdup("");
    }
    g_autofree char *line =
        g_strconcat(keys->pdata[0], ": ", guest_get(section, keys->pdata[0]), nullptr);
    return g_strdup_printf("%08x", g_str_hash(line));
}

/* A file that has lost its UUID with its end still has its first line. Any other file without the
 * UUID was written by hand for a new VM. */
static bool
is_same_vm(const char *header, const GuestSection *section)
{
    g_auto(GStrv) listed = g_strsplit(header, " ", 2);
    g_autofree char *uuid = uuid_of(section), *hash = first_line_hash(section);

    if (g_strv_length(listed) != 2 || *listed[0] == '\0') {
        return true;
    }
    return *uuid != '\0' ? g_str_equal(uuid, listed[0])
                         : *hash == '\0' || g_str_equal(hash, listed[1]);
}

/* Returns: (transfer full) (element-type ListedDisk): none if @text is the list of an earlier VM,
 * whose file was replaced by hand */
static GPtrArray *
parse(const char *text, const GuestSection *section)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    GPtrArray *disks = g_ptr_array_new_with_free_func(listed_disk_free);

    for (char **line = lines; *line != nullptr; line++) {
        g_auto(GStrv) words = g_strsplit(*line, " ", 2);

        if (g_strv_length(words) != 2 || *words[1] == '\0') {
            continue;
        }
        if (g_str_equal(words[0], "vm") && !is_same_vm(words[1], section)) {
            break;
        }
        if (guest_key_find(words[0], nullptr) != nullptr) {
            ListedDisk disk = { g_strdup(words[0]), g_strdup(words[1]) };

            g_ptr_array_add(disks, g_memdup2(&disk, sizeof disk));
        }
    }
    return disks;
}

static bool
contains(const GPtrArray *disks, const char *volume)
{
    for (guint i = 0; i < disks->len; i++) {
        if (g_strcmp0(((const ListedDisk *)disks->pdata[i])->volume, volume) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns: (transfer full): the set of volumes that @section has as disks */
static GHashTable *
volumes_of(const GuestSection *section)
{
    GHashTable *volumes = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);
    g_autoptr(GPtrArray) images = guest_images(section);

    for (guint i = 0; i < images->len; i++) {
        g_hash_table_add(volumes, g_strdup(((const GuestImage *)images->pdata[i])->volume));
    }
    return volumes;
}

/* Removes from @disks those that @section has, attached or as unused. */
static void
keep_lacking(GPtrArray *disks, const GuestSection *section)
{
    g_autoptr(GHashTable) volumes = volumes_of(section);
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        char *unused = g_str_has_prefix(keys->pdata[i], "unused")
                           ? guest_volume_of(section, keys->pdata[i])
                           : nullptr;

        if (unused != nullptr) {
            g_hash_table_add(volumes, unused);
        }
    }
    for (guint i = disks->len; i-- > 0;) {
        if (g_hash_table_contains(volumes, ((const ListedDisk *)disks->pdata[i])->volume)) {
            g_ptr_array_remove_index(disks, i);
        }
    }
}

/* Returns: (transfer full) (element-type ListedDisk) */
static GPtrArray *
find_lacking(const char *text, const GuestSection *section)
{
    g_autoptr(GPtrArray) all = parse(text, section);
    GPtrArray *lacking = parse(text, section);

    keep_lacking(lacking, section);
    for (guint i = 0; i < lacking->len; i++) {
        ListedDisk *disk = lacking->pdata[i];
        g_autofree char *now = guest_volume_of(section, disk->key);

        disk->is_key_reused = contains(all, now);
    }
    return lacking;
}

/* A passed-through disk with backup=0 is in no copy, and administrators comment its line out. */
static bool
is_worth_listing(const GuestSection *section, const GuestImage *image, uint32_t vmid)
{
    g_autoptr(QPropertyString) drive = guest_get_properties(section, image->key, nullptr);

    return *image->volume != '\0' && !g_str_equal(image->volume, "none")
           && !guest_volume_is_cloudinit(image->volume)
           && (claim_owner_of(image->volume) == vmid
               || !guest_key_is_disk(guest_key_find(image->key, nullptr))
               || q_property_bool(drive, "backup", true));
}

/* The volume that an editor has put in the place of a lacking disk may be mistyped. */
static bool
is_doubtful(const GPtrArray *lacking, const GuestSection *before, const GuestImage *image)
{
    for (guint i = 0; i < lacking->len; i++) {
        const ListedDisk *disk = lacking->pdata[i];
        g_autofree char *was = guest_volume_of(before, disk->key);

        if (g_str_equal(disk->key, image->key) && !disk->is_key_reused
            && g_strcmp0(was, image->volume) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns: (transfer full): the list after a change from @before to @after; "" without disks */
static char *
format(uint32_t vmid, const GPtrArray *lacking, const GuestSection *before,
       const GuestSection *after)
{
    g_autoptr(GPtrArray) images = guest_images(after);
    g_autoptr(GString) lines = g_string_new(nullptr);
    g_autofree char *uuid = uuid_of(after), *hash = first_line_hash(after);

    for (guint i = 0; i < lacking->len; i++) {
        const ListedDisk *disk = lacking->pdata[i];

        g_string_append_printf(lines, "%s %s\n", disk->key, disk->volume);
    }
    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];

        if (is_worth_listing(after, image, vmid) && !is_doubtful(lacking, before, image)) {
            g_string_append_printf(lines, "%s %s\n", image->key, image->volume);
        }
    }
    return lines->len > 0 ? g_strdup_printf("vm %s %s\n%s", uuid, hash, lines->str) : g_strdup("");
}

static void
put(CfsTxn *txn, const StoredList *list, const char *text)
{
    if (*text == '\0') {
        cfs_txn_remove(txn, list->path);
    } else {
        cfs_txn_write(txn, list->path, text);
    }
}

GPtrArray *
disk_list_lacking(CfsClient *cfs, const GuestFile *file, GError **error)
{
    g_auto(StoredList) list = { 0 };

    if (!read_list(cfs, file->vmid, &list, error)) {
        return nullptr;
    }
    g_autoptr(GPtrArray) lacking = find_lacking(list.text, guest_config_main(file->config));
    if (lacking->len == 0) {
        return g_steal_pointer(&lacking);
    }
    /* A command may have attached those disks since the file was read. */
    g_autofree char *now = cfs_read_or_empty(cfs, file->path, nullptr, error);
    if (now != nullptr && !g_str_equal(now, file->text)) {
        q_set_error(error, Q_ERROR_CONFLICT, "the configuration has changed meanwhile");
        return nullptr;
    }
    return now != nullptr ? g_steal_pointer(&lacking) : nullptr;
}

/* ------------------------------------------------------------------ changes */

/* Returns: (transfer full): from whichever node has the VM; empty if none has */
static GuestConfig *
read_configuration(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, nullptr, vmid, nullptr);
    g_autoptr(GError) cause = nullptr;
    g_autofree char *node = file == nullptr ? guest_find_node(cfs, vmid, &cause) : nullptr;

    if (node != nullptr) {
        file = guest_file_read(cfs, node, vmid, &cause);
    }
    if (cause != nullptr) {
        q_propagate_error(error, &cause);
        return nullptr;
    }
    return file != nullptr ? g_steal_pointer(&file->config) : guest_config_parse(nullptr);
}

/* A command that attaches a volume means the disk that this name leads to now. A line that an
 * editor or `pvecm revert` puts back, and a lacking disk, mean the disk that the VM had. */
static void
forget_ids_of_attached(CfsClient *cfs, CfsTxn *txn, uint32_t vmid, const GPtrArray *lacking,
                       const GuestConfig *before, const GuestConfig *after)
{
    g_autoptr(GHashTable) had = volumes_of(guest_config_main(before));
    g_autoptr(GHashTable) awaited = volumes_of(guest_config_pending(before));
    g_autoptr(GPtrArray) images = guest_images(guest_config_main(after));
    g_autoptr(GPtrArray) attached = g_ptr_array_new();

    g_ptr_array_extend_and_steal(images, guest_images(guest_config_pending(after)));
    for (guint i = 0; i < images->len; i++) {
        char *volume = ((GuestImage *)images->pdata[i])->volume;

        if (!g_hash_table_contains(had, volume) && !g_hash_table_contains(awaited, volume)
            && !contains(lacking, volume)) {
            g_ptr_array_add(attached, volume);
        }
    }
    if (attached->len > 0) {
        disk_ids_forget_in(txn, cfs, vmid, attached);
    }
}

bool
disk_list_amend(CfsClient *cfs, CfsTxn *txn, uint32_t vmid, const char *text, GError **error)
{
    g_auto(StoredList) list = { 0 };

    if (!read_list(cfs, vmid, &list, error)) {
        return false;
    }
    g_autoptr(GuestConfig) before = read_configuration(cfs, vmid, error);
    if (before == nullptr) {
        return false;
    }
    g_autoptr(GuestConfig) after = guest_config_parse(text);
    g_autoptr(GPtrArray) lacking = find_lacking(list.text, guest_config_main(before));

    forget_ids_of_attached(cfs, txn, vmid, lacking, before, after);
    keep_lacking(lacking, guest_config_main(after));
    g_autofree char *next =
        format(vmid, lacking, guest_config_main(before), guest_config_main(after));
    /* Only disk_list_update() creates a list, because it may fail, as in a full /etc/pve. */
    if (list.version != CFS_ABSENT && !g_str_equal(next, list.text)) {
        put(txn, &list, next);
    }
    return true;
}

bool
disk_list_update(CfsClient *cfs, uint32_t vmid, const GuestFile *file, DiskListFilter *stays,
                 gpointer data, GError **error)
{
    g_auto(StoredList) list = { 0 };
    g_autofree char *next = nullptr;

    if (!read_list(cfs, vmid, &list, error)) {
        return false;
    }
    if (file != nullptr) {
        const GuestSection *section = guest_config_main(file->config);
        g_autoptr(GPtrArray) lacking = find_lacking(list.text, section);

        for (guint i = lacking->len; i-- > 0;) {
            if (!stays(lacking->pdata[i], data)) {
                g_ptr_array_remove_index(lacking, i);
            }
        }
        next = format(vmid, lacking, section, section);
    } else {
        next = g_strdup("");
    }
    if (g_str_equal(next, list.text)) {
        return true;
    }
    if (list.version == CFS_ABSENT) {
        if (!cluster_version_at_least(cfs, SINCE_VERSION)) {
            return true;
        }
        cfs_try_mkdir(cfs, DISK_LIST_DIR);
    }
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_if_version(txn, list.path, list.version);
    if (file != nullptr) {
        cfs_txn_if_version(txn, file->path, file->version);
    }
    put(txn, &list, next);
    return cfs_txn_commit(cfs, txn, nullptr, error);
}

static bool
log_and_drop(const ListedDisk *disk, gpointer data)
{
    const GuestCall *call = data;

    guest_say(call, "VM %u: '%s' is no longer its disk %s", call->vmid, disk->volume, disk->key);
    return false;
}

bool
disk_list_accept(const GuestCall *call, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, nullptr, call->vmid, error);

    return file != nullptr
           && disk_list_update(call->cfs, call->vmid, file, log_and_drop, (gpointer)call, error);
}
