#pragma once
#include "history/core/log.h"

/* Attributes the updates of this node, and groups those of one command or save into a revision. */

typedef struct {
    GPtrArray *keys;      /* the recorded files that the update names */
    uint64_t after, upto; /* versions of the tree when it was submitted, and when it was done */
    HistorySource source;
    char *node, *user, *command, *task;
    char *actor;    /* identifies the API call or the process; "": none */
    bool continues; /* the file has stayed open since its previous update */
} HistoryClaim;

void history_claim_free(HistoryClaim *claim);

typedef struct HistoryAuthors HistoryAuthors;

HistoryAuthors *history_authors_new(void);
void history_authors_free(HistoryAuthors *authors);

/** history_attribute: Returns: (transfer container): the HistoryVersions that the update made */
GPtrArray *history_attribute(HistoryAuthors *authors, HistoryLog *log, const HistoryClaim *claim);
