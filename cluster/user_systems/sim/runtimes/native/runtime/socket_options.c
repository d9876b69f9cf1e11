// Socket options. A simulated socket stores its own, so their defaults do not depend on the host.
#include <netinet/tcp.h>

#include "runtime.h"

typedef struct {
    int level, name;
    int initial;  // the kernel's default
} OptionRule;

static const OptionRule OPTION_RULES[OPTIONS_MAX] = {
    [REUSE_ADDRESS] = {SOL_SOCKET, SO_REUSEADDR, 0},
    [REUSE_PORT] = {SOL_SOCKET, SO_REUSEPORT, 0},
    [IPV6_ONLY] = {IPPROTO_IPV6, IPV6_V6ONLY, 0},
    [LINGER] = {SOL_SOCKET, SO_LINGER, 0},
    [RECEIVE_TIMEOUT] = {SOL_SOCKET, SO_RCVTIMEO, 0},
    [SEND_TIMEOUT] = {SOL_SOCKET, SO_SNDTIMEO, 0},
    [KEEPALIVE] = {SOL_SOCKET, SO_KEEPALIVE, 0},
    [KEEPALIVE_IDLE] = {IPPROTO_TCP, TCP_KEEPIDLE, 7200},
    [KEEPALIVE_INTERVAL] = {IPPROTO_TCP, TCP_KEEPINTVL, 75},
    [KEEPALIVE_COUNT] = {IPPROTO_TCP, TCP_KEEPCNT, 9},
    [USER_TIMEOUT] = {IPPROTO_TCP, TCP_USER_TIMEOUT, 0},
    // The others tune a real network, or ask for optional details. They are only read back.
    // clang-format off
    {SOL_SOCKET, SO_RCVBUF, 128 << 10}, {SOL_SOCKET, SO_SNDBUF, 128 << 10}, {SOL_SOCKET, SO_RCVLOWAT, 1},
    {SOL_SOCKET, SO_BROADCAST, 0}, {SOL_SOCKET, SO_OOBINLINE, 0}, {SOL_SOCKET, SO_PRIORITY, 0},
    {IPPROTO_TCP, TCP_NODELAY, 0}, {IPPROTO_TCP, TCP_CORK, 0}, {IPPROTO_TCP, TCP_QUICKACK, 1},
    {IPPROTO_TCP, TCP_DEFER_ACCEPT, 0}, {IPPROTO_TCP, TCP_MAXSEG, 536}, {IPPROTO_TCP, TCP_FASTOPEN, 0},
    {IPPROTO_TCP, TCP_NOTSENT_LOWAT, 0}, {IPPROTO_TCP, TCP_INQ, 0},
    {IPPROTO_IP, IP_TOS, 0}, {IPPROTO_IP, IP_TTL, 64}, {IPPROTO_IP, IP_PKTINFO, 0}, {IPPROTO_IP, IP_RECVERR, 0},
    {IPPROTO_IP, IP_RECVTOS, 0}, {IPPROTO_IP, IP_MTU_DISCOVER, 1}, {IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 0},
    {IPPROTO_IP, IP_MULTICAST_ALL, 1}, {IPPROTO_IP, IP_MULTICAST_TTL, 1}, {IPPROTO_IP, IP_FREEBIND, 0},
    {IPPROTO_IPV6, IPV6_TCLASS, 0}, {IPPROTO_IPV6, IPV6_UNICAST_HOPS, 64}, {IPPROTO_IPV6, IPV6_RECVPKTINFO, 0},
    {IPPROTO_IPV6, IPV6_RECVERR, 0}, {IPPROTO_IPV6, IPV6_RECVTCLASS, 0}, {IPPROTO_IPV6, IPV6_MTU_DISCOVER, 1},
    {IPPROTO_IPV6, IPV6_MULTICAST_ALL, 1}, {IPPROTO_IPV6, IPV6_MULTICAST_HOPS, 1},
    // clang-format on
};

void set_default_options(Socket *socket) {
    for (int i = 0; i < OPTIONS_MAX; i++)
        socket->options[i].number = OPTION_RULES[i].initial;
}

// Return an option's index, or an error.
static int find_option(const Socket *socket, int level, int name) {
    if (socket->family == AF_UNIX && level != SOL_SOCKET) return -EOPNOTSUPP;
    if (level == IPPROTO_IPV6 && socket->family != AF_INET6) return -ENOPROTOOPT;
    if (level == IPPROTO_TCP && socket->type != SOCK_STREAM) return -ENOPROTOOPT;
    for (int i = 0; i < OPTIONS_MAX; i++) {
        if (OPTION_RULES[i].level == level && OPTION_RULES[i].name == name) return i;
    }
    if (is_call(SYS_setsockopt)) {
        report("\"type\":\"missing\",\"call\":\"setsockopt with level %ld and option %ld\"", (long)level, (long)name);
    }
    return -ENOPROTOOPT;
}

static socklen_t measure_option(int index) {
    if (index == RECEIVE_TIMEOUT || index == SEND_TIMEOUT) return sizeof(struct timeval);
    return index == LINGER ? sizeof(struct linger) : sizeof(int);
}

bool has_timeouts(const Socket *socket) {
    return socket->options[KEEPALIVE].number || socket->options[USER_TIMEOUT].number;
}

void send_timeouts(const Socket *socket) {
    const Option *options = socket->options;
    long idle = options[KEEPALIVE].number ? options[KEEPALIVE_IDLE].number : 0;
    send_packet("timeouts %ld %ld %ld %ld %ld", socket->id, idle, (long)options[KEEPALIVE_INTERVAL].number,
                (long)options[KEEPALIVE_COUNT].number, (long)options[USER_TIMEOUT].number);
}

long emulate_setsockopt(int fd, int level, int name, const void *value, socklen_t size) {
    Socket *socket = find_socket(fd);
    if (!socket) {
        bool reveals_host = name == SO_PASSCRED || name == SO_TIMESTAMP || name == SO_TIMESTAMPNS;
        if (level == SOL_SOCKET && reveals_host) refuse_option(name);
        return forward_call();
    }
    int index = find_option(socket, level, name);
    if (index < 0) return index;
    if (size < measure_option(index) && level != IPPROTO_IP) return -EINVAL;  // that level also accepts one byte
    Option option = {.time = {0}};
    memcpy(&option, value, MIN(size, measure_option(index)));
    if (index >= KEEPALIVE_IDLE && index <= USER_TIMEOUT && option.number < (index != USER_TIMEOUT)) return -EINVAL;
    if (index == IPV6_ONLY && port_of(socket->local)) return -EINVAL;
    socket->options[index] = option;
    if (index >= KEEPALIVE && index <= USER_TIMEOUT && socket->state >= CONNECTING) send_timeouts(socket);
    return 0;
}

static long return_option(const void *value, socklen_t size, void *result, socklen_t *result_size) {
    *result_size = MIN(*result_size, size);
    memcpy(result, value, *result_size);
    return 0;
}

// Return the value of a read-only option of the level SOL_SOCKET, or -1 for any other.
static int read_socket_state(Socket *socket, int name) {
    switch (name) {
        case SO_ERROR:
            return -take_socket_error(socket);
        case SO_TYPE:
            return socket->type;
        case SO_DOMAIN:
            return socket->family;
        case SO_ACCEPTCONN:
            return socket->state == LISTENING;
        case SO_PROTOCOL:
            if (socket->family != AF_INET && socket->family != AF_INET6) return 0;
            return socket->type == SOCK_STREAM ? IPPROTO_TCP : IPPROTO_UDP;
        default:
            return -1;
    }
}

long emulate_getsockopt(int fd, int level, int name, void *result, socklen_t *size) {
    Socket *socket = find_socket(fd);
    if (level == SOL_SOCKET && name == SO_PEERCRED) {
        long error = forward_call();
        struct ucred *peer = result;
        if (!error) peer->pid = to_simulated_id(peer->pid);
        if (!error && settings->user_id) peer->uid = peer->gid = settings->user_id;
        return error;
    }
    if (!socket) return forward_call();
    if (level == IPPROTO_TCP && name == TCP_INFO) {
        static const uint8_t states[] = {TCP_CLOSE, TCP_LISTEN, TCP_SYN_SENT, TCP_ESTABLISHED};
        struct tcp_info info = {.tcpi_state = socket->has_received_end ? TCP_CLOSE_WAIT : states[socket->state]};
        return return_option(&info, sizeof info, result, size);
    }
    int state = level == SOL_SOCKET ? read_socket_state(socket, name) : -1;
    if (state >= 0) return return_option(&state, sizeof state, result, size);
    int index = find_option(socket, level, name);
    return index < 0 ? index : return_option(&socket->options[index], measure_option(index), result, size);
}
