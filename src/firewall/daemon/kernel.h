#pragma once
#include "firewall/core/nft.h"

/* The tables `inet quorate` and `bridge quorate` in this node's kernel. */
typedef struct FwKernel FwKernel;

/** fw_kernel_new: @tampered is called from the main loop when another program may have changed
 *  the tables. The next fw_kernel_apply() then replaces them. @loaded is called when a load in the
 *  background has ended, and the rules must be applied again. */
FwKernel *fw_kernel_new(void (*tampered)(gpointer data), void (*loaded)(gpointer data),
                        gpointer data);
void fw_kernel_free(FwKernel *kernel); /* the tables stay */

bool fw_kernel_has_tables(void);

/** fw_kernel_apply: one transaction, with only the difference if the content of the tables is
 *  known. The large change of a VM or vnet is then left out, and loaded in the background. After an
 *  error the content is unknown. @nft: (transfer full) */
bool fw_kernel_apply(FwKernel *kernel, FwNft *nft, GError **error);

/** fw_kernel_is_loading: whether a change of VM @vmid was left out; 0: of any VM or vnet */
bool fw_kernel_is_loading(const FwKernel *kernel, uint32_t vmid);

/** fw_kernel_distrust: makes the next fw_kernel_apply() replace the tables. */
void fw_kernel_distrust(FwKernel *kernel);

/** fw_kernel_content: Returns: (nullable): what the tables hold, if that is known. The caller may
 *  change it, and must then pass the commands for that change to fw_kernel_run(). */
FwNft *fw_kernel_content(FwKernel *kernel);

bool fw_kernel_run(FwKernel *kernel, const char *commands, GError **error);
bool fw_kernel_accepts(const char *commands); /* a dry run */

/** fw_kernel_counters: Returns: (transfer full): origin -> FwCount, of at least the origins that
 *  begin with @prefix */
GHashTable *fw_kernel_counters(FwKernel *kernel, const char *prefix, GError **error);
