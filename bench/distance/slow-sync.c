// slow-sync FILE POSITION PROGRAM...: runs a program as one of the servers in FILE. Delays each sync by a fixed time, plus an
// exponentially distributed one. A sync is fsync, fdatasync, or pwrite to a file that was opened with O_DSYNC.
// It uses seccomp, because a preloaded library would not affect etcd, and strace would slow down other calls.
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <math.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "servers.h"

#define SYNCS_AT_ONCE 8
#define INTERCEPT(call) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF)

static int listener;
static struct server *own;

static int is_sync(const struct seccomp_notif *call) {
  if (call->data.nr == SYS_fsync || call->data.nr == SYS_fdatasync) return 1;
  char path[64];
  unsigned flags = 0;
  snprintf(path, sizeof path, "/proc/%u/fdinfo/%d", call->pid, (int)call->data.args[0]);
  FILE *info = fopen(path, "r");
  if (!info) return 0;
  int found = fscanf(info, "pos: %*d flags: %o", &flags);
  fclose(info);
  return found == 1 && (flags & O_DSYNC);
}

static void *delay_syncs(void *unused) {
  for (;;) {
    struct seccomp_notif call = {0};
    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call)) continue;
    if (is_sync(&call))
      usleep(atomic_exchange(&own->stall_us, 0) + own->fixed_us - own->varying_us * log((random() + 1.0) / (RAND_MAX + 1.0)));
    struct seccomp_notif_resp answer = {.id = call.id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
    ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &answer);
  }
  return unused;
}

int main(int count, char **words) {
  if (count < 4) errx(2, "usage: slow-sync FILE POSITION PROGRAM...");
  own = map_servers(words[1]) + atoi(words[2]);
  own->pid = getpid();
  srandom(getpid());
  struct sock_filter rules[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      INTERCEPT(SYS_fsync),
      INTERCEPT(SYS_fdatasync),
      INTERCEPT(SYS_pwrite64),
      INTERCEPT(SYS_pwritev),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &filter);
  if (listener < 0) err(1, "needs seccomp notifications (Linux 5.5)");
  pid_t child = fork();
  if (child < 0) err(1, "fork");
  // The program keeps this process ID, so that it receives the signals.
  if (child > 0) {
    execvp(words[3], words + 3);
    warn("%s", words[3]);
    kill(child, SIGKILL);
    return 1;
  }
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  prctl(PR_SET_TIMERSLACK, 1);
  pthread_t thread;
  for (int started = 1; started < SYNCS_AT_ONCE; started++) pthread_create(&thread, NULL, delay_syncs, NULL);
  delay_syncs(NULL);
}
