# A boot sector that writes numbered records to its disk, and reports each completed one on the first serial port.
#
# Record N is "N BOOT" in 4 KiB block 1 + N mod 16. Before a block is overwritten, it must still hold the record that was written
# there last; otherwise a write was lost, or a write of another QEMU has landed. A report is one line of hexadecimal numbers:
#
#     R BOOT FOUND NEWEST WRONG
#
# BOOT identifies this boot. FOUND is the newest record that it found on the disk, and WRONG counts the unexpected blocks.
#
# While its first NIC receives frames, it responds about once a second with a UDP broadcast that contains BOOT.
# The byte "r" on the serial port makes it reboot, and "p" makes it power off.
    .code16
    .set SLOTS, 16
    .set BLOCKS, 2048
    .set BUFFER, 0x9000
    .set RX, 0x1000             # the segments of the NIC's queues
    .set TX, 0x2000
    .set RX_BUFFER, 0xa000
    xor %ax, %ax
    mov %ax, %ds
    mov %ax, %ss
    mov $0x7000, %sp            # writes to the page of the code are slow under emulation
    ljmp $0, $start
start:
    sti
    cld
    mov %dl, drive
    rdtsc
    mov %eax, boot
    mov $0x42, %ah              # the rest of this program
    call transfer
    movw $BUFFER, address
    call start_nic
    mov $SLOTS, %edi
scan:
    call read
    mov BUFFER, %eax
    cmp found, %eax
    jbe 1f
    mov %eax, found
    mov %eax, newest
1:  dec %di
    jnz scan

next:
    mov newest, %edi
    inc %edi
    call read
    mov %edi, %eax
    sub $SLOTS, %eax
    jbe write                   # the block has not been used yet
    cmp BUFFER, %eax
    jne unexpected
    cmp found, %eax
    jbe write                   # of an earlier boot
    mov boot, %eax
    cmp BUFFER + 4, %eax
    je write
unexpected:
    incl wrong
write:
    mov %edi, BUFFER
    mov boot, %eax
    mov %eax, BUFFER + 4
    mov $0x43, %ah
    call transfer
    mov %edi, newest
    call report
    mov %di, %ax                # a copy in a new block, so that a thin disk needs space
    and $BLOCKS - 1, %ax
    cmp $SLOTS, %ax
    jbe 2f
    shl $3, %ax
    mov %ax, sector
    mov $0x43, %ah
    call transfer
2:  call respond
    call obey
    mov $4, %cx                 # ticks of the 18 Hz timer
1:  hlt
    loop 1b
    jmp next

read:                           # the block of record %edi
    mov %di, %ax
    and $SLOTS - 1, %ax
    inc %ax
    shl $3, %ax
    mov %ax, sector
    mov $0x42, %ah
transfer:                       # retries until the BIOS reports success
    pushal
    movw $8, sectors
    xor %al, %al
    mov drive, %dl
    mov $packet, %si
    int $0x13
    popal
    jnc 1f
    hlt
    jmp transfer
1:  ret

report:
    mov $0x3f8, %dx
    mov $'R', %al
    out %al, %dx
    mov $boot, %si
number:
    mov $' ', %al
    out %al, %dx
    lodsl
    mov %eax, %ebx
    mov $8, %cx
digit:
    rol $4, %ebx
    mov %bl, %al
    and $15, %al
    cmp $10, %al
    jb 1f
    add $'a' - '0' - 10, %al
1:  add $'0', %al
    out %al, %dx
    loop digit
    cmp $wrong + 4, %si
    jne number
    mov $'\n', %al
    out %al, %dx
    ret

drive:   .byte 0
    .balign 4
boot:    .long 0
found:   .long 0
newest:  .long 0
wrong:   .long 0
packet:  .word 16
sectors: .word 8
address: .word 0x7e00, 0
sector:  .quad 1
    .org 510
    .word 0xaa55

obey:
    mov $0x3fd, %dx
    in %dx, %al
    test $1, %al
    jz 2f
    mov $0x3f8, %dx
    in %dx, %al
    cmp $'r', %al
    jne 1f
    mov $0xcf9, %dx             # the chipset's reset register
    mov $6, %al
    out %al, %dx
1:  cmp $'p', %al
    jne 2f
    mov $0x604, %dx             # ACPI's sleep register
    mov $0x2000, %ax
    out %ax, %dx
2:  ret

# The NIC is driven through virtio's legacy interface. Each ring is all zeros, so every entry names descriptor 0.
.macro register offset
    mov nic, %dx
    add $\offset, %dx
.endm

start_nic:
    mov $0xb102, %ax            # PCI BIOS: find the device
    mov $0x1000, %cx
    mov $0x1af4, %dx
    xor %si, %si
    int $0x1a
    jc 2f
    mov $0xb109, %ax            # and read its port
    mov $0x10, %di
    int $0x1a
    and $~3, %cx
    mov %cx, nic
    register 18
    mov $0, %al                 # reset
    out %al, %dx
    mov $3, %al                 # it has a driver
    out %al, %dx
    register 20
    mov $source, %si
1:  in %dx, %al
    mov %al, (%si)
    inc %dx
    inc %si
    cmp $source + 6, %si
    jne 1b
    mov boot, %eax
    mov %eax, sender
    mov $0, %ax
    mov $RX, %bx
    call start_queue
    movw $RX_BUFFER, %es:0
    movw $2048, %es:8
    movw $2, %es:12             # the device writes to it
    mov %di, rx_available
    mov %si, rx_used
    mov $1, %ax
    mov $TX, %bx
    call start_queue
    movw $frame, %es:0
    movw $frame_end - frame, %es:8
    mov %di, tx_available
    register 18
    mov $7, %al                 # the driver is ready
    out %al, %dx
2:  ret

start_queue:                    # number %ax in segment %bx; returns the offsets of its available (%di) and used (%si) rings
    register 14
    out %ax, %dx
    mov %bx, %es
    xor %di, %di
    xor %ax, %ax
    mov $0x4000, %cx
    rep stosw
    movzwl %bx, %eax
    shr $8, %eax
    register 8
    out %eax, %dx
    register 12
    in %dx, %ax
    imul $16, %ax, %di
    imul $18, %ax, %si
    add $6 + 4095, %si
    and $~4095, %si
    movw $1, %es:(%di)          # no interrupts
    ret

respond:
    testb $3, newest
    jnz 1f
    cmpw $0, nic
    je 1f
    push $RX
    pop %es
    mov rx_used, %si
    mov %es:2(%si), %bx
    lea 200(%bx), %ax
    mov rx_available, %si
    mov %ax, %es:2(%si)
    register 16
    xor %ax, %ax
    out %ax, %dx
    cmp received, %bx
    je 1f
    mov %bx, received
    push $TX
    pop %es
    mov tx_available, %si
    incw %es:2(%si)
    inc %ax
    out %ax, %dx
1:  ret

    .org 0x400                  # not in the page of the code
nic:          .word 0
rx_available: .word 0
rx_used:      .word 0
tx_available: .word 0
received:     .word 0
frame:  .fill 10                # virtio's header
        .fill 6, 1, 0xff
source: .fill 6
        .byte 8, 0
        .byte 0x45, 0, 0, 36, 0, 0, 0, 0, 64, 17, 0x50, 0x8c, 198, 51, 100, 10, 255, 255, 255, 255
        .byte 0x9c, 0x40, 0x9c, 0x40, 0, 16, 0, 0
        .ascii "HERE"
sender: .long 0
frame_end:
