#pragma once

/** effects_are_damaged: whether effects_parse() skips a line of @text. In /run that is normal after
 *  a kill, but a journal in /etc/pve is written atomically. */
bool effects_are_damaged(const char *text);
