#pragma once

constexpr int FILE_SERVER_IDLE_S = 300;

/**
 * file_server_run: starts the appliance, and responds to the clients of @listener (channel.h)
 * @control: brings the list of NBD exports or an error, and later an error for a failed read
 * @disks: the NBD server's socket
 *
 * After a failure that a new session may not have, it closes @listener, so that the next client
 * starts one. Returns when it is idle or has failed, and the process must then exit.
 */
void file_server_run(int listener, int control, const char *disks);
