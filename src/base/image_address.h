#pragma once
#include "base/json.h"

/* An address of the form json:{"file":{…}} names an image with options that no URL of QEMU can
 * carry. Its "password-secret" is the ID of an object that QEMU and its tools must be given. */

/** q_image_address_new: (transfer full). @node: (transfer full): a block node of QEMU */
char *q_image_address_new(JsonObject *node);

/** q_image_address_node: (transfer full) (nullable): NULL if @address has another form */
JsonObject *q_image_address_node(const char *address);

/** q_image_address_secret_id: (transfer full): for the password of storage @id */
char *q_image_address_secret_id(const char *id);

/** q_image_address_secret: @id: (nullable): instead of the ID in @address.
 *  Returns: (transfer full) (nullable): the value of --object, if @address needs one */
char *q_image_address_secret(const char *address, const char *id);
