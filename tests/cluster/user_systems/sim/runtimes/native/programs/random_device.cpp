// libstdc++ uses the CPU's own generator if cpuid lists one.
#include <cstdio>
#include <random>

int main() {
    std::random_device device;
    std::printf("%u %u\n", device(), device());
}
