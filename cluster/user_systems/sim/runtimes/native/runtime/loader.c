// Loads a program as the kernel's exec would. Unlike LD_PRELOAD, this works for static programs and any C library,
// and the traps are in place before the program's first instruction.
#include <elf.h>

#include "runtime.h"

enum {
    SEGMENTS_MAX = 64,
    SCRIPT_LINE_BYTES = 256,  // like the next, the kernel's own limit
    SCRIPT_DEPTH_MAX = 5,
    SCRIPT_ARGUMENTS_MAX = 1 << 16,
    // The kernel limits arguments and variables to a quarter of the stack. Reserving all of that keeps the program's
    // stack addresses independent of their size.
    ARGUMENT_BYTES = STACK_BYTES / 4 + PATH_MAX,
};

typedef struct {
    Elf64_Ehdr header;
    Elf64_Phdr segments[SEGMENTS_MAX];
    char interpreter[PATH_MAX];  // the dynamic linker, if any
    long bias;                   // the difference between the loaded addresses and those in the file
    long segments_address;
} Image;

static Elf64_auxv_t auxiliary_vector[64];  // in which the kernel describes a program to its C library

static long round_to_page(long address) {
    return (address + PAGE_BYTES - 1) & -(long)PAGE_BYTES;
}

// Map zeroed memory at `address`, or anywhere if that is 0.
long map_memory(long address, long size) {
    int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | (address ? MAP_FIXED_NOREPLACE : 0);
    long start =
        require(KERNEL(mmap, address, size, PROT_READ | PROT_WRITE, flags, -1), "the runtime cannot map memory");
    KERNEL(madvise, start, size, MADV_NOHUGEPAGE);  // little of it is used, and clearing a huge page is slow
    return start;
}

static long read_image(int fd, Image *image) {
    memset(image, 0, sizeof *image);
    Elf64_Ehdr *header = &image->header;
    KERNEL(pread64, fd, header, sizeof *header, 0);
    if (!skip_prefix((char *)header->e_ident, ELFMAG)) return -ENOEXEC;
    if (header->e_machine != EM_X86_64 || header->e_ident[EI_CLASS] != ELFCLASS64) {
        refuse("a program that is not built for x86-64");
    }
    if ((header->e_type != ET_EXEC && header->e_type != ET_DYN) || header->e_phnum > SEGMENTS_MAX) return -ENOEXEC;
    KERNEL(pread64, fd, image->segments, header->e_phnum * sizeof(Elf64_Phdr), header->e_phoff);
    for (const Elf64_Phdr *each = image->segments; each < image->segments + header->e_phnum; each++) {
        if (each->p_type != PT_INTERP) continue;
        KERNEL(pread64, fd, image->interpreter, MIN(each->p_filesz, PATH_MAX - 1), each->p_offset);
        return KERNEL(access, image->interpreter, X_OK);
    }
    return 0;
}

static void map_segment(int fd, const Elf64_Phdr *segment, long bias) {
    long padding = segment->p_vaddr % PAGE_BYTES;
    long start = bias + segment->p_vaddr - padding;
    long file_end = start + padding + segment->p_filesz;
    if (segment->p_filesz) {
        require(KERNEL(mmap, start, file_end - start, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_FIXED, fd,
                       segment->p_offset - padding),
                "the program is damaged");
    }
    // Variables that start as zero share a page with the end of the file's data.
    if (segment->p_memsz > segment->p_filesz) memset((void *)file_end, 0, round_to_page(file_end) - file_end);
    int protection = PROT_READ;
    if (segment->p_flags & PF_W) protection |= PROT_WRITE;
    if (segment->p_flags & PF_X) protection |= PROT_EXEC;
    require(KERNEL(mprotect, start, padding + segment->p_memsz, protection), "the program's code cannot be mapped");
}

// Load an ELF file. If it is relocatable, put it at `address`, or anywhere if that is 0.
static void load_image(const char *path, long address, Image *image) {
    int fd = require(KERNEL(open, path, O_RDONLY), "the program cannot be read");
    require(read_image(fd, image), "the program is damaged");
    const Elf64_Phdr *end = image->segments + image->header.e_phnum;
    unsigned long lowest = ULONG_MAX;
    unsigned long highest = 0;
    unsigned long alignment = PAGE_BYTES;
    for (const Elf64_Phdr *each = image->segments; each < end; each++) {
        if (each->p_type != PT_LOAD) continue;
        lowest = MIN(lowest, each->p_vaddr - each->p_vaddr % PAGE_BYTES);
        highest = MAX(highest, each->p_vaddr + each->p_memsz);
        alignment = MAX(alignment, each->p_align);
    }
    image->bias = map_memory(image->header.e_type == ET_DYN ? address & -alignment : lowest, highest - lowest) - lowest;
    for (const Elf64_Phdr *each = image->segments; each < end; each++) {
        if (each->p_type != PT_LOAD) continue;
        map_segment(fd, each, image->bias);
        unsigned long offset = image->header.e_phoff - each->p_offset;
        if (offset < each->p_filesz) image->segments_address = image->bias + each->p_vaddr + offset;
    }
    patch_go_select(fd, image->bias + lowest);
    KERNEL(close, fd);
}

static long count_words(char **words) {
    long count = 0;
    while (words && words[count])
        count++;
    return count;
}

// Copy words to `*texts`, and their addresses to `table`. Return the place after the table's final null pointer.
static long *copy_words(long *table, char **words, char **texts) {
    for (; *words; words++) {
        long size = text_length(*words) + 1;
        *table++ = (long)memcpy(*texts, *words, size);
        *texts += size;
    }
    return table + 1;
}

static void describe_program(const Elf64_auxv_t *real, const Image *program, long linker_bias) {
    char *random_bytes = (char *)STACK_ADDRESS + STACK_BYTES + ARGUMENT_BYTES - 16;
    fill_random(random_bytes, 16);
    char *command = memcpy(random_bytes - PATH_MAX, current_process()->command, PATH_MAX);
    const Elf64_auxv_t replaced[] = {
        {AT_PHDR, {program->segments_address}},
        {AT_PHNUM, {program->header.e_phnum}},
        {AT_ENTRY, {program->bias + program->header.e_entry}},
        {AT_SYSINFO_EHDR, {map_vdso()}},
        {AT_BASE, {linker_bias}},
        {AT_RANDOM, {(long)random_bytes}},
        {AT_EXECFN, {(long)command}},
    };
    for (Elf64_auxv_t *target = auxiliary_vector; real->a_type != AT_NULL; real++) {
        *target = *real;
        for (size_t i = 0; i < LENGTH(replaced); i++) {
            if (replaced[i].a_type == real->a_type) *target = replaced[i];
        }
        target++;
    }
}

long copy_auxiliary_vector(void *buffer, size_t size) {
    memcpy(buffer, auxiliary_vector, MIN(size, sizeof auxiliary_vector));
    return sizeof auxiliary_vector;
}

// Return the top of the main thread's stack, above which the arguments belong.
static long *map_stack(const Image *program) {
    int protection = PROT_READ | PROT_WRITE;
    for (const Elf64_Phdr *each = program->segments; each < program->segments + program->header.e_phnum; each++) {
        if (each->p_type == PT_GNU_STACK && (each->p_flags & PF_X)) protection |= PROT_EXEC;
    }
    // It is too large to grow, but the dynamic linker needs that flag to make it executable for a library.
    int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE | MAP_GROWSDOWN;
    require(KERNEL(mmap, STACK_ADDRESS, STACK_BYTES, protection, flags, -1), "the stack cannot be mapped");
    KERNEL(madvise, STACK_ADDRESS, STACK_BYTES, MADV_NOHUGEPAGE);
    // glibc finds the stack's bounds from the mapping in which the arguments begin, so their room is a separate one.
    return (long *)(map_memory(STACK_ADDRESS + STACK_BYTES, ARGUMENT_BYTES) - PAGE_BYTES);
}

[[noreturn]] void run_program(char **arguments, char **environment) {
    Image program;
    Image linker = {};
    load_image(current_process()->executable, PROGRAM_ADDRESS, &program);
    if (*program.interpreter) load_image(program.interpreter, 0, &linker);
    const Image *first = *program.interpreter ? &linker : &program;

    long *stack = map_stack(&program);
    long variable_count = count_words(environment);
    stack[0] = count_words(arguments);
    char *texts = (char *)(stack + stack[0] + variable_count) + PAGE_BYTES / 2;  // room for the auxiliary vector
    long *table = copy_words(stack + 1, arguments, &texts);
    table = copy_words(table, environment, &texts);
    describe_program((Elf64_auxv_t *)(environment + variable_count + 1), &program, linker.bias);
    copy_auxiliary_vector(table, sizeof auxiliary_vector);
    // A C library expects %rdx to be a function to call at exit, or nullptr.
    __asm__ volatile("mov %0, %%rsp; jmp *%1"
                     :
                     : "r"(stack), "r"(first->bias + first->header.e_entry), "d"(0L)
                     : "memory");
    __builtin_unreachable();
}

static char *skip_blanks(char *text) {
    while (*text == ' ' || *text == '\t')
        text++;
    return text;
}

// Return the arguments for a script's interpreter: the one or two words of its #! line, its path, and the others.
static char **add_interpreter(char *line, char *path, char **arguments) {
    // The words end at the end of this array, so that a script's interpreter can be a script too.
    static char *words[SCRIPT_ARGUMENTS_MAX + 2 * SCRIPT_DEPTH_MAX + 2];
    long count = MAX(1, count_words(arguments));
    if (count > SCRIPT_ARGUMENTS_MAX) refuse("a script with more than %ld arguments", (long)SCRIPT_ARGUMENTS_MAX);
    char **first = words + LENGTH(words) - 1 - count;
    memcpy(first + 1, arguments + 1, (count - 1) * sizeof *words);
    *first = path;

    char *interpreter = skip_blanks(line + 2);
    char *end = interpreter;
    while (*end && *end != '\n')
        end++;
    while (end > interpreter && (end[-1] == ' ' || end[-1] == '\t'))
        end--;
    *end = '\0';
    char *option = interpreter;
    while (*option && *option != ' ' && *option != '\t')
        option++;
    if (*option) {
        *option = '\0';
        *--first = skip_blanks(option + 1);
    }
    *--first = interpreter;
    return first;
}

static long open_executable(const char *path) {
    char buffer[PATH_MAX];
    const char *real_path = to_real_path(buffer, path);
    struct stat status = {};
    long error = KERNEL(stat, real_path, &status);
    if (error) return error;
    if (!S_ISREG(status.st_mode) || KERNEL(access, real_path, X_OK)) return -EACCES;
    if (!status.st_nlink) refuse("an executable without a path");  // the next runtime could not open it
    if ((status.st_mode & S_ISUID) && status.st_uid != KERNEL(geteuid, 0)) refuse("a setuid program");
    return KERNEL(open, real_path, O_RDONLY | O_CLOEXEC);
}

// Replace this process by a new runtime, which will load the file. The caller can only receive an error before that.
static long execute_image(int fd, char **arguments, char **environment) {
    Image image;
    long error = read_image(fd, &image);
    if (error) return error;
    char *executable = current_process()->executable;
    char previous[PATH_MAX];
    memcpy(previous, executable, PATH_MAX);
    read_descriptor_path(executable, fd);
    error = KERNEL(execve, "/proc/self/exe", arguments, environment);
    memcpy(executable, previous, PATH_MAX);
    return error;
}

long emulate_execve(char *path, char **arguments, char **environment) {
    char lines[SCRIPT_DEPTH_MAX][SCRIPT_LINE_BYTES] = {};
    format(current_process()->command, PATH_MAX, "%s", path);
    for (int depth = 0; depth < SCRIPT_DEPTH_MAX; depth++) {
        long fd = open_executable(path);
        if (fd < 0) return fd;
        report_import(fd);
        KERNEL(read, fd, lines[depth], SCRIPT_LINE_BYTES - 1);
        long error = skip_prefix(lines[depth], "#!") ? 0 : execute_image(fd, arguments, environment);
        KERNEL(close, fd);
        if (error) return error;
        arguments = add_interpreter(lines[depth], path, arguments);
        path = arguments[0];
    }
    return -ELOOP;
}

// The real heap would follow the runtime, whose size depends on the compiler.
long emulate_brk(long end) {
    Process *process = current_process();
    if (end < HEAP_ADDRESS || end >= STACK_ADDRESS) return process->heap_end;
    long mapped_end = round_to_page(process->heap_end);
    long growth = round_to_page(end) - mapped_end;
    int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED;
    if (growth < 0) KERNEL(munmap, mapped_end + growth, -growth);
    if (growth <= 0 || KERNEL(mmap, mapped_end, growth, PROT_READ | PROT_WRITE, flags, -1) >= 0)
        process->heap_end = end;
    return process->heap_end;
}
