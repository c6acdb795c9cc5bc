/* Measures libzmq's throughput over epgm: thr publish|subscribe ADDRESS COUNT.
 * A subscriber prints how many messages it received, and their rate. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <zmq.h>

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

int main(int argc, char **argv) {
  assert(argc == 4);
  int publishes = !strcmp(argv[1], "publish"), count = atoi(argv[3]), rate = 2000000, recovery = 1000, none = 0, timeout_ms = 5000;
  char endpoint[99], body[100];
  snprintf(endpoint, sizeof endpoint, "epgm://%s;239.192.1.1:5555", argv[2]);
  memset(body, '.', sizeof body);
  void *context = zmq_ctx_new(), *socket = zmq_socket(context, publishes ? ZMQ_PUB : ZMQ_SUB);
  zmq_setsockopt(socket, ZMQ_RATE, &rate, sizeof rate);
  zmq_setsockopt(socket, ZMQ_RECOVERY_IVL, &recovery, sizeof recovery);
  zmq_setsockopt(socket, publishes ? ZMQ_SNDHWM : ZMQ_RCVHWM, &none, sizeof none);
  if (publishes) {
    assert(!zmq_connect(socket, endpoint));
    sleep(1);
    for (int sent = 0; sent < count; sent++) assert(zmq_send(socket, body, sizeof body, 0) == sizeof body);
    sleep(60);
    return 0;
  }
  zmq_setsockopt(socket, ZMQ_SUBSCRIBE, "", 0);
  zmq_setsockopt(socket, ZMQ_RCVTIMEO, &timeout_ms, sizeof timeout_ms);
  assert(!zmq_connect(socket, endpoint));
  int got = 0;
  double first = 0, last = 0;
  /* Keep waiting after a timeout until the first message has arrived. */
  while (got < count && (zmq_recv(socket, body, sizeof body, 0) >= 0 || !got)) {
    last = now();
    if (!got++) first = last;
  }
  printf("%d messages, %.0f per second\n", got, last > first ? got / (last - first) : 0);
  return 0;
}
