#pragma once
#include "storage/restic/core/crypto.h"

/* A listing is a GArray of the files of one type, as the storage reports them. */
typedef struct {
    ResticId id;
    int64_t size_bytes; /* -1: version 1 of the REST protocol has no sizes */
    uint64_t stamp;     /* changes when the file is rewritten; 0 on a REST server */
} ResticListed;

GArray *restic_listing_new(void);

/** restic_listing_add: ignores a @name that is not an ID, such as that of a temporary file */
void restic_listing_add(GArray *listing, const char *name, int64_t size_bytes, uint64_t stamp);

/** restic_listing_add_rest: adds the response of a REST server. Errors: Q_ERROR_IO */
[[nodiscard]] bool restic_listing_add_rest(GArray *listing, GBytes *response, GError **error);

void restic_listing_sort(GArray *listing); /* by ID */

/** restic_listed_find: (nullable). @listing: sorted */
const ResticListed *restic_listed_find(const GArray *listing, const ResticId *id);
