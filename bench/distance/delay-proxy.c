// delay-proxy MICROSECONDS PORT [FILE POSITION]: forwards connections to a local port, and delays each direction. Prints the port on which
// it listens. If the port belongs to one of the servers in FILE, it adds the delays of that server and of the one that has connected.
// The timers of Node.js and Go are too coarse for half a millisecond.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dirent.h>
#include <err.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include "servers.h"

#define NS_PER_SECOND 1000000000LL

// A size of 0 or less means that the sender has closed the connection.
struct chunk {
  struct chunk *next;
  long long due_ns;
  ssize_t size;
  char bytes[];
};

static struct server no_server, *caller = &no_server, *called = &no_server;

static long long now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * NS_PER_SECOND + now.tv_nsec;
}

// Returns the inode of the socket at the other end of a connection, or 0.
static unsigned long peer_inode(int client) {
  struct sockaddr_in own = {0}, peer = {0};
  getsockname(client, (struct sockaddr *)&own, &(socklen_t){sizeof own});
  getpeername(client, (struct sockaddr *)&peer, &(socklen_t){sizeof peer});
  FILE *table = fopen("/proc/net/tcp", "r");
  if (!table) err(1, "/proc/net/tcp");
  unsigned long from, to, inode, found = 0;
  for (char line[256]; !found && fgets(line, sizeof line, table);)
    if (sscanf(line, "%*s %*x:%lx %*x:%lx %*s %*s %*s %*s %*s %*s %lu", &from, &to, &inode) == 3 &&
        from == ntohs(peer.sin_port) && to == ntohs(own.sin_port))
      found = inode;
  fclose(table);
  return found;
}

static struct server *owner_of(unsigned long inode, struct server *servers) {
  struct server *found = NULL;
  for (int at = 0; !found && at < SERVERS_MAX; at++) {
    char path[32];
    snprintf(path, sizeof path, "/proc/%d/fd", servers[at].pid);
    DIR *files = opendir(path);
    if (!files) continue;
    struct stat file;
    for (struct dirent *entry; !found && (entry = readdir(files));)
      if (!fstatat(dirfd(files), entry->d_name, &file, 0) && S_ISSOCK(file.st_mode) && file.st_ino == inode) found = servers + at;
    closedir(files);
  }
  return found;
}

// Keeps reading while earlier chunks wait, so the delay does not limit the throughput.
static void forward(int from, int to, long long delay_ns) {
  static char buffer[65536];
  struct pollfd input = {from, POLLIN, 0};
  struct chunk *first = NULL, *last = NULL;
  setsockopt(to, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  for (;;) {
    long long wait_ns = first ? first->due_ns - now_ns() : NS_PER_SECOND;
    if (wait_ns <= 0) {
      struct chunk *due = first;
      if (due->size <= 0 || send(to, due->bytes, due->size, MSG_NOSIGNAL) != due->size) break;
      first = due->next;
      free(due);
    } else if (ppoll(&input, 1, &(struct timespec){wait_ns / NS_PER_SECOND, wait_ns % NS_PER_SECOND}, NULL) > 0) {
      long long due_ns = now_ns() + delay_ns + (caller->round_trip_us + called->round_trip_us) * 1000LL / 2;
      ssize_t size = read(from, buffer, sizeof buffer);
      struct chunk *added = malloc(sizeof *added + (size > 0 ? size : 0));
      *added = (struct chunk){NULL, due_ns, size};
      if (size > 0) memcpy(added->bytes, buffer, size);
      else input.fd = -1;
      if (first) last->next = added;
      else first = added;
      last = added;
    }
  }
  shutdown(to, SHUT_RDWR);
}

int main(int count, char **words) {
  if (count != 3 && count != 5) errx(2, "usage: delay-proxy MICROSECONDS PORT [FILE POSITION]");
  long long delay_ns = atoll(words[1]) * 1000;
  struct server *servers = count == 5 ? map_servers(words[3]) : NULL;
  if (servers) called = servers + atoi(words[4]);
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
  struct sockaddr *name = (struct sockaddr *)&address;
  socklen_t size = sizeof address;
  int listener = socket(AF_INET, SOCK_STREAM, 0);
  if (bind(listener, name, size) || listen(listener, SOMAXCONN) || getsockname(listener, name, &size)) err(1, "listen");
  printf("%d\n", ntohs(address.sin_port));
  fclose(stdout);
  address.sin_port = htons(atoi(words[2]));
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  prctl(PR_SET_TIMERSLACK, 1);
  signal(SIGCHLD, SIG_IGN);
  // Each direction of each connection gets a process, which ends when the connection does.
  for (int client; (client = accept(listener, NULL, NULL)) >= 0; close(client)) {
    if (fork() != 0) continue;
    close(listener);
    // The table can skip a line while it changes. The server then connects again.
    if (servers && !(caller = owner_of(peer_inode(client), servers))) return 1;
    int server = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(server, name, size)) return 1;
    if (fork() == 0) forward(client, server, delay_ns);
    else forward(server, client, delay_ns);
    return 0;
  }
  err(1, "accept");
}
