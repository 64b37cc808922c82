#pragma once
#include "base/error.h"

/* Kernels are named by their release, as `uname -r` prints it: "6.12.74+deb13+1-cloud-amd64". */

char *kernel_running(void); /* (transfer full) */

/** kernel_flavour: the end of @release that names its metapackages: "cloud-amd64"; may be "" */
const char *kernel_flavour(const char *release);

/** kernel_is_newer: whether dpkg ranks the version of @release above that of @other */
bool kernel_is_newer(const char *release, const char *other);

/** kernel_newest: (transfer full): of those in /boot; @running unless one is newer */
char *kernel_newest(const char *root, const char *running);

/** kernel_next: (transfer full): the kernel that boots next. That is GRUB's default, and with
 *  another boot loader the newest one. */
char *kernel_next(const char *root, const char *running);

/** kernel_has_headers: whether DKMS can build modules for @release */
bool kernel_has_headers(const char *root, const char *release);

/** kernel_package_version: (transfer full) (nullable): of the installed package
 *  linux-@kind-FLAVOUR, which brings each later kernel ("image") or its "headers" */
char *kernel_package_version(const char *root, const char *kind, const char *release);
