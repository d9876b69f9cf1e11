// Replaces the kernel's vDSO, the library through which programs read the clock without a system call. Without one,
// an older Go program reads the real clock from the vsyscall page. For a server, it also saves most traps.
#include <elf.h>

#include "runtime.h"

enum { SYMBOL_COUNT = 3, VERSION_HASH = 0x3ae75f6, VERSION_INDEX = 2 };

typedef struct {
    char empty, version[10], clock_gettime[21], gettimeofday[20];
} VdsoNames;

// The least that C libraries and Go accept as an ELF library
typedef struct {
    Elf64_Ehdr header;
    Elf64_Phdr segments[2];
    Elf64_Dyn dynamic[8];
    Elf64_Sym symbols[SYMBOL_COUNT];
    Elf64_Word hash_table[3 + SYMBOL_COUNT];
    Elf64_Verdef version;
    Elf64_Verdaux version_name;
    Elf64_Versym symbol_versions[SYMBOL_COUNT];
    VdsoNames names;
    uint8_t trap[5];
} Vdso;

#define AT(field) offsetof(Vdso, field)

static const Vdso VDSO = {
    .header = {{ELFMAG0, 'E', 'L', 'F', ELFCLASS64, ELFDATA2LSB, EV_CURRENT},
               ET_DYN,
               EM_X86_64,
               EV_CURRENT,
               .e_phoff = AT(segments),
               .e_phentsize = sizeof(Elf64_Phdr),
               .e_phnum = 2},
    .segments = {{PT_LOAD, PF_R | PF_X, .p_filesz = PAGE_BYTES, .p_memsz = PAGE_BYTES, .p_align = PAGE_BYTES},
                 {PT_DYNAMIC, PF_R, AT(dynamic), AT(dynamic), .p_filesz = sizeof VDSO.dynamic,
                  .p_memsz = sizeof VDSO.dynamic}},
    .dynamic = {{DT_STRTAB, {AT(names)}},
                {DT_STRSZ, {sizeof(VdsoNames)}},
                {DT_SYMTAB, {AT(symbols)}},
                {DT_HASH, {AT(hash_table)}},
                {DT_VERDEF, {AT(version)}},
                {DT_VERDEFNUM, {1}},
                {DT_VERSYM, {AT(symbol_versions)}}},
    .hash_table = {1, SYMBOL_COUNT, 1, 0, 2, 0},  // one bucket, whose chain leads from symbol 1 to symbol 2
    .version = {VER_DEF_CURRENT, 0, VERSION_INDEX, 1, VERSION_HASH, sizeof(Elf64_Verdef), 0},
    .version_name = {offsetof(VdsoNames, version), 0},
    .symbol_versions = {0, VERSION_INDEX, VERSION_INDEX},
    .names = {0, "LINUX_2.6", "__vdso_clock_gettime", "__vdso_gettimeofday"},
    .trap = {0x89, 0xd0, 0x0f, 0x05, 0xc3},  // mov %edx, %eax; syscall; ret
};

// Make a system call as the program would. One from the runtime's own code would reach the kernel.
static long trap(long first, void *second, int number) {
    return ((long (*)(long, void *, int))(VDSO_ADDRESS + AT(trap)))(first, second, number);
}

// Only a trap can suspend the thread. A message node can stall at each read, because it makes few other calls.
static bool needs_trap() {
    return !has_network() || node->thread->poll_count >= settings->busy_polls;
}

static long vdso_clock_gettime(int clock, struct timespec *time) {
    if (needs_trap() || clock > CLOCK_TAI) return trap(clock, time, SYS_clock_gettime);
    *time = to_timespec(read_clock(clock));
    return 0;
}

static long vdso_gettimeofday(struct timeval *time, struct timezone *zone) {
    return needs_trap() ? trap((long)time, zone, SYS_gettimeofday) : emulate_gettimeofday(time, zone);
}

static Elf64_Sym define_symbol(int name, long address) {
    return (Elf64_Sym){name, ELF64_ST_INFO(STB_GLOBAL, STT_FUNC), .st_shndx = 1, .st_value = address - VDSO_ADDRESS};
}

long map_vdso() {
    Vdso *vdso = memcpy((void *)map_memory(VDSO_ADDRESS, PAGE_BYTES), &VDSO, sizeof VDSO);
    vdso->symbols[1] = define_symbol(offsetof(VdsoNames, clock_gettime), (long)vdso_clock_gettime);
    vdso->symbols[2] = define_symbol(offsetof(VdsoNames, gettimeofday), (long)vdso_gettimeofday);
    require(KERNEL(mprotect, vdso, PAGE_BYTES, PROT_READ | PROT_EXEC), "the runtime cannot map its vDSO");
    return VDSO_ADDRESS;
}
