#pragma once
#include "base/section_config.h"

/* The metadata of the RBD image @name. */
bool rbd_meta_set(const QSection *section, const char *name, const char *key, const char *value,
                  GError **error);
char *rbd_meta_get(const QSection *section, const char *name, const char *key); /* (nullable) */
