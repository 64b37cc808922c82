#pragma once
#include "cfs/client/client.h"
#include "cluster/join_state.h"

/*
 * The record of an interrupted join or leave replaces this node's key and database when it is acted
 * on. The node may have been set up again since, so the record is first compared with the cluster
 * that the node is in now.
 */
typedef enum {
    JOIN_RECORD_CURRENT,
    JOIN_RECORD_OBSOLETE,  /* it may only be deleted */
    JOIN_RECORD_UNDECIDED, /* the node has a database, which cannot be read */
} JoinRecordAge;

/** join_record_age: changes nothing. @cfs: (nullable): NULL if quorate-cfsd does not run */
JoinRecordAge join_record_age(const JoinState *state, CfsClient *cfs);

/** join_record_note_origin: stores in @state the cluster that the node is in before it begins. */
void join_record_note_origin(JoinState *state, CfsClient *cfs);
