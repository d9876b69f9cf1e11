// Reports the calls that change or sync the data directory. The simulator works out their effects (see sim/disk/),
// and can crash the node before each one. Also applies the duration of syncs, and disk faults.
#include "runtime.h"

// The file that a call changes, and the bytes that it can overwrite. The offset of a truncation is the new size.
typedef struct {
    const char *place;
    const char *other_place;  // the new name in a rename or a link
    long offset, length;
    long unnamed_inode;  // set if `place` has been removed, but the file has another name
    long size;
} Target;

enum { NEW_FILE = -1 };  // in place of a descriptor

static void begin_operation(const char *name, const Target *target) {
    static char encoded[2][2 * PATH_MAX];
    if (settings->disk_mode == DISK_UNOBSERVED) return;
    const char *other = target->other_place;
    report("\"type\":\"file\",\"call\":\"%s\",\"paths\":[\"%s%s%s\"],\"target\":[%ld,%ld,%ld,%ld]", name,
           encode_base64(encoded[0], target->place), other ? "\",\"" : "",
           other ? encode_base64(encoded[1], other) : "", MAX(0, target->offset), target->length, target->unnamed_inode,
           node->thread - node->threads);
    if (settings->disk_mode == DISK_AWAITED) await_response();
}

// There is no need to wait: the simulator reads this before it lets the next operation begin.
static void finish_operation() {
    if (settings->disk_mode == DISK_AWAITED) report("\"type\":\"finished\"");
}

static long forward_operation(const char *name, const Target *target) {
    node->syncs_since_change = 0;
    begin_operation(name, target);
    long result = forward_call();
    finish_operation();
    return result;
}

static void report_effect(const char *mode) {
    report("\"type\":\"disk_effect\",\"text\":\"%s\"", mode);
}

// Return whether a full disk keeps a file from growing to `end`. As in stat's results, files have no holes.
static bool lacks_space(int fd, long end) {
    if (!settings->disk_is_full) return false;
    struct stat status = {};
    long reserved = KERNEL(fstat, fd, &status) ? 0 : find_record(&status).reserved;
    if (end <= roundup(MAX(status.st_size, reserved), PAGE_BYTES)) return false;
    report_effect("full");
    return true;
}

// The kernel marks the path of an open file whose name has been removed.
static bool is_removed(const char *place) {
    static const char mark[] = " (deleted)";
    long start = text_length(place) - text_length(mark);
    return start > 0 && is_same_text(place + start, mark);
}

static bool locate_open_file(Target *target, char *place, int fd) {
    struct stat status = {};
    if (!locate_descriptor(place, fd) || KERNEL(fstat, fd, &status) || !status.st_nlink) return false;
    *target = (Target){place, .size = status.st_size, .unnamed_inode = is_removed(place) ? status.st_ino : 0};
    return true;
}

// Update the file table after `change_files` has added or removed a name. The arguments are the call's last path.
static void record_names(const Call *call, int directory_fd, const char *path) {
    record_entry_change(directory_fd, path);
    if (is_call(SYS_rename)) record_entry_change(AT_FDCWD, (const char *)call->arguments[0]);
    if (is_call(SYS_renameat) || is_call(SYS_renameat2))
        record_entry_change(call->arguments[0], (const char *)call->arguments[1]);
}

static long truncate_file(const Target *target, int fd, const char *path, long size) {
    struct stat old = {};
    KERNEL(newfstatat, fd, path ? path : "", &old, AT_EMPTY_PATH);
    long error = target ? forward_operation("truncate", target) : forward_call();
    // Unless the file grows, ext4 frees the preallocated space beyond its end.
    if (!error) record_change(fd, path, size > old.st_size ? FILE_CHANGED : FILE_SHORTENED);
    return error;
}

// Run a call whose rule names its operation, and marks the arguments that it changes.
long change_files() {
    const Call *call = &node->thread->call;
    char places[2][PATH_MAX];
    Target target = {.place = places[0]};
    const char *path = nullptr;
    int count = 0;
    int directory_fd = AT_FDCWD;
    for (int i = 0; call->rule->arguments[i]; i++) {
        char role = call->rule->arguments[i];
        long value = call->arguments[i];
        if (role == 'p' && value && is_host_file((const char *)value)) return -EACCES;
        if (role == 'd' || role == 'f') directory_fd = value;
        if (role == 'f') count += locate_open_file(&target, places[count], value);
        if (role != 'p') continue;
        path = (const char *)value;
        count += path ? locate_entry(places[count], directory_fd, path)
                      : locate_open_file(&target, places[count], directory_fd);
    }
    const char *name = call->rule->operation;
    bool creates = is_same_text(name, "mkdir") || is_same_text(name, "symlink");
    if (creates && count && KERNEL(faccessat, directory_fd, path, F_OK) && lacks_space(NEW_FILE, 1)) return -ENOSPC;
    if (count == 2) target.other_place = places[1];
    if (is_same_text(name, "truncate")) {
        target.offset = call->arguments[1];
        return truncate_file(count ? &target : nullptr, directory_fd, path, target.offset);
    }
    long result = count ? forward_operation(name, &target) : forward_call();
    if (result) return result;
    if (creates) record_change(directory_fd, path, FILE_CREATED);
    if (is_same_text(name, "touch")) {
        const struct timespec *times = is_call(SYS_utimensat) ? (const void *)call->arguments[2] : nullptr;
        if (!times || times[1].tv_nsec != UTIME_OMIT) record_change(directory_fd, path, FILE_TOUCHED);
    } else {
        record_names(call, directory_fd, path);
    }
    return 0;
}

enum { KEEP_SIZE = 1, PUNCH_HOLE = 2 };

static long allocate_space(int fd, int mode, long offset, long length) {
    char place[PATH_MAX];
    Target target;
    if (offset < 0 || length <= 0 || length > LONG_MAX - offset || !locate_open_file(&target, place, fd))
        return forward_call();
    if (mode & ~(KEEP_SIZE | PUNCH_HOLE)) return -EOPNOTSUPP;  // only some file systems have the other modes
    if (mode & PUNCH_HOLE) {
        target.offset = offset;
        target.length = length;
        return forward_operation("allocate", &target);
    }
    if (lacks_space(fd, offset + length)) return -ENOSPC;
    begin_operation("allocate", &target);
    long result = KERNEL(fallocate, fd, mode, offset + length - 1, 1);  // the same size, without using the host's space
    finish_operation();
    return result;
}

long emulate_fallocate(int fd, int mode, long offset, long length) {
    long error = allocate_space(fd, mode, offset, length);
    if (!error) record_change(fd, nullptr, mode == KEEP_SIZE ? FILE_ALLOCATED : FILE_CHANGED);
    return error;
}

long emulate_renameat2(int, const char *, int, const char *, int flags) {
    enum { NO_REPLACE = 1 };
    if (flags & ~NO_REPLACE) refuse_option(flags);  // the disk model cannot exchange two names
    return change_files();
}

// Wait until the disk has completed a sync. Signals stay pending meanwhile.
static void await_disk() {
    // After this many syncs in a row, the files are most likely clean, as when PostgreSQL syncs all of them at startup.
    enum { SLOW_SYNCS_MAX = 16 };
    Nanos end = node->now;
    if (settings->sync_min && node->syncs_since_change++ < SLOW_SYNCS_MAX) {
        end += settings->sync_min + random_below(MAX(1, settings->sync_max - settings->sync_min));
        node->thread->poll_count = 0;
    }
    while (settings->disk_hangs || node->now < end + settings->disk_delay) {
        if (settings->disk_hangs || settings->disk_delay) {
            report_effect(settings->disk_hangs ? "hang" : "slow");
            suspend(AWAITS_IO,
                    settings->disk_hangs ? NEVER : end + settings->disk_delay);  // or until the fault changes
        } else {
            interrupt_thread(end - node->now);
        }
    }
}

// Return whether the process has no other descriptor of a file. Linux would report a failed sync to each.
static bool is_only_descriptor(int fd) {
    struct stat file = {}, other = {};
    if (KERNEL(fstat, fd, &file)) return false;
    for (int each = 0; each < DESCRIPTORS_MAX; each++)
        if (each != fd && !KERNEL(fstat, each, &other) && other.st_dev == file.st_dev && other.st_ino == file.st_ino)
            return false;
    return true;
}

// `target` is nullptr for a file that the simulator does not follow. The real call would only waste time.
static long run_sync(const char *name, const Target *target) {
    if (target) {
        begin_operation(name, target);
        finish_operation();
    }
    await_disk();
    long error = settings->disk_fails ? EIO : 0;
    if (error) report_effect("fail");
    if (target && settings->disk_mode == DISK_AWAITED) {
        int fd = node->thread->call.arguments[0];
        long is_only = error && is_only_descriptor(fd);
        report("\"type\":\"synced\",\"number\":%ld,\"result\":[%ld,%ld,%ld,%ld,%ld]", node->thread - node->threads,
               error, settings->first_id, (long)current_process()->id, (long)MAX(0, fd), is_only);
    }
    return is_call(SYS_sync) ? 0 : -error;  // sync cannot report an error
}

long emulate_sync() {
    Target root = {.place = "."};
    return run_sync("sync", *settings->data_dir ? &root : nullptr);
}

long emulate_fsync(int fd) {
    char place[PATH_MAX];
    Target target;
    if (classify_descriptor(fd) != FD_FILE) return forward_call();  // which fails
    // Meanwhile, another thread can acknowledge the data too early, or rename the file.
    if (!settings->sync_min && node->thread_slots > 1) interrupt_thread(MICROSECOND + random_below(settings->sync_max));
    if (locate_open_file(&target, place, fd)) return run_sync("fsync", &target);
    // The file may have another name in the data directory. Syncing too much never invents a loss.
    struct stat status = {};
    KERNEL(fstat, fd, &status);
    read_descriptor_path(place, fd);
    return S_ISREG(status.st_mode) && status.st_nlink > (is_removed(place) ? 0 : 1) ? emulate_sync()
                                                                                    : run_sync("fsync", nullptr);
}

long write_file(int fd, const struct iovec *parts, long part_count) {
    enum { SYNC_FLAGS = 2 | 4, APPEND_FLAG = 16, NO_APPEND_FLAG = 32 };  // RWF_DSYNC, RWF_SYNC and so on
    char place[PATH_MAX];
    Target target;
    const long *arguments = node->thread->call.arguments;
    long flags = is_call(SYS_pwritev2) ? arguments[5] : 0;
    long mode = KERNEL(fcntl, fd, F_GETFL);
    bool has_offset = !is_call(SYS_write) && !is_call(SYS_writev) && arguments[3] != -1;
    bool is_followed = part_count <= UIO_MAXIOV && locate_open_file(&target, place, fd);
    if (is_followed) {
        bool appends = (flags & APPEND_FLAG) || ((mode & O_APPEND) && !(flags & NO_APPEND_FLAG));
        target.offset = appends ? target.size : has_offset ? arguments[3] : KERNEL(lseek, fd, 0, SEEK_CUR);
        for (long i = 0; i < part_count; i++)
            target.length += parts[i].iov_len;
        if (target.length && lacks_space(fd, target.offset + target.length)) return -ENOSPC;
    }
    long result = is_followed ? forward_operation("write", &target) : forward_call();
    if (result > 0) record_change(fd, nullptr, FILE_WRITTEN);
    if (result <= 0 || !((flags & SYNC_FLAGS) || (mode & O_DSYNC))) return result;  // O_SYNC includes that flag
    long error = emulate_fsync(fd);
    if (error && !has_offset) KERNEL(lseek, fd, -result, SEEK_CUR);
    return error ? error : result;
}

// Report a file that may be part of the program, so that a repro notices when it changes.
void report_import(int fd) {
    static char path[PATH_MAX];
    static char encoded[2 * PATH_MAX];
    if (locate_descriptor(path, fd)) return;
    read_descriptor_path(path, fd);
    report("\"type\":\"import\",\"paths\":[\"%s\"]", encode_base64(encoded, path));
}

// Report a temporary file that a server has written before this start. A real power loss might have destroyed it.
static void report_if_temporary(int fd) {
    static char real[PATH_MAX], simulated[PATH_MAX], encoded[2 * PATH_MAX];
    struct stat status = {};
    KERNEL(fstat, fd, &status);
    long writer = find_record(&status).writer;
    if (!writer || writer == settings->first_id) return;
    read_descriptor_path(real, fd);
    to_simulated_path(simulated, real);
    if (skip_prefix(simulated, "/tmp/") || skip_prefix(simulated, "/dev/shm/"))
        report("\"type\":\"temporary\",\"paths\":[\"%s\"]", encode_base64(encoded, simulated));
}

// Return whether a relative path or a link, such as /etc/mtab, leads past the mounts into the real /proc or /sys.
// Refuse the other files that lead out of the simulation.
static bool bypasses_mounts(int directory_fd, const char *path) {
    enum { MEMORY_DEVICES = 1 };                           // the major number of /dev/null, /dev/zero and /dev/urandom
    long fd = KERNEL(openat, directory_fd, path, O_PATH);  // unlike a real open, it never waits
    if (fd < 0) return false;
    char target[PATH_MAX];
    struct stat status = {};
    read_descriptor_path(target, fd);
    KERNEL(fstat, fd, &status);
    KERNEL(close, fd);
    if (S_ISFIFO(status.st_mode) && *target == '/') refuse("a named pipe");
    if (S_ISBLK(status.st_mode) || (S_ISCHR(status.st_mode) && status.st_rdev >> 8 != MEMORY_DEVICES)) {
        refuse("a terminal or another device");
    }
    return S_ISREG(status.st_mode) && is_kernel_path(target) && !is_kernel_path(path);
}

long emulate_openat(int directory_fd, const char *path, int flags) {
    char place[PATH_MAX];
    if (!path || (flags & O_PATH)) return forward_call();
    if (!(flags & O_DIRECTORY) && bypasses_mounts(directory_fd, path)) return -ENOENT;
    if ((flags & (O_ACCMODE | O_CREAT | O_TRUNC)) && is_host_file(path)) return -EACCES;
    bool creates = (flags & O_CREAT) && KERNEL(faccessat, directory_fd, path, F_OK);
    bool is_followed = (creates || (flags & O_TRUNC)) && locate_entry(place, directory_fd, path);
    if (is_followed && creates && lacks_space(NEW_FILE, 1)) return -ENOSPC;
    long fd =
        is_followed ? forward_operation(creates ? "create" : "truncate", &(Target){.place = place}) : forward_call();
    if (fd >= 0 && (creates || (flags & O_TMPFILE) == O_TMPFILE)) record_change(fd, nullptr, FILE_CREATED);
    if (fd >= 0 && creates) record_entry_change(directory_fd, path);
    if (fd >= 0 && !creates && (flags & O_TRUNC)) record_change(fd, nullptr, FILE_SHORTENED);
    if (fd >= 0 && !(flags & O_WRONLY) && has_network() && settings->disk_mode == DISK_AWAITED) report_if_temporary(fd);
    if (fd >= 0 && (flags & (O_ACCMODE | O_DIRECTORY)) == O_RDONLY) report_import(fd);
    if (fd >= 0 && (flags & O_ACCMODE) && has_network()) report_if_outside(fd);
    return fd == -ENOENT && is_host_file(path) ? open_missing_file(path) : fd;
}

long emulate_open(const char *path, int flags) {
    return emulate_openat(AT_FDCWD, path, is_call(SYS_creat) ? O_WRONLY | O_CREAT | O_TRUNC : flags);
}

long emulate_mmap(void *, size_t, int protection, int flags, int fd) {
    char place[PATH_MAX];
    Target target;
    if (!(flags & MAP_SHARED) || (flags & MAP_ANONYMOUS) || !locate_open_file(&target, place, fd))
        return forward_call();
    if (protection & PROT_WRITE) return forward_operation("mmap", &target);
    node->has_read_only_mapping = true;
    return forward_call();
}

static unsigned long take_address(const char **cursor) {
    unsigned long address = 0;
    for (char digit; (digit = *(*cursor)++) >= '0';)
        address = address * 16 + (digit <= '9' ? digit - '0' : digit - 'a' + 10);
    return address;
}

typedef void MappingVisitor(const char *path, long inode, bool is_writable);

// Visit the file in a line of /proc/self/maps, "START-END rw-s OFFSET DEVICE INODE PATH", if the range shares it.
static void visit_mapping(const char *line, unsigned long start, unsigned long end, MappingVisitor *visit) {
    if (take_address(&line) >= end) return;
    if (take_address(&line) <= start || line[3] != 's') return;
    bool is_writable = line[1] == 'w';
    for (int spaces = 0; spaces < 3; line++)
        spaces += *line == ' ';
    long inode = take_number(&line);
    while (*line == ' ')
        line++;
    visit(line, inode, is_writable);
}

static void visit_mappings(unsigned long address, size_t size, MappingVisitor *visit) {
    char buffer[PAGE_BYTES] = "", line[2 * PATH_MAX];
    long fd = require(KERNEL(open, "/proc/self/maps", O_RDONLY), "the runtime cannot list the mappings");
    for (long count, length = 0; (count = KERNEL(read, fd, buffer, sizeof buffer)) > 0;) {
        for (long i = 0; i < count; i++) {
            line[length] = buffer[i] == '\n' ? '\0' : buffer[i];
            length = line[length] ? MIN(length + 1, (long)sizeof line - 1) : 0;
            if (!length) visit_mapping(line, address, address + size, visit);
        }
    }
    KERNEL(close, fd);
}

static void report_mapping(const char *path, long inode, bool is_writable) {
    char place[PATH_MAX];
    if (!is_writable || !to_place(place, path)) return;
    begin_operation("mmap", &(Target){place, .unnamed_inode = is_removed(place) ? inode : 0});
    finish_operation();
}

long emulate_mprotect(unsigned long address, size_t size, int protection) {
    long error = forward_call();
    if (!error && (protection & PROT_WRITE) && node->has_read_only_mapping)
        visit_mappings(address, size, report_mapping);
    return error;
}

// The mappings of the data directory's files in the range of the current msync, and the place of the last.
static int synced_count;
static char synced_place[PATH_MAX];

// Stores to a mapping are invisible. POSIX lets them change the file's time as late as the next msync.
static void record_stores(const char *path, long, bool is_writable) {
    if (is_writable) record_change(AT_FDCWD, path, FILE_WRITTEN);
    synced_count += to_place(synced_place, path);
}

// This syncs the whole file, or every file if it is unclear which. Syncing too much never invents a loss.
long emulate_msync(void *address, size_t size, int flags) {
    long error = KERNEL(msync, address, size, flags == MS_SYNC ? MS_ASYNC : flags);  // only to check the arguments
    synced_count = 0;
    if (!error) visit_mappings((unsigned long)address, size, record_stores);
    if (error || !(flags & MS_SYNC)) return error;
    if (node->has_read_only_mapping) return emulate_sync();
    if (!synced_count || !settings->reports_msync) return run_sync("fsync", nullptr);
    if (synced_count > 1 || is_removed(synced_place)) return emulate_sync();
    return run_sync("fsync", &(Target){.place = synced_place});
}
