// Decodes the x86-64 instructions that change memory in place, such as `inc` and `add`. Their result passes through no
// register, so spins.c would otherwise take a loop that counts in memory for one that repeats.
#include "runtime.h"

enum { LOCK_PREFIX = 0xf0, WORD_PREFIX = 0x66, TLS_PREFIX = 0x64, REX_PREFIX = 0x40 };
enum { REX_BASE = 1, REX_INDEX = 2, REX_WIDE = 8 };              // these bits select %r8 to %r15, and 64 bits
enum { NO_OFFSET, BYTE_OFFSET, LONG_OFFSET, REGISTER_OPERAND };  // the top bits of the ModRM byte
enum { HAS_SIB_BYTE = 4, NO_INDEX = 4, NO_BASE = 5 };            // in place of a register's number

static const int REGISTERS[] = {REG_RAX, REG_RCX, REG_RDX, REG_RBX, REG_RSP, REG_RBP, REG_RSI, REG_RDI,
                                REG_R8,  REG_R9,  REG_R10, REG_R11, REG_R12, REG_R13, REG_R14, REG_R15};

// Return the size of the constant that ends such an instruction, or -1 for any other instruction.
static int measure_constant(const uint8_t *opcode, bool is_word) {
    switch (*opcode) {
        case 0x00 ... 0x31:  // arithmetic with a register
            return (*opcode & 7) <= 1 ? 0 : -1;
        case 0x81:  // arithmetic with a constant
            return is_word ? 2 : 4;
        case 0x80:
        case 0x83:
        case 0xc0 ... 0xc1:  // shifts
            return 1;
        case 0xd0 ... 0xd3:
            return 0;
        case 0xf6 ... 0xf7:  // not and neg
            return (opcode[1] & 0x30) == 0x10 ? 0 : -1;
        case 0xfe ... 0xff:  // inc and dec
            return (opcode[1] & 0x30) == 0 ? 0 : -1;
        default:
            return -1;
    }
}

// Return the address that the ModRM byte at `code` describes.
static long decode_address(const uint8_t *code, int rex, int constant_size, const greg_t *registers) {
    int form = *code >> 6;
    int base = *code++ & 7;
    long address = 0;
    if (base == HAS_SIB_BYTE) {
        int index = (*code >> 3 & 7) + ((rex & REX_INDEX) ? 8 : 0);
        if (index != NO_INDEX) address = (uint64_t)registers[REGISTERS[index]] << (*code >> 6);
        base = *code++ & 7;
    } else if (form == NO_OFFSET && base == NO_BASE) {  // relative to the next instruction
        address = (long)code + sizeof(int32_t) + constant_size;
    }
    if (form == NO_OFFSET && base == NO_BASE) return address + *(const int32_t *)code;
    if (form == BYTE_OFFSET) address += *(const int8_t *)code;
    if (form == LONG_OFFSET) address += *(const int32_t *)code;
    return address + registers[REGISTERS[base + ((rex & REX_BASE) ? 8 : 0)]];
}

// Return the memory that an instruction has just changed in place, or 0. `registers` are those from before it.
uint64_t read_changed_operand(const greg_t *registers) {
    const uint8_t *code = (const uint8_t *)registers[REG_RIP];
    long address = 0;
    bool is_word = false;
    for (; *code == LOCK_PREFIX || *code == WORD_PREFIX || *code == TLS_PREFIX; code++) {
        if (*code == TLS_PREFIX) address = node->thread->tls;
        is_word |= *code == WORD_PREFIX;
    }
    int rex = (*code & 0xf0) == REX_PREFIX ? *code++ : 0;
    int constant_size = measure_constant(code, is_word);
    if (constant_size < 0 || code[1] >> 6 == REGISTER_OPERAND) return 0;
    address += decode_address(code + 1, rex, constant_size, registers);
    if (!(*code & 1)) return *(const uint8_t *)address;
    if (rex & REX_WIDE) return *(const uint64_t *)address;
    return is_word ? *(const uint16_t *)address : *(const uint32_t *)address;
}
