// Writes "old" durably, and replaces it by "new" in the way that the argument names.
#include "check.h"

#define CASE(name) if (!strcmp(arguments[1], name))

static void replace_by_rename() {
    mkdir("drafts", 0700);
    int fd = creat("drafts/next", 0600);
    write(fd, "new", 3);
    fsync(fd);
    rename("drafts/next", "drafts/../value");
    rmdir("drafts");
}

int main(int, char **arguments) {
    create_file("value", "old");
    sync();
    int fd = open("value", O_RDWR);
    if (strstr(arguments[1], "rename")) replace_by_rename();
    if (strstr(arguments[1], "write")) write(fd, "new", 3);
    CASE("write, fsync") fsync(fd);
    CASE("write, fdatasync") fdatasync(open("value", O_RDONLY));
    CASE("write, syncfs") syncfs(fd);
    CASE("write, msync") msync(mmap(nullptr, 3, PROT_READ, MAP_SHARED, fd, 0), 3, MS_SYNC);
    CASE("write, sync_file_range") sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
    CASE("O_SYNC") write(open("value", O_WRONLY | O_SYNC), "new", 3);
    CASE("RWF_DSYNC") RAW(pwritev2, fd, &(struct iovec){"new", 3}, 1, 0L, 0L, 2);
    CASE("mmap") msync(memcpy(mmap(nullptr, 3, PROT_WRITE, MAP_SHARED, fd, 0), "new", 3), 3, MS_SYNC);
    if (strstr(arguments[1], "directory")) fsync(open(".", O_DIRECTORY));
    wait_forever();
}
