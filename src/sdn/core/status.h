#pragma once
#include "sdn/core/config.h"

/* What a node has made of the running configuration. It publishes this as a status key. */

#define SDN_STATUS_KEY "sdn"

typedef enum { SDN_AVAILABLE, SDN_PENDING, SDN_ERROR } SdnState;
const char *sdn_state_name(SdnState state);

typedef struct {
    int64_t version;
    GHashTable *faults;  /* subject of a zone, vnet or controller -> message */
    GHashTable *pending; /* set of subjects that the node still works on */
    char *failure;       /* (nullable): a fault of all vnets */
} SdnStatus;

SdnStatus *sdn_status_new(int64_t version);
void sdn_status_free(SdnStatus *status);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(SdnStatus, sdn_status_free)

/** sdn_status_text: JSON of at most @max_bytes; messages are dropped before subjects are */
char *sdn_status_text(const SdnStatus *status, size_t max_bytes);

/** sdn_status_parse: Returns: (nullable): %NULL if @text (nullable) is not a status */
SdnStatus *sdn_status_parse(const char *text);

/**
 * sdn_status_of:
 * @status: (nullable): %NULL if the node has published none
 * @item: a zone or vnet of @running. A zone has the errors of its vnets, and a vnet its zone's.
 * @why: (out) (optional) (transfer none): set for SDN_ERROR
 */
SdnState sdn_status_of(const SdnStatus *status, const SdnConfig *running, const SdnItem *item,
                       const char **why);
