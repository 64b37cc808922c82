#pragma once

/** conversion_service_start: runs the pending conversions (table.h) until they are complete. It
 *  needs the main loop, and lasts as long as the process. */
void conversion_service_start(const char *program);
