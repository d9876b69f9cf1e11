// What a server expects of its host: addresses, interfaces, Unix sockets and shared memory.
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <nss.h>
#include <sys/shm.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "cases.h"

static int segment;

static bool is_loopback(const struct sockaddr *address) {
    return address && address->sa_family == AF_INET &&
           ((struct sockaddr_in *)address)->sin_addr.s_addr == htonl(INADDR_LOOPBACK);
}

static int open_ipv6(bool only) {
    require_ipv6();
    int fd = socket(AF_INET6, SOCK_STREAM, 0);
    CHECK(!set_option(fd, SOL_IPV6, IPV6_V6ONLY, only) && get_option(fd, SOL_IPV6, IPV6_V6ONLY) == only);
    return fd;
}

CASE(mapped_addresses) {
    start_listener("127.0.0.1");
    Address mapped = make_address("::ffff:127.0.0.1", get_port(listener));
    client = open_ipv6(false);
    CHECK(!connect_to(client, mapped) && same(get_peer(client), mapped));
    CHECK(same(get_peer(accept(listener, nullptr, nullptr)), make_address("127.0.0.1", get_port(client))));
    FAILS(bind_to(open_ipv6(false), mapped), EADDRINUSE);
    FAILS(bind_to(open_ipv6(true), mapped), EINVAL);
    FAILS(connect_to(open_ipv6(true), mapped), ENETUNREACH);
}

CASE(dual_stack) {
    listener = open_ipv6(false);
    CHECK(!set_option(listener, SOL_SOCKET, SO_REUSEADDR, 1) && !bind_to(listener, make_address("::", 0)));
    Address v4 = make_address("127.0.0.1", get_port(listener)), v6 = make_address("::1", get_port(listener));
    // Until it listens, `listener` only holds the port. A listener for each family can share it, as in Redis.
    int only6 = open_ipv6(true), only4 = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(!set_option(only6, SOL_SOCKET, SO_REUSEADDR, 1) && !bind_to(only6, get_name(listener)) && !listen(only6, 16));
    FAILS(connect_to(socket(AF_INET, SOCK_STREAM, 0), v4), ECONNREFUSED);
    CHECK(!set_option(only4, SOL_SOCKET, SO_REUSEADDR, 1) && !bind_to(only4, v4) && !listen(only4, 16));
    CHECK(!close(only4) && !close(only6) && !listen(listener, 16));
    client = dial(v4);
    CHECK(same(get_peer(accept(listener, nullptr, nullptr)), make_address("::ffff:127.0.0.1", get_port(client))));
    client = dial(v6);
    server = accept(listener, nullptr, nullptr);
    CHECK(same(get_name(server), v6) && same(get_peer(server), make_address("::1", get_port(client))));
    CHECK(writes(client, "x") && reads(server, "x"));
}

static bool resolves_localhost(int family, int flags) {
    struct addrinfo hints = {.ai_flags = flags, .ai_family = family, .ai_socktype = SOCK_STREAM}, *entry;
    if (getaddrinfo("localhost", nullptr, &hints, &entry)) return false;
    while (entry && !is_loopback(entry->ai_addr))
        entry = entry->ai_next;
    return entry != nullptr;
}

CASE(localhost) {
    OK(__nss_configure_lookup("hosts", "files"));  // a missing entry must not cause a DNS query
    CHECK(resolves_localhost(AF_INET, 0) && resolves_localhost(AF_UNSPEC, 0));
    CHECK(resolves_localhost(AF_UNSPEC, AI_ADDRCONFIG));
}

CASE(interface_list) {
    struct ifaddrs *entry;
    OK(getifaddrs(&entry));
    while (entry && !is_loopback(entry->ifa_addr))
        entry = entry->ifa_next;
    CHECK(entry && !strcmp(entry->ifa_name, "lo") && (entry->ifa_flags & IFF_UP) && (entry->ifa_flags & IFF_LOOPBACK));
    CHECK(((struct sockaddr_in *)entry->ifa_netmask)->sin_addr.s_addr == inet_addr("255.0.0.0"));
}

CASE(interface_ioctls) {
    CHECK(if_nametoindex("lo") == 1 && if_indextoname(1, buffer) && !strcmp(buffer, "lo") && !if_nametoindex("absent"));
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    struct ifreq first = {};
    struct ifconf all = {}, one = {.ifc_len = sizeof first, .ifc_req = &first};
    CHECK(!ioctl(fd, SIOCGIFCONF, &all) && all.ifc_len >= one.ifc_len);  // the JVM first requests only the size
    CHECK(!ioctl(fd, SIOCGIFCONF, &one) && !strcmp(first.ifr_name, "lo") && is_loopback(&first.ifr_addr));
    CHECK(!ioctl(fd, SIOCGIFFLAGS, &first) && (first.ifr_flags & IFF_UP) && (first.ifr_flags & IFF_LOOPBACK));
}

CASE(unix_socket) {
    struct sockaddr_un name = {AF_UNIX, "server.sock"}, peer = {};
    struct stat status;
    listener = socket(AF_UNIX, SOCK_STREAM, 0);
    client = socket(AF_UNIX, SOCK_STREAM, 0);
    CHECK(!bind(listener, &name, sizeof name) && !stat(name.sun_path, &status) && S_ISSOCK(status.st_mode));
    CHECK(!chmod(name.sun_path, 0700) && !listen(listener, 16) && !connect(client, &name, sizeof name));
    CHECK(!getpeername(client, &peer, &(socklen_t){sizeof peer}) && !strcmp(peer.sun_path, name.sun_path));
    CHECK(awaits(listener, POLLIN) && writes(client, "x") && reads(accept(listener, nullptr, nullptr), "x"));
    close(listener);
    client = socket(AF_UNIX, SOCK_STREAM, 0);
    FAILS(bind(client, &name, sizeof name), EADDRINUSE);
    FAILS(connect(client, &name, sizeof name), ECONNREFUSED);
    OK(unlink(name.sun_path));
    FAILS(connect(client, &name, sizeof name), ENOENT);
}

static long count_attached() {
    struct shmid_ds status;
    return shmctl(segment, IPC_STAT, &status) ? -1 : (long)status.shm_nattch;
}

static void remove_after_failure(int status, void *) {
    if (status) shmctl(segment, IPC_RMID, nullptr);
}

CASE(shared_memory) {
    key_t key = getpid();
    for (; (segment = shmget(key, 56, IPC_CREAT | IPC_EXCL | 0600)) < 0; key++)
        CHECK(errno == EEXIST);
    on_exit(remove_after_failure, nullptr);
    FAILS(shmget(key, 56, IPC_CREAT | IPC_EXCL | 0600), EEXIST);
    CHECK(shmget(key, 56, 0) == segment && count_attached() == 0);
    long *shared = shmat(segment, nullptr, 0);
    CHECK(shared != (void *)-1 && *shared == 0 && count_attached() == 1);
    pid_t child = fork();
    if (!child) {
        *shared = count_attached();
        _exit(0);
    }
    CHECK(succeeds(child) && *shared == 2 && count_attached() == 1);
    CHECK(!shmdt(shared) && count_attached() == 0);
    shared = shmat(segment, nullptr, 0);
    CHECK(!shmctl(segment, IPC_RMID, nullptr) && *shared == 2 && count_attached() == 1);
    FAILS(shmget(key, 56, 0), ENOENT);
    OK(shmdt(shared));
    FAILS(count_attached(), EINVAL);
}

CASE(long_path_is_not_truncated) {
    CHECK(getcwd(buffer, sizeof buffer));
    memset(buffer + strlen(buffer), '/', 5000);
    FAILS(access(buffer, F_OK), ENAMETOOLONG);
    FAILS(mkdir(buffer, 0700), ENAMETOOLONG);
    FAILS(open(buffer, O_RDONLY), ENAMETOOLONG);
}
