// The simulated host's network interfaces, as netlink and ioctl list them. Besides loopback there is a private
// address, without which getaddrinfo can ignore IPv4, and servers find no address to advertise.
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <sys/ioctl.h>

#include "runtime.h"

enum { PREFIX_BITS = 8, MTU_BYTES = 65536 };

static const struct Interface {
    int index;
    char name[IFNAMSIZ];
    uint32_t host;
    int type, flags;
} INTERFACES[] = {
    {1, "lo", INADDR_LOOPBACK, ARPHRD_LOOPBACK, IFF_UP | IFF_RUNNING | IFF_LOOPBACK},
    {2, "eth0", PRIVATE_HOST, ARPHRD_ETHER, IFF_UP | IFF_RUNNING},
};

#define EACH_INTERFACE(each) \
    for (const struct Interface *each = INTERFACES; each < INTERFACES + LENGTH(INTERFACES); each++)

typedef struct {
    struct nlmsghdr header;
    char body[128];
} NetlinkResponse;

static void append_bytes(NetlinkResponse *response, const void *bytes, long size) {
    memcpy((char *)response + response->header.nlmsg_len, bytes, size);
    response->header.nlmsg_len += NLMSG_ALIGN(size);
}

static void append_attribute(NetlinkResponse *response, int type, const void *value, long size) {
    append_bytes(response, &(struct rtattr){RTA_LENGTH(size), type}, sizeof(struct rtattr));
    append_bytes(response, value, size);
}

static void describe_link(NetlinkResponse *response, const struct Interface *interface) {
    struct ifinfomsg link = {.ifi_type = interface->type, .ifi_index = interface->index, .ifi_flags = interface->flags};
    response->header.nlmsg_type = RTM_NEWLINK;
    append_bytes(response, &link, sizeof link);
    append_attribute(response, IFLA_IFNAME, interface->name, text_length(interface->name) + 1);
    append_attribute(response, IFLA_MTU, &(int){MTU_BYTES}, sizeof(int));
}

static void describe_address(NetlinkResponse *response, const struct Interface *interface) {
    struct ifaddrmsg address = {.ifa_family = AF_INET, .ifa_prefixlen = PREFIX_BITS, .ifa_index = interface->index};
    uint32_t host = __builtin_bswap32(interface->host);
    response->header.nlmsg_type = RTM_NEWADDR;
    append_bytes(response, &address, sizeof address);
    append_attribute(response, IFA_ADDRESS, &host, sizeof host);
    append_attribute(response, IFA_LOCAL, &host, sizeof host);
    append_attribute(response, IFA_LABEL, interface->name, text_length(interface->name) + 1);
}

// Respond to a netlink request. All other tables, such as that of the routes, are empty.
void list_interfaces(Socket *socket, const struct nlmsghdr *request) {
    NetlinkResponse last = {
        .header = {NLMSG_HDRLEN, NLMSG_DONE, NLM_F_MULTI, request->nlmsg_seq, host_of(socket->local)}};
    EACH_INTERFACE (interface) {
        NetlinkResponse response = last;
        if (request->nlmsg_type == RTM_GETLINK) describe_link(&response, interface);
        if (request->nlmsg_type == RTM_GETADDR) describe_address(&response, interface);
        if (response.header.nlmsg_type != NLMSG_DONE) queue_datagram(socket, 0, &response, response.header.nlmsg_len);
    }
    queue_datagram(socket, 0, &last, last.header.nlmsg_len += sizeof(int));
}

static void write_interface_host(struct ifreq *result, uint32_t host) {
    *(struct sockaddr_in *)&result->ifr_addr = (struct sockaddr_in){AF_INET, .sin_addr = {__builtin_bswap32(host)}};
}

static long query_interface(const struct Interface *interface, unsigned request, struct ifreq *result) {
    memset(result, 0, sizeof *result);
    memcpy(result->ifr_name, interface->name, IFNAMSIZ);
    if (request == SIOCGIFINDEX || request == SIOCGIFNAME) {
        result->ifr_ifindex = interface->index;
    } else if (request == SIOCGIFFLAGS) {
        result->ifr_flags = interface->flags;
    } else if (request == SIOCGIFMTU) {
        result->ifr_mtu = MTU_BYTES;
    } else if (request == SIOCGIFADDR || request == SIOCGIFNETMASK) {
        write_interface_host(result, request == SIOCGIFADDR ? interface->host : IN_CLASSA_NET);
    } else if (request == SIOCGIFHWADDR) {
        result->ifr_hwaddr.sa_family = interface->type;
    } else {
        return -EOPNOTSUPP;
    }
    return 0;
}

static long list_configuration(struct ifconf *list) {
    size_t count = MIN(LENGTH(INTERFACES), list->ifc_req ? list->ifc_len / sizeof(struct ifreq) : SIZE_MAX);
    for (size_t i = 0; list->ifc_req && i < count; i++)
        query_interface(&INTERFACES[i], SIOCGIFADDR, &list->ifc_req[i]);
    list->ifc_len = count * sizeof(struct ifreq);
    return 0;
}

long control_interface(unsigned request, void *argument) {
    if (request == SIOCGIFCONF) return list_configuration(argument);
    if (request < SIOCGIFNAME) refuse_option(request);  // it concerns the socket itself
    struct ifreq *query = argument;
    EACH_INTERFACE (each) {
        bool is_match =
            request == SIOCGIFNAME ? each->index == query->ifr_ifindex : is_same_text(query->ifr_name, each->name);
        if (is_match) return query_interface(each, request, query);
    }
    return -ENODEV;
}
