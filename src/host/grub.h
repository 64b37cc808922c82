#pragma once
#include <glib.h>

/**
 * grub_default_kernel:
 * @config: grub.cfg, as grub-mkconfig writes it
 * @environment: grubenv, which holds the choices of grub-reboot and grub-set-default
 *
 * Source: the GRUB manual, "default" and "Simple configuration".
 *
 * Returns: (transfer full) (nullable): RELEASE, if the default entry boots vmlinuz-RELEASE
 */
char *grub_default_kernel(const char *config, const char *environment);
