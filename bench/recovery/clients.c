// clients TIMEOUT_MS ATTEMPTS CONNECTIONS_MAX KEY_COUNT KIND...: HTTP and Redis clients on 127.0.0.1 that time out, reconnect and retry.
// A KIND is five words: PORT,PORT GREETING REPLY_COUNT REQUEST REPLY_COUNT. The kinds take turns. A new connection waits for the
// replies to its greeting. In a request, ######## becomes the number of a key. clients.ts sends the commands, and reads the reports.
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/queue.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define KINDS_MAX 16
#define PORTS_MAX 9
#define REASONS_MAX 16
#define MESSAGE_BYTES_MAX 4096
#define SPARE_FILES 16
#define SLOT_US 100000
#define SLOTS_MAX 36000
// Replies are read after this many requests have begun, or have timed out.
#define STEPS_PER_TURN 256
// One address has too few ports for all the connections that were recently closed.
#define SOURCE_COUNT 64
// As behind a load balancer, a port that has refused a connection gets no others for this long.
#define AVOID_US 1000000
#define KEY_MARK "########"
#define KEY_DIGITS 8

TAILQ_HEAD(connections, connection);

/** Kinds with the same ports and greeting share one. */
struct pool {
  const char *port_list, *greeting;
  int greeting_reply_count, ports[PORTS_MAX], port_count, next_port;
  long avoided_until_us[PORTS_MAX];
  struct connections idle;
};

struct kind {
  struct pool *pool;
  const char *text;
  int reply_count;
};

struct request {
  const struct kind *kind;
  long due_us, key;
  int attempt_count;
};

struct connection {
  enum { CLOSED, CONNECTING, GREETING, ASKING, IDLE } state;
  int port_at, length;
  long deadline_us;
  struct request request;
  TAILQ_ENTRY(connection) link;
  char input[MESSAGE_BYTES_MAX];
};

/** The first four count by the time at which a request was first due, and the others by the time at which they happen. */
static struct slot {
  int offered, served, failed, slowest_ms, useful, timeouts, errors, unsent, connects;
} slots[SLOTS_MAX];

static struct {
  char text[64];
  long count;
} reasons[REASONS_MAX];

static struct pool pools[KINDS_MAX];
static struct kind kinds[KINDS_MAX];
/** By file descriptor. */
static struct connection *connections;
/** In the order of their deadlines. */
static struct connections busy = TAILQ_HEAD_INITIALIZER(busy);
static int poller, pool_count, kind_count, attempts_max, connections_max, open_count, busy_count;
static int loop_count, burst_count, connections_min, keeps_connections = 1;
static long timeout_us, key_count, first_us, request_count, connect_count;
static double per_second, next_due_us;

static long now_us(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1000000 + time.tv_nsec / 1000;
}

static struct slot *slot_at(long time_us) {
  long at = (time_us - first_us) / SLOT_US;
  if (at >= SLOTS_MAX) errx(1, "has run for too long");
  return slots + at;
}

static void count_error(const char *text) {
  char line[sizeof reasons->text] = "";
  for (size_t at = 0; at + 1 < sizeof line && text[at] >= ' ' && !strchr("\"\\", text[at]); at++) line[at] = text[at];
  slot_at(now_us())->errors++;
  for (int at = 0; at < REASONS_MAX; at++) {
    if (reasons[at].count == 0) strcpy(reasons[at].text, line);
    if (strcmp(reasons[at].text, line) != 0) continue;
    reasons[at].count++;
    return;
  }
}

/** Returns the end of a Redis reply, or NULL if it is incomplete. */
static const char *redis_end(const char *from, const char *end, const char **error) {
  const char *next = memchr(from, '\n', end - from);
  if (!next++) return NULL;
  long count = atol(from + 1);
  if (*from == '-') *error = from + 1;
  if (*from == '$' && count >= 0) return next + count + 2 <= end ? next + count + 2 : NULL;
  if (*from == '*')
    while (next && count-- > 0) next = redis_end(next, end, error);
  return next;
}

/** The same for HTTP. */
static const char *http_end(const char *from, const char *end, const char **error) {
  const char *body = strstr(from, "\r\n\r\n"), *length = strcasestr(from, "\r\ncontent-length:");
  if (!body) return NULL;
  if (atoi(from + strlen("HTTP/1.1 ")) != 200) {
    const char *type = strstr(body, "\"error_type\":\"");
    *error = type ? type + strlen("\"error_type\":\"") : from;
  }
  if (length) return body + 4 + atol(strchr(length, ':') + 1) <= end ? end : NULL;
  const char *last_chunk = strstr(body, "\r\n0\r\n");
  return last_chunk && strstr(last_chunk, "\r\n\r\n") ? end : NULL;
}

static void unlist(struct connection *one) {
  if (one->state == IDLE) TAILQ_REMOVE(&one->request.kind->pool->idle, one, link);
  else {
    TAILQ_REMOVE(&busy, one, link);
    busy_count--;
  }
}

static void disconnect(struct connection *one) {
  unlist(one);
  one->state = CLOSED;
  open_count--;
  close(one - connections);
}

static void attempt(struct request request);

static void break_off(struct connection *one, int number) {
  if (number == ECONNREFUSED) one->request.kind->pool->avoided_until_us[one->port_at] = now_us() + AVOID_US;
  count_error(strerror(number));
  disconnect(one);
  attempt(one->request);
}

/** Sends the greeting or the request. Returns 0, or the number of an error. */
static int send_next(struct connection *one, int is_new) {
  const struct kind *kind = one->request.kind;
  int greets = is_new && kind->pool->greeting_reply_count > 0;
  char text[MESSAGE_BYTES_MAX];
  long length = stpcpy(text, greets ? kind->pool->greeting : kind->text) - text;
  for (char *mark = text; (mark = strstr(mark, KEY_MARK));)
    for (long at = KEY_DIGITS - 1, rest = one->request.key; at >= 0; at--, rest /= 10) mark[at] = '0' + rest % 10;
  long sent = send(one - connections, text, length, MSG_NOSIGNAL);
  if (sent != length) return sent < 0 ? errno : EMSGSIZE;
  one->state = greets ? GREETING : ASKING;
  one->length = 0;
  return 0;
}

static void watch(int file, int operation, int events) {
  if (epoll_ctl(poller, operation, file, &(struct epoll_event){.events = events, .data.fd = file})) err(1, "epoll_ctl");
}

static struct connection *connect_to(struct pool *pool) {
  int file = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), yes = 1;
  if (file < 0) err(1, "socket");
  struct connection *one = connections + file;
  for (int tried = 0; tried < pool->port_count; tried++) {
    one->port_at = pool->next_port++ % pool->port_count;
    if (pool->avoided_until_us[one->port_at] < now_us()) break;
  }
  struct sockaddr_in source = {AF_INET, 0, {htonl(INADDR_LOOPBACK + connect_count++ % SOURCE_COUNT)}, {0}};
  struct sockaddr_in target = {AF_INET, htons(pool->ports[one->port_at]), {htonl(INADDR_LOOPBACK)}, {0}};
  setsockopt(file, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
  setsockopt(file, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &yes, sizeof yes);
  if (bind(file, (struct sockaddr *)&source, sizeof source)) err(1, "bind");
  if (connect(file, (struct sockaddr *)&target, sizeof target) && errno != EINPROGRESS) err(1, "connect");
  one->state = CONNECTING;
  open_count++;
  slot_at(now_us())->connects++;
  return one;
}

/** Returns NULL if all connections are busy. */
static struct connection *take_connection(struct pool *pool) {
  struct connection *one = TAILQ_FIRST(&pool->idle);
  if (one && open_count >= connections_min) return unlist(one), one;
  for (int at = 0; at < pool_count && open_count == connections_max; at++)
    if ((one = TAILQ_FIRST(&pools[at].idle))) disconnect(one);
  return open_count < connections_max ? connect_to(pool) : NULL;
}

/** A request does not wait for a free connection, because such a queue would prolong the trouble whatever the server does. */
static void attempt(struct request request) {
  int may_try = request.attempt_count++ < attempts_max;
  struct connection *one = may_try ? take_connection(request.kind->pool) : NULL;
  if (!one) {
    slot_at(now_us())->unsent += may_try;
    slot_at(request.due_us)->failed++;
    return;
  }
  int is_new = one->state == CONNECTING;
  one->state = is_new ? CONNECTING : ASKING;
  one->request = request;
  one->deadline_us = now_us() + timeout_us;
  TAILQ_INSERT_TAIL(&busy, one, link);
  busy_count++;
  int failure = send_next(one, is_new);
  if (failure && !(is_new && failure == EAGAIN)) break_off(one, failure);
  else if (is_new) watch(one - connections, EPOLL_CTL_ADD, failure ? EPOLLOUT : EPOLLIN);
}

static void begin(long due_us) {
  slot_at(due_us)->offered++;
  attempt((struct request){kinds + request_count % kind_count, due_us, request_count % key_count, 0});
  request_count++;
}

static void finish(struct connection *one, const char *error) {
  struct request request = one->request;
  if (error) count_error(error);
  if (!keeps_connections || one->state == GREETING || strcasestr(one->input, "\r\nconnection: close")) disconnect(one);
  else {
    unlist(one);
    one->state = IDLE;
    TAILQ_INSERT_TAIL(&request.kind->pool->idle, one, link);
  }
  if (error) return attempt(request);
  struct slot *due = slot_at(request.due_us);
  long time_us = now_us(), took_ms = (time_us - request.due_us) / 1000;
  if (took_ms > due->slowest_ms) due->slowest_ms = took_ms;
  due->served++;
  slot_at(time_us)->useful++;
}

static void receive(struct connection *one) {
  if (one->state == IDLE) one->length = 0;
  long count = recv(one - connections, one->input + one->length, MESSAGE_BYTES_MAX - 1 - one->length, 0);
  if (count < 0 && errno == EAGAIN) return;
  if (one->state == IDLE) return disconnect(one);
  if (count <= 0) return break_off(one, count < 0 ? errno : ECONNRESET);
  one->input[one->length += count] = 0;
  const struct kind *kind = one->request.kind;
  const char *next = one->input, *error = NULL;
  for (int left = one->state == GREETING ? kind->pool->greeting_reply_count : kind->reply_count; next && left > 0; left--)
    next = (*one->input == 'H' ? http_end : redis_end)(next, one->input + one->length, &error);
  if (!next) return;
  if (error || one->state == ASKING) return finish(one, error);
  int failure = send_next(one, 0);
  if (failure) break_off(one, failure);
}

/** The event can be that of an earlier connection with the same descriptor. */
static void on_event(struct connection *one) {
  if (one->state == CLOSED) return;
  if (one->state != CONNECTING) return receive(one);
  int failure = send_next(one, 1);
  if (!failure) watch(one - connections, EPOLL_CTL_MOD, EPOLLIN);
  else if (failure != EAGAIN) break_off(one, failure);
}

static void report(void) {
  printf("{\"firstMs\":%ld,\"openCount\":%d,\"pendingCount\":%d,\"slots\":[", first_us / 1000, open_count, busy_count + burst_count);
  for (struct slot *one = slots, *last = slot_at(now_us()); one <= last; one++)
    printf("%s[%d,%d,%d,%d,%d,%d,%d,%d,%d]", one == slots ? "" : ",", one->offered, one->served, one->failed, one->slowest_ms,
           one->useful, one->timeouts, one->errors, one->unsent, one->connects);
  printf("],\"reasons\":{");
  for (int at = 0; at < REASONS_MAX && reasons[at].count > 0; at++)
    printf("%s\"%s\":%ld", at ? "," : "", reasons[at].text, reasons[at].count);
  puts("}}");
  fflush(stdout);
}

static void obey(void) {
  char name[16];
  double number;
  if (scanf("%15s %lf", name, &number) != 2) exit(0);
  if (!strcmp(name, "rate")) per_second = number, next_due_us = now_us();
  else if (!strcmp(name, "loop")) loop_count = number;
  else if (!strcmp(name, "open")) connections_min = number;
  else if (!strcmp(name, "keep")) keeps_connections = number;
  else if (!strcmp(name, "report")) report();
  else if (!strcmp(name, "reconnect")) {
    for (int at = 0; at < pool_count; at++)
      while (!TAILQ_EMPTY(&pools[at].idle)) disconnect(TAILQ_FIRST(&pools[at].idle));
    burst_count = connections_min = number;
  } else errx(2, "unknown command %s", name);
}

/** Begins what is due, and ends what is late. Returns the milliseconds until there is more to do. */
static int take_turn(void) {
  long time_us = now_us(), next_us = time_us + 1000000;
  struct connection *oldest;
  for (int step = 0; step < STEPS_PER_TURN && (oldest = TAILQ_FIRST(&busy)) && oldest->deadline_us <= time_us; step++) {
    slot_at(time_us)->timeouts++;
    disconnect(oldest);
    attempt(oldest->request);
  }
  for (int step = 0; step < STEPS_PER_TURN; step++) {
    if (per_second > 0 && next_due_us <= time_us) begin(next_due_us), next_due_us += 1e6 / per_second;
    else if (burst_count > 0) begin(time_us), burst_count--;
    else if (busy_count < loop_count) begin(time_us);
    else break;
  }
  if (burst_count > 0 || busy_count < loop_count) return 0;
  if (per_second > 0 && next_due_us < next_us) next_us = next_due_us;
  if ((oldest = TAILQ_FIRST(&busy)) && oldest->deadline_us < next_us) next_us = oldest->deadline_us;
  return next_us <= time_us ? 0 : (next_us - time_us + 999) / 1000;
}

static void add_kind(char **words) {
  if (kind_count == KINDS_MAX || strlen(words[1]) >= MESSAGE_BYTES_MAX || strlen(words[3]) >= MESSAGE_BYTES_MAX)
    errx(2, "too many kinds, or one is too long");
  struct pool *pool = pools;
  while (pool < pools + pool_count && (strcmp(pool->port_list, words[0]) || strcmp(pool->greeting, words[1]))) pool++;
  kinds[kind_count++] = (struct kind){pool, words[3], atoi(words[4])};
  if (pool < pools + pool_count) return;
  pools[pool_count++] = (struct pool){.port_list = words[0], .greeting = words[1], .greeting_reply_count = atoi(words[2])};
  TAILQ_INIT(&pool->idle);
  for (char *port = strtok(strdup(words[0]), ","); port && pool->port_count < PORTS_MAX; port = strtok(NULL, ","))
    pool->ports[pool->port_count++] = atoi(port);
}

int main(int count, char **words) {
  if (count < 10 || count % 5) errx(2, "usage: clients TIMEOUT_MS ATTEMPTS CONNECTIONS_MAX KEY_COUNT KIND...");
  timeout_us = 1000 * atol(words[1]);
  attempts_max = atoi(words[2]);
  connections_max = atoi(words[3]);
  key_count = atol(words[4]);
  for (int at = 5; at < count; at += 5) add_kind(words + at);
  struct rlimit files;
  getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = connections_max + SPARE_FILES;
  if (setrlimit(RLIMIT_NOFILE, &files)) errx(1, "needs ulimit -n %d", connections_max + SPARE_FILES);
  connections = calloc(files.rlim_cur, sizeof *connections);
  first_us = now_us() / SLOT_US * SLOT_US;
  poller = epoll_create1(0);
  // Commands in a buffer would cause no event.
  setbuf(stdin, NULL);
  watch(STDIN_FILENO, EPOLL_CTL_ADD, EPOLLIN);
  for (struct epoll_event events[4096];;) {
    int event_count = epoll_wait(poller, events, sizeof events / sizeof *events, take_turn());
    for (int at = 0; at < event_count; at++)
      if (events[at].data.fd == STDIN_FILENO) obey();
      else on_event(connections + events[at].data.fd);
  }
}
