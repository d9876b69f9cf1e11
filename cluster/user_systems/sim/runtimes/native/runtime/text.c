// The few string functions that the runtime needs in place of a C library.
#include "runtime.h"

// The compiler also calls the next two by itself, to copy and clear structures. Here, `target` may overlap the start
// of `source`.
void *memcpy(void *target, const void *source, size_t size) {
    void *cursor = target;
    __asm__ volatile("rep movsb" : "+D"(cursor), "+S"(source), "+c"(size) : : "memory");
    return target;
}

void *memset(void *target, int byte, size_t size) {
    void *cursor = target;
    __asm__ volatile("rep stosb" : "+D"(cursor), "+c"(size) : "a"(byte) : "memory");
    return target;
}

long text_length(const char *text) {
    long length = 0;
    while (text[length])
        length++;
    return length;
}

// Return the rest of `text` after `prefix`, or nullptr if it starts differently.
const char *skip_prefix(const char *text, const char *prefix) {
    while (*prefix) {
        if (*text++ != *prefix++) return nullptr;
    }
    return text;
}

bool is_same_text(const char *one, const char *other) {
    const char *rest = skip_prefix(one, other);
    return rest && !*rest;
}

// Return the next run of digits, and move the cursor past it.
long take_number(const char **cursor) {
    const char *text = *cursor;
    while (*text && (*text < '0' || *text > '9'))
        text++;
    unsigned long number = 0;
    while (*text >= '0' && *text <= '9')
        number = number * 10 + (*text++ - '0');
    *cursor = text;
    return number;
}

// Write a number backwards from `end`, and return its start.
static char *format_number(char *end, long number) {
    unsigned long rest = number < 0 ? -(unsigned long)number : (unsigned long)number;
    *--end = '\0';
    do {
        *--end = '0' + rest % 10;
        rest /= 10;
    } while (rest);
    if (number < 0) *--end = '-';
    return end;
}

// Format like vsnprintf, with only %s and %ld. Return the length of the result, which is truncated to fit.
long format_list(char *buffer, long size, const char *pattern, va_list values) {
    long length = 0;
    for (; *pattern; pattern++) {
        char scratch[24] = {*pattern};
        const char *piece = scratch;
        if (skip_prefix(pattern, "%s")) {
            piece = va_arg(values, const char *);
            pattern += 1;
        } else if (skip_prefix(pattern, "%ld")) {
            piece = format_number(scratch + sizeof scratch, va_arg(values, long));
            pattern += 2;
        }
        while (length < size - 1 && *piece)
            buffer[length++] = *piece++;
    }
    buffer[length] = '\0';
    return length;
}

long format(char *buffer, long size, const char *pattern, ...) {
    va_list values;
    va_start(values, pattern);
    long length = format_list(buffer, size, pattern, values);
    va_end(values);
    return length;
}

static const char BASE64_DIGITS[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

// Write bytes as base64, and return the end of the result.
char *encode_bytes(char *cursor, const char *bytes, long size) {
    for (long left = size; left > 0; left -= 3, bytes += 3) {
        unsigned group = 0;
        for (int i = 0; i < 3; i++)
            group = group << 8 | (i < left ? (unsigned char)bytes[i] : 0);
        for (int i = 0; i < 4; i++)
            *cursor++ = i <= left ? BASE64_DIGITS[group >> (18 - 6 * i) & 63] : '=';
    }
    return cursor;
}

// Encode a text, which can hold any bytes, for a report. Return `buffer`, which needs twice the text's room.
char *encode_base64(char *buffer, const char *text) {
    *encode_bytes(buffer, text, text_length(text)) = '\0';
    return buffer;
}

// Return the size of the result, which may overwrite `text`.
long decode_base64(char *bytes, const char *text) {
    static char values[UCHAR_MAX + 1];
    for (int i = 0; !values['/']; i++)  // the last digit
        values[(int)BASE64_DIGITS[i]] = i;
    long size = 0;
    for (unsigned group = 0, bits = 0; *text && *text != '='; text++) {
        group = group << 6 | values[(unsigned char)*text];
        bits += 6;
        if (bits < 8) continue;
        bits -= 8;
        bytes[size++] = group >> bits;
    }
    return size;
}
