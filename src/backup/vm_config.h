#pragma once
#include "backup/core/vma_header.h"
#include "guest/core/config.h"

/* A VM's configuration as an archive stores it, and the way back. No I/O. */

#define BACKUP_CONFIG_NAME "qemu-server.conf"
#define BACKUP_FIREWALL_NAME "qemu-server.fw"

/* A disk, the EFI variables or the TPM state; not a CD-ROM or the cloud-init drive. */
typedef struct {
    char *key; /* "scsi0" */
    char *volume;
    char *format; /* (nullable): the drive's option, until a backup sets the volume's format */
    bool included;
    const char *reason; /* "backup=yes", "backup=no", "efidisk but no OVMF BIOS" */
} BackupVolume;

/** backup_volumes: (transfer full) (element-type BackupVolume): sorted by key */
GPtrArray *backup_volumes(const GuestSection *section);

/** backup_check_drives: Errors: Q_ERROR_INVALID: the parser has skipped a drive's line of @text, so
 *  a backup would silently lack that disk */
[[nodiscard]] bool backup_check_drives(const char *text, const GuestSection *section,
                                       GError **error);

bool backup_key_is_drive(const char *name); /* also efidisk0 and tpmstate0 */
char *backup_device_name(const char *key);  /* (transfer full): "drive-scsi0" */

/** backup_config_text: (transfer full): qemu-server.conf, with a map line for each included one of
 *  @volumes */
char *backup_config_text(const GuestSection *section, GPtrArray *volumes);

/* A device of an archive, by its map line. */
typedef struct {
    const VmaDevice *device; /* borrowed from the header */
    char *key;
    char *storage; /* (nullable) */
    char *format;  /* (nullable) */
} RestoreDisk;

typedef struct {
    GuestConfig *config; /* values are not validated, and disks still name their old volumes */
    GPtrArray *disks;    /* RestoreDisk */
    GPtrArray *comments; /* char *: lines that are to become part of the description */
    GPtrArray *warnings; /* char * */
    char *firewall;      /* (nullable) */
} RestoreConfig;

/** restore_config_read: from the untrusted @header. Errors: Q_ERROR_INVALID */
RestoreConfig *restore_config_read(const VmaHeader *header, GError **error);
void restore_config_free(RestoreConfig *restore);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(RestoreConfig, restore_config_free)

RestoreDisk *restore_config_disk(const RestoreConfig *restore, const char *key); /* or NULL */

/** backup_stored_config: (transfer full): qemu-server.conf unchanged. Errors: Q_ERROR_INVALID */
char *backup_stored_config(const VmaHeader *header, GError **error);
