#include "storage/files/confined_images.h"
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include "base/property_string.h"
#include "cfs/client/conversion.h"
#include "cfs/client/datacenter.h"
#include "guest/core/confine_rule.h"
#include "storage/config/remembered.h"
#include "storage/core/trust.h"
#include "storage/files/open_volume.h"
#include "sys/paths.h"

/* ------------------------------------------------------------------ whose image it is */

/* Returns: 0 unless @path is in the directory that a storage has for a VM */
static uint32_t
owner_of(const char *path)
{
    g_autofree char *directory = g_path_get_dirname(path);
    g_autofree char *name = g_path_get_basename(directory);

    return q_matches(".*/(images/\\d{3,9}/|\\d{3,9}/\\.?(vm|base)-\\d+-)[^/]+", path)
               ? (uint32_t)g_ascii_strtoull(name, NULL, 10)
               : 0;
}

/* Until the conversion, a VM may depend on a file for which it will get `confine: 0`. */
static bool
is_confined(CfsClient *cfs, const char *text)
{
    g_autoptr(GuestConfig) config = guest_config_parse(text);

    if (!cluster_conversion_is_pending(cfs, GUEST_CONFINE_CONVERSION)) {
        return !guest_is_exempt(guest_config_main(config));
    }
    g_autofree char *datacenter = datacenter_text(cfs);
    return guest_confine_was_on(guest_config_main(config), datacenter);
}

/* Returns: (transfer full) (nullable): from whichever node has it */
static char *
read_config(CfsClient *cfs, uint32_t vmid)
{
    g_autofree char *own =
        g_strdup_printf("nodes/%s/qemu-server/%u.conf", cfs_client_node(cfs), vmid);
    char *text = cfs_read(cfs, own, NULL, NULL, NULL);
    g_autoptr(GPtrArray) nodes = text == NULL ? cfs_list(cfs, "nodes", NULL) : NULL;

    for (guint i = 0; text == NULL && nodes != NULL && i < nodes->len; i++) {
        const CfsEntry *node = nodes->pdata[i];
        g_autofree char *path = g_strdup_printf("nodes/%s/qemu-server/%u.conf", node->name, vmid);

        text = cfs_read(cfs, path, NULL, NULL, NULL);
    }
    return text;
}

/* Root can give a VM any file of the node as a disk. */
static uint32_t
find_by_path(CfsClient *cfs, const char *path)
{
    g_autofree char *directory = g_strdup_printf("nodes/%s/qemu-server", cfs_client_node(cfs));
    g_autoptr(GPtrArray) entries = cfs_list(cfs, directory, NULL);

    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        const CfsEntry *entry = entries->pdata[i];
        g_autofree char *file = g_build_filename(directory, entry->name, NULL);
        g_autofree char *text = cfs_read(cfs, file, NULL, NULL, NULL);

        if (text != NULL && q_matches("\\d+\\.conf", entry->name) && strstr(text, path) != NULL
            && is_confined(cfs, text)) {
            return (uint32_t)g_ascii_strtoull(entry->name, NULL, 10);
        }
    }
    return 0;
}

uint32_t
storage_confined_user(const char *path)
{
    g_autofree char *storages = storage_remembered_config();
    uint32_t owner = owner_of(path);

    if (storages == NULL || path[0] != '/'
        || (owner == 0
            && (storage_path_beneath(Q_STATE_DIR, path) != NULL
                || storage_path_beneath("/run", path) != NULL))) {
        return 0; /* a program outside of a cluster, or one of our own files */
    }
    g_autoptr(CfsClient) cfs = cfs_client_connect("storage", NULL);
    if (cfs == NULL) {
        return owner;
    }
    if (owner == 0) {
        return find_by_path(cfs, path);
    }
    g_autofree char *text = read_config(cfs, owner);
    return is_confined(cfs, text) ? owner : 0;
}

/* ------------------------------------------------------------------ what it may name */

/* Its directories count too: a private directory may hold files with a generous mode. */
static bool
is_public(const char *real)
{
    g_autofree char *path = g_strdup(real);
    struct stat found;

    if (stat(path, &found) != 0 || !S_ISREG(found.st_mode) || !(found.st_mode & S_IROTH)) {
        return false;
    }
    for (char *slash; (slash = strrchr(path, '/')) != NULL && slash != path;) {
        *slash = '\0';
        if (stat(path, &found) != 0 || !(found.st_mode & S_IXOTH)) {
            return false;
        }
    }
    return !q_matches("/(proc|sys)/.*", real);
}

/* Returns: the rest of @target after the directory @levels above @image; "" if it is elsewhere */
static const char *
below(const char *image, int levels, const char *target)
{
    g_autofree char *directory = g_strdup(image);

    for (int i = 0; i < levels; i++) {
        g_autofree char *inner = directory;

        directory = g_path_get_dirname(inner);
    }
    const char *rest = storage_path_beneath(directory, target);
    return rest != NULL ? rest : "";
}

static bool
is_allowed(uint32_t vmid, const char *image, const char *target, bool writes)
{
    bool is_on_storage = owner_of(image) != 0;
    const char *in_images = is_on_storage ? below(image, 2, target) : "";
    const char *in_storage = is_on_storage ? below(image, 3, target) : "";
    g_autofree char *own = g_strdup_printf("%u/[^/]+", vmid);
    bool is_own = q_matches(own, in_images);

    if (is_own || writes) {
        return is_own;
    }
    if (q_matches("\\d+/base-\\d+-[^/]+|[^/]+\\.(qcow2|raw|img|iso|vmdk)", in_images)
        || q_matches("(import|template/iso)/[^/]+\\.(qcow2|raw|img|iso|vmdk)", in_storage)) {
        return true;
    }
    g_autofree char *real = realpath(target, NULL);
    return real != NULL && !q_matches(".*/vm-\\d+-.*", real) && is_public(real);
}

bool
storage_confined_may_open(uint32_t vmid, const char *image, const char *target, bool writes,
                          GError **error)
{
    if (is_allowed(vmid, image, target, writes)) {
        return true;
    }
    g_autofree char *shown = g_strescape(target, NULL);
    q_set_error(error, Q_ERROR_DENIED,
                "the image '%s' refers to '%s', which is neither a file of VM %u, a template "
                "nor readable by all users: if that is intended, merge the files with "
                "'qemu-img convert', or run 'qm set %u --confine 0'",
                image, shown, vmid, vmid);
    return q_error_set_quote(error, shown);
}
