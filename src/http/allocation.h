#pragma once

/* How long a request that creates a disk may stay without a response: its space is zeroed first. */
constexpr unsigned HTTP_ALLOCATION_SILENCE_S = 48 * 3600;

/** http_request_allocates: whether @request, the text of a whole HTTP request, creates a disk
 *  without starting a task. */
bool http_request_allocates(const char *request);
