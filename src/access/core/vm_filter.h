#pragma once
#include "access/core/user_cfg.h"
#include "base/json.h"

/*
 * Removes the VMs that a user may not see from responses and events. It finds a VM by the members
 * that hold IDs, and in text by the forms in which Quorate writes them, such as "VM 100", "vm:100",
 * "qemu/100", a volume's name or a UPID. A VM is hidden unless the user has VM.Audit on its path,
 * whether or not the VM exists.
 */
typedef struct VmFilter VmFilter;

/** vm_filter_new: @users must outlive the filter. @subject: a user or a token
 *  Returns: (transfer full) (nullable): nullptr if @subject sees every VM. That takes a time that
 *  does not depend on the number of VMs or permissions. */
VmFilter *vm_filter_new(const UserCfg *users, const char *subject);
void vm_filter_free(VmFilter *filter);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(VmFilter, vm_filter_free)

/** vm_filter_relax: from now on, only the role NoAccess hides a VM */
void vm_filter_relax(VmFilter *filter);

void vm_filter_show(VmFilter *filter, uint32_t vmid); /* whatever its permissions are */
[[nodiscard]] bool vm_filter_hides(VmFilter *filter, uint32_t vmid);

/** vm_filter_find: @key: of the member or parameter that has the value @text; "" for free text
 *  Returns: the first hidden VM that @text names, or 0 */
uint32_t vm_filter_find(VmFilter *filter, const char *key, const char *text);

/** vm_filter_lines: Returns: (transfer full): @text without the lines that name a hidden VM.
 *  Metrics that count VMs or findings are corrected, or left out. */
char *vm_filter_lines(VmFilter *filter, const char *text);

/** vm_filter_show_named: vm_filter_show() for the VMs that the parameter @key names */
void vm_filter_show_named(VmFilter *filter, const char *key, JsonNode *value);

/** vm_filter_error: each line of @error that names a hidden VM becomes VM_FILTER_WITHHELD. */
void vm_filter_error(VmFilter *filter, GError *error);

/**
 * vm_filter_json:
 *
 * Leaves out the objects that belong to a hidden VM, and its entries in lists. Other text that
 * names it becomes VM_FILTER_WITHHELD. Rows of the user's own tasks stay. Counts of VMs and
 * findings are corrected, or left out.
 *
 * Returns: (transfer full) (nullable): a copy of @node; nullptr if all of it belongs to a hidden VM
 */
JsonNode *vm_filter_json(VmFilter *filter, JsonNode *node);

#define VM_FILTER_WITHHELD "This concerns a VM that you have no permission to see"

/** vm_filter_is_own_task: whether the filter's user has started the task @upid.
 *  @vmid: (out) (optional): the task's VM, or 0 */
bool vm_filter_is_own_task(const VmFilter *filter, const char *upid, uint32_t *vmid);
