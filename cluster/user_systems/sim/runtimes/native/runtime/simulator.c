// The connection to the simulator: the tick/idle protocol of runtimes/process.py, and the program's standard streams.
#include "runtime.h"

// Move a standard stream to `private_fd`, and put one end of a new pipe in its place.
static void replace_by_pipe(int fd, int private_fd, int other_end_fd) {
    int ends[2] = {};
    require(KERNEL(pipe, ends), "the runtime cannot create a pipe");
    int own_end = fd == STDIN_FILENO ? 0 : 1;
    move_descriptor(fd, private_fd);
    move_descriptor(ends[own_end], fd);
    move_descriptor(ends[1 - own_end], other_end_fd);
}

// Give the program a pipe that stays empty. Polling the real one would show how fast the simulator reads it.
static void connect_output(Output *output, int fd, int private_fd, int reader_fd) {
    replace_by_pipe(fd, private_fd, reader_fd);
    struct stat status = {};
    KERNEL(fstat, fd, &status);
    output->inode = status.st_ino;
    output->device = status.st_dev;
    output->fd = private_fd;
}

// Take over the real stdin, and give the program a pipe that carries only its messages.
void connect_simulator() {
    replace_by_pipe(STDIN_FILENO, TICKS_FD, STDIN_WRITER_FD);
    KERNEL(fcntl, STDIN_WRITER_FD, F_SETFL, O_NONBLOCK);
    if (settings->logs_stdout)
        move_descriptor(KERNEL(open, "/dev/null", O_RDONLY), STDIN_FILENO);  // it gets no messages
    connect_output(&node->output, STDOUT_FILENO, STDOUT_FD, STDOUT_READER_FD);
    connect_output(&node->errors, STDERR_FILENO, STDERR_FD, STDERR_READER_FD);
}

void flush_output(Output *output) {
    for (long done = 0; done < output->size;) {
        long written = KERNEL(write, output->fd, output->bytes + done, output->size - done);
        if (written < 0 && written != -EINTR) exit_runtime();
        done += MAX(0, written);
    }
    output->size = 0;
}

// Buffer output until the turn ends. The simulator then wakes up once, and the program never sees a full pipe.
void write_output(Output *output, const char *bytes, long size) {
    while (size > 0) {
        if (output->size == OUTPUT_BYTES) flush_output(output);
        long part = MIN(size, OUTPUT_BYTES - output->size);
        memcpy(output->bytes + output->size, bytes, part);
        output->size += part;
        bytes += part;
        size -= part;
    }
}

static void flush_outputs() {
    flush_output(&node->errors);  // first, because a report on stdout ends the turn
    flush_output(&node->output);
}

// Send a report, whose body has the formatted JSON fields.
void report(const char *pattern, ...) {
    static const char start[] = "{\"dest\":\"clock\",\"body\":{";
    static char fields[4 * PATH_MAX];
    va_list values;
    va_start(values, pattern);
    long size = format_list(fields, sizeof fields, pattern, values);
    va_end(values);
    write_output(&node->output, start, sizeof start - 1);
    write_output(&node->output, fields, size);
    write_output(&node->output, "}}\n", 3);
}

// Kill all of the node's processes. The last report must say why.
[[noreturn]] void end_node() {
    flush_outputs();
    long own_id = KERNEL(getpid, 0);
    EACH_PROCESS (process) {
        if (process->real_id && process->real_id != own_id) KERNEL(kill, process->real_id, SIGKILL);
    }
    exit_runtime();
}

// End the run without a verdict. An error code instead could make a correct program fail.
[[noreturn]] void refuse(const char *pattern, ...) {
    char feature[200];
    va_list values;
    va_start(values, pattern);
    format_list(feature, sizeof feature, pattern, values);
    va_end(values);
    report("\"type\":\"refused\",\"feature\":\"%s\"", feature);
    end_node();
}

static long receive(char *buffer, long size) {
    long received;
    do {
        received = KERNEL(read, TICKS_FD, buffer, size);
    } while (received == -EINTR);
    if (received <= 0) end_node();
    return received;
}

// Hold the whole node until the simulator has responded to the last report.
void await_response() {
    flush_outputs();
    for (char byte = 0; byte != '\n';)
        receive(&byte, 1);
}

// Move messages into the program's stdin, as far as they fit. Return whether any did.
bool feed_stdin() {
    long size = node->input_end - node->input_start;
    long written = size ? KERNEL(write, STDIN_WRITER_FD, node->input + node->input_start, size) : 0;
    if (written <= 0) return false;
    node->input_start += written;
    if (written == size) node->input_start = node->input_end = 0;
    wake_io_waiters();
    return true;
}

// Receive input up to the end of the line that starts at `offset`, and return the offset after it.
static long receive_line(long offset) {
    do {
        if (offset == INPUT_BYTES_MAX) refuse("more than %ld MiB of unread input", (long)INPUT_BYTES_MAX >> 20);
        if (offset == node->input_end) node->input_end += receive(node->input + offset, INPUT_BYTES_MAX - offset);
        // cppcheck-suppress arrayIndexOutOfBoundsCond ; `refuse` does not return
    } while (node->input[offset++] != '\n');
    return offset;
}

// Follow an *instruction*: a line for the runtime itself. It is "!SETTING VALUE", "!signal NUMBER ID",
// "!list processes" or "!>PACKET".
static void follow_instruction(char *name) {
    char *arguments = name;
    while (*arguments != ' ')
        arguments++;
    *arguments++ = '\0';
    if (*name == '>') {
        receive_packet(name + 1, arguments);
    } else if (is_same_text(name, "signal")) {
        receive_signal(arguments);
    } else if (is_same_text(name, "list")) {
        send_process_files();
    } else {
        read_setting(name, arguments);
        wake_io_waiters();
    }
}

// Receive the line of the next tick. Before it, "@TOKEN" asks for a copy of the node.
static long receive_tick(long start) {
    for (;;) {
        long end = receive_line(start);
        const char *cursor = node->input + start;
        if (*cursor != '@') return end;
        node->input_end = start;  // the simulator sends nothing more until it has finished with this process
        offer_node_copy(take_number(&cursor));
    }
}

// Report that the node is idle, and return the time of the next tick.
Nanos await_tick(Nanos wake, bool is_interrupted) {
    long wake_us = wake == NEVER ? -1 : (wake + MICROSECOND - 1) / MICROSECOND;
    report("\"type\":\"idle\",\"wake\":%ld%s", wake_us, is_interrupted ? ",\"interrupted\":true" : "");
    flush_outputs();

    long tick_start = node->input_end;
    long tick_end = receive_tick(tick_start);
    const char *cursor = node->input + tick_start;
    Nanos time = take_number(&cursor) * MICROSECOND;
    long kept_end = tick_start;
    for (long lines = take_number(&cursor), start = tick_end; lines > 0; lines--) {
        long end = receive_line(start);
        if (node->input[start] == '!') {
            node->input[end - 1] = '\0';
            follow_instruction(node->input + start + 1);
        } else {
            memcpy(node->input + kept_end, node->input + start, end - start);
            kept_end += end - start;
        }
        start = end;
    }
    node->input_end = kept_end;
    return time;
}
