// A node for the unique-ids workload. It answers each request by running the scenario that its first argument
// names. The scenarios are written in C because they make raw system calls.

#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define CHECK(condition) ((condition) ? (void)0 : (fprintf(stderr, "failed: %s\n", #condition), exit(1)))
#define SCENARIO(name) if (strcmp(scenario, name) == 0)
#define MS 1000000L

static char **arguments;
static char node_id[16];
static uint64_t requests;

static uint64_t now(clockid_t clock) {
    struct timespec time;
    CHECK(clock_gettime(clock, &time) == 0);
    return time.tv_sec * 1000 * MS + time.tv_nsec;
}

static void spin(void) {
    for (volatile int forever = 1; forever;) {}
}

static void *sleep_forever(void *unused) {
    for (;;) pause();
    return unused;
}

// The scenarios for every mode. The result is part of the id.
static uint64_t behave(const char *scenario) {
    SCENARIO("correct") return node_id[1] + (requests << 8);
    SCENARIO("exit") exit(3);
    SCENARIO("crash") abort();
    SCENARIO("spin") spin();
    SCENARIO("flood") for (;;) printf("%4096s", "no newline");
    SCENARIO("allocate") {
        char *volatile memory = malloc(128 << 20);
        memset(memory, 1, 128 << 20);
        spin();
    }
    SCENARIO("start threads") for (pthread_t thread;;) {
        pthread_attr_t small;
        pthread_attr_init(&small);
        pthread_attr_setstacksize(&small, 64 << 10);
        CHECK(pthread_create(&thread, &small, sleep_forever, NULL) == 0);
    }
    // This process and its child hold the FIFO open for as long as they live.
    SCENARIO("fork") {
        int fifo = open(arguments[2], O_WRONLY);
        signal(SIGHUP, SIG_IGN);
        if (fork() == 0) sleep_forever(NULL);
        CHECK(write(fifo, "!", 1) == 1);
        if (arguments[3]) spin();
        return 0;
    }
    CHECK(!"the scenario exists");
    return 0;
}

#if defined(__linux__) && defined(__x86_64__)
#include "traced.c"
#else
#define run behave
#endif

// Returns the start of the value of the first field with this name.
static char *field(char *line, const char *quoted_name) {
    char *found = strstr(line, quoted_name);
    CHECK(found);
    found += strlen(quoted_name);
    return found + strspn(found, ": \"");
}

int main(int count, char **values) {
    CHECK(count > 1);
    arguments = values;
#ifndef run
    if (strcmp(values[1], "forbid ptrace") == 0) execute_without(SYS_ptrace, SYS_ptrace, values + 2);
    if (strcmp(values[1], "forbid process_vm") == 0) execute_without(SYS_process_vm_readv, SYS_process_vm_writev, values + 2);
#endif
    fprintf(stderr, "scenario: %s\n", values[1]);
#ifndef run
    prepare(values[1]);
#endif
    int flushes = strcmp(values[1], "no flush") != 0;
    const char *newline = strcmp(values[1], "no newline") == 0 ? "" : "\n";
    for (char line[4096], client[16]; fgets(line, sizeof line, stdin); flushes && fflush(stdout)) {
        char body[128] = "\"type\":\"init_ok\"";
        sscanf(field(line, "\"src\""), "%15[^\"]", client);
        sscanf(field(line, "\"dest\""), "%15[^\"]", node_id);
        if (!strstr(line, "\"init\"")) {
            unsigned long long id = run(values[1]);
            snprintf(body, sizeof body, "\"type\":\"generate_ok\",\"id\":\"%llu-%d\"", id, (int)requests++);
        }
        printf("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{%s,\"in_reply_to\":%ld}}%s", node_id, client, body,
               atol(field(line, "\"msg_id\"")), newline);
    }
    return 0;
}
