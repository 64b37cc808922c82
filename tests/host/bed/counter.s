# A boot sector that writes a counter to its own disk, about six times a second.
#
# The first 32 bits of 4 KiB block 1 count the boots. Boot N writes its counter to block 1 + N and nowhere else, so a
# change of that block after boot N + 1 has begun is a late write, or a VM that runs twice.
    .code16
    xor %ax, %ax
    mov %ax, %ds
    mov %ax, %ss
    mov $0x7c00, %sp
    ljmp $0, $start
start:
    sti
    mov %dl, drive
    mov $0x42, %ah              # read
    call transfer
    incl 0x8000
    mov $0x43, %ah              # write
    call transfer
    mov 0x8000, %eax
    shl $3, %eax
    add %eax, sector
    movl $0, 0x8000
count:
    incl 0x8000
    mov $0x43, %ah
    call transfer
    mov $3, %cx                 # ticks of the 18 Hz timer
1:  hlt
    loop 1b
    jmp count

transfer:                       # retries until the BIOS reports success
    push %ax
    movw $8, sectors
    xor %al, %al
    mov drive, %dl
    mov $packet, %si
    int $0x13
    pop %ax
    jc transfer
    ret

drive:   .byte 0
    .balign 4
packet:  .word 16
sectors: .word 8
         .word 0x8000, 0
sector:  .quad 8
    .org 510
    .word 0xaa55
