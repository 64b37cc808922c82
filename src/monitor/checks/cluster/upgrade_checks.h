#pragma once
#include <glib.h>

/*
 * Finds the items of docs/guide/upgrade-notes.md that apply to a cluster. It only reads files, so
 * the new `pvecm` can run it on a node that still has an older release installed.
 */

typedef enum {
    UPGRADE_FROM_0_4, /* or older, from which the package does not upgrade */
    UPGRADE_FROM_0_5,
} UpgradeFrom;

/* @id: as on that page. @text: what changes, and the files that it applies to */
typedef void (*UpgradeFindingFunc)(const char *id, const char *text, const char *remedy,
                                   gpointer data);

/** upgrade_checks_run: @root: the directory that holds etc/; "" on a node */
void upgrade_checks_run(const char *root, UpgradeFrom from, UpgradeFindingFunc found,
                        gpointer data);
