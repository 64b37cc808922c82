#pragma once
#include "sdn/core/config.h"

SdnConfig *config_new(void);

/* Returns: the new item, or NULL if the ID exists */
SdnItem *config_add(SdnConfig *config, SdnKind kind, const char *type, const char *id);
void config_finish(SdnConfig *config); /* sorts, and links parents and children */

/* Whether @key has the same meaning in both: "on" is "1", and nodes have no order. */
bool config_same_value(const SdnItem *a, const SdnItem *b, const char *key);
