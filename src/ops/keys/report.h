#pragma once
#include "cluster/corosync_conf.h"
#include "ops/keys/core/state.h"
#include "ops/ops.h"

/** rotation_report: logs what a rotation has changed and what it has not, and how the nodes that
 *  missed it return. @conf: (nullable) outside a cluster */
void rotation_report(Ops *ops, const CorosyncConf *conf, const RotationState *state,
                     bool was_continued);

/** rotation_offer: asks on the terminal whether to rotate the keys that @node knows. */
bool rotation_offer(const char *node);

/** rotation_advise: one line that names the command, beside the command's regular output. */
void rotation_advise(Ops *ops, const char *node);
void rotation_advise_replaced(Ops *ops); /* likewise, on the host that has replaced another */
