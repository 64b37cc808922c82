#pragma once
#include "base/section_config.h"

/* What a storage can do with a volume, as a table of types and formats; nothing is looked at. */
typedef enum {
    STORAGE_CAN_SNAPSHOT,
    STORAGE_CAN_CLONE, /* a linked clone of a template, or of a snapshot */
    STORAGE_CAN_TEMPLATE,
    STORAGE_CAN_COPY,   /* read it out in full, @snapshot given: as it was then */
    STORAGE_CAN_RENAME, /* give it to another guest */
    STORAGE_CAN_RESIZE,
    STORAGE_CAN_SPARSE,    /* a new volume reads as zero */
    STORAGE_CAN_REPLICATE, /* by snapshots of its own (zfspool, btrfs): storage_send() */
} StorageAbility;

/* What of a volume is meant. */
typedef enum { STORAGE_OF_CURRENT, STORAGE_OF_SNAPSHOT, STORAGE_OF_TEMPLATE } StorageOf;

bool storage_section_can(const QSection *section, const char *format, StorageAbility ability,
                         StorageOf of);

/** storage_section_snapshots_by_qemu: snapshots are made inside the image, or by a driver in QEMU:
 *  of a volume that a running QEMU has open only QEMU can make them. */
bool storage_section_snapshots_by_qemu(const QSection *section, const char *format);

/** storage_section_streams: a volume of @format can be sent from @here to @there with its
 *  snapshots, also while its VM runs. */
bool storage_section_streams(const QSection *here, const char *format, const QSection *there);

/** storage_section_resizes_by_qemu: a running QEMU's block_resize does all of it. */
bool storage_section_resizes_by_qemu(const QSection *section);
