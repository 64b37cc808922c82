#pragma once
#include "base/error.h"

/* Which files of /etc/pve have a history, and how each is treated. */

typedef enum {
    HISTORY_IGNORED, /* status files, locks, temporary files */
    HISTORY_LINES,
    HISTORY_OPTIONS,  /* "KEY: VALUE" lines */
    HISTORY_SECTIONS, /* "TYPE: ID" headers with indented options */
    HISTORY_USERS,
    HISTORY_FENCE,
    HISTORY_VM,
    HISTORY_MEMBERSHIP, /* never reverted */
    HISTORY_APPLIED,    /* only restored after a deletion, with its last content */
    /* What a command has changed in the rest stays. */
    HISTORY_SECRET,           /* no command deletes the file */
    HISTORY_REVOCABLE_SECRET, /* a command revokes it by deleting the file */
} HistoryKind;

/** history_key: (transfer full): the name under which @path is recorded. It is the path, except
 *  that a VM's file is "qemu-server/VMID.conf" on every node. */
char *history_key(const char *path);

HistoryKind history_kind(const char *key);
uint32_t history_vmid(const char *key);  /* of a VM's configuration or firewall; else 0 */
char *history_vm_key(uint32_t vmid);     /* (transfer full) */
char *history_node_of(const char *path); /* (transfer full) (nullable): NODE of nodes/NODE/... */

/** history_content: (transfer full): what is recorded of @content: a VM's `lock` is left out */
GBytes *history_content(const char *key, GBytes *content);

/** history_vm_identity: a hash of the VM's creation time and UUID; 0 if it lacks either */
uint64_t history_vm_identity(GBytes *content);

uint64_t history_hash(const void *data, size_t length);
char *history_text(GBytes *content); /* (transfer full): up to the first NUL; "" for NULL */
bool history_is_binary(GBytes *content);
GBytes *history_bytes(char *text);              /* @text: (transfer full) */
bool history_bytes_equal(GBytes *a, GBytes *b); /* both (nullable) */
