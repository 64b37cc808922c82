#pragma once
#include "api/method.h"

/* Commands for VMs that were installed elsewhere: OVF and OVA imports, Secure Boot certificates. */
extern const ApiMethod api_qm_importovf;
extern const ApiMethod api_qm_import;
extern const ApiMethod api_qm_enroll_efi_keys;
extern const ApiMethod *const api_qemu_appliance_methods[];
