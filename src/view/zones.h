#pragma once
#include "cfs/client/client.h"

/* The running SDN zones and each node's status of them, for the rows "sdn/NODE/ZONE". */
typedef struct ViewZones ViewZones;

/** view_zones_new: watches through @cfs. @changed: called after each response */
ViewZones *view_zones_new(CfsClient *cfs, void (*changed)(gpointer data), gpointer data);
void view_zones_free(ViewZones *zones); /* after its client, which may owe a response */

void view_zones_connected(ViewZones *zones);
bool view_zones_settled(const ViewZones *zones); /* no request is under way */

/** view_zones_rows: (transfer container) (element-type ViewRow): those of @node */
GPtrArray *view_zones_rows(const ViewZones *zones, const char *node, bool online);
