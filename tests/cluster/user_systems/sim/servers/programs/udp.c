// UDP datagrams, with and without connect.
#include "cases.h"

enum { PAYLOAD_MAX = 65507 };

static void bind_pair(const char *host) {
    client = open_bound(SOCK_DGRAM, host);
    server = open_bound(SOCK_DGRAM, host);
}

static long send_to(int fd, int receiver, const char *data, size_t size) {
    Address address = get_name(receiver);
    return sendto(fd, data, size, 0, &address.any, address.size);
}

static void check_truncation(const char *host) {
    bind_pair(host);
    Address from;
    struct msghdr message = {&from, sizeof from.v6, &(struct iovec){buffer, 2}, 1, nullptr, 0, 0};
    CHECK(send_to(client, server, "abcdef", 6) == 6 && recv(server, buffer, 1, MSG_PEEK | MSG_TRUNC) == 6);
    CHECK(recvmsg(server, &message, 0) == 2 && message.msg_flags == MSG_TRUNC && !strcmp(buffer, "ab"));
    from.size = message.msg_namelen;
    CHECK(same(from, get_name(client)));
    FAILS(recv(server, buffer, 1, MSG_DONTWAIT), EAGAIN);
}

CASE(truncation) {
    check_truncation("127.0.0.2");
}

CASE(ipv6) {
    require_ipv6();
    check_truncation("::1");
}

CASE(boundaries) {
    bind_pair("127.0.0.1");
    CHECK(send_to(client, server, "one", 3) == 3 && awaits(server, POLLIN) && send_to(client, server, "more", 4) == 4);
    CHECK(count_unread(server) == 3 && recv(server, buffer, 7, MSG_WAITALL) == 3 && reads(server, "more"));
    CHECK(send_to(client, server, "", 0) == 0 && awaits(server, POLLIN) && !count_unread(server) && reads(server, ""));
    FAILS(send_to(client, server, buffer, PAYLOAD_MAX + 1), EMSGSIZE);
    OK(send_to(client, server, buffer, PAYLOAD_MAX));
    CHECK(read(server, buffer, sizeof buffer) == PAYLOAD_MAX);
    FAILS(bind_to(socket(AF_INET, SOCK_DGRAM, 0), get_name(server)), EADDRINUSE);
}

CASE(batches) {
    bind_pair("127.0.0.1");
    struct iovec parts[] = {{buffer, 3}, {buffer, 5}};
    struct mmsghdr batch[] = {{{.msg_iov = parts, .msg_iovlen = 1}, 0}, {{.msg_iov = parts + 1, .msg_iovlen = 1}, 0}};
    CHECK(!connect_to(client, get_name(server)) && sendmmsg(client, batch, 2, 0) == 2 && batch[1].msg_len == 5);
    parts[0].iov_len = parts[1].iov_len = 100;
    batch[0].msg_len = batch[1].msg_len = 0;
    CHECK(recvmmsg(server, batch, 2, 0, nullptr) == 2 && batch[0].msg_len + batch[1].msg_len == 8);
    CHECK(writes(client, "x") && recvmmsg(server, batch, 2, MSG_WAITFORONE, nullptr) == 1 && !strcmp(buffer, "x"));
    FAILS(recvmmsg(server, batch, 2, MSG_DONTWAIT, nullptr), EAGAIN);
}

CASE(connect_and_disconnect) {
    server = open_bound(SOCK_DGRAM, "127.0.0.1");
    client = socket(AF_INET, SOCK_DGRAM, 0);
    CHECK(!connect_to(client, get_name(server)) && same(get_peer(client), get_name(server)));
    CHECK(get_port(client) && same(get_name(client), make_address("127.0.0.1", get_port(client))));
    CHECK(writes(client, "x") && reads(server, "x"));
    FAILS(write(server, "x", 1), EDESTADDRREQ);
    OK(connect(client, &(struct sockaddr){.sa_family = AF_UNSPEC}, sizeof(struct sockaddr)));
    CHECK(!get_peer(client).size && same(get_name(client), make_address("0.0.0.0", 0)));
}

CASE(refused) {
    bind_pair("127.0.0.1");
    OK(connect_to(server, get_name(server)));  // holds the port, but rejects every other sender
    int unconnected = open_bound(SOCK_DGRAM, "127.0.0.1");
    CHECK(send_to(unconnected, server, "x", 1) == 1 && !connect_to(client, get_name(server)) && writes(client, "x"));
    FAILS(read(client, buffer, 1), ECONNREFUSED);
    CHECK(writes(client, "x") && awaits(client, POLLERR));
    FAILS(write(client, "x", 1), ECONNREFUSED);
    CHECK(!get_option(client, SOL_SOCKET, SO_ERROR) && !get_option(unconnected, SOL_SOCKET, SO_ERROR));
    FAILS(recv(server, buffer, 1, MSG_DONTWAIT), EAGAIN);
}
