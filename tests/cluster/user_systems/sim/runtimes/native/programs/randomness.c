// Sources of randomness. With an argument, it prints their values, and everything else that follows the seed.
#include "check.h"

static long call_getrandom() {
    long value = 0;
    getrandom(&value, sizeof value, 0);
    return value;
}

static long read_device(const char *path) {
    long value = 0;
    read(dup(open(path, O_RDONLY)), &value, sizeof value);
    return value;
}

static long read_startup_bytes() {
    return *(long *)getauxval(AT_RANDOM);
}

static void print_turns() {
    for (int i = 0; i < 30; i++) {
        printf("%d", gettid() - getpid());
        read_ms(CLOCK_MONOTONIC);
        sched_yield();
    }
}

static void print_values() {
    printf("getrandom %ld\n", call_getrandom());
    printf("urandom %ld\n", read_device("/dev/urandom"));
    printf("random %ld\n", read_device("/dev/random"));
    printf("AT_RANDOM %ld\n", read_startup_bytes());
    printf("pid %d\n", getpid());
    printf("time %ld\n", read_ms(CLOCK_REALTIME));
    void *mapping = mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    printf("addresses %p %p %p %p\n", print_values, sbrk(0), mapping, &mapping);

    printf("listing ");
    for (char name[] = "a"; *name <= 'z'; ++*name)
        create_file(name, "");
    DIR *directory = opendir(".");
    for (struct dirent *entry; (entry = readdir(directory));)
        printf("%s", entry->d_name);
    struct stat status;
    stat("a", &status);
    printf("\nctime %ld.%ld\n", status.st_ctim.tv_sec, status.st_ctim.tv_nsec);

    printf("schedule ");
    nap();  // stalls begin with the first tick
    pthread_t threads[] = {start_thread(print_turns), start_thread(print_turns), start_thread(print_turns)};
    for (int i = 0; i < 3; i++)
        join(threads[i]);
    printf("\nrdtsc %llu\n", __builtin_ia32_rdtsc());
}

int main(int count, char **) {
    if (count > 1) {
        print_values();
        return 0;
    }
    CHECK(call_getrandom() != call_getrandom());
    CHECK(getrandom(nullptr, 0, GRND_NONBLOCK) == 0);
    CHECK(read_device("/dev/urandom") != read_device("/dev/urandom"));
    CHECK(read_device("/dev/random") != 0 && read_device("/dev/zero") == 0);
    CHECK(read_startup_bytes() != 0);
    unsigned core;
    unsigned long cycles = __builtin_ia32_rdtsc();
    nap();
    CHECK(__builtin_ia32_rdtscp(&core) > cycles);
}
