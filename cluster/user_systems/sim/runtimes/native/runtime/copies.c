// Lets the simulator copy an idle node. Each real process connects to it, and makes the system calls that it requests,
// such as a fork. All decisions are in native/copying/, which has the same layouts and numbers.
//
// Invariant: the node's state is not changed while it is being copied, and the original then continues as before.
#include <linux/futex.h>

#include "runtime.h"

enum { CONTROL_FD = DESCRIPTORS_MAX - 1, PASSED_FD = DESCRIPTORS_MAX - 2 };
enum { FORK_REQUEST = -1, SEND_REQUEST = -2, RESUME_REQUEST = -3 };  // in place of a system call's number

// It is not on the stack, where a program could later see its remains in a signal frame.
static struct {
    long number;
    long arguments[ARGUMENTS_MAX];
    char data[PATH_MAX];
} copy_request;

typedef struct {
    struct cmsghdr header;
    int fd;
} Attachment;

static void respond(long result, int attached_fd) {
    Attachment attachment = {{CMSG_LEN(sizeof(int)), SOL_SOCKET, SCM_RIGHTS}, attached_fd};
    struct msghdr message = {.msg_iov = &(struct iovec){&result, sizeof result}, .msg_iovlen = 1};
    if (attached_fd >= 0) {
        message.msg_control = &attachment;
        message.msg_controllen = sizeof attachment;
    }
    KERNEL(sendmsg, CONTROL_FD, &message, MSG_NOSIGNAL);
}

// Return false once the simulator has closed the connection. A descriptor that comes along becomes PASSED_FD.
static bool receive_request() {
    Attachment attachment = {.fd = -1};
    struct msghdr message = {
        .msg_iov = &(struct iovec){&copy_request, sizeof copy_request},
        .msg_iovlen = 1,
        .msg_control = &attachment,
        .msg_controllen = sizeof attachment,
    };
    long size;
    do {
        size = KERNEL(recvmsg, CONTROL_FD, &message, 0);
    } while (size == -EINTR);
    if (attachment.fd >= 0) move_descriptor(attachment.fd, PASSED_FD);
    return size > 0;
}

// The child responds on the passed connection, with its ID.
static long fork_onto_connection() {
    long child_id = KERNEL(clone, SIGCHLD);
    if (child_id) {
        KERNEL(close, PASSED_FD);
        return child_id;
    }
    move_descriptor(PASSED_FD, CONTROL_FD);
    return KERNEL(getpid, 0);
}

static void identify_output(Output *output, int reader_fd) {
    struct stat status = {};
    KERNEL(fstat, reader_fd, &status);
    output->inode = status.st_ino;
}

// Take the original's place in the copied state.
static void resume_copy(Process *own) {
    settings->simulator_pid = copy_request.arguments[0];
    identify_output(&node->output, STDOUT_READER_FD);
    identify_output(&node->errors, STDERR_READER_FD);
    if (own) trap_system_calls(own);
}

// Return in the original once the simulator has finished with it, and in each copy once that is complete. `token` names
// the simulator's socket. `own` is nullptr for a process that has already exited in the simulation.
static void serve_simulator(Process *own, int token, long process_count) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    long length = 1 + format(address.sun_path + 1, sizeof address.sun_path - 1, "faultline-copy-%ld", (long)token);
    long original_id = KERNEL(getpid, 0);
    move_descriptor(KERNEL(socket, AF_UNIX, SOCK_SEQPACKET), CONTROL_FD);
    KERNEL(connect, CONTROL_FD, &address, offsetof(struct sockaddr_un, sun_path) + length);
    respond((long)copy_request.data, -1);
    respond(process_count, -1);
    while (receive_request()) {
        const long *values = copy_request.arguments;
        if (copy_request.number == RESUME_REQUEST) {
            resume_copy(own);
            respond(0, -1);
            KERNEL(close, CONTROL_FD);
            return;
        }
        if (copy_request.number == FORK_REQUEST) {
            respond(fork_onto_connection(), -1);
        } else if (copy_request.number == SEND_REQUEST) {
            respond(0, values[0]);
        } else {
            respond(call_kernel(copy_request.number, values[0], values[1], values[2], values[3], values[4], values[5]),
                    -1);
        }
    }
    if (KERNEL(getpid, 0) != original_id) exit_runtime();
    KERNEL(close_range, PASSED_FD, CONTROL_FD, 0);
}

// A process that waits for its turn calls this if it gets a token instead.
void offer_own_copy(Process *own, int token) {
    serve_simulator(own, token, 0);
}

// The process that waits for the next tick calls this. It announces how many processes connect, or -1 if one cannot.
void offer_node_copy(int token) {
    long real_id = KERNEL(getpid, 0);
    Process *own = nullptr;
    long count = 1;
    bool can_copy = true;
    EACH_PROCESS (process) {
        if (process->real_id == real_id) own = process;
        count += process->real_id && process->real_id != real_id;
        can_copy &= !process->is_suspended;  // the kernel holds it in vfork
    }
    EACH_PROCESS (process) {
        if (!can_copy || !process->real_id || process == own) continue;
        __atomic_store_n(&process->has_turn, token, __ATOMIC_SEQ_CST);
        KERNEL(futex, &process->has_turn, FUTEX_WAKE, 1);
    }
    serve_simulator(own, token, can_copy ? count : -1);
}
