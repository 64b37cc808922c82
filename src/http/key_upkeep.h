#pragma once

/** http_key_upkeep_start: runs rotation_upkeep() in a thread of quorate-apid whenever it is due,
 *  for as long as the process lives. @node must live as long. */
void http_key_upkeep_start(const char *node);
