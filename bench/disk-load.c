/*
 * A multiboot guest that loads its first virtio disk and times the requests. Without KVM, Linux in
 * a guest needs more time for a request than the host does, and 20 such guests would fill two CPUs.
 *
 * It reads a Load from the serial port, as a line of decimal numbers, and answers with
 * "REQUESTS ERRORS MEDIAN_US LONGEST_US". A line that arrives earlier stops the load.
 * Sources: "Virtual I/O Device (VIRTIO) 1.1", legacy interface; "Multiboot Specification 0.6.96".
 */
#include <stdbool.h>
#include <stdint.h>

typedef struct {
    uint32_t writes, request_kib, depth, count;
    uint32_t blocks;     /* a power of two; any so many requests in a row touch each block once */
    uint32_t stride_kib; /* from one block to the next */
    uint32_t per_s;      /* 0: no limit */
} Load;

enum {
    QUEUE_SIZE = 256,
    DEPTH_MAX = 16,
    SAMPLES = 512,
    BLOCK_KIB = 64,
    BUFFER_AT = 8 << 20,
    SERIAL = 0x3f8,
    SERIAL_STATUS = SERIAL + 5,
    PM_TIMER = 0x608, /* as SeaBIOS sets it up; 24 bits at 3.579545 MHz */
    TICK_HZ = 100,
    FIRST_VECTOR = 32,
};

enum { VIRTIO_FEATURES = 4, VIRTIO_QUEUE = 8, VIRTIO_NOTIFY = 16, VIRTIO_STATUS = 18, VIRTIO_ISR };
enum { HAS_NEXT = 1, DEVICE_WRITES = 2, FEATURE_FLUSH = 1 << 9 };

typedef struct {
    uint64_t address;
    uint32_t length;
    uint16_t flags, next;
} Descriptor;

static volatile struct {
    Descriptor descriptors[QUEUE_SIZE];
    uint16_t available_flags, available_count, available[QUEUE_SIZE];
    _Alignas(4096) uint16_t used_flags;
    uint16_t used_count;
    struct {
        uint32_t head, length;
    } used[QUEUE_SIZE];
} queue;

static volatile struct {
    uint32_t type, reserved;
    uint64_t sector;
    uint8_t status;
    bool is_busy;
    uint32_t began_us;
} requests[DEPTH_MAX];

static uint16_t disk_port;

/* Interrupts only end a `hlt`: the controllers acknowledge them by themselves. Interrupts stay
 * disabled after the handler, until the next wait. */
__asm__(".text\n"
        ".align 8\n"
        ".long 0x1badb002, 0, 0 - 0x1badb002, 0\n"
        "segments: .quad 0, 0x00cf9b000000ffff\n"
        "segment_table: .word 15\n"
        ".long segments\n"
        ".globl _start\n"
        "_start: lgdt segment_table\n"
        "mov $0x700000, %esp\n"
        "ljmp $8, $guest_main\n"
        "wake: andl $~0x200, 8(%esp)\n"
        "iret\n");
extern const char wake[];
void guest_main(void);

#define OUT(type, port, value) __asm__ volatile("out %0, %w1" ::"a"((type)(value)), "d"(port))
#define IN(type, port)                                                                             \
    ({                                                                                             \
        type value_;                                                                               \
        __asm__ volatile("in %w1, %0" : "=a"(value_) : "d"(port));                                 \
        value_;                                                                                    \
    })

static void
wait_for_interrupt(void)
{
    __asm__ volatile("sti; hlt; cli" ::: "memory");
    IN(uint8_t, disk_port + VIRTIO_ISR);
}

/* Must be called at least every 4 s while a time is measured. */
static uint32_t
now_us(void)
{
    static uint64_t ticks;

    ticks += (IN(uint32_t, PM_TIMER) - ticks) & 0xffffff;
    return (uint32_t)(ticks * 292936 >> 20);
}

static bool
has_input(void)
{
    return (IN(uint8_t, SERIAL_STATUS) & 1) != 0;
}

static uint32_t
read_number(void)
{
    uint32_t number = 0;

    for (;;) {
        while (!has_input()) {
            wait_for_interrupt();
        }
        uint8_t digit = (uint8_t)(IN(uint8_t, SERIAL) - '0');
        if (digit > 9) {
            return number;
        }
        number = number * 10 + digit;
    }
}

static void
print_number(uint32_t number, char separator)
{
    for (uint32_t unit = 1000000000; unit > 0; unit /= 10) {
        if (number >= unit || unit == 1) {
            OUT(uint8_t, SERIAL, '0' + (number / unit % 10));
        }
    }
    OUT(uint8_t, SERIAL, separator);
}

static void
submit(const Load *load, uint32_t slot, uint32_t number)
{
    static uint32_t serial;
    uint32_t bytes = load->request_kib * 1024, buffer = BUFFER_AT + (slot * bytes);
    uint32_t places = load->request_kib < BLOCK_KIB ? BLOCK_KIB / load->request_kib : 1;
    uint32_t block = number * 40503 % load->blocks;
    uint32_t inside_kib = (number + (number / load->blocks)) % places * load->request_kib;
    uint16_t head = (uint16_t)(3 * slot);

    *(volatile uint32_t *)buffer = ++serial;
    requests[slot].type = load->writes;
    requests[slot].sector = 2 * ((uint64_t)block * load->stride_kib + inside_kib);
    requests[slot].is_busy = true;
    queue.descriptors[head] = (Descriptor){ (uintptr_t)&requests[slot], 16, HAS_NEXT, head + 1 };
    queue.descriptors[head + 1] =
        (Descriptor){ buffer, bytes, HAS_NEXT | (load->writes ? 0 : DEVICE_WRITES), head + 2 };
    queue.descriptors[head + 2] =
        (Descriptor){ (uintptr_t)&requests[slot].status, 1, DEVICE_WRITES, 0 };
    queue.available[queue.available_count % QUEUE_SIZE] = head;
    queue.available_count++;
    requests[slot].began_us = now_us();
    OUT(uint16_t, disk_port + VIRTIO_NOTIFY, 0);
}

static uint32_t
median(uint32_t *samples, uint32_t count)
{
    for (uint32_t i = 1; i < count; i++) {
        uint32_t sample = samples[i], k = i;

        for (; k > 0 && samples[k - 1] > sample; k--) {
            samples[k] = samples[k - 1];
        }
        samples[k] = sample;
    }
    return samples[count / 2];
}

static void
run(Load load)
{
    static uint32_t samples[SAMPLES];
    uint32_t sent = 0, done = 0, errors = 0, longest_us = 0, start_us = now_us();
    uint16_t seen = queue.used_count;

    while (done < load.count) {
        uint32_t elapsed_ms = (now_us() - start_us) / 1000;
        uint32_t allowed = load.per_s > 0 ? elapsed_ms * load.per_s / 1000 : load.count;

        if (load.per_s > 0 && has_input()) {
            read_number();
            load.count = sent;
        }
        for (uint32_t slot = 0; slot < load.depth && sent < allowed && sent < load.count; slot++) {
            if (!requests[slot].is_busy) {
                submit(&load, slot, sent++);
            }
        }
        if (seen == queue.used_count) {
            wait_for_interrupt();
        }
        for (; seen != queue.used_count; seen++) {
            uint32_t slot = queue.used[seen % QUEUE_SIZE].head / 3;
            uint32_t took_us = now_us() - requests[slot].began_us;

            requests[slot].is_busy = false;
            errors += requests[slot].status != 0;
            samples[done++ % SAMPLES] = took_us;
            longest_us = took_us > longest_us ? took_us : longest_us;
        }
    }
    print_number(done, ' ');
    print_number(errors, ' ');
    print_number(median(samples, done < SAMPLES ? done : SAMPLES), ' ');
    print_number(longest_us, '\n');
}

static uint32_t
pci_read(uint32_t device, uint32_t offset)
{
    OUT(uint32_t, 0xcf8, 0x80000000 | device << 11 | offset);
    return IN(uint32_t, 0xcfc);
}

/* Returns: its interrupt line */
static uint32_t
set_up_disk(void)
{
    uint32_t device = 0;

    while (pci_read(device, 0) != 0x10011af4) {
        device++;
    }
    disk_port = pci_read(device, 0x10) & 0xfffc;
    uint32_t command = pci_read(device, 4);
    OUT(uint16_t, 0xcfc, command | 5); /* ports, and bus master */
    OUT(uint8_t, disk_port + VIRTIO_STATUS, 0);
    OUT(uint8_t, disk_port + VIRTIO_STATUS, 3);
    OUT(uint32_t, disk_port + VIRTIO_FEATURES, FEATURE_FLUSH); /* else QEMU flushes each write */
    OUT(uint32_t, disk_port + VIRTIO_QUEUE, (uintptr_t)&queue / 4096);
    OUT(uint8_t, disk_port + VIRTIO_STATUS, 7);
    return pci_read(device, 0x3c) & 0xf;
}

static void
set_up_interrupts(uint32_t disk_line)
{
    static uint32_t gates[FIRST_VECTOR + 16][2];
    uint16_t table[] = { sizeof gates - 1, (uintptr_t)gates & 0xffff, (uintptr_t)gates >> 16 };
    uint32_t masked = ~(1U << 0 | 1U << 2 | 1U << disk_line); /* the timer, and the cascade */

    for (uint32_t i = FIRST_VECTOR; i < FIRST_VECTOR + 16; i++) {
        gates[i][0] = 8 << 16 | ((uintptr_t)wake & 0xffff);
        gates[i][1] = ((uintptr_t)wake & 0xffff0000) | 0x8e00;
    }
    __asm__ volatile("lidt %0" ::"m"(table) : "memory");
    for (uint32_t second = 0; second < 2; second++) { /* two 8259A */
        uint16_t port = second ? 0xa0 : 0x20;

        OUT(uint8_t, port, 0x11);
        OUT(uint8_t, port + 1, FIRST_VECTOR + (8 * second));
        OUT(uint8_t, port + 1, second ? 2 : 4);
        OUT(uint8_t, port + 1, 3); /* automatic end of interrupt */
        OUT(uint8_t, port + 1, masked >> 8 * second);
    }
    OUT(uint8_t, 0x43, 0x34); /* the 8254's first counter, periodic */
    OUT(uint8_t, 0x40, 1193182 / TICK_HZ);
    OUT(uint8_t, 0x40, 1193182 / TICK_HZ >> 8);
}

void
guest_main(void)
{
    set_up_interrupts(set_up_disk());
    OUT(uint8_t, SERIAL + 2, 0xc7); /* a FIFO of 14 bytes */
    for (uint32_t at = 0; at < 1 << 20; at += 4) {
        // NOLINTNEXTLINE(clang-analyzer-core.FixedAddressDereference): the guest has no kernel
        *(volatile uint32_t *)(BUFFER_AT + at) = at * 2654435761U;
    }
    for (;;) {
        Load load;

        load.writes = read_number();
        load.request_kib = read_number();
        load.depth = read_number();
        load.count = read_number();
        load.blocks = read_number();
        load.stride_kib = read_number();
        load.per_s = read_number();
        run(load);
    }
}
