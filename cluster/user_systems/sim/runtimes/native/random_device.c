// Preloaded where the CPU cannot hide RDSEED, which C++'s std::random_device would then use without a system call.
#include "runtime/kernel.h"

unsigned read_random_device() __asm__("_ZNSt13random_device9_M_getvalEv");

unsigned read_random_device() {
    unsigned value = 0;
    KERNEL(getrandom, &value, sizeof value);
    return value;
}
