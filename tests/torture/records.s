# A boot sector that writes numbered records to its disk, and reports each completed one on the first serial port.
#
# Record N is "N BOOT" in 4 KiB block 1 + N mod 16. Before a block is overwritten, it must still hold the record that was written
# there last; otherwise a write was lost, or a write of another QEMU has landed. A report is one line of hexadecimal numbers:
#
#     R BOOT FOUND NEWEST WRONG
#
# BOOT identifies this boot. FOUND is the newest record that it found on the disk, and WRONG counts the unexpected blocks.
    .code16
    .set SLOTS, 16
    .set BLOCKS, 2048
    .set BUFFER, 0x8000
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
2:  mov $4, %cx                 # ticks of the 18 Hz timer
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
         .word BUFFER, 0
sector:  .quad 8
    .org 510
    .word 0xaa55
