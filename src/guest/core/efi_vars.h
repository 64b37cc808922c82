#pragma once
#include "base/error.h"

/*
 * Secure Boot certificates in the variable store of OVMF, the content of an EFI disk.
 * Sources: the UEFI specification ("Signature Database"), and the PI specification, volume 3.
 */

/**
 * efi_vars_enroll:
 * @store: (inout): changed only on success
 * @template: the firmware's store with enrolled keys
 *
 * Adds the certificates of @template's KEK and db that @store lacks. All other variables stay.
 *
 * Returns: the number of signature lists added; -1 with Q_ERROR_INVALID (no store, or no keys are
 *   enrolled in it) or Q_ERROR_FULL
 */
int efi_vars_enroll(GByteArray *store, const GByteArray *template, GError **error);

/** efi_vars_mention: whether the current value of variable @name ("db") contains @text, such as the
 *  name of a certificate. */
bool efi_vars_mention(const GByteArray *store, const char *name, const char *text);
