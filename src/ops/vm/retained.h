#pragma once
#include "base/section_config.h"
#include "cfs/client/client.h"

/*
 * The settings of a VM's deleted HA resource and replication jobs that Proxmox VE does not have.
 * Terraform replaces such an object by deleting and creating it, and cannot send them again.
 *
 * The file retained-settings/VMID has one section for each deleted object, the latest last, with
 * the header that it had: "vm: 100", "local: 100-0".
 */

/* In place of a VM ID: the file retained-settings/backup-jobs, with the config-dir of backup jobs.
 */
#define RETAINED_BACKUP_JOBS 0

/** retained_add: records @deleted in @retained, in place of an earlier object of its ID. */
void retained_add(QSectionConfig *retained, const QSection *deleted);

/** retained_find: the deleted object that @created replaces: that with its ID, else the job with
 *  its target, else the latest job that had settings. @present: the file that @created is added to.
 *  Returns: (transfer none) (nullable) */
const QSection *retained_find(const QSectionConfig *retained, const QSectionConfig *present,
                              const QSection *created);

/** retained_keys: (transfer container): the keys of @section that Proxmox VE does not have */
GPtrArray *retained_keys(const QSection *section);

QSectionConfig *retained_read(CfsClient *cfs, uint32_t vmid, GError **error); /* (transfer full) */

/** retained_store: retained_add() on the VM's file */
bool retained_store(CfsClient *cfs, uint32_t vmid, const QSection *deleted,
                    GError **error) Q_MUST_CHECK;

/** retained_forget: removes the section @id, if there is one. */
bool retained_forget(CfsClient *cfs, uint32_t vmid, const char *id, GError **error);

/** retained_remove_vm: adds the removal of the VM's file to @txn, so that a later VM with this ID
 *  inherits nothing. */
bool retained_remove_vm(CfsClient *cfs, CfsTxn *txn, uint32_t vmid, GError **error);
