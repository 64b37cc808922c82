#pragma once
#include "cluster/corosync_conf.h"
#include "ops/keys/core/state.h"
#include "ops/ops.h"

/** rotation_report: logs what a rotation has changed and what it has not, and how the nodes that
 *  missed it return. @conf: (nullable) outside a cluster */
void rotation_report(Ops *ops, const CorosyncConf *conf, const RotationState *state,
                     bool was_continued);
