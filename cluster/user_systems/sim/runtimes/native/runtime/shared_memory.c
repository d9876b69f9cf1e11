// System V shared memory, which PostgreSQL needs. A segment is a part of the node's state file, so it ends with the
// node, and no other node or run can see it. Its ID is its slot.
#include "runtime.h"

constexpr long SEGMENT_BYTES_MAX = 16L << 30;  // more than the simulated host's memory, and than the state itself

static long find_segment_offset(int id) {
    return (id + 1) * SEGMENT_BYTES_MAX;
}

static int count_attachments(int id) {
    int count = 0;
    EACH_PROCESS (process)
        count += process->segments[id] != nullptr;
    return count;
}

static Segment *find_segment(unsigned id) {
    if (id >= SHARED_SEGMENTS_MAX) return nullptr;
    Segment *segment = &node->segments[id];
    return segment->size && (!segment->is_removed || count_attachments(id)) ? segment : nullptr;
}

long emulate_shmget(key_t key, size_t size, int flags) {
    int vacant = -1;
    for (int id = SHARED_SEGMENTS_MAX - 1; id >= 0; id--) {
        const Segment *segment = find_segment(id);
        if (!segment) vacant = id;
        if (!segment || segment->is_removed || segment->key != key || key == IPC_PRIVATE) continue;
        if ((flags & IPC_CREAT) && (flags & IPC_EXCL)) return -EEXIST;
        return size > segment->size ? -EINVAL : id;
    }
    if (key != IPC_PRIVATE && !(flags & IPC_CREAT)) return -ENOENT;
    if (!size || size > SEGMENT_BYTES_MAX) return -EINVAL;
    if (vacant < 0) refuse("more than %ld shared memory segments", (long)SHARED_SEGMENTS_MAX);
    require(KERNEL(ftruncate, STATE_FD, find_segment_offset(SHARED_SEGMENTS_MAX)),
            "the limit on the file size is too low");
    KERNEL(fallocate, STATE_FD, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, find_segment_offset(vacant),
           SEGMENT_BYTES_MAX);
    node->segments[vacant] = (Segment){.key = key, .size = size};
    return vacant;
}

long emulate_shmat(int id, void *address, int flags) {
    const Segment *segment = find_segment(id);
    if (!segment) return -EINVAL;
    if (current_process()->segments[id]) refuse("a shared memory segment that one process attaches twice");
    long result = KERNEL(mmap, address, segment->size, PROT_READ | ((flags & SHM_RDONLY) ? 0 : PROT_WRITE),
                         MAP_SHARED | (address ? MAP_FIXED_NOREPLACE : 0), STATE_FD, find_segment_offset(id));
    if (result >= 0) current_process()->segments[id] = (void *)result;
    return result;
}

long emulate_shmdt(const void *address) {
    for (int id = 0; address && id < SHARED_SEGMENTS_MAX; id++) {
        if (current_process()->segments[id] != address) continue;
        current_process()->segments[id] = nullptr;
        return KERNEL(munmap, address, node->segments[id].size);
    }
    return -EINVAL;
}

long emulate_shmctl(int id, int command, struct shmid_ds *status) {
    if (command != IPC_RMID && command != IPC_STAT) refuse_option(command);
    Segment *segment = find_segment(id);
    if (!segment) return -EINVAL;
    if (command == IPC_RMID) segment->is_removed = true;
    if (command == IPC_STAT)
        *status = (struct shmid_ds){.shm_segsz = segment->size, .shm_nattch = count_attachments(id)};
    return 0;
}
