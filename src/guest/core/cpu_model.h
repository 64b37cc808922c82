#pragma once
#include "guest/core/config.h"

/*
 * Names of x86 CPU models. The installed QEMU decides which models a node can run
 * (guest/config/host.h). This module knows the vendor of each family, so that a model can be
 * configured before every node has it.
 */

/** guest_cpu_family: whether @name is a version or variant of a known family, or a generic model.
 *  @vendor: (out) (optional): "GenuineIntel"; NULL for a generic model */
bool guest_cpu_family(const char *name, const char **vendor);

/** guest_cpu_level_flags: (nullable): what "x86-64-v2" and the like add to qemu64: "+aes;+pni" */
const char *guest_cpu_level_flags(const char *name);
const char *guest_cpu_level_at(size_t n); /* the names of the levels; NULL after the last */

/** guest_cpu_qemu_name: (nullable): the model that QEMU needs for @name. It differs for a level and
 *  for a model that QEMU has dropped. NULL for `host`, and for a custom model. */
const char *guest_cpu_qemu_name(const char *name);

/** guest_needed_cpu: (transfer full) (nullable): the x86 model that QEMU must have for @section */
char *guest_needed_cpu(const GuestSection *section);

/** guest_cpu_parse_help: (transfer full): the models in the output of `qemu-system-x86_64 -cpu
 *  help`, between blanks */
char *guest_cpu_parse_help(const char *text);
