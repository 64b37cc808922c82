#pragma once
#include "lab/lab.h"

typedef struct {
    bool cluster;         /* form one; else hosts only */
    bool keep;            /* leave the lab standing if it cannot be brought up */
    bool clocks;          /* each host gets a clock that can be set */
    const char *storages; /* --storage LIST, or NULL */
    const char *keys;     /* --keys DIRECTORY, or NULL */
} LabUpOptions;

/** lab_up: a lab with lab->nodes hosts. Says on standard output what it does. What it made is
 *  removed again if it fails or is interrupted. */
bool lab_up(Lab *lab, const LabUpOptions *options, GError **error);

/**
 * lab_down: kills every process of the lab and removes everything of it, also of one that was
 *   killed itself. @look: into its hosts first, for what was left there (lab_leftovers())
 *
 * Returns: false with Q_ERROR_BUSY if somebody else had left something in it (which is removed all
 *   the same, and named in the message)
 */
bool lab_down(Lab *lab, bool look, GError **error);
