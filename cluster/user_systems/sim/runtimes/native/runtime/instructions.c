// Instructions that reveal the host without a system call. The kernel makes them fault, and they are emulated here.
#include <asm/prctl.h>
#include <cpuid.h>

#include "runtime.h"

typedef struct {
    unsigned leaf, subleaf;
    unsigned eax, ebx, ecx, edx;
} CpuFacts;

void trap_instructions() {
    require(KERNEL(prctl, PR_SET_TSC, PR_TSC_SIGSEGV), "the kernel is sandboxed: it cannot trap rdtsc");
    if (settings->traps_cpuid) require(KERNEL(arch_prctl, ARCH_SET_CPUID, 0), "the CPU cannot trap cpuid");
}

// Hide the current core's number, and the features whose results cannot be repeated. Programs have fallbacks for them.
static void hide_host(CpuFacts *facts) {
    if (facts->leaf == 1) {
        facts->ebx &= 0x00ffffff;
        facts->ecx &= ~bit_RDRND;
    } else if (facts->leaf == 7 && facts->subleaf == 0) {
        facts->ebx &= ~(bit_RDSEED | bit_RTM);
        facts->ecx &= ~(bit_RDPID | bit_WAITPKG);
    } else if (facts->leaf == 0xb || facts->leaf == 0x1f) {  // the topology
        facts->edx = 0;
    } else if (facts->leaf == 0x8000001e) {  // AMD's topology
        facts->eax = facts->ebx = facts->ecx = 0;
    }
}

static CpuFacts query_cpu(unsigned leaf, unsigned subleaf) {
    // glibc repeats a few queries hundreds of times at startup, and each real one leaves a virtual machine three times.
    static CpuFacts known[64];
    static size_t known_count;
    for (size_t i = 0; i < known_count; i++) {
        if (known[i].leaf == leaf && known[i].subleaf == subleaf) return known[i];
    }
    CpuFacts facts = {.leaf = leaf, .subleaf = subleaf};
    KERNEL(arch_prctl, ARCH_SET_CPUID, 1);
    __asm__ volatile("cpuid"
                     : "=a"(facts.eax), "=b"(facts.ebx), "=c"(facts.ecx), "=d"(facts.edx)
                     : "a"(leaf), "c"(subleaf));
    KERNEL(arch_prctl, ARCH_SET_CPUID, 0);
    hide_host(&facts);
    if (known_count < LENGTH(known)) known[known_count++] = facts;
    return facts;
}

// Emulate the instruction that faulted. Return false if the fault is the program's own.
bool emulate_instruction(greg_t *saved) {
    const char *code = (const char *)saved[REG_RIP];
    const char *after_cpuid = skip_prefix(code, "\x0f\xa2");
    const char *after_rdtsc = skip_prefix(code, "\x0f\x31");
    const char *after_rdtscp = skip_prefix(code, "\x0f\x01\xf9");
    if (after_cpuid) {
        CpuFacts facts = query_cpu(saved[REG_RAX], saved[REG_RCX]);
        saved[REG_RAX] = facts.eax;
        saved[REG_RBX] = facts.ebx;
        saved[REG_RCX] = facts.ecx;
        saved[REG_RDX] = facts.edx;
        saved[REG_RIP] = (long)after_cpuid;
        return true;
    }
    if (!after_rdtsc && !after_rdtscp) return count_go_selects(saved);
    Nanos cycles = read_clock(CLOCK_MONOTONIC);  // of a 1 GHz processor
    saved[REG_RAX] = (uint32_t)cycles;
    saved[REG_RDX] = cycles >> 32;
    if (after_rdtscp) saved[REG_RCX] = 0;  // the core
    saved[REG_RIP] = (long)(after_rdtsc ? after_rdtsc : after_rdtscp);
    return true;
}
