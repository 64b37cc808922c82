#pragma once
#include "cfs/client/client.h"

/*
 * What changes once in the configuration: when all nodes have been upgraded, and after an import.
 * A cluster that this release has created is never converted. cfs/client/conversion.h tells the
 * layers below whether a row is still pending.
 */
typedef struct {
    CfsClient *cfs;
    const char *node;                             /* this one */
    void (*say)(const char *line, gpointer data); /* (nullable): gets each note too */
    gpointer data;
} Conversion;

/** ConversionFunc: has to be repeatable, and may run on several nodes at once.
 *  Returns: true once it is complete for the whole cluster; otherwise each node tries again later
 */
typedef bool ConversionFunc(const Conversion *conversion, GError **error);

/** conversion_note: lists a change, in the cluster's log and in the output of an import. */
void conversion_note(const Conversion *conversion, const char *format, ...) G_GNUC_PRINTF(2, 3);

/** conversion_run: the pending rows. One that fails does not stop the others.
 *  Returns: true if none is left; otherwise false with the first error */
[[nodiscard]] bool conversion_run(const Conversion *conversion, GError **error);
