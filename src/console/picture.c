#include "console/picture.h"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include "console/serve_priv.h"
#include "sys/file.h"

enum {
    LETTER_WIDTH = 8,
    LETTER_HEIGHT = 16,
    QEMU_MS = 10000, /* until its processor runs */
    ROM_BYTES = 64 * 1024,
    ROM_RESET = ROM_BYTES - 16 /* where the processor begins */
};

/* Instead of a BIOS. All the machine does: what one serial port has received goes out of the other;
 * if there is nothing, it sleeps until an interrupt. */
/* clang-format off */
static const guint8 relay[] = {
    /* start: */ 0xfa, 0xfc, 0x31, 0xc0, 0x8e, 0xd8, 0x8e, 0xd0, 0xbc, 0x00, 0x7c,     /* data and stack in low memory */
    0xc7, 0x06, 0x2c, 0x00, 0xa9, 0x00, 0x8c, 0x0e, 0x2e, 0x00,                        /* interrupt 3 → wake */
    0xc7, 0x06, 0x30, 0x00, 0xa9, 0x00, 0x8c, 0x0e, 0x32, 0x00,                        /* interrupt 4 → wake */
    0xb0, 0x11, 0xe6, 0x20, 0xb0, 0x08, 0xe6, 0x21, 0xb0, 0x04, 0xe6, 0x21,            /* the controller: from vector 8 on, */
    0xb0, 0x01, 0xe6, 0x21, 0xb0, 0xe7, 0xe6, 0x21,                                    /* and only these two */
    0xba, 0xf8, 0x03, 0xe8, 0x4a, 0x00, 0xba, 0xf8, 0x02, 0xe8, 0x44, 0x00,            /* port(0x3f8), port(0x2f8) */
    0xba, 0xf8, 0x02, 0xb0, 0x2e, 0xee,                                                /* a byte says that it begins */
    /* next: */ 0xfa, 0xba, 0xf8, 0x03, 0xbb, 0xf8, 0x02, 0xe8, 0x13, 0x00, 0x88, 0xc1, /* pass(0x3f8, 0x2f8) */
    0xba, 0xf8, 0x02, 0xbb, 0xf8, 0x03, 0xe8, 0x08, 0x00,                              /* pass(0x2f8, 0x3f8) */
    0x08, 0xc8, 0x75, 0xe7, 0xfb, 0xf4, 0xeb, 0xe3,                                    /* none had a byte: sleep; next */
    /* pass: */ 0x83, 0xc2, 0x05, 0xec, 0x24, 0x01, 0x74, 0x18,                        /* nothing received: return 0 */
    0x83, 0xea, 0x05, 0xec, 0x87, 0xd3, 0x88, 0xc4,                                    /* take the byte, turn to the other port */
    0x83, 0xc2, 0x05, 0xec, 0xa8, 0x20, 0x74, 0xfb,                                    /* wait until that one can send */
    0x83, 0xea, 0x05, 0x88, 0xe0, 0xee, 0xb0, 0x01, 0xc3,                              /* send, return 1 */
    /* port: */ 0x83, 0xc2, 0x03, 0xb0, 0x83, 0xee, 0x83, 0xea, 0x03, 0xb0, 0x01, 0xee, 0x42, 0x48, 0xee, /* 115200 baud, */
    0x83, 0xc2, 0x02, 0xb0, 0x03, 0xee, 0x4a, 0xb0, 0xc1, 0xee,                        /* 8 bits, with its queue, */
    0x83, 0xc2, 0x02, 0xb0, 0x0b, 0xee, 0x83, 0xea, 0x03, 0xb0, 0x01, 0xee, 0xc3,      /* an interrupt for what arrives */
    /* wake: */ 0x50, 0xb0, 0x20, 0xe6, 0x20, 0x58, 0xcf,                              /* nothing but an end of the sleep */
};
static const guint8 reset[] = { 0xea, 0x00, 0x00, 0x00, 0xf0 };                        /* jump to start */
/* clang-format on */

static bool
write_rom(const char *path, GError **error)
{
    g_autofree guint8 *rom = g_malloc0(ROM_BYTES);

    memcpy(rom, relay, sizeof relay);
    memcpy(rom + ROM_RESET, reset, sizeof reset);
    return q_file_write_atomic(path, rom, ROM_BYTES, 0600, error);
}

/* Its second serial port is @shell. Whatever becomes of us, it ends with us. */
static pid_t
start_qemu(const char *rom, const char *screen, int shell, int width, int height)
{
    g_autofree char *vnc = g_strconcat("unix:", screen, NULL);
    g_autofree char *terminal = g_strdup_printf("vc,id=screen,width=%d,height=%d", width, height);
    g_autofree char *ours = g_strdup_printf("socket,id=shell,fd=%d", shell);
    /* clang-format off */
    const char *const argv[] = {
        "qemu-system-x86_64", "-machine", "pc,accel=tcg", "-cpu", "qemu32,-apic", "-m", "2",
        "-nodefaults", "-no-user-config", "-display", "none", "-vga", "none",
        "-sandbox", "on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny",
        "-bios", rom, "-vnc", vnc,
        "-chardev", terminal, "-device", "isa-serial,chardev=screen,index=0",
        "-chardev", ours,     "-device", "isa-serial,chardev=shell,index=1",
        NULL,
    };
    /* clang-format on */
    pid_t child = fork();

    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        fcntl(shell, F_SETFD, 0);
        execvp(argv[0], (char *const *)argv);
        _exit(127);
    }
    return child;
}

/* Until the machine has set up its ports, it would lose what somebody types. */
static bool
wait_for_machine(int shell, GError **error)
{
    struct pollfd set = { shell, POLLIN };
    int ready = poll(&set, 1, QEMU_MS);
    char begins;

    if (ready <= 0) {
        return q_set_error(error, Q_ERROR_TIMEOUT,
                           "the QEMU that renders the terminal does not respond");
    }
    return read(shell, &begins, 1) == 1
           || q_set_error(error, Q_ERROR_NOT_FOUND,
                          "the QEMU that renders the terminal does not start: see above; is "
                          "qemu-system-x86 installed?");
}

/* The program's bytes, beside those of the picture. When it ends so does the picture. */
typedef struct {
    Link link;
    pid_t qemu;
} Shell;

static gpointer
pass_shell(gpointer data)
{
    Shell *shell = data;

    link_serve(&shell->link, NULL);
    kill(shell->qemu, SIGTERM);
    return NULL;
}

static bool
show(Link *picture, const char *rom, const char *screen, const char *const *argv, int width,
     int height, GError **error)
{
    Shell shell = { 0 };
    int ends[2];
    pid_t program = -1;

    if (!write_rom(rom, error)) {
        return false;
    }
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
        return q_set_error_errno(error, errno, "cannot create a socket");
    }
    shell.qemu = start_qemu(rom, screen, ends[1], width, height);
    shell.link.client = ends[0];
    close(ends[1]);
    if (shell.qemu < 0) {
        q_set_error_errno(error, errno, "cannot start the QEMU that renders the terminal");
        close(ends[0]);
        return false; /* no other function may see it: kill(-1) is everybody's end */
    }
    bool ok = wait_for_machine(ends[0], error) && link_connect(picture, screen, error);
    if (ok) {
        program = link_run(&shell.link, argv, "vt100", width / LETTER_WIDTH, height / LETTER_HEIGHT,
                           error);
    }
    if (program < 0) {
        close(ends[0]);
        kill(shell.qemu, SIGKILL);
        waitpid(shell.qemu, NULL, 0);
        return false;
    }
    GThread *thread = g_thread_new("shell", pass_shell, &shell);
    ok = link_serve(picture, error);
    kill(shell.qemu, SIGTERM); /* which ends the thread's side too */
    g_thread_join(thread);
    waitpid(shell.qemu, NULL, 0);
    link_end_child(program);
    return ok;
}

bool
picture_show(Link *picture, const char *const *argv, int width, int height, GError **error)
{
    g_autoptr(GError) failed = NULL;
    g_autofree char *folder = g_dir_make_tmp("quorate-picture-XXXXXX", &failed);
    g_autofree char *rom = folder != NULL ? g_build_filename(folder, "rom", NULL) : NULL;
    g_autofree char *screen = folder != NULL ? g_build_filename(folder, "vnc", NULL) : NULL;

    if (folder == NULL) {
        q_wrap_error(error, failed, Q_ERROR_IO, "%s", failed->message);
        link_dismiss(picture, error);
        return false;
    }
    bool ok = show(picture, rom, screen, argv, width, height, error);
    if (picture->client >= 0) { /* it came to nothing */
        link_dismiss(picture, error);
    }
    unlink(rom);
    unlink(screen);
    rmdir(folder);
    return ok;
}

bool
console_serve_picture(const char *door, const char *const *argv, int width, int height,
                      const ConsoleGuard *guard, GError **error)
{
    Link link = { 0 };

    return link_open_client(&link, door, guard, error)
           && picture_show(&link, argv, width, height, error);
}
