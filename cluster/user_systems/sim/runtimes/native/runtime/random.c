// Random numbers. The program's entropy and the scheduler's choices are separate streams, so neither shifts the other.
#include "runtime.h"

// SplitMix64 (Steele, Lea and Flood, 2014), whose output is well mixed even for consecutive seeds.
uint64_t next_random(uint64_t *state) {
    *state += 0x9e3779b97f4a7c15;
    uint64_t value = *state;
    value = (value ^ (value >> 30)) * 0xbf58476d1ce4e5b9;
    value = (value ^ (value >> 27)) * 0x94d049bb133111eb;
    return value ^ (value >> 31);
}

long random_below(long limit) {
    return next_random(&node->schedule_rng) % limit;
}

long fill_random(char *buffer, long size) {
    for (long i = 0; i < size; i++)
        buffer[i] = next_random(&node->entropy_rng);
    return size;
}
