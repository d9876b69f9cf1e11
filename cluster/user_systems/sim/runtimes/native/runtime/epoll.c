// epoll for simulated sockets. Each set is also a real one, in which the kernel watches all other descriptors.
#include "runtime.h"

#define EACH_WATCH(each) for (Watch *each = node->watches; each < node->watches + node->watch_slots; each++)

static bool is_same_descriptor(Descriptor one, Descriptor other) {
    return one.kind == other.kind && one.index == other.index;
}

long emulate_epoll_create() {
    long fd = forward_call();
    if (fd < 0 || !has_network()) return fd;
    int slot = 0;
    while (slot < EPOLL_SETS_MAX && node->epoll_sets[slot].references)
        slot++;
    if (slot == EPOLL_SETS_MAX) refuse("more than %ld epoll sets", (long)EPOLL_SETS_MAX);
    attach_descriptor(fd, (Descriptor){FD_EPOLL, slot});
    return fd;
}

// Forget a socket or a set that has been closed.
void remove_watches(Descriptor closed) {
    EACH_WATCH (watch) {
        if (is_same_descriptor(watch->set, closed) || is_same_descriptor(watch->target, closed)) *watch = (Watch){};
    }
}

static void trigger_watch(Watch *watch) {
    if (!watch->queue_position) watch->queue_position = ++node->next_queue_position;
    trigger_watches(watch->set, READABLE);
}

void trigger_watches(Descriptor target, int events) {
    EACH_WATCH (watch) {
        if (is_same_descriptor(watch->target, target) && (watch->event.events & events)) trigger_watch(watch);
    }
}

// Return the watch of a set that has been ready longest, or nullptr. Unqueue those that are no longer ready.
static Watch *find_ready_watch(Descriptor set) {
    Watch *first = nullptr;
    EACH_WATCH (watch) {
        if (!watch->queue_position || !is_same_descriptor(watch->set, set)) continue;
        if (!(poll_emulated(watch->target) & watch->event.events)) {
            watch->queue_position = 0;
        } else if (!first || watch->queue_position < first->queue_position) {
            first = watch;
        }
    }
    return first;
}

// Return the events of a descriptor that the kernel does not know about.
int poll_emulated(Descriptor descriptor) {
    if (descriptor.kind == FD_SOCKET) return poll_socket(&node->sockets[descriptor.index]);
    return descriptor.kind == FD_EPOLL && find_ready_watch(descriptor) ? READABLE : 0;
}

// Return the watch with this key, or else a free one.
static Watch *find_watch(Descriptor set, Descriptor target, int fd) {
    Watch *vacant = nullptr;
    EACH_WATCH (watch) {
        bool is_match = is_same_descriptor(watch->set, set) && is_same_descriptor(watch->target, target);
        if (is_match && watch->fd == fd) return watch;
        if (!vacant && !watch->set.kind) vacant = watch;
    }
    if (!vacant && node->watch_slots == WATCHES_MAX) refuse("more than %ld sockets in epoll sets", (long)WATCHES_MAX);
    return vacant ? vacant : &node->watches[node->watch_slots++];
}

long emulate_epoll_ctl(int set_fd, int operation, int fd, const struct epoll_event *event) {
    Descriptor set = find_descriptor(set_fd);
    Descriptor target = find_descriptor(fd);
    if (set.kind != FD_EPOLL || target.kind != FD_SOCKET) {
        long error = forward_and_wake();
        if (error || target.kind != FD_EPOLL) return error;  // an inner set can hold both kinds of descriptor
    }
    if (operation != EPOLL_CTL_ADD && operation != EPOLL_CTL_MOD && operation != EPOLL_CTL_DEL) return -EINVAL;
    Watch *watch = find_watch(set, target, fd);
    if (operation == EPOLL_CTL_ADD && watch->set.kind) return -EEXIST;
    if (operation != EPOLL_CTL_ADD && !watch->set.kind) return -ENOENT;
    if (operation == EPOLL_CTL_DEL) {
        *watch = (Watch){};
        return 0;
    }
    *watch = (Watch){set, target, fd, *event, watch->queue_position};
    watch->event.events |= EPOLLERR | EPOLLHUP;
    if (poll_emulated(target) & watch->event.events) {
        trigger_watch(watch);
        wake_io_waiters();
    }
    return 0;
}

static long collect_emulated(Descriptor set, struct epoll_event *events, long room) {
    long count = 0;
    long last_position = node->next_queue_position;
    for (Watch *watch; count < room && (watch = find_ready_watch(set)) && watch->queue_position <= last_position;) {
        events[count++] = (struct epoll_event){poll_emulated(watch->target) & watch->event.events, watch->event.data};
        watch->queue_position = (watch->event.events & EPOLLET) ? 0 : ++node->next_queue_position;
        if (watch->event.events & EPOLLONESHOT) watch->event.events = 0;
    }
    return count;
}

// Do what epoll_wait does without a timeout.
long collect_events(int fd, struct epoll_event *events, int room) {
    Descriptor set = find_descriptor(fd);
    if (set.kind != FD_EPOLL || room <= 0) return KERNEL(epoll_wait, fd, events, room);
    // If the events do not all fit, the two kinds take turns.
    bool *is_kernel_first = &node->epoll_sets[set.index].is_kernel_first;
    long count = *is_kernel_first ? 0 : collect_emulated(set, events, room);
    long real_count = count < room ? KERNEL(epoll_wait, fd, events + count, room - count) : 0;
    if (real_count < 0) return real_count;
    count += real_count;
    if (*is_kernel_first) count += collect_emulated(set, events + count, room - count);
    *is_kernel_first ^= count == room;
    return count;
}
