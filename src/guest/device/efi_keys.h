#pragma once
#include "guest/config/call.h"

/** guest_enroll_efi_keys: adds Microsoft's Secure Boot certificates of 2023 to the EFI disk of a
 *  stopped VM. They are taken from the firmware package. For commands and tasks
 * (guest/operation/hold.h). */
bool guest_enroll_efi_keys(const GuestCall *call, GError **error);
