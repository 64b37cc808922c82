#pragma once
#include "base/json.h"

/*
 * What a node's x86 CPU offers to VMs, and whether that satisfies a value of QEMU's -cpu option.
 *
 * An offer is a JSON object; lists are names between blanks:
 *
 *     vendor, address_bits    of the host's CPU
 *     kvm                     false: the features are those of QEMU's emulation
 *     features, absent        the features that QEMU knows, by whether it can provide them
 *     models                  model -> the features that it needs and that are absent
 *
 * The same -cpu value can give different CPUs on different nodes: `host` and `max` take every
 * feature, generic models take the host's vendor, and without `enforce` QEMU drops what is absent.
 * A pinned value has all that spelled out, behind GUEST_CPU_PINNED.
 */

#define GUEST_CPU_PINNED ",check=on" /* QEMU's default, so it changes nothing */

/** guest_cpu_offer_new: (transfer full): without vendor, address_bits and kvm.
 *  @properties: of a static query-cpu-model-expansion of `max`. @definitions: of
 *  query-cpu-definitions */
JsonObject *guest_cpu_offer_new(JsonObject *properties, JsonArray *definitions);

/** guest_cpu_offer_models: (transfer full): the models for which nothing is absent, sorted */
char *guest_cpu_offer_models(JsonObject *offer);

/** guest_cpu_feature_names: (transfer full) (element-type utf8): the features among the
 *  @properties of an expansion, sorted. Without those that QEMU derives from other settings. */
GPtrArray *guest_cpu_feature_names(JsonObject *properties);

char *guest_cpu_model_of(const char *cpu);      /* (transfer full) */
bool guest_cpu_is_passthrough(const char *cpu); /* `host` or `max` */
char *guest_cpu_disabled(const char *cpu); /* (transfer full): its "-feature"s, between blanks */

/**
 * guest_cpu_check:
 * @node: its name, for the message
 * @running: the VM has this CPU now. Otherwise absent features count only if @cpu is pinned or
 *   enforced.
 *
 * Errors: Q_ERROR_UNSUPPORTED, naming what the node lacks
 */
[[nodiscard]] bool guest_cpu_check(JsonObject *offer, const char *node, const char *cpu,
                                   bool running, GError **error);

/** guest_cpu_mask: (transfer full): @cpu; if it is a pinned `host` or `max`, with the further
 *  features of @offer turned off */
char *guest_cpu_mask(JsonObject *offer, const char *cpu);

/** guest_cpu_lacking: (transfer full) (nullable): the message for the features of @needed that are
 *  in neither @offered nor @ignored. All three are lists between blanks. */
char *guest_cpu_lacking(const char *node, const char *needed, const char *offered,
                        const char *ignored);
