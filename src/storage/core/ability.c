#include "storage/core/ability.h"
#include <string.h>
#include "base/property_string.h"
#include "storage/core/type.h"

/* With this option, Proxmox VE keeps the snapshots of a qcow2 file as its backing files. QEMU reads
 * such a chain correctly, but our snapshots and renames would ignore it. */
static bool
breaks_chain(const QSection *section, const char *format, StorageAbility ability)
{
    return (ability == STORAGE_CAN_SNAPSHOT || ability == STORAGE_CAN_RENAME
            || ability == STORAGE_CAN_TEMPLATE)
           && strcmp(format, "qcow2") == 0
           && q_section_get_bool(section, "snapshot-as-volume-chain", false);
}

bool
storage_section_can(const QSection *section, const char *format, StorageAbility ability,
                    StorageOf of)
{
    for (const StorageTypeAbility *row = storage_type_of(section)->abilities;
         row != NULL && row->formats != NULL; row++) {
        if (row->ability == ability && (row->of & (1U << of)) != 0
            && q_is_word_of(row->formats, format)) {
            return !breaks_chain(section, format, ability);
        }
    }
    return false;
}

static bool
is_managed_by_qemu(const QSection *section)
{
    return storage_type_of(section)->qemu_manages && !q_section_get_bool(section, "krbd", false);
}

bool
storage_section_snapshots_by_qemu(const QSection *section, const char *format)
{
    return strcmp(format, "qcow2") == 0 || is_managed_by_qemu(section);
}

bool
storage_section_resizes_by_qemu(const QSection *section)
{
    return storage_type_of(section)->layout == STORAGE_LAYOUT_FILES || is_managed_by_qemu(section);
}

bool
storage_section_streams(const QSection *here, const char *format, const QSection *there)
{
    /* A btrfs stream creates files without the nocow attribute, and each snapshot undoes it. */
    return storage_section_can(here, format, STORAGE_CAN_REPLICATE, STORAGE_OF_CURRENT)
           && strcmp(q_section_type(there), q_section_type(here)) == 0
           && !q_section_get_bool(there, "nocow", false)
           && !q_section_get_bool(here, "nocow", false);
}
