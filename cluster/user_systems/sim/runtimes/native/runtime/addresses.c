// Converts socket addresses, and allocates ports. As under `faultline own`, all nodes have the same IP addresses.
#include "runtime.h"

enum { PATH_OFFSET = offsetof(struct sockaddr_un, sun_path), MAPPED_IPV4_PREFIX = 0xffff, SHORTEST_IPV6_BYTES = 24 };

static long read_ipv4(uint32_t bytes) {
    uint32_t host = __builtin_bswap32(bytes);
    if (IN_MULTICAST(host) || host == INADDR_BROADCAST) refuse("multicast or broadcast");
    return host == ANY_IPV4 || host >> 24 == IN_LOOPBACKNET || host == PRIVATE_HOST ? host : FOREIGN_HOST;
}

static long read_ipv6(const uint32_t *words) {
    if (words[0] || words[1]) return FOREIGN_HOST;
    if (__builtin_bswap32(words[2]) == MAPPED_IPV4_PREFIX) return read_ipv4(words[3]);
    if (words[2] || __builtin_bswap32(words[3]) > 1) return FOREIGN_HOST;
    return words[3] ? LOOPBACK_IPV6 : ANY_HOST;
}

// Copy the path of a Unix socket, which needs no final NUL. An abstract name gives "".
void read_socket_path(char *path, const struct sockaddr *name, socklen_t size) {
    format(path, MIN(size - PATH_OFFSET + 1, SOCKET_PATH_BYTES), "%s", ((const struct sockaddr_un *)name)->sun_path);
}

// A Unix socket's address is a hash of its absolute path or its abstract name.
static Address read_unix_address(const struct sockaddr *name, socklen_t size) {
    if (size <= PATH_OFFSET || size > sizeof(struct sockaddr_un)) return -EINVAL;
    char path[SOCKET_PATH_BYTES];
    char text[PATH_MAX] = "";
    read_socket_path(path, name, size);
    long length = size - PATH_OFFSET;
    if (*path) {
        char real[PATH_MAX];
        if (!resolve_entry(real, AT_FDCWD, to_real_path(text, path))) return -ENOENT;
        length = to_simulated_path(text, real);
    } else {
        memcpy(text, (const char *)name + PATH_OFFSET, length);
    }
    uint64_t hash = 0;
    for (long i = 0; i < length; i++)
        hash = next_random(&(uint64_t){hash + text[i]});
    return to_address(FIRST_UNIX_HOST + (uint32_t)hash, 1);
}

// Return the address that a program has passed, or an error.
Address read_address(const Socket *socket, const struct sockaddr *name, socklen_t size) {
    if (socket->family == AF_UNIX) return read_unix_address(name, size);
    const struct sockaddr_in *ipv4 = (const void *)name;
    const struct sockaddr_in6 *ipv6 = (const void *)name;
    if (size < sizeof *ipv4) return -EINVAL;
    int port = __builtin_bswap16(ipv4->sin_port);
    if (name->sa_family == AF_INET && (socket->family == AF_INET || socket->type == SOCK_DGRAM)) {
        return to_address(read_ipv4(ipv4->sin_addr.s_addr), port);
    }
    if (socket->family == AF_INET6 && size < SHORTEST_IPV6_BYTES) return -EINVAL;
    if (name->sa_family != socket->family) return -EAFNOSUPPORT;
    long host = read_ipv6(ipv6->sin6_addr.s6_addr32);
    if (socket->options[IPV6_ONLY].number && host != LOOPBACK_IPV6) host = host == ANY_HOST ? ANY_IPV6 : FOREIGN_HOST;
    return to_address(host, port);
}

// Read the address of a receiver, in which a wildcard means the loopback interface.
Address read_destination(const Socket *socket, const struct sockaddr *name, socklen_t size) {
    Address address = read_address(socket, name, size);
    long host = host_of(address);
    if (host == ANY_IPV4) return to_address(INADDR_LOOPBACK, port_of(address));
    if (host == ANY_HOST || host == ANY_IPV6) return to_address(LOOPBACK_IPV6, port_of(address));
    return host == FOREIGN_HOST ? -ENETUNREACH : address;
}

// Return the address that the receiver of a socket's packets sees.
Address find_source(const Socket *socket, Address destination) {
    if (host_of(socket->local) > ANY_IPV6 || socket->family == AF_UNIX) return socket->local;
    long host = host_of(destination);
    return to_address(host >> 24 == IN_LOOPBACKNET ? INADDR_LOOPBACK : host, port_of(socket->local));
}

void write_address(const Socket *socket, Address address, struct sockaddr *name, socklen_t *size) {
    if (!name) return;
    union {
        struct sockaddr_in ipv4;
        struct sockaddr_in6 ipv6;
        struct sockaddr_un file;
        struct sockaddr_nl netlink;
    } full;
    memset(&full, 0, sizeof full);
    full.file.sun_family = socket->family;
    long host = host_of(address);
    socklen_t full_size = PATH_OFFSET;
    if (socket->family == AF_INET) {
        full.ipv4.sin_port = __builtin_bswap16(port_of(address));
        full.ipv4.sin_addr.s_addr = __builtin_bswap32(host);
        full_size = sizeof full.ipv4;
    } else if (socket->family == AF_INET6) {
        bool is_ipv4 = host == ANY_IPV4 || host > LOOPBACK_IPV6;
        full.ipv6.sin6_port = __builtin_bswap16(port_of(address));
        full.ipv6.sin6_addr.s6_addr32[2] = __builtin_bswap32(is_ipv4 ? MAPPED_IPV4_PREFIX : 0);
        full.ipv6.sin6_addr.s6_addr32[3] = __builtin_bswap32(is_ipv4 ? host : host == LOOPBACK_IPV6);
        full_size = sizeof full.ipv6;
    } else if (socket->family == AF_NETLINK) {
        full.netlink.nl_pid = host;
        full_size = sizeof full.netlink;
    } else if (host) {
        full_size += format(full.file.sun_path, sizeof full.file.sun_path, "%s", socket->path) + 1;
    }
    memcpy(name, &full, MIN(*size, full_size));
    *size = full_size;
}

static bool covers(long bound, long host) {
    if (bound == host || host >= FIRST_UNIX_HOST) return bound == host;
    return bound == ANY_HOST || bound == (host == LOOPBACK_IPV6 || host == ANY_IPV6 ? ANY_IPV6 : ANY_IPV4);
}

// Return whether another socket of this node prevents `socket` from binding or listening. Other nodes never do.
bool is_address_taken(const Socket *socket, Address address) {
    EACH_SOCKET (other) {
        if (other == socket || other->type != socket->type || port_of(other->local) != port_of(address)) continue;
        long other_host = host_of(other->local);
        if (!covers(other_host, host_of(address)) && !covers(host_of(address), other_host)) continue;
        if (*other->path) continue;  // the socket's file decides
        bool reuses_address = other->options[REUSE_ADDRESS].number && socket->options[REUSE_ADDRESS].number;
        bool reuses_port = other->options[REUSE_PORT].number && socket->options[REUSE_PORT].number;
        if (!reuses_port && (!reuses_address || other->state == LISTENING)) return true;
    }
    return false;
}

// Each node has its own range of ephemeral ports, so that the others can tell it from its peers.
int allocate_port() {
    for (int attempt = 0; attempt < settings->port_count; attempt++) {
        // After a restart, the peers may still have connections from the previous ports.
        int port = settings->first_port + (settings->first_id + node->allocated_ports++) % settings->port_count;
        bool is_free = true;
        EACH_SOCKET (socket)
            is_free &= port_of(socket->local) != port;
        if (is_free) return port;
    }
    refuse("more than %ld ephemeral ports at once", settings->port_count);
}
