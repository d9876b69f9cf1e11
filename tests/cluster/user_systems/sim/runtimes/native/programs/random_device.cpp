// libstdc++ uses the CPU's own generator if cpuid lists one.
#include <print>
#include <random>

int main() {
    std::random_device device;
    std::println("{} {}", device(), device());
}
