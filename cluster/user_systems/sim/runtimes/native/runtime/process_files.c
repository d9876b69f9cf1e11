// The files in /proc that describe a server's processes. Supervisors such as Patroni watch their children there.
#include "runtime.h"

enum { PROCESS_PAGES = 4096 };  // a real size would differ between runs

[[gnu::format(printf, 1, 2)]] static long open_text(const char *pattern, ...) {
    char text[400];
    va_list values;
    va_start(values, pattern);
    long size = format_list(text, sizeof text, pattern, values);
    va_end(values);
    long fd = KERNEL(memfd_create, "proc", MFD_CLOEXEC);
    KERNEL(pwrite64, fd, text, size, 0);
    return fd;
}

static long open_file_of(const Process *process, const char *file) {
    const Thread *main_thread = find_thread(process->id);
    const char *name = main_thread ? main_thread->name : "";
    const char *state = process->is_zombie ? "Z" : "S";
    if (process->is_stopped) state = "T";
    long id = process->id;
    long pages = PROCESS_PAGES;
    if (is_same_text(file, "/stat")) {
        return open_text(
            "%ld (%s) %s %ld %ld %ld 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0 %ld %ld %ld "
            "0 0 0 0 0 0 0 0 0 0 0 0 0 17 0 0 0 0 0 0 0 0 0 0 0 0 0 0\n",
            id, name, state, find_parent_id(process), (long)process->group, (long)process->session,
            (settings->uptime + process->start) / CLOCK_TICK, pages * PAGE_BYTES, pages);
    }
    if (is_same_text(file, "/statm")) return open_text("%ld %ld 0 0 0 0 0\n", pages, pages);
    if (is_same_text(file, "/comm")) return open_text("%s\n", name);
    if (!is_same_text(file, "/cmdline")) return -ENOENT;
    char path[40];
    format(path, sizeof path, "/proc/%ld/cmdline", (long)process->real_id);
    return process->is_zombie ? open_text("%s", "") : KERNEL(open, path, O_RDONLY | O_CLOEXEC);
}

// Open a file by its simulated path, or return -ENOENT.
long open_process_file(const char *path) {
    if (is_same_text(path, "/proc/stat")) {
        long boot_time = (settings->epoch + node->skew - settings->uptime) / SECOND;
        return open_text("cpu  0 0 0 0 0 0 0 0 0 0\ncpu0 0 0 0 0 0 0 0 0 0 0\nbtime %ld\n", boot_time);
    }
    if (is_same_text(path, "/proc/uptime")) {
        long hundredths = read_clock(CLOCK_BOOTTIME) / (SECOND / 100);
        return open_text("%ld.%ld%ld 0.00\n", hundredths / 100, hundredths / 10 % 10, hundredths % 10);
    }
    const char *file = skip_prefix(path, "/proc/self");
    if (file) return open_file_of(current_process(), file);
    file = skip_prefix(path, "/proc/");
    const Process *process = file && *file >= '1' && *file <= '9' ? find_process(take_number(&file)) : nullptr;
    return process ? open_file_of(process, file) : -ENOENT;
}

// Send the files from which the simulator builds an action's /proc (see sim/servers/actions.py).
void send_process_files() {
    static const char *const files[] = {"/stat", "/statm", "/comm", "/cmdline"};
    static char text[PAGE_BYTES];
    EACH_PROCESS (process) {
        for (size_t i = 0; process->id && i < LENGTH(files); i++) {
            long fd = open_file_of(process, files[i]);
            long size = KERNEL(read, fd, text, sizeof text);
            KERNEL(close, fd);
            send_payload(files[i], process->id, 0, text, MAX(0, size));
        }
    }
}

// Return whether this program is an action, and its server has such a process.
bool is_neighbor(int id) {
    char path[40], real[PATH_MAX];
    format(path, sizeof path, "/proc/%ld", (long)id);
    return !KERNEL(access, to_real_path(real, path), F_OK);
}
