#pragma once
#include "storage/config/set.h"

/* Shared by set.c and storage.c, which opens and activates the storages of a set. */
struct StorageSet {
    StorageConfig *config;
    char *node;
    GHashTable *open;   /* id -> Storage */
    JsonObject *states; /* what this node's monitor says, or NULL */
    char *media;        /* the text of STORAGE_MEDIA_FILE; NULL: any medium is accepted */
    bool is_of_cluster;
    unsigned batch, batches; /* the number of the current batch, 0: none; how many have begun */
};
