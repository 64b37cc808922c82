#pragma once

/**
 * datacenter_keep_good:
 * @text: a new version of datacenter.cfg
 * @previous: what this function has returned for the version before, or that version itself
 *
 * D9: if the line of an option that decides where and how long VMs run is faulty, the option keeps
 * its last good value. Otherwise a typing error would bring back a default.
 *
 * Returns: (transfer full): @text, followed by a line for each such option
 */
char *datacenter_keep_good(const char *text, const char *previous);
