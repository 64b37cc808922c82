#pragma once
#include "guest/qemu/qmp.h"

enum { START_MS = 60000, LOOK_MS = 20 };

/* Waits until the QEMU that the test has started as VM 100 answers. */
static inline Qmp *
connect_to_qemu(void)
{
    Qmp *qmp = NULL;

    for (int ms = 0; qmp == NULL && ms < START_MS; ms += LOOK_MS) {
        g_usleep((gulong)LOOK_MS * 1000);
        qmp = qmp_connect(100, START_MS, NULL);
    }
    g_assert_nonnull(qmp);
    return qmp;
}
