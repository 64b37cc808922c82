#pragma once
#include "guest/qemu/qmp.h"

/** block_graph_query: (transfer full): the nodes and jobs of a running VM. Unlike the other
 *  queries, this one waits for no storage. */
JsonObject *block_graph_query(Qmp *qmp, GError **error);

/** block_graph_child: the name of the child @role of the node or job @parent; "" if it has none */
const char *block_graph_child(JsonObject *graph, const char *parent, const char *role);
