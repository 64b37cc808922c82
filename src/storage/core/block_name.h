#pragma once
#include "base/error.h"

/* Names of volumes where a volume is no file (zfspool, lvm, lvmthin, rbd): "vm-100-disk-0", a
 * template "base-100-disk-0", a linked clone "base-100-disk-0/vm-101-disk-0". */
typedef struct {
    char *name; /* without the base */
    char *base; /* of a linked clone, or NULL */
    uint32_t vmid;
    bool is_base;
} BlockName;
void block_name_clear(BlockName *name);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(BlockName, block_name_clear)

/** block_name_parse: Errors: Q_ERROR_INVALID "unable to parse volume name 'NAME'" */
bool block_name_parse(const char *text, BlockName *name, GError **error);

/** block_name_describe: the same, and what path() of a storage type says beside the path: all such
 *  volumes are raw images. */
bool block_name_describe(const char *text, BlockName *name, char **format, uint32_t *vmid,
                         char **content, GError **error);

/**
 * block_name_choose:
 * @used: (element-type utf8): names on the storage
 * @wanted: (nullable): a name of the caller's, which must begin "vm-VMID-" or "base-VMID-"
 *
 * Returns: (transfer full): @wanted, or "vm-VMID-disk-N" with the lowest N that neither a volume
 * nor a template of the guest has
 */
char *block_name_choose(GPtrArray *used, uint32_t vmid, const char *wanted, GError **error);

/** block_name_of_template: "vm-100-disk-0" -> "base-100-disk-0"; Q_ERROR_INVALID for others */
char *block_name_of_template(const char *name, GError **error);

/** block_name_renamed: (transfer full): what a volume is called whose last part has become @given:
 *  a linked clone, "base-9-disk-0/vm-100-disk-0", keeps the name of its base. */
char *block_name_renamed(const char *name, const char *given);

/** block_name_check_raw: Proxmox VE stores a qcow2 image in a logical volume whose name ends in
 *  ".qcow2". Errors: Q_ERROR_UNSUPPORTED for such a @name, if @type is that of plain LVM */
[[nodiscard]] bool block_name_check_raw(const char *type, const char *name, GError **error);
