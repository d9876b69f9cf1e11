// Files and paths. Most paths are absolute, because the runtime must translate those.
#include <sys/sendfile.h>
#include <sys/statfs.h>
#include <sys/xattr.h>

#include "check.h"

static char *at(const char *name) {
    char *path;
    asprintf(&path, "%s/%s", getenv("FAULTLINE_DATA"), name);
    return path;
}

static void test_contents() {
    char text[8] = "";
    struct iovec part = {text, 2};
    int fd = RAW(open, at("a"), O_RDWR | O_CREAT | O_EXCL, 0600);
    CHECK(write(fd, "abcd", 4) == 4 && pwrite(fd, "B", 1, 1) == 1);
    CHECK(preadv(fd, &part, 1, 0) == 2 && pwritev(fd, &part, 1, 4) == 2);
    CHECK(RAW(preadv2, fd, &part, 1, 2L, 0L, 0) == 2 && RAW(pwritev2, fd, &part, 1, 6L, 0L, 0) == 2);
    CHECK(pread(fd, text, 8, 0) == 8 && !memcmp(text, "aBcdaBcd", 8));
    CHECK(ftruncate(fd, 6) == 0 && truncate(at("a"), 5) == 0 && lseek(fd, 0, SEEK_END) == 5);
    char *mapped = mmap(nullptr, 5, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    mapped[4] = '\n';
    CHECK(msync(mapped, 5, MS_SYNC) == 0 && fsync(fd) == 0 && fdatasync(fd) == 0);
    off_t offset = 1;
    CHECK(sendfile(STDOUT_FILENO, fd, &offset, 100) == 4 && offset == 5);
    SHOW(fallocate(fd, 0, 0, 5));
    OK(sync_file_range(fd, 0, 0, 0));
    OK(readahead(fd, 0, 5));
}

static void test_names() {
    char path[PATH_MAX] = "";
    CHECK(mkdir(at("d"), 0700) == 0 && mkdirat(AT_FDCWD, at("d/e"), 0700) == 0);
    int directory = open(at("d"), O_DIRECTORY);
    CHECK(link(at("a"), at("b")) == 0 && linkat(AT_FDCWD, at("a"), directory, "b", 0) == 0);
    CHECK(rename(at("b"), at("c")) == 0 && renameat(directory, "b", AT_FDCWD, at("b")) == 0);
    FAILS(RAW(renameat2, AT_FDCWD, at("b"), AT_FDCWD, at("c"), 1 /* RENAME_NOREPLACE */), EEXIST);
    CHECK(symlink(at("a"), at("link")) == 0 && symlinkat("../link", directory, "link") == 0);
    CHECK(readlink(at("link"), path, sizeof path) > 0 && !strcmp(path, at("a")));
    CHECK(readlinkat(directory, "link", path, 4) == 4 && !memcmp(path, "../l", 4));
    CHECK(!strcmp(realpath("d/e/../link", path), at("a")) && reads(open("d/link", O_RDONLY), "aBcd\n"));
    CHECK(chdir(at("d")) == 0 && !strcmp(getcwd(path, sizeof path), at("d")) && chdir("..") == 0);
    FAILS(RAW(getcwd, path, 2), ERANGE);
    FAILS(rmdir(at("d")), ENOTEMPTY);
    CHECK(unlink(at("d/link")) == 0 && unlinkat(directory, "e", AT_REMOVEDIR) == 0 && rmdir(at("d/")) == 0);
    sprintf(path, "/%s", at("a"));
    OK(access(path, R_OK));
    sprintf(path, "/proc/%d/fd/1", getpid());
    OK(access(path, W_OK));
}

static long read_mtime(const char *path) {
    struct stat status;
    return stat(path, &status) ? -1 : status.st_mtime;
}

static void test_status() {
    char *file = at("a");
    int fd = open(file, O_RDONLY);
    struct stat status;
    struct statfs disk;
    CHECK(chmod(file, 0400) == 0 && RAW(fchmodat, AT_FDCWD, file, 0640) == 0);
    CHECK(chown(file, -1, -1) == 0 && lchown(file, -1, -1) == 0 && fchownat(AT_FDCWD, file, -1, -1, 0) == 0);
    CHECK(RAW(faccessat, AT_FDCWD, file, W_OK) == 0 && RAW(faccessat2, AT_FDCWD, file, W_OK, 0) == 0);
    CHECK(RAW(stat, at("link"), &status) == 0 && status.st_mode == (S_IFREG | 0640));
    CHECK(RAW(lstat, at("link"), &status) == 0 && S_ISLNK(status.st_mode));
    CHECK(RAW(fstat, fd, &status) == 0 && status.st_nlink == 3 && labs(status.st_mtime - time(nullptr)) < 3600);
#ifdef STATX_ALL
    struct statx extended;
    CHECK(statx(AT_FDCWD, file, 0, STATX_ALL, &extended) == 0 && extended.stx_mtime.tv_sec == status.st_mtime);
#endif
    CHECK(statfs(file, &disk) == 0 && fstatfs(fd, &disk) == 0 && disk.f_bavail <= disk.f_blocks);
    CHECK(RAW(utime, file, (long[]){1, 2}) == 0 && read_mtime(file) == 2);
    CHECK(RAW(utimes, file, (long[]){1, 0, 3, 0}) == 0 && read_mtime(file) == 3);
    CHECK(RAW(futimesat, AT_FDCWD, file, (long[]){1, 0, 4, 0}) == 0 && read_mtime(file) == 4);
    CHECK(futimens(fd, (struct timespec[]){{1, 0}, {5000000000, 0}}) == 0 && read_mtime(file) >= INT_MAX);
}

static void test_attributes() {
    SHOW(setxattr(at("a"), "user.a", "1", 1, 0));
    SHOW(lsetxattr(at("a"), "user.b", "22", 2, 0));
    SHOW(getxattr(at("a"), "user.a", nullptr, 0));
    SHOW(lgetxattr(at("a"), "user.b", nullptr, 0));
    SHOW(listxattr(at("a"), nullptr, 0));
    SHOW(removexattr(at("a"), "user.a"));
    SHOW(lremovexattr(at("a"), "user.b"));
    SHOW(llistxattr(at("a"), nullptr, 0));
}

static void test_long_listing() {
    enum { COUNT = 1100 };  // more than one call returns
    char name[NAME_MAX + 1];
    mkdir("many", 0700);
    for (int i = 0; i < COUNT; i++) {
        sprintf(name, "many/%d", i);
        link("a", name);
    }
    DIR *directory = opendir("many");
    readdir(directory);
    long position = telldir(directory);
    strcpy(name, readdir(directory)->d_name);
    seekdir(directory, position);
    CHECK(!strcmp(name, readdir(directory)->d_name));
    rewinddir(directory);
    int count = 0;
    for (struct dirent *entry; (entry = readdir(directory)); count++)
        unlinkat(dirfd(directory), entry->d_name, 0);
    CHECK(count == COUNT + 2 && rmdir("many") == 0);
}

int main() {
    test_contents();
    test_names();
    test_status();
    test_attributes();
    test_long_listing();
}
