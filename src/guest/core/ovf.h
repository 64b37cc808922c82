#pragma once
#include "base/error.h"

/* The description of an exported VM. Source: DMTF DSP0243, Open Virtualization Format. */

typedef struct {
    char *key;  /* "scsi0" */
    char *file; /* relative to the manifest; never absolute, and without ".." */
} OvfDisk;

typedef struct {
    char *name;                /* (nullable): valid as a VM's name */
    int64_t cores, memory_mib; /* 0: not given */
    bool uefi;
    const char *ostype; /* (nullable) */
    GPtrArray *disks;   /* OvfDisk, in the order of the manifest */
    GPtrArray *nics;    /* const char *: models, "e1000" */
} OvfMachine;

/** ovf_parse: Errors: Q_ERROR_INVALID; Q_ERROR_UNSUPPORTED for several VMs or packed disks */
OvfMachine *ovf_parse(const char *text, GError **error);
void ovf_machine_free(OvfMachine *machine);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(OvfMachine, ovf_machine_free)
