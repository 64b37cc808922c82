#pragma once
#include "cfs/client/client.h"
#include "preflight/placement.h"

/** preflight_files: adds the consequences of writing @files, as in PreflightRequest.
 *  @prediction: its world is NULL if HA is not to be considered */
bool preflight_files(CfsClient *cfs, const Prediction *prediction, JsonObject *files,
                     GError **error);

/** preflight_discard_files: adds what this node loses when its /etc/pve is replaced. */
bool preflight_discard_files(CfsClient *cfs, JsonArray *consequences, GError **error);
