#pragma once
#include <glib.h>

/**
 * image_readers_end:
 * @paths: (element-type utf8): images on this node
 *
 * A qemu-img that reads an image locks it against writers, so no QEMU can start on it. Terminates
 * each such process, and waits briefly for its exit. One that writes is left alone.
 *
 * Returns: (transfer full) (element-type utf8): the images that were being read
 */
GPtrArray *image_readers_end(const GPtrArray *paths);
