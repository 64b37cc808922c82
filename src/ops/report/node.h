#pragma once
#include "ops/ops.h"

/**
 * report_node_text:
 * @with_cluster: also the sections on VMs, storages and the configuration, which only root may see
 *
 * The text of `pvereport`: the output of commands, and files, without secrets. A command that is
 * missing, fails or hangs is noted in its place, so this works on a broken node.
 *
 * Returns: (transfer full)
 */
char *report_node_text(Ops *ops, bool with_cluster);
