// Removes all that depends on the host or its file system from what the kernel reports about files.
#include <sys/statfs.h>

#include "runtime.h"

enum { LISTING_BYTES = 4 << 20, BATCH_ENTRIES = 1024 };
enum { DEVICE = 1, SECTOR_BYTES = 512 };

// The kernel's struct statx and struct linux_dirent64, which not every C library declares.
typedef struct {
    uint32_t mask, block_size;
    uint64_t attributes;
    uint32_t links, user, group;
    uint16_t mode;
    uint64_t inode, size, blocks, attributes_mask;
    struct timespec accessed, created, changed, modified;
    uint32_t special_major, special_minor, device_major, device_minor;
    char newer_fields[112];
} ExtendedStatus;

typedef struct {
    uint64_t inode;
    int64_t next_offset;
    uint16_t size;
    uint8_t type;
    char name[];
} Entry;

static void simulate_status(struct stat *status) {
    FileRecord record = observe_file(status);
    // Pipes and devices have the real time at which the node or the host started.
    int mode = status->st_mode;
    if (!S_ISREG(mode) && !S_ISDIR(mode) && !S_ISLNK(mode)) record.modified = settings->epoch;
    if (record.modified) status->st_mtim = to_timespec(record.modified);
    status->st_atim = status->st_ctim = status->st_mtim;
    status->st_blksize = PAGE_BYTES;  // it decides the size of buffers, and so the number of writes
    status->st_ino = record.number;
    status->st_dev = DEVICE;
    if (S_ISDIR(status->st_mode)) {
        status->st_size = PAGE_BYTES;
        status->st_nlink = MIN(status->st_nlink, 1);  // as on btrfs: the number of subdirectories is unknown
    }
    status->st_blocks = roundup(MAX(status->st_size, record.reserved), PAGE_BYTES) / SECTOR_BYTES;
    if (settings->user_id && status->st_uid == KERNEL(geteuid, 0)) status->st_uid = status->st_gid = settings->user_id;
}

long emulate_stat(long, struct stat *status) {
    long error = forward_call();
    if (!error) simulate_status(status);
    return error;
}

long emulate_newfstatat(int, long path, struct stat *status) {
    return emulate_stat(path, status);
}

long emulate_statx(int directory_fd, const char *path, int flags, int, void *result) {
    enum { BASIC_FIELDS_AND_BIRTH = 0xfff };
    ExtendedStatus *extended = result;
    struct stat status = {};
    long error = forward_call();
    if (!error)
        error =
            KERNEL(newfstatat, directory_fd, path ? path : "", &status, flags & (AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW));
    if (error) return error;
    simulate_status(&status);
    *extended = (ExtendedStatus){
        .mask = BASIC_FIELDS_AND_BIRTH,
        .block_size = PAGE_BYTES,
        .links = status.st_nlink,
        .user = status.st_uid,
        .group = status.st_gid,
        .mode = status.st_mode,
        .inode = status.st_ino,
        .size = status.st_size,
        .blocks = status.st_blocks,
        .special_major = extended->special_major,
        .special_minor = extended->special_minor,
        .device_minor = DEVICE,
    };
    extended->accessed = extended->created = extended->changed = extended->modified = status.st_mtim;
    return 0;
}

// Hide holes, whose positions depend on the file system and on its cache.
long emulate_lseek(int fd, long offset, int origin) {
    struct stat status = {};
    if ((origin != SEEK_DATA && origin != SEEK_HOLE) || KERNEL(fstat, fd, &status) || !S_ISREG(status.st_mode))
        return forward_call();
    if (offset < 0 || offset >= status.st_size) return -ENXIO;
    return KERNEL(lseek, fd, origin == SEEK_DATA ? offset : status.st_size, SEEK_SET);
}

long emulate_statfs(long file, void *result) {
    enum { BLOCKS = 1 << 26 };  // 256 GiB, of which half is free, so that no program finds the disk full
    struct statfs *status = result;
    long error = forward_call();
    if (error) return error;
    status->f_bsize = status->f_frsize = PAGE_BYTES;
    status->f_blocks = status->f_files = BLOCKS;
    status->f_bfree = status->f_bavail = status->f_ffree = BLOCKS / 2;
    memset(&status->f_fsid, 0, sizeof status->f_fsid);
    char place[PATH_MAX];
    if (is_call(SYS_fstatfs) ? locate_descriptor(place, file) : locate_entry(place, AT_FDCWD, (const char *)file)) {
        status->f_type = 0xef53;  // ext4
        if (settings->disk_is_full) status->f_bfree = status->f_bavail = 0;
    }
    return 0;
}

// Return an entry's position in its directory, which every file system must accept as an offset.
static long rank_entry(const Entry *entry) {
    uint64_t rank = settings->epoch;  // unlike the seed, it survives a restart
    for (const char *cursor = entry->name; *cursor; cursor++) {
        uint64_t state = rank + *cursor;
        rank = next_random(&state);
    }
    return 1 + rank % (INT_MAX - 1);
}

// If a directory is a server's /proc, write an entry for each process. Return their size.
static long list_processes(int fd, char *listing) {
    enum { ENTRY_BYTES = 32, DIRECTORY_TYPE = 4 };
    char real[PATH_MAX], simulated[PATH_MAX];
    read_descriptor_path(real, fd);
    to_simulated_path(simulated, real);
    if (!has_network() || !is_same_text(simulated, "/proc")) return 0;
    long size = 0;
    EACH_PROCESS (process) {
        if (!process->id) continue;
        Entry *entry = (Entry *)(listing + size);
        *entry = (Entry){.inode = 1, .size = ENTRY_BYTES, .type = DIRECTORY_TYPE};
        format(entry->name, ENTRY_BYTES - offsetof(Entry, name), "%ld", (long)process->id);
        size += ENTRY_BYTES;
    }
    return size;
}

// Read a whole directory. Put the first entries after `position` in `sorted`, and return their number.
static long sort_entries(int fd, long position, const Entry **sorted) {
    alignas(Entry) static char listing[LISTING_BYTES];
    long total = list_processes(fd, listing);
    KERNEL(lseek, fd, 0, SEEK_SET);
    for (long size; (size = KERNEL(getdents64, fd, listing + total, LISTING_BYTES - total)); total += size) {
        if (size == -EINVAL) refuse("a directory with more than %ld MiB of names", (long)LISTING_BYTES >> 20);
        if (size < 0) return size;
    }
    long count = 0;
    for (long offset = 0; offset < total;) {
        Entry *entry = (Entry *)(listing + offset);
        offset += entry->size;
        entry->next_offset = rank_entry(entry);
        if (entry->next_offset <= position) continue;
        long index = count;
        for (; index > 0 && sorted[index - 1]->next_offset > entry->next_offset; index--)
            sorted[index] = sorted[index - 1];
        sorted[index] = entry;
        count = MIN(count + 1, BATCH_ENTRIES);
    }
    return count;
}

// Report a directory like a file that the program has read, because a new entry can also change a run.
static void report_listing(int fd) {
    char path[PATH_MAX];
    read_descriptor_path(path, fd);
    if (!is_kernel_path(path)) report_import(fd);
}

// List a directory in an order that depends only on the run. The real offset stores the last rank that was returned,
// so seekdir works, and removing files during a listing skips no others.
long emulate_getdents64(int fd, char *buffer, unsigned size) {
    const Entry *sorted[BATCH_ENTRIES + 1] = {};  // with room for the entry that an insertion pushes out
    long position = KERNEL(lseek, fd, 0, SEEK_CUR);
    long count = sort_entries(fd, position, sorted);
    if (!position && count >= 0 && has_network()) report_listing(fd);
    long total = 0;
    for (long i = 0, end = 0; i < count && end + sorted[i]->size <= size; i++) {
        memcpy(buffer + end, sorted[i], sorted[i]->size);
        struct stat status = {};  // on an overlay, the entry's own number can differ from the file's
        KERNEL(newfstatat, fd, sorted[i]->name, &status, AT_SYMLINK_NOFOLLOW);
        ((Entry *)(buffer + end))->inode = observe_file(&status).number;
        end += sorted[i]->size;
        // A batch must not end between two equal ranks.
        if (i + 1 < count ? sorted[i + 1]->next_offset == sorted[i]->next_offset : count == BATCH_ENTRIES) continue;
        position = sorted[i]->next_offset;
        total = end;
    }
    KERNEL(lseek, fd, position, SEEK_SET);
    if (count <= 0) return count;
    return total ? total : -EINVAL;
}
