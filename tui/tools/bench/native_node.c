// A threaded broadcast node for the simulation benchmark. It forwards each client's value to all nodes, and resends
// the unacknowledged ones twice a second. It parses only the compact JSON that the benchmark sends.
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { NODES = 5, VALUES_MAX = 4096, RETRY_US = 500000 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int own_number;
static bool is_known[VALUES_MAX];
static bool is_unacked[NODES][VALUES_MAX];

static int read_number(const char *line, const char *prefix) {
    const char *found = strstr(line, prefix);
    return found ? atoi(found + strlen(prefix)) : 0;
}

static void send_value(const char *type, int peer, int value) {
    printf("{\"src\":\"n%d\",\"dest\":\"n%d\",\"body\":{\"type\":\"%s\",\"message\":%d}}\n", own_number, peer, type,
           value);
}

static void reply(const char *line, const char *type) {
    printf("{\"src\":\"n%d\",\"dest\":\"c%d\",", own_number, read_number(line, "\"src\":\"c"));
    printf("\"body\":{\"type\":\"%s_ok\",\"in_reply_to\":%d", type, read_number(line, "\"msg_id\":"));
    if (strcmp(type, "read") == 0) {
        printf(",\"messages\":[");
        for (int value = 0, count = 0; value < VALUES_MAX; value++) {
            if (is_known[value]) printf(count++ ? ",%d" : "%d", value);
        }
        printf("]");
    }
    printf("}}\n");
}

static void handle(const char *line) {
    char type[16] = "";
    sscanf(strstr(line, "\"type\":"), "\"type\":\"%15[a-z]", type);
    own_number = read_number(line, "\"dest\":\"n");
    int sender = read_number(line, "\"src\":\"n");
    int value = read_number(line, "\"message\":") % VALUES_MAX;
    if (strcmp(type, "gossip") == 0) {
        is_known[value] = true;
        send_value("ack", sender, value);
    } else if (strcmp(type, "ack") == 0) {
        is_unacked[sender][value] = false;
    } else if (strcmp(type, "broadcast") == 0) {
        is_known[value] = true;
        for (int peer = 0; peer < NODES; peer++) {
            is_unacked[peer][value] = peer != own_number;
            if (peer != own_number) send_value("gossip", peer, value);
        }
        reply(line, type);
    } else {
        reply(line, type);
    }
}

static void *retry(void *) {
    while (usleep(RETRY_US) == 0) {
        pthread_mutex_lock(&lock);
        for (int peer = 0; peer < NODES; peer++) {
            for (int value = 0; value < VALUES_MAX; value++) {
                if (is_unacked[peer][value]) send_value("gossip", peer, value);
            }
        }
        pthread_mutex_unlock(&lock);
    }
    return nullptr;
}

int main() {
    setvbuf(stdout, nullptr, _IOLBF, 0);
    pthread_t thread;
    pthread_create(&thread, nullptr, retry, nullptr);
    for (char line[4096]; fgets(line, sizeof line, stdin);) {
        pthread_mutex_lock(&lock);
        handle(line);
        pthread_mutex_unlock(&lock);
    }
}
