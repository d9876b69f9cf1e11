// Counts Go's `select` statements that have a default case as polls.
//
// A loop around one is a common way to wait. It makes no system call, and with two channels or more it has no cycle,
// because Go shuffles the cases. So `runtime.selectgo` gets a detour, which sometimes enters the runtime by a fault.
// A stripped or relocatable program is left alone.
#include <elf.h>

#include "runtime.h"

enum {
    DETOUR_ADDRESS = 0x3ff000,  // just below the program, within reach of a jump
    COUNTER_ADDRESS = DETOUR_ADDRESS - PAGE_BYTES,
    SELECTS_PER_FAULT = 200,
};

typedef struct [[gnu::packed]] {
    uint8_t opcode;
    int32_t distance;
} Jump;

typedef struct [[gnu::packed]] {
    uint8_t skip_if_blocking[5];
    uint8_t decrement[3];
    int32_t counter;
    uint8_t skip_if_positive[2];
    uint8_t fault;
    uint8_t displaced[8];  // the function's first instruction
    Jump back;
} Detour;

static Detour *const detour = (Detour *)DETOUR_ADDRESS;
static char *go_select;

static void write_jump(Jump *jump, const void *target) {
    *jump = (Jump){0xe9, (long)target - (long)(jump + 1)};
}

static const Elf64_Shdr *find_section(const char *file, size_t size, const char *name) {
    const Elf64_Ehdr *header = (const Elf64_Ehdr *)file;
    const Elf64_Shdr *sections = (const Elf64_Shdr *)(file + header->e_shoff);
    if (!header->e_shstrndx || header->e_shoff + header->e_shnum * sizeof *sections > size) return nullptr;
    for (const Elf64_Shdr *each = sections; each < sections + header->e_shnum; each++) {
        size_t name_offset = sections[header->e_shstrndx].sh_offset + each->sh_name;
        if (name_offset < size && is_same_text(file + name_offset, name)) return each;
    }
    return nullptr;
}

static char *find_go_select(const char *file, size_t size) {
    const Elf64_Shdr *table = find_section(file, size, ".symtab");
    const Elf64_Shdr *names = find_section(file, size, ".strtab");
    if (!table || !names || !find_section(file, size, ".gopclntab")) return nullptr;
    const Elf64_Sym *symbols = (const Elf64_Sym *)(file + table->sh_offset);
    for (const Elf64_Sym *each = symbols; each < symbols + table->sh_size / sizeof *each; each++) {
        if (is_same_text(file + names->sh_offset + each->st_name, "runtime.selectgo")) return (char *)each->st_value;
    }
    return nullptr;
}

// Add the detour to the program that has just been loaded from `fd` at `start`, if it is written in Go.
void patch_go_select(int fd, long start) {
    if (start != DETOUR_ADDRESS + PAGE_BYTES) return;
    long size = KERNEL(lseek, fd, 0, SEEK_END);
    long file = require(KERNEL(mmap, 0, size, PROT_READ, MAP_PRIVATE, fd), "the program cannot be read");
    go_select = find_go_select((const char *)file, size);
    KERNEL(munmap, file, size);
    // Since Go 1.17, it begins with `lea OFFSET(%rsp), %r12`, and %r8 says whether the statement blocks.
    if (!go_select || !skip_prefix(go_select, "\x4c\x8d\xa4\x24")) return;

    map_memory(COUNTER_ADDRESS, 2 * PAGE_BYTES);
    *detour = (Detour){
        .skip_if_blocking = {0x45, 0x84, 0xc0, 0x75, 0x0a},  // test %r8b, %r8b; jnz displaced
        .decrement = {0xff, 0x0c, 0x25},                     // decl COUNTER_ADDRESS
        .counter = COUNTER_ADDRESS,
        .skip_if_positive = {0x7f, 0x01},  // jg displaced
        .fault = 0xf4,                     // hlt
    };
    memcpy(detour->displaced, go_select, sizeof detour->displaced);
    write_jump(&detour->back, go_select + sizeof detour->displaced);
    long page = (long)go_select & -(long)PAGE_BYTES;
    require(KERNEL(mprotect, page, PAGE_BYTES, PROT_READ | PROT_WRITE), "the program's code cannot be changed");
    write_jump((Jump *)go_select, detour);
    require(KERNEL(mprotect, page, PAGE_BYTES, PROT_READ | PROT_EXEC), "the program's code cannot be changed");
    require(KERNEL(mprotect, detour, PAGE_BYTES, PROT_READ | PROT_EXEC), "the program's code cannot be changed");
}

// Handle the detour's fault. Return false for any other.
bool count_go_selects(greg_t *saved) {
    if (!go_select || saved[REG_RIP] != (long)&detour->fault) return false;
    *(int *)COUNTER_ADDRESS = SELECTS_PER_FAULT;
    count_queries(SELECTS_PER_FAULT);
    saved[REG_RIP] = (long)go_select;  // where Go's signal handler can make sense of the stack
    return true;
}
