// Translates paths. A *mount* replaces the start of an absolute path, so that the data directory has the same name in
// every run, and /proc and /sys describe the simulated host. The first match counts. Buffers have PATH_MAX bytes.
#include "runtime.h"

[[noreturn]] static void refuse_long_path() {
    refuse("a path that has %ld or more bytes when it is resolved", (long)PATH_MAX);
}

// Return the length of the result. `start` may be `buffer`. A truncated path would name another file.
static long join_path(char *buffer, const char *start, const char *rest) {
    if (text_length(start) + text_length(rest) >= PATH_MAX) refuse_long_path();
    return format(buffer, PATH_MAX, "%s%s", start, rest);
}

// Return "" for the directory itself, "/NAME" for a path below it, and otherwise nullptr.
static const char *skip_directory(const char *path, const char *directory) {
    const char *rest = *directory ? skip_prefix(path, directory) : nullptr;
    return rest && (*rest == '/' || !*rest) ? rest : nullptr;
}

// A server's new temporary files go to a mount, so that the next run does not find them. The user's stay in place.
static bool is_users_temporary_file(const Mount *mount, const char *path) {
    if (!is_same_text(mount->simulated, "/tmp") && !is_same_text(mount->simulated, "/dev/shm")) return false;
    const char *end = skip_prefix(skip_prefix(path, mount->simulated), "/");
    if (!end || !*end || *end == '/' || skip_directory(end, ".")) return false;
    while (*end && *end != '/')
        end++;
    char top[PATH_MAX];
    format(top, MIN(end - path + 1, PATH_MAX), "%s", path);
    return !KERNEL(access, top, F_OK);
}

const char *to_real_path(char *buffer, const char *path) {
    if (!path || *path != '/') return path;
    if (text_length(path) >= PATH_MAX) return path;  // the kernel rejects it
    while (path[1] == '/')
        path++;
    char alias[PATH_MAX];
    format(alias, PATH_MAX, "/proc/%ld", (long)current_process()->id);
    const char *own_file = skip_directory(path, alias);
    if (own_file) join_path(alias, "/proc/self", own_file);
    const char *name = own_file ? alias : path;
    if (is_same_text(name, "/proc/self/exe")) return current_process()->executable;  // the real one is the runtime
    for (const Mount *mount = settings->mounts; mount < settings->mounts + settings->mount_count; mount++) {
        const char *rest = skip_directory(name, mount->simulated);
        if (!rest || is_users_temporary_file(mount, name)) continue;
        join_path(buffer, mount->real, rest);
        return buffer;
    }
    return path;
}

// Return the length of the result.
long to_simulated_path(char *buffer, const char *path) {
    for (const Mount *mount = settings->mounts; mount < settings->mounts + settings->mount_count; mount++) {
        const char *rest = skip_directory(path, mount->real);
        if (rest) return join_path(buffer, mount->simulated, rest);
    }
    return format(buffer, PATH_MAX, "%s", path);
}

bool is_kernel_path(const char *path) {
    return skip_prefix(path, "/proc/") || skip_prefix(path, "/sys/");
}

// Return whether a real path is in the simulated /proc or /sys. All runs share those files, so none may change them.
bool is_host_file(const char *path) {
    char simulated[PATH_MAX];
    to_simulated_path(simulated, path);
    return is_kernel_path(simulated) && !is_kernel_path(path);
}

// Open a file that the shared /proc and /sys do not have, or report it as missing.
long open_missing_file(const char *path) {
    char simulated[PATH_MAX];
    char encoded[2 * PATH_MAX];
    to_simulated_path(simulated, path);
    long fd = has_network() ? open_process_file(simulated) : -ENOENT;
    if (fd == -ENOENT) report("\"type\":\"missing\",\"paths\":[\"%s\"]", encode_base64(encoded, simulated));
    return fd;
}

void read_descriptor_path(char *buffer, int fd) {
    char link[40];
    format(link, sizeof link, "/proc/self/fd/%ld", (long)fd);
    long length = KERNEL(readlink, link, buffer, PATH_MAX - 1);
    if (length == -ENAMETOOLONG) refuse_long_path();
    buffer[MAX(0, length)] = '\0';
}

bool to_place(char *place, const char *real_path) {
    const char *rest = skip_directory(real_path, settings->data_dir);
    if (rest) format(place, PATH_MAX, "%s", *rest ? rest + 1 : ".");
    return rest != nullptr;
}

// Find the *place* of an open file, which is its path from the data directory. Return false if it is elsewhere.
bool locate_descriptor(char *place, int fd) {
    char path[PATH_MAX];
    read_descriptor_path(path, fd);
    return to_place(place, path);
}

// Find the real path of a directory entry, which need not exist. The kernel resolves the links and dots in its parent.
bool resolve_entry(char *result, int directory_fd, const char *path) {
    char name[sizeof "/" + NAME_MAX];
    long end = format(result, PATH_MAX, "%s", path);
    if (path[end]) return false;  // too long, so the caller's system call fails
    while (end > 1 && result[end - 1] == '/')
        result[--end] = '\0';
    while (end > 0 && result[end - 1] != '/')
        end--;
    if (text_length(result + end) > NAME_MAX) return false;
    format(name, sizeof name, "/%s", result + end);
    result[end] = '\0';
    long fd = KERNEL(openat, directory_fd, end ? result : ".", O_PATH | O_DIRECTORY);
    if (fd < 0) return false;
    read_descriptor_path(result, fd);
    KERNEL(close, fd);
    join_path(result, result, name);
    return !is_same_text(name, "/..");
}

bool locate_entry(char *place, int directory_fd, const char *path) {
    char real_path[PATH_MAX];
    return resolve_entry(real_path, directory_fd, path) && to_place(place, real_path);
}

// Report a server's writable file that no mount covers. The next run would find it, and a power loss spares it.
void report_if_outside(int fd) {
    char real[PATH_MAX], simulated[PATH_MAX], encoded[2 * PATH_MAX];
    read_descriptor_path(real, fd);
    to_simulated_path(simulated, real);
    struct stat status = {};
    KERNEL(fstat, fd, &status);
    if (!S_ISREG(status.st_mode) || !status.st_nlink || !is_same_text(real, simulated)) return;
    report("\"type\":\"unsimulated\",\"paths\":[\"%s\"]", encode_base64(encoded, real));
}

// Report that a server has added or removed a name that no mount covers. A copy of its run would find that change.
void report_if_name_outside(int directory_fd, const char *path) {
    char real[PATH_MAX], simulated[PATH_MAX];
    if (!has_network() || !resolve_entry(real, directory_fd, path)) return;
    to_simulated_path(simulated, real);
    if (is_same_text(real, simulated)) report("\"type\":\"outside_name\"");
}

long emulate_readlinkat(int directory_fd, const char *path, char *buffer, int size) {
    char target[PATH_MAX];
    char simulated[PATH_MAX];
    if (size <= 0) return -EINVAL;
    bool is_executable_link = path == current_process()->executable;
    long length = is_executable_link ? format(target, PATH_MAX, "%s", path)
                                     : KERNEL(readlinkat, directory_fd, path, target, PATH_MAX - 1);
    if (length < 0) return length;
    target[length] = '\0';
    length = to_simulated_path(simulated, target);
    memcpy(buffer, simulated, MIN(length, size));
    return MIN(length, size);
}

long emulate_readlink(const char *path, char *buffer, int size) {
    return emulate_readlinkat(AT_FDCWD, path, buffer, size);
}

long emulate_getcwd(char *buffer, size_t size) {
    char real[PATH_MAX] = "";
    char simulated[PATH_MAX];
    long result = KERNEL(getcwd, real, PATH_MAX);
    if (result < 0) return result;
    size_t needed = to_simulated_path(simulated, real) + 1;
    if (needed > size) return -ERANGE;
    memcpy(buffer, simulated, needed);
    return needed;
}
