// The scenarios of node.c that need the tracer.

#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <semaphore.h>
#include <sys/auxv.h>
#include <sys/epoll.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/un.h>
#include <x86intrin.h>

// Checks that a statement takes 100 ms of virtual time. A busy-waiting loop may overshoot by one pause.
#define TAKES_100_MS(statement) do { \
    uint64_t start = now(CLOCK_MONOTONIC); \
    statement; \
    uint64_t elapsed = now(CLOCK_MONOTONIC) - start; \
    CHECK(#statement && elapsed >= 100 * MS - 10000 && elapsed < 102 * MS); \
} while (0)

static const struct timespec DELAY = {0, 100 * MS};
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static volatile sig_atomic_t signals_handled, flag;
static uint64_t schedule;
static int channel[2];

static void count_signal(int number) { signals_handled += number > 0; }

static void *set_flag(void *unused) {
    flag = 1;
    return unused;
}

static struct timespec in_100_ms(clockid_t clock) {
    uint64_t time = now(clock) + 100 * MS;
    return (struct timespec){time / (1000 * MS), time % (1000 * MS)};
}

static void *write_after_100_ms(void *unused) {
    nanosleep(&DELAY, NULL);
    CHECK(write(channel[1], "!", 1) == 1);
    return unused;
}

// Writes to another pipe every 10 ms, which makes the tracer repeat the calls of other threads.
static void *disturb(void *unused) {
    int other[2];
    CHECK(pipe(other) == 0);
    for (int round = 0; round < 9; round++) CHECK(usleep(10000) == 0 && write(other[1], "!", 1) == 1);
    return unused;
}

static void test_timeouts(void) {
    CHECK(pipe(channel) == 0);
    struct pollfd readable = {channel[0], POLLIN, 0};
    struct timespec deadline;
    pthread_t thread;
    TAKES_100_MS(CHECK(nanosleep(&DELAY, NULL) == 0));
    TAKES_100_MS(deadline = in_100_ms(CLOCK_REALTIME); clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &deadline, NULL));
    TAKES_100_MS(pthread_create(&thread, NULL, disturb, NULL); CHECK(poll(&readable, 1, 100) == 0));
    TAKES_100_MS(CHECK(ppoll(&readable, 1, &DELAY, NULL) == 0));

    fd_set set;
    FD_ZERO(&set);
    FD_SET(channel[0], &set);
    TAKES_100_MS(CHECK(select(channel[0] + 1, &set, NULL, NULL, &(struct timeval){0, 100000}) == 0));
    CHECK(!FD_ISSET(channel[0], &set));

    int epoll = epoll_create1(0);
    struct epoll_event event = {EPOLLIN, {0}};
    CHECK(epoll_ctl(epoll, EPOLL_CTL_ADD, channel[0], &event) == 0);
    TAKES_100_MS(CHECK(epoll_wait(epoll, &event, 1, 100) == 0));
    TAKES_100_MS(pthread_create(&thread, NULL, write_after_100_ms, NULL); CHECK(epoll_wait(epoll, &event, 1, 900) == 1));

    pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
    pthread_mutex_lock(&mutex);
    TAKES_100_MS(deadline = in_100_ms(CLOCK_REALTIME); CHECK(pthread_cond_timedwait(&condition, &mutex, &deadline) == ETIMEDOUT));
    pthread_mutex_unlock(&mutex);
    CHECK(syscall(SYS_nanosleep, 1, 0) == -1 && errno == EFAULT);
    CHECK(nanosleep(&(struct timespec){-1, 0}, NULL) == -1 && errno == EINVAL);
}

static void test_timers(void) {
    uint64_t expirations;
    int timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    CHECK(timerfd_settime(timer, 0, &(struct itimerspec){DELAY, DELAY}, NULL) == 0);
    TAKES_100_MS(CHECK(read(timer, &expirations, 8) == 8 && expirations == 1));
    usleep(350000);
    CHECK(read(timer, &expirations, 8) == 8 && expirations == 3 && close(timer) == 0);

    struct itimerval alarm_setting = {{0, 0}, {0, 100000}};
    struct timespec remaining;
    signals_handled = 0;
    signal(SIGALRM, count_signal);
    TAKES_100_MS(setitimer(ITIMER_REAL, &alarm_setting, NULL); pause());
    TAKES_100_MS(setitimer(ITIMER_REAL, &alarm_setting, NULL); CHECK(nanosleep(&(struct timespec){2, 0}, &remaining) == -1));
    CHECK(signals_handled == 2 && remaining.tv_sec == 1 && alarm(7) == 0 && alarm(0) == 7);
    CHECK(kill(getpid(), SIGALRM) == 0 && raise(SIGALRM) == 0 && signals_handled == 4);
}

static void test_busy_waiting(void) {
    CHECK(pipe2(channel, O_NONBLOCK) == 0);
    struct pollfd readable = {channel[0], POLLIN, 0};
    pthread_t thread;
    char byte;
    TAKES_100_MS(while (now(CLOCK_MONOTONIC) < start + 100 * MS) {});
    TAKES_100_MS(pthread_create(&thread, NULL, write_after_100_ms, NULL); while (read(channel[0], &byte, 1) < 0) {});
    TAKES_100_MS(pthread_create(&thread, NULL, write_after_100_ms, NULL); while (poll(&readable, 1, 0) == 0) {});
    TAKES_100_MS(pthread_create(&thread, NULL, write_after_100_ms, NULL); while (pthread_tryjoin_np(thread, NULL)) sched_yield());
}

static void test_processes(void) {
    int status;
    pid_t child, parent = getpid();
    TAKES_100_MS(if ((child = fork()) == 0) _exit(nanosleep(&DELAY, NULL) + (getppid() == parent ? 7 : 1)); waitpid(child, &status, 0));
    CHECK(WIFEXITED(status) && WEXITSTATUS(status) == 7);
    TAKES_100_MS(CHECK(system("test \"$(sleep 0.1; echo piped | cat)\" = piped") == 0));
    for (int number = SIGKILL; number <= SIGTERM; number += SIGTERM - SIGKILL) {
        TAKES_100_MS(if ((child = fork()) == 0) _exit(sleep(9)); nanosleep(&DELAY, NULL); kill(child, number); waitpid(child, &status, 0));
        CHECK(WIFSIGNALED(status) && WTERMSIG(status) == number);
    }
    // The child fills the pipe many times.
    static char block[1 << 16];
    long total = 0;
    CHECK(pipe(channel) == 0);
    if (fork() == 0) _exit(dup2(channel[1], 1) + execlp("head", "head", "-c1000000", "/dev/zero", NULL));
    close(channel[1]);
    for (long length; (length = read(channel[0], block, sizeof block)) > 0;) total += length;
    CHECK(total == 1000000 && wait(&status) > 0 && status == 0);
    // The `cat` of uutils reads the end of a pipe in this way.
    CHECK(syscall(SYS_splice, channel[0], NULL, 1, NULL, 1, 0) == 0);
}

// Opens the named pipe `fifo` with these flags after 100 ms, and closes it.
static void *open_after_100_ms(void *flags) {
    nanosleep(&DELAY, NULL);
    CHECK(close(open("fifo", (intptr_t)flags)) == 0);
    return NULL;
}

static void test_named_pipes(void) {
    pthread_t thread;
    int status;
    CHECK(mkfifo("fifo", 0600) == 0);
    TAKES_100_MS(pthread_create(&thread, NULL, open_after_100_ms, (void *)O_WRONLY); CHECK(close(open("fifo", O_RDONLY)) == 0));
    TAKES_100_MS(pthread_create(&thread, NULL, open_after_100_ms, (void *)O_RDONLY); CHECK(close(open("fifo", O_WRONLY)) == 0));

    // Neither child finds a writer. Killing the first must not wait for the second.
    pid_t children[2];
    for (int index = 0; index < 2; index++) {
        if ((children[index] = fork()) == 0) _exit(open("fifo", O_RDONLY));
    }
    nanosleep(&DELAY, NULL);
    CHECK(kill(children[0], SIGKILL) == 0 && wait(&status) == children[0] && WTERMSIG(status) == SIGKILL);
    CHECK(kill(children[1], SIGTERM) == 0 && wait(&status) == children[1] && WTERMSIG(status) == SIGTERM);
    CHECK(unlink("fifo") == 0);
}

// Waits forever in a call that the tracer does not handle.
static void *wait_in_unknown_call(void *unused) {
    int empty[2];
    char byte;
    CHECK(pipe(empty) == 0);
    vmsplice(empty[0], &(struct iovec){&byte, 1}, 1, 0);
    return unused;
}

static void *contend(void *index) {
    for (int round = 0; round < 20; round++) {
        pthread_mutex_lock(&mutex);
        schedule = schedule * 31 + (uintptr_t)index;
        sched_yield();
        pthread_mutex_unlock(&mutex);
        usleep(now(CLOCK_MONOTONIC) % 500);
    }
    return NULL;
}

// Holds a lock that all nodes share for 10 ms. The lock is in the file `lock`.
static uint64_t hold_lock(const char *kind) {
    int file = open("lock", O_RDWR | O_CREAT, 0600);
    struct flock whole_file = {.l_type = F_WRLCK};
    sem_t *semaphore = NULL;
    if (strcmp(kind, "flock") == 0) {
        CHECK(flock(file, LOCK_EX) == 0);
    } else if (strcmp(kind, "flock without waiting") == 0) {
        while (flock(file, LOCK_EX | LOCK_NB) != 0) usleep(50000);
    } else if (strcmp(kind, "fcntl") == 0) {
        CHECK(fcntl(file, F_SETLKW, &whole_file) == 0);
    } else {
        int is_new = lseek(file, 0, SEEK_END) == 0;
        CHECK(ftruncate(file, sizeof(sem_t)) == 0);
        semaphore = mmap(NULL, sizeof(sem_t), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
        if (is_new) sem_init(semaphore, 1, 1);
        CHECK(sem_wait(semaphore) == 0);
    }
    usleep(10000);
    if (semaphore) sem_post(semaphore);
    close(file);
    return node_id[1];
}

// Reads one byte from the Unix socket `socket`.
static uint64_t ask_server(void) {
    struct sockaddr_un address = {AF_UNIX, "socket"};
    int server = socket(AF_UNIX, SOCK_STREAM, 0);
    char byte;
    CHECK(connect(server, (struct sockaddr *)&address, sizeof address) == 0);
    CHECK(read(server, &byte, 1) == 1 && close(server) == 0);
    return byte;
}

// The scenarios that precede the first read of stdin.
static void prepare(const char *scenario) {
    pthread_t thread;
    timer_t timer;
    SCENARIO("unknown call") pthread_create(&thread, NULL, wait_in_unknown_call, NULL);
    // The tracer refuses `timer_create`.
    SCENARIO("exit without timer") CHECK(timer_create(CLOCK_MONOTONIC, NULL, &timer) == 0);
    SCENARIO("hang without timer") if (timer_create(CLOCK_MONOTONIC, NULL, &timer) != 0) pause();
    SCENARIO("unchecked timer") {
        syscall(SYS_timer_create, CLOCK_MONOTONIC, NULL, &timer);
        syscall(SYS_timer_settime, 0, 0, &(struct itimerspec){0}, NULL);
    }
    SCENARIO("spin at start") spin();
    SCENARIO("print and exit") puts("starting"), exit(3);
    SCENARIO("read clock at start") for (int count = 0; count < 100000; count++) now(CLOCK_MONOTONIC);
}

static uint64_t run(const char *scenario) {
    uint64_t value = 0;
    SCENARIO("read clock at start") return 0;
    SCENARIO("unknown call") return 0;
    SCENARIO("exit without timer") return 0;
    SCENARIO("hang without timer") return 0;
    SCENARIO("unchecked timer") return 0;
    SCENARIO("late timer") {
        timer_t timer;
        return CHECK(timer_create(CLOCK_MONOTONIC, NULL, &timer) == 0), 0;
    }
    SCENARIO("lock") return hold_lock(arguments[2]);
    SCENARIO("ask server") return ask_server();
    SCENARIO("spin in another group") {
        if (fork() == 0) setsid(), spin();
        wait(NULL);
    }
    // The new thread cannot run under the tracer while this one spins.
    SCENARIO("spin lock") {
        pthread_t thread;
        flag = 0;
        pthread_create(&thread, NULL, set_flag, NULL);
        while (!flag) {}
        return 0;
    }
    SCENARIO("clock") return now(CLOCK_REALTIME);
    SCENARIO("rdtsc") return __rdtsc();
    SCENARIO("getpid") return getpid();
    SCENARIO("AT_RANDOM") return *(uint64_t *)getauxval(AT_RANDOM);
    SCENARIO("getrandom") return CHECK(getrandom(&value, 8, 0) == 8), value;
    SCENARIO("urandom") return CHECK(read(open("/dev/urandom", O_RDONLY), &value, 8) == 8), value;
    SCENARIO("threads") {
        pthread_t threads[4];
        for (uintptr_t index = 0; index < 4; index++) pthread_create(&threads[index], NULL, contend, (void *)index);
        for (int index = 0; index < 4; index++) pthread_join(threads[index], NULL);
        return schedule;
    }
    // Once the tracer has detected the loop, each step ends after a few slow rounds.
    SCENARIO("spin and yield") for (;; sched_yield()) {
        for (volatile int count = 0; count < (value < 200 ? 1 : 50000000); count++) {}
        value++;
    }
    // The loop reads the clock about 100 times between two pauses.
    SCENARIO("long busy wait") {
        for (uint64_t end = now(CLOCK_MONOTONIC) + 4000 * MS; now(CLOCK_MONOTONIC) < end;) value++;
        return CHECK(value < 100000), value;
    }
    SCENARIO("timeouts") return test_timeouts(), now(CLOCK_MONOTONIC);
    SCENARIO("timers") return test_timers(), now(CLOCK_MONOTONIC);
    SCENARIO("busy waiting") return test_busy_waiting(), now(CLOCK_MONOTONIC);
    SCENARIO("dotnet clock") {
        open("runtime/libcoreclr.so", O_RDONLY);
        uint64_t start = now(CLOCK_MONOTONIC);
        return CHECK(now(CLOCK_MONOTONIC) - start == 10000), 0;
    }
    SCENARIO("named pipes") return test_named_pipes(), now(CLOCK_MONOTONIC);
    SCENARIO("processes") return test_processes(), now(CLOCK_MONOTONIC);
    return behave(scenario);
}

// Executes a command in which two system calls fail, as it does in some containers.
static void execute_without(int first, int second, char **command) {
    struct sock_filter filter[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, first, 1, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, second, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    CHECK(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0);
    CHECK(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){5, filter}) == 0);
    CHECK(execv(command[0], command) == 0);
}
