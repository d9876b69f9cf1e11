// The *file table* holds what the host's file system cannot: simulated inode numbers, times and preallocated space.
// It is a hash table in a sparse file, so it outlives a crash, and all programs of a server file share it.
// sim/disk/file_table.py has the same layout.
#include "runtime.h"

enum { EXISTING_FILES, NEW_FILES };  // the counters after the last record

static void write_table(const void *value, long size, long offset) {
    require(KERNEL(pwrite64, FILE_TABLE_FD, value, size, offset), "the runtime cannot write its file table");
}

// Existing files get odd numbers and new files even ones, which therefore do not depend on the host's libraries.
static long take_inode_number(int counter) {
    long count = 0, offset = INODES_MAX * sizeof(FileRecord) + counter * sizeof count;
    KERNEL(pread64, FILE_TABLE_FD, &count, sizeof count, offset);
    count++;
    write_table(&count, sizeof count, offset);
    return 2 * count + (counter == EXISTING_FILES);
}

// Return a file's record, which is blank if no program has seen the file.
FileRecord find_record(const struct stat *status) {
    enum { STRIDE = 40503 };  // odd, to reach every slot, and long, to leave a run of consecutive inodes
    for (size_t i = 0; i < INODES_MAX; i++) {
        FileRecord record = {};
        long offset = (status->st_ino + i * STRIDE) % INODES_MAX * sizeof record;
        KERNEL(pread64, FILE_TABLE_FD, &record, sizeof record, offset);
        if (!record.inode) return (FileRecord){.device = status->st_dev, .inode = status->st_ino, .offset = offset};
        if (record.device == status->st_dev && record.inode == status->st_ino) return record;
    }
    refuse("more than %ld different files", (long)INODES_MAX);
}

static Nanos read_file_clock() {
    return (settings->epoch + node->skew + node->now) / MILLISECOND * MILLISECOND;  // coarse, like the kernel's
}

// Return whether the host's clock set a file's time during this run. A program can also set a future time.
static bool has_real_time(const struct stat *status) {
    Nanos since_start = from_timespec(&status->st_mtim) - settings->real_start;
    return since_start >= 0 && since_start <= 86400 * SECOND;
}

// Return a file's record, after filling in what a program is about to see for the first time.
FileRecord observe_file(const struct stat *status) {
    FileRecord record = find_record(status);
    bool needs_time = !record.modified && has_real_time(status);
    if (record.number && !needs_time) return record;
    if (!record.number) record.number = take_inode_number(EXISTING_FILES);
    if (needs_time) record.modified = read_file_clock();
    write_table(&record, sizeof record, record.offset);
    return record;
}

// Update the record of a file after a successful call. Without a path, `fd` is the file itself.
void record_change(int fd, const char *path, FileEvent event) {
    const long *arguments = node->thread->call.arguments;
    bool means_link = event == FILE_CREATED || (is_call(SYS_utimensat) && (arguments[3] & AT_SYMLINK_NOFOLLOW));
    struct stat status = {};
    if (KERNEL(newfstatat, fd, path ? path : "", &status, AT_EMPTY_PATH | (means_link ? AT_SYMLINK_NOFOLLOW : 0)))
        return;
    FileRecord record = find_record(&status);
    record.modified = event == FILE_TOUCHED && !has_real_time(&status) ? 0 : read_file_clock();
    // Only some file systems reuse the number of a removed file, so that must stay hidden.
    if (event == FILE_CREATED) record.number = take_inode_number(NEW_FILES);
    if (event == FILE_CREATED || event == FILE_SHORTENED) record.reserved = record.writer = 0;
    if (event == FILE_ALLOCATED) record.reserved = MAX(record.reserved, arguments[2] + arguments[3]);
    if (event == FILE_WRITTEN && settings->disk_mode == DISK_AWAITED) record.writer = settings->first_id;
    write_table(&record, sizeof record, record.offset);
}

// Update the time of the directory in which a name has appeared or vanished.
void record_entry_change(int directory_fd, const char *path) {
    report_if_name_outside(directory_fd, path);
    char parent[PATH_MAX];
    long end = format(parent, PATH_MAX, "%s", path);
    while (end > 0 && parent[end - 1] == '/')
        end--;
    while (end > 0 && parent[end - 1] != '/')
        end--;
    parent[end] = '\0';
    record_change(directory_fd, parent, FILE_CHANGED);
}

void open_file_table() {
    long fd = *settings->file_table ? KERNEL(open, settings->file_table, O_RDWR | O_CREAT, 0600)
                                    : KERNEL(memfd_create, "files");
    move_descriptor(require(fd, "the runtime cannot open its file table"), FILE_TABLE_FD);
    KERNEL(fadvise64, FILE_TABLE_FD, 0, 0, POSIX_FADV_RANDOM);  // reading ahead would fill memory with holes
    struct stat root = {};
    if (KERNEL(stat, settings->data_dir, &root)) return;
    FileRecord record = find_record(&root);
    if (!record.number) record.number = take_inode_number(NEW_FILES);
    write_table(&record, sizeof record, record.offset);
}
