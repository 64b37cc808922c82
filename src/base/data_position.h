#pragma once
#include "base/error.h"

/* The position of one copy of a VM's disks (G1 in docs/internals/data-generations.md).
 * data_history.h compares positions. */

/* Which writes of its branch a copy has beyond its sync point. */
typedef enum {
    DATA_POINT,  /* none */
    DATA_MIRROR, /* those that a synchronous session has sent */
    DATA_WRITER, /* all that were made on these disks: they are, or were, the VM's own */
    DATA_FINAL,  /* all: the branch has ended, and the sync point does not count */
} DataExtent;

typedef struct {
    int64_t branch; /* 0: the position is unknown */
    uint32_t count; /* of the sync points outside of a synchronous session */
    uint32_t tick;  /* of those within the session that began at @count */
    DataExtent extent;
} DataPosition;

/** data_position_parse: @text: (nullable). Anything but a position is the unknown one. */
DataPosition data_position_parse(const char *text);
char *data_position_text(DataPosition position); /* (transfer full): "" if it is unknown */

DataPosition data_position_final(int64_t branch);

/** data_position_order: like strcmp(), by branch ID and then along the branch. Only 0 says anything
 *  about the data. */
int data_position_order(DataPosition a, DataPosition b);
