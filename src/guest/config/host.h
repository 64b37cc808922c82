#pragma once
#include "cfs/client/client.h"
#include "guest/core/qemu_args.h"

/** guest_host_look: what this node offers to a guest. Everything but @volumes, @guarded and
 * @bridge_mtu is filled; strings are static or borrowed from @node. Errors: Q_ERROR_NOT_FOUND (QEMU
 * is not installed), Q_ERROR_IO */
bool guest_host_look(const char *node, GuestHost *host, GError **error);

bool guest_host_qemu_version(int *major, int *minor, GError **error);

/** guest_host_recheck_qemu: forgets that version if QEMU cannot run, as without a library. */
void guest_host_recheck_qemu(void);

/** guest_host_cpu_offer: (transfer full): as guest/core/cpu_features.h defines it, with or without
 *  @kvm. QEMU is queried once for each installation of it and each load of the KVM module. */
JsonObject *guest_host_cpu_offer(bool kvm, GError **error);

/** guest_host_cpu_offer_known: (transfer full) (nullable): likewise, if QEMU has been queried. */
JsonObject *guest_host_cpu_offer_known(bool kvm);

/** guest_host_cpu_models: (transfer full): the x86 models of the installed QEMU, between blanks */
char *guest_host_cpu_models(GError **error);

/** guest_host_check_cpu: Errors: Q_ERROR_NOT_FOUND if the installed QEMU lacks @model */
[[nodiscard]] bool guest_host_check_cpu(const char *model, GError **error);

/** guest_cpu_model_exists: whether a VM may be configured with it: the installed QEMU has it, or a
 *  newer one may (guest/core/cpu_model.h). */
bool guest_cpu_model_exists(const char *name);

/** guest_host_kvm: whether KVM really makes a machine here, not only whether /dev/kvm exists. */
bool guest_host_kvm(void);

int guest_host_interface_mtu(const char *name); /* 0: there is no such interface */

/** guest_host_bridge_mtu: (transfer full): MTU of every bridge that @section names. Errors:
 *  Q_ERROR_NOT_FOUND "bridge 'vmbr9' does not exist" */
GHashTable *guest_host_bridge_mtu(const GuestSection *section, GError **error);

/** guest_host_net_obstacles: adds to @reasons (element-type utf8) each card whose bridge is missing
 *  here, or too narrow. @nets_mtu: (nullable): as in GuestHost */
void guest_host_net_obstacles(const GuestSection *section, const char *nets_mtu,
                              GPtrArray *reasons);

/** guest_cpu_models: (transfer full) (nullable): the cluster's own CPU models. */
QSectionConfig *guest_cpu_models(CfsClient *cfs);

/** guest_default_keyboard: (transfer none) (nullable): `keyboard` of datacenter.cfg */
const char *guest_default_keyboard(CfsClient *cfs);
