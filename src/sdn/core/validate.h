#pragma once
#include "sdn/core/config.h"

/* The errors of a configuration that do not depend on a node. */

typedef enum {
    SDN_FAULT_INVALID,     /* the object cannot work */
    SDN_FAULT_UNSUPPORTED, /* it depends on a feature that we do not have */
    SDN_FAULT_UNKNOWN,     /* a line or key that we do not understand; nodes ignore it */
    SDN_FAULT_IGNORED,     /* a key that has no effect */
} SdnFaultLevel;

typedef struct {
    SdnFaultLevel level;
    const SdnItem *item; /* (nullable) */
    char *key;           /* (nullable): the option or the name of the ID that is at fault */
    char *text;          /* the whole message */
} SdnFault;

/** sdn_validate: Returns: (transfer full) (element-type SdnFault): they borrow from @config */
GPtrArray *sdn_validate(const SdnConfig *config);

/** sdn_faults_texts: Returns: (transfer container): the set of the messages of @faults */
GHashTable *sdn_faults_texts(const GPtrArray *faults);
