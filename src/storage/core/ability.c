#include "storage/core/ability.h"
#include <string.h>
#include "base/property_string.h"

#define FILES "dir nfs cifs"
#define C (1 << STORAGE_OF_CURRENT)
#define S (1 << STORAGE_OF_SNAPSHOT)
#define T (1 << STORAGE_OF_TEMPLATE)

/* clang-format off */
static const struct {
    StorageAbility ability;
    const char *types, *formats;
    int of; /* which of C, S, T */
} rows[] = {
    /* ability                types                              formats */
    { STORAGE_CAN_SNAPSHOT,   FILES " btrfs",                    "qcow2",              C },
    { STORAGE_CAN_SNAPSHOT,   "btrfs zfspool lvmthin rbd",       "raw",                C },
    { STORAGE_CAN_CLONE,      FILES,                             "raw qcow2 vmdk",     T },
    { STORAGE_CAN_CLONE,      "btrfs",                           "raw",                C | S | T },
    { STORAGE_CAN_CLONE,      "zfspool",                         "raw",                T },
    { STORAGE_CAN_CLONE,      "lvmthin rbd",                     "raw",                S | T },
    { STORAGE_CAN_TEMPLATE,   FILES,                             "raw qcow2 vmdk",     C },
    { STORAGE_CAN_TEMPLATE,   "btrfs zfspool lvmthin rbd",       "raw",                C },
    { STORAGE_CAN_COPY,       FILES " btrfs",                    "raw qcow2 vmdk",     C | T },
    { STORAGE_CAN_COPY,       FILES " btrfs",                    "qcow2",              S },
    { STORAGE_CAN_COPY,       "btrfs zfspool lvmthin rbd",       "raw",                C | S | T },
    { STORAGE_CAN_COPY,       "lvm iscsi iscsidirect",           "raw",                C },
    { STORAGE_CAN_RENAME,     FILES " btrfs",                    "raw qcow2 vmdk",     C },
    { STORAGE_CAN_RENAME,     "zfspool lvm lvmthin rbd",         "raw",                C },
    { STORAGE_CAN_RESIZE,     FILES " btrfs",                    "raw qcow2",          C },
    { STORAGE_CAN_RESIZE,     "zfspool lvm lvmthin rbd",         "raw",                C },
    { STORAGE_CAN_SPARSE,     FILES " btrfs",                    "raw qcow2 vmdk",     C },
    { STORAGE_CAN_SPARSE,     "zfspool lvmthin rbd",             "raw",                C },
    { STORAGE_CAN_REPLICATE,  "btrfs zfspool",                   "raw",                C },
};
/* clang-format on */

bool
storage_section_can(const QSection *section, const char *format, StorageAbility ability,
                    StorageOf of)
{
    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        if (rows[i].ability == ability && (rows[i].of & (1 << of)) != 0
            && q_is_word_of(rows[i].types, q_section_type(section))
            && q_is_word_of(rows[i].formats, format)) {
            return true;
        }
    }
    return false;
}

bool
storage_section_snapshots_by_qemu(const QSection *section, const char *format)
{
    return strcmp(format, "qcow2") == 0
           || (strcmp(q_section_type(section), "rbd") == 0
               && !q_section_get_bool(section, "krbd", false));
}

bool
storage_section_resizes_by_qemu(const QSection *section)
{
    const char *type = q_section_type(section);

    return q_is_word_of(FILES " btrfs", type)
           || (strcmp(type, "rbd") == 0 && !q_section_get_bool(section, "krbd", false));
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
